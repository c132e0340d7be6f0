//! Accepts a smaller plan if one of its neighbours fails. Otherwise an entry would stay merely for its effect on
//! timing.

use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::plan::Plan;
use rumormill_sim::director::{Director, Heard};
use rumormill_sim::engine::Control;
use rumormill_sim::{Digest, Settings};

use super::Shrinker;
use crate::neighbours::{Distance, Neighbours};

/// The events that the director has observed in one run. In a neighbour, an entry follows the same event as in that
/// run.
pub(super) struct Observations {
    /// The digest of the run.
    digest: Digest,
    events: Heard,
}

/// Returns the time of the first entry in which two plans differ, or zero if they have the same entries.
pub(super) fn first_difference(one: &Plan, other: &Plan) -> Duration {
    let shared = one.faults.iter().zip(&other.faults).take_while(|(ours, theirs)| ours == theirs).count();
    match (one.faults.get(shared), other.faults.get(shared)) {
        (Some(ours), Some(theirs)) => ours.at.min(theirs.at),
        (Some(only), None) | (None, Some(only)) => only.at,
        (None, None) => Duration::ZERO,
    }
}

impl Shrinker<'_> {
    /// Runs one neighbour of a candidate that lacks some of the best run's entries, and accepts it if it fails.
    pub(super) fn attempt_neighbour(&mut self, candidate: &Settings) -> bool {
        let moment = first_difference(&self.best.plan, &candidate.plan);
        let Some(neighbours_of_best) = self.neighbours_of_best(moment) else { return false };
        let neighbours = neighbours_of_best.without_some(candidate);

        let number = 2 * self.tries + 1;
        let subject = &self.search.subject;
        let purpose = self.purpose;
        let run = self.run_from(moment, self.horizon(), || neighbours.start(subject, number, Distance::Near, purpose));
        let Some(run) = run else { return false };
        if !self.fails(&run.report()) {
            return false;
        }
        let settings = neighbours.settings_of(&run);
        drop(run);
        self.attempt(settings)
    }

    /// Returns the neighbours that differ from the best run from `moment` on. A new best run is first observed once.
    fn neighbours_of_best(&mut self, moment: Duration) -> Option<Neighbours> {
        let digest = self.report.digest;
        if self.observations.as_ref().is_none_or(|observations| observations.digest != digest) {
            let best = self.best.clone();
            let mut run = self.run(&best, Instant::MAX, |run| Director::listen(run, &best))?;
            self.observations = Some(Observations { digest, events: Director::take_heard(&mut run) });
        }
        let observations = self.observations.as_ref()?;
        Some(Neighbours::tied(&self.best, moment, &observations.events))
    }
}
