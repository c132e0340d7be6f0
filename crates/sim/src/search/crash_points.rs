//! Chooses among the crash points that the seeds of a search have come to.
//!
//! A nemesis cannot know that a step is rare before it has passed. The search can, and goes back to it. So each step of
//! a protocol on the disk gets its crash, as in ALICE (Pillai et al., OSDI 2014).

use std::collections::BTreeMap;

use rumormill_core::coverage::hash;

use crate::director::{CrashPoint, Sample, Surveyed};

/// Bound the memory for a server that names each file anew.
const SITES_MAX: usize = 4096;
const CONTEXTS_MAX: usize = 64;

/// How many untried points of one context are kept.
const POINTS_MAX: usize = 4;

/// A context is rare until it has had more visits than this in seeds.
const RARE_VISITS: u64 = 8;

/// One choice in so many favours the sites of many seeds. Rare ones never run out in a large server.
const COMMON_EVERY: u64 = 3;

#[derive(Default)]
pub(super) struct CrashPoints {
    /// By [`key`].
    sites: BTreeMap<u64, SiteStatistics>,
    /// The tries by [`SiteStatistics::folder`]. Each temporary file with a random name looks rare, but they share a folder.
    folder_tries: BTreeMap<u64, u64>,
    choices: u64,
    /// The last series of syncs since the last round, with its seed.
    series: (u64, Vec<CrashPoint>),
}

#[derive(Default)]
struct SiteStatistics {
    counts: Counts,
    /// A hash of the folder of its file, if it has one.
    folder: u64,
    /// The number of seeds that have come to it, and the last of them.
    seeds: u64,
    last_seed: Option<u64>,
    contexts: BTreeMap<u64, Context>,
}

#[derive(Default)]
struct Context {
    counts: Counts,
    /// The untried points with their seeds, oldest first.
    points: Vec<(u64, CrashPoint)>,
}

#[derive(Default)]
struct Counts {
    visits: u64,
    tries: u64,
}

impl Counts {
    /// The lowest is next. What has happened once gets three tries before what has happened a thousand times gets one.
    fn rank(&self) -> u64 {
        (self.tries + 1).pow(2) * u64::from(1 + self.visits.ilog2())
    }
}

/// A site counts as another one after a strike, or a rare step of a recovery would rank with the commits that share its site.
fn key(point: &CrashPoint, is_of_branch: bool) -> u64 {
    hash(&(point.aim, &point.site, is_of_branch))
}

fn entry_within<T: Default>(map: &mut BTreeMap<u64, T>, key: u64, limit: usize) -> Option<&mut T> {
    if map.len() < limit { Some(map.entry(key).or_default()) } else { map.get_mut(&key) }
}

impl CrashPoints {
    pub(super) fn add(&mut self, seed: u64, Surveyed { samples, series }: Surveyed) {
        samples.into_iter().for_each(|sample| self.add_sample(seed, sample));
        if !series.is_empty() {
            self.series = (seed, series);
        }
    }

    /// Returns up to this many points, and those of a series. Each comes with its seed.
    pub(super) fn choose_round(&mut self, count: usize) -> Vec<(u64, CrashPoint)> {
        let mut points = Vec::from_iter(std::iter::from_fn(|| self.choose()).take(count));
        if count > 0 {
            let (seed, series) = std::mem::take(&mut self.series);
            points.extend(series.into_iter().map(|point| (seed, point)));
        }
        // A branch can then go on from the snapshots of the one before it.
        points.sort_by_key(|(seed, point)| (std::cmp::Reverse(*seed), point.time));
        points
    }

    fn add_sample(&mut self, seed: u64, Sample { point, visits }: Sample) {
        let is_of_branch = point.after.is_some();
        let in_seeds = self.sites.get(&key(&point, false)).and_then(|site| site.contexts.get(&point.context));
        // A branch adds only what is rare. Seeds come to all else with one fault less.
        if is_of_branch && in_seeds.is_some_and(|context| context.counts.visits > RARE_VISITS) {
            return;
        }
        let Some(site) = entry_within(&mut self.sites, key(&point, is_of_branch), SITES_MAX) else { return };
        site.counts.visits += visits;
        site.folder = hash(&point.site.folder());
        if site.last_seed.replace(seed) != Some(seed) {
            site.seeds += 1;
        }
        let Some(context) = entry_within(&mut site.contexts, point.context, CONTEXTS_MAX) else { return };
        context.counts.visits += visits;
        if context.points.len() == POINTS_MAX {
            context.points.remove(0);
        }
        context.points.push((seed, point));
    }

    /// Returns a point that has not been tried, with its seed.
    fn choose(&mut self) -> Option<(u64, CrashPoint)> {
        self.choices += 1;
        let sites =
            self.sites.values_mut().filter(|site| site.contexts.values().any(|context| !context.points.is_empty()));
        let site = if self.choices.is_multiple_of(COMMON_EVERY) {
            sites.max_by_key(|site| site.seeds / (site.counts.tries + 1))
        } else {
            sites.min_by_key(|site| site.counts.rank() * (1 + self.folder_tries.get(&site.folder).unwrap_or(&0)))
        }?;
        let context = site
            .contexts
            .values_mut()
            .filter(|context| !context.points.is_empty())
            .min_by_key(|context| context.counts.rank())?;
        *self.folder_tries.entry(site.folder).or_default() += 1;
        site.counts.tries += 1;
        context.counts.tries += 1;
        // The latest seed is the most likely to be in the cache of activations.
        context.points.pop()
    }
}
