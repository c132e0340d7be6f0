//! Grants a search its seeds, in portions, until it has done [the usual work](Search::within_usual_work).
//!
//! A portion depends only on the runs of earlier rounds, and so on neither the machine nor the threads.

use std::ops::RangeInclusive;

use super::Search;

/// What the start of a run costs, in events. Hosts start processes.
const START_WORK: u64 = 20;
const START_WORK_OF_HOSTS: u64 = 1_000;

pub(super) struct Quota {
    /// The seeds that have not been granted.
    rest: Option<RangeInclusive<u64>>,
    granted: u64,
    work_wanted: u64,
    work: u64,
    start_work: u64,
}

impl Quota {
    /// Returns the quota and its first portion.
    pub(super) fn new(search: &Search<'_>, seeds: RangeInclusive<u64>) -> (Self, RangeInclusive<u64>) {
        let mut quota = Self {
            rest: None,
            granted: 0,
            // That budget already reflects how fast the subject's events are.
            work_wanted: search.subject.shrink_budget / 2 * 5,
            work: 0,
            start_work: if search.subject.reuses_work() { START_WORK_OF_HOSTS } else { START_WORK },
        };
        let Some(seeds_min) = search.seeds_min else { return (quota, seeds) };
        quota.rest = Some(seeds.clone());
        let first = quota.take(seeds_min).unwrap_or(seeds);
        (quota, first)
    }

    pub(super) fn count_run(&mut self, work: u64) {
        self.work += self.start_work + work;
    }

    /// Returns further seeds, given how many have passed. Later seeds have more branches, so it at most doubles them.
    pub(super) fn grant(&mut self, passed: u64) -> Option<RangeInclusive<u64>> {
        let affordable = passed.saturating_mul(self.work_wanted).checked_div(self.work)?;
        self.take(affordable.saturating_sub(self.granted).min(self.granted))
    }

    fn take(&mut self, count: u64) -> Option<RangeInclusive<u64>> {
        let (first, end) = self.rest.take().filter(|rest| count > 0 && !rest.is_empty())?.into_inner();
        let last = first.saturating_add(count - 1).min(end);
        self.rest = (last < end).then(|| last + 1..=end);
        self.granted += count;
        Some(first..=last)
    }
}
