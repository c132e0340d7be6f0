//! Grants a search its seeds, in portions, until it has done [the usual work](Search::within_usual_work).
//!
//! A portion depends only on the runs of earlier rounds, and so on neither the machine nor the threads.

use std::ops::RangeInclusive;

use crate::Search;

/// The work of starting a run of a protocol, in events.
const START_WORK: u64 = 20;

/// The work of starting a run of hosts, which start processes.
const START_WORK_OF_HOSTS: u64 = 1_000;

/// Counts the work of a search, and decides how many more seeds it can afford.
pub(super) struct Quota {
    /// The seeds that may still be granted.
    remaining: Option<RangeInclusive<u64>>,
    /// The number of seeds granted so far.
    granted: u64,
    work_wanted: u64,
    work_done: u64,
    /// The work of starting one run.
    start_work: u64,
}

impl Quota {
    /// Returns the quota and its first portion. That has all seeds if the search has no limit on its work.
    pub(super) fn new(search: &Search<'_>, seeds: RangeInclusive<u64>) -> (Self, RangeInclusive<u64>) {
        let mut quota = Self {
            remaining: None,
            granted: 0,
            // The budget for shrinking already reflects how fast the subject's events are.
            work_wanted: search.subject.shrink_budget / 2 * 5,
            work_done: 0,
            start_work: if search.subject.reuses_work() { START_WORK_OF_HOSTS } else { START_WORK },
        };
        let Some(seeds_min) = search.seeds_min else { return (quota, seeds) };
        quota.remaining = Some(seeds.clone());
        let first = quota.take(seeds_min).unwrap_or(seeds);
        (quota, first)
    }

    pub(super) fn count_run(&mut self, work: u64) {
        self.work_done += self.start_work + work;
    }

    /// Returns the further seeds that fit into the wanted work, at the cost of those so far. A portion at most doubles
    /// the seeds, because later seeds have more branches and so cost more.
    pub(super) fn grant(&mut self, seeds_passed: u64) -> Option<RangeInclusive<u64>> {
        if self.work_done == 0 {
            return None;
        }
        let affordable = seeds_passed.saturating_mul(self.work_wanted) / self.work_done;
        self.take(affordable.saturating_sub(self.granted).min(self.granted))
    }

    /// Takes up to `count` of the remaining seeds. A count of 0 ends the quota for good.
    fn take(&mut self, count: u64) -> Option<RangeInclusive<u64>> {
        let remaining = self.remaining.take()?;
        if count == 0 || remaining.is_empty() {
            return None;
        }
        let (first, end) = remaining.into_inner();
        let last = first.saturating_add(count - 1).min(end);
        if last < end {
            self.remaining = Some(last + 1..=end);
        }
        self.granted += count;
        Some(first..=last)
    }
}
