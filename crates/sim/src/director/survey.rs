//! Lists a run's *crash points*: the visits of sites at which a nemesis could have crashed a server or failed its sync.
//!
//! A run that is the same up to such a visit can then strike exactly there. [The search](crate::search) chooses which.

mod series;

use std::collections::BTreeMap;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::Site;
use rumormill_core::plan::SiteKind;
use serde::{Deserialize, Serialize};

use super::campaign::{Aim, LEEWAY};
use crate::peers::Sparse;
use series::Series;

/// Bounds the memory for a server that names each file anew.
const SAMPLES_MAX: usize = 4096;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct CrashPoint {
    pub(crate) aim: Aim,
    pub(crate) site: Site,
    /// A hash of the host and its previous site. It tells a reply after a sync from one before it.
    pub(crate) context: u64,
    pub(crate) time: u64,
    pub(super) peer: u32,
    /// A time since which the host has not come to the site.
    pub(super) armed_at: u64,
    /// The index of the nemesis that may strike.
    pub(super) nemesis: usize,
    /// The strike that leads to it, if only a branch has come to it.
    pub(crate) after: Option<Box<Chosen>>,
}

/// A crash point at which a run strikes.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Chosen {
    pub(crate) point: CrashPoint,
    /// The seed of what follows.
    pub(crate) variant: u64,
}

impl CrashPoint {
    pub(super) fn is_at(&self, time: u64, peer: u32, site: &Site) -> bool {
        self.time == time && self.peer == peer && self.site == *site
    }
}

/// One of a run's visits with the same aim, site and context, and their number.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub(crate) point: CrashPoint,
    pub(crate) visits: u64,
}

/// The crash points that one run offers.
#[derive(Serialize, Deserialize)]
pub(crate) struct Surveyed {
    pub(crate) samples: Vec<Sample>,
    /// Those of one [`series`].
    pub(crate) series: Vec<CrashPoint>,
}

impl Surveyed {
    pub(crate) fn take_points(&mut self, is_wanted: fn(Aim) -> bool) -> Self {
        let samples = self.samples.extract_if(.., |sample| is_wanted(sample.point.aim)).collect();
        Self { samples, series: Vec::new() }
    }
}

/// What a nemesis could do at a visit.
pub(super) struct Opening {
    pub(super) nemesis: usize,
    pub(super) aim: Aim,
    /// Since when it has watched the site.
    pub(super) since: u64,
}

#[derive(Clone, Default)]
pub(crate) struct Survey {
    samples: BTreeMap<u64, Sample>,
    /// The hash of each host's last site.
    last_sites: BTreeMap<u32, u64>,
    /// The time of the last visit, by a hash of the host and the site.
    last_visits: Sparse<u64>,
    /// The time of each host's last send.
    last_sends: BTreeMap<u32, u64>,
    series: Series,
    after: Option<Box<Chosen>>,
}

impl Survey {
    pub(super) fn add(&mut self, time: u64, peer: u32, site: &Site, openings: &[Opening]) {
        if openings.is_empty() || self.samples.len() >= SAMPLES_MAX {
            return;
        }
        self.series.add_visit(peer, site);
        let context = hash(&(peer, self.last_sites.get(&peer).copied()));
        // These sites change nothing, and would hide the one that matters.
        if !site.kind().is_passive() {
            self.last_sites.insert(peer, hash(site));
        }
        let last_visit = self.last_visits.insert(hash(&(peer, site)), time).unwrap_or(0);
        let is_send = site.kind() == SiteKind::Send;
        if is_send {
            self.last_sends.insert(peer, time);
        }
        let has_just_sent = !is_send && self.last_sends.get(&peer) == Some(&time);
        let openings = openings.iter().filter(|opening| has_just_sent || opening.aim != Aim::HastySend);
        // A plan has no way to name the second visit at one instant.
        for &Opening { nemesis, aim, since } in openings.filter(|_| last_visit < time) {
            let armed_at = time.saturating_sub(LEEWAY).max(last_visit + 1).max(since);
            let point = || CrashPoint {
                aim,
                site: site.clone(),
                context,
                time,
                peer,
                armed_at,
                nemesis,
                after: self.after.clone(),
            };
            if aim == Aim::FailedSync && self.after.is_none() {
                self.series.add_sync(point());
            }
            let key = hash(&(aim, site, context));
            let sample = self.samples.entry(key).or_insert_with(|| Sample { point: point(), visits: 0 });
            sample.visits += 1;
            // Reservoir sampling: each visit is as likely to stay as any other.
            if Rng::new(key ^ time).below(sample.visits) == 0 {
                sample.point = point();
            }
        }
    }

    /// Begins anew after a strike. A recovery from a rare step has steps of its own, which no seed may ever see.
    pub(super) fn restart(&mut self, after: Chosen) {
        self.samples.clear();
        self.series = Series::default();
        self.after = Some(after.into());
    }

    pub(crate) fn finish(self) -> Surveyed {
        Surveyed { samples: self.samples.into_values().collect(), series: self.series.choose() }
    }
}

#[test]
fn a_series_has_the_syncs_of_different_files() {
    let series_of = |sites: &[&str]| {
        let mut survey = Survey::default();
        for (time, site) in (1..).zip(sites) {
            survey.add(time, 1, &Site::parse(site).unwrap(), &[Opening { nemesis: 0, aim: Aim::FailedSync, since: 0 }]);
        }
        Vec::from_iter(survey.finish().series.iter().map(|point| point.time))
    };
    let write = "after write /host/#";
    let sync = "before fsync /host/#";
    assert_eq!(series_of(&[write, write, sync, "before fsync /host/log", sync, write, sync]), [3, 5]);
    assert!(series_of(&[sync; 20]).is_empty());
    assert!(series_of(&[write, sync, write, sync]).is_empty());
}

#[test]
fn a_send_is_hasty_if_its_host_writes_right_after_it() {
    let mut survey = Survey::default();
    let opening = |aim| [Opening { nemesis: 0, aim, since: 0 }];
    survey.add(1, 1, &Site::parse("after write /host/before").unwrap(), &opening(Aim::HastySend));
    survey.add(1, 1, &Site::parse("after send to port 7000").unwrap(), &opening(Aim::HastySend));
    survey.add(1, 2, &Site::parse("after write /host/elsewhere").unwrap(), &opening(Aim::HastySend));
    survey.add(1, 1, &Site::parse("after write /host/vote").unwrap(), &opening(Aim::HastySend));
    survey.add(2, 1, &Site::parse("after write /host/later").unwrap(), &opening(Aim::HastySend));
    let hasty = survey.finish().take_points(|aim| aim == Aim::HastySend).samples;
    assert_eq!(Vec::from_iter(hasty.iter().map(|surveyed| surveyed.point.site.name())), ["after write /host/vote"]);
}
