//! Accepts a smaller plan if one of its neighbours fails. Without that, an entry stays merely for the timing that it gives.

use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::plan::Plan;

use super::Shrinker;
use crate::Settings;
use crate::director::Director;
use crate::engine::Control;
use crate::neighbours::Neighbours;
use crate::recoveries::remove_redundant_recoveries;

/// A plan with this few faults and calls is easy to read as it is.
pub(super) const FEW_ENTRIES: usize = 5;

/// After so many neighbours in a row have passed, the failure counts as too fragile for them.
const PASSES_MAX: u32 = 48;

/// Returns the time of the first entry in which two plans differ.
pub(super) fn first_difference(one: &Plan, other: &Plan) -> Duration {
    let shared = one.faults.iter().zip(&other.faults).take_while(|(ours, theirs)| ours == theirs).count();
    [one, other].iter().filter_map(|plan| plan.faults.get(shared)).map(|timed| timed.at).min().unwrap_or_default()
}

impl Shrinker<'_> {
    /// Like `attempt_plan`, for a change that only removes entries.
    pub(super) fn attempt_removal(&mut self, remove: impl FnOnce(&mut Plan)) -> bool {
        let mut candidate = self.best.clone();
        remove(&mut candidate.plan);
        let is_valid = remove_redundant_recoveries(&mut candidate).is_subset(&self.active) && candidate != self.best;
        is_valid && (self.attempt(candidate.clone()) || self.attempt_neighbours(&candidate))
    }

    fn attempt_neighbours(&mut self, candidate: &Settings) -> bool {
        // A liveness failure keeps the times of its operations and recoveries.
        if self.neighbours == 0 || self.is_liveness || self.passing_neighbours >= PASSES_MAX {
            return false;
        }
        let moment = first_difference(&self.best.plan, &candidate.plan);
        let Some(neighbours) = self.neighbours_of_best(moment).map(|all| all.without_some(candidate)) else {
            return false;
        };
        for _ in 0..self.neighbours {
            // Odd numbers follow the ties exactly.
            let number = 2 * self.tries + 1;
            let (subject, purpose) = (&self.search.subject, self.purpose);
            let Some(run) = self.drive(moment, self.horizon(), || neighbours.start(subject, number, purpose)) else {
                break;
            };
            let failing = self.fails(&run.report()).then(|| neighbours.settings_of(&run));
            drop(run);
            if failing.is_some_and(|settings| self.attempt(settings)) {
                self.passing_neighbours = 0;
                return true;
            }
            self.passing_neighbours += 1;
        }
        false
    }

    fn neighbours_of_best(&mut self, moment: Duration) -> Option<Neighbours> {
        if self.heard.as_ref().is_none_or(|(digest, _)| *digest != self.report.digest) {
            let best = self.best.clone();
            let mut run = self.run(&best, Instant::MAX, |run| Director::listen(run, &best))?;
            self.heard = Some((self.report.digest, Director::take_heard(&mut run)));
        }
        self.heard.as_ref().map(|(_, heard)| Neighbours::tied(&self.best, moment, heard))
    }
}
