//! Finds a *series*: syncs of several files with one site, as in a checkpoint of numbered tables or segments.
//!
//! Their names do not tell which of them has the data that matters, so a search fails each in turn. That is cheap,
//! because these branches share all that precedes the series.

use std::collections::BTreeMap;

use rumormill_core::Rng;

use super::CrashPoint;

/// The fewest and the most syncs of a series.
const LENGTH_MIN: usize = 2;
const LENGTH_MAX: usize = 12;

/// The longest time between two of them, in nanoseconds.
const GAP_MAX: u64 = 20_000_000;

#[derive(Clone, Default)]
pub(super) struct Series {
    /// Those that may go on, by host and path.
    open: BTreeMap<(u32, String), Vec<CrashPoint>>,
    /// One of those that have ended, and the number of syncs in all of them.
    chosen: Vec<CrashPoint>,
    syncs: u64,
}

impl Series {
    /// Only a file with changes has a site at its sync. So after a write, the next sync may be of the same file again.
    pub(super) fn add_visit(&mut self, peer: u32, site: &str) {
        if let Some(path) = site.strip_prefix("after write ").filter(|_| !self.open.is_empty())
            && let Some(ended) = self.open.remove(&(peer, path.into()))
        {
            self.offer(ended);
        }
    }

    pub(super) fn add_sync(&mut self, point: CrashPoint) {
        let Some(path) = point.site.strip_prefix("before fsync ").filter(|path| path.contains('#')) else { return };
        let points = self.open.entry((point.peer, path.into())).or_default();
        let has_ended = points.len() == LENGTH_MAX || points.last().is_some_and(|it| point.time - it.time > GAP_MAX);
        let ended = if has_ended { std::mem::take(points) } else { Vec::new() };
        points.push(point);
        self.offer(ended);
    }

    /// Reservoir sampling, weighted by length.
    fn offer(&mut self, ended: Vec<CrashPoint>) {
        if ended.len() >= LENGTH_MIN {
            self.syncs += ended.len() as u64;
            if Rng::new(ended[0].time).below(self.syncs) < ended.len() as u64 {
                self.chosen = ended;
            }
        }
    }

    /// Returns one series of the run, which is empty if there was none.
    pub(super) fn choose(mut self) -> Vec<CrashPoint> {
        std::mem::take(&mut self.open).into_values().for_each(|ended| self.offer(ended));
        self.chosen
    }
}
