//! Accepts a smaller plan if one of its neighbours fails. Without that, an entry stays merely for the timing that it gives.

use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::plan::Plan;

use super::Shrinker;
use crate::Settings;
use crate::director::Director;
use crate::engine::Control;
use crate::search::neighbours::{Distance, Neighbours};

/// Returns the time of the first entry in which two plans differ.
pub(super) fn first_difference(one: &Plan, other: &Plan) -> Duration {
    let shared = one.faults.iter().zip(&other.faults).take_while(|(ours, theirs)| ours == theirs).count();
    [one, other].iter().filter_map(|plan| plan.faults.get(shared)).map(|timed| timed.at).min().unwrap_or_default()
}

impl Shrinker<'_> {
    /// Runs one neighbour of a candidate that lacks some of the best run's entries, and accepts it if it fails.
    pub(super) fn attempt_neighbour(&mut self, candidate: &Settings) -> bool {
        let moment = first_difference(&self.best.plan, &candidate.plan);
        let Some(neighbours) = self.neighbours_of_best(moment).map(|all| all.without_some(candidate)) else {
            return false;
        };
        let number = 2 * self.tries + 1;
        let (subject, purpose) = (&self.search.subject, self.purpose);
        let run = self.drive(moment, self.horizon(), || neighbours.start(subject, number, Distance::Near, purpose));
        let failing = run.filter(|run| self.fails(&run.report())).map(|run| neighbours.settings_of(&run));
        failing.is_some_and(|settings| self.attempt(settings))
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
