//! Lists the visits of sites in a run. A run that is the same up to such a visit can then strike exactly there.
//!
//! A nemesis cannot know that a step is rare before it has passed. A search can, and goes back to it. So each step of a
//! protocol on the disk gets its crash, as in ALICE (Pillai et al., OSDI 2014).

use std::collections::BTreeMap;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::Site;
use serde::{Deserialize, Serialize};

use crate::peers::Sparse;

/// The most samples of one run. The limit bounds the memory for a server that names each file anew.
const SAMPLES_MAX: usize = 4096;

/// One visit that stands for all of a run's visits with the same `key`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Sample {
    /// The site that was visited.
    pub site: Site,
    /// The virtual time of the visit, in nanoseconds.
    pub time: u64,
    /// The number of the visiting host.
    pub peer: u32,
    /// A hash of the site and of the host's previous one, which tells a reply after a sync from one before it.
    pub key: u64,
    /// The number of visits with this key.
    pub count: u64,
}

/// A sample of a run's visits.
#[derive(Clone, Default)]
pub struct Survey {
    samples: BTreeMap<u64, Sample>,
    /// The hash of each host's last site.
    last_sites: BTreeMap<u32, u64>,
    /// The time of the last visit, by a hash of the host and the site.
    last_visits: Sparse<u64>,
}

impl Survey {
    /// Returns the time of a host's last visit of a site.
    pub(super) fn last_visit(&self, peer: u32, site: &Site) -> Option<u64> {
        self.last_visits.get(&hash(&(peer, site))).copied()
    }

    /// Records a visit.
    pub(super) fn add(&mut self, time: u64, peer: u32, site: &Site) {
        let key = hash(&(site, self.last_sites.get(&peer)));
        // A passive site changes nothing, and would hide the previous site that matters.
        if !site.kind().is_passive() {
            self.last_sites.insert(peer, hash(site));
        }
        let last_visit = self.last_visits.insert(hash(&(peer, site)), time).unwrap_or(0);
        // A plan has no way to name the second visit at one instant.
        if last_visit == time || self.samples.len() >= SAMPLES_MAX {
            return;
        }
        let sample =
            self.samples.entry(key).or_insert_with(|| Sample { site: site.clone(), time, peer, key, count: 0 });
        sample.count += 1;
        // Reservoir sampling: each visit is as likely to stay as any other.
        if Rng::new(key ^ time).below(sample.count) == 0 {
            *sample = Sample { site: site.clone(), time, peer, key, count: sample.count };
        }
    }

    /// Takes the samples since the last call.
    pub fn take(&mut self) -> Vec<Sample> {
        std::mem::take(&mut self.samples).into_values().collect()
    }
}
