//! Finds a *series*: syncs of several files with one site, as in a checkpoint of numbered tables or segments.
//!
//! Their names do not tell which of them has the data that matters, so a search fails each in turn. That is cheap,
//! because these branches share all that precedes the series.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use rumormill_core::facts::{Site, SiteKind};

use super::CrashPoint;

/// The numbers of syncs of a series that is worth its branches.
const LENGTHS: RangeInclusive<usize> = 2..=12;

/// The longest time between two of them, in nanoseconds.
const GAP_MAX: u64 = 20_000_000;

#[derive(Clone, Default)]
pub(super) struct Series {
    /// Those that may go on, by host and path.
    open: BTreeMap<(u32, String), Vec<CrashPoint>>,
    /// The first that has ended. Later ones often belong to a recovery, in which a failure is fatal.
    chosen: Vec<CrashPoint>,
}

impl Series {
    /// Only a file with changes has a site at its sync. So after a write, the next sync may be of the same file again.
    pub(super) fn add_visit(&mut self, peer: u32, site: &Site) {
        if site.kind() == SiteKind::Write
            && !self.open.is_empty()
            && let Some(ended) = self.open.remove(&(peer, site.object().into()))
        {
            self.offer(ended);
        }
    }

    pub(super) fn add_sync(&mut self, point: CrashPoint) {
        if point.site.kind() != SiteKind::BeforeSync || !point.site.is_numbered() {
            return;
        }
        let points = self.open.entry((point.peer, point.site.object().into())).or_default();
        let has_ended = points.last().is_some_and(|last| point.time - last.time > GAP_MAX);
        let ended = if has_ended { std::mem::take(points) } else { Vec::new() };
        // Of a series that is too long, only its last sync matters.
        points.truncate(*LENGTHS.end());
        points.push(point);
        self.offer(ended);
    }

    fn offer(&mut self, ended: Vec<CrashPoint>) {
        if self.chosen.is_empty() && LENGTHS.contains(&ended.len()) {
            self.chosen = ended;
        }
    }

    /// Returns one series of the run, which is empty if there was none.
    pub(super) fn choose(mut self) -> Vec<CrashPoint> {
        std::mem::take(&mut self.open).into_values().for_each(|ended| self.offer(ended));
        self.chosen
    }
}
