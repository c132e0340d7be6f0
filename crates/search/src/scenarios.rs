//! Sums up the [scenarios](rumormill_core::plan::is_scenario) of a search by their routes.

use std::collections::BTreeSet;

use rumormill_core::plan::{Judgement, TableFault, TableFaultKind};
use serde::{Deserialize, Serialize};

/// What a search has done with the HTTP requests of a team's tests. A route is a text such as `POST /orders/*/items`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Scenarios {
    /// The number of those that have passed.
    pub passed: u64,
    /// The number of those that were left out, for lack of time or after a failure.
    pub untried: u64,
    /// The routes whose races have been compared with serial runs, by their replies and by later reads.
    pub raced: BTreeSet<String>,
    /// The same for crashes.
    pub crashed: BTreeSet<String>,
    /// The same for retries.
    pub retried: BTreeSet<String>,
    /// The writing routes whose effect no read of the tests shows.
    pub unread: BTreeSet<String>,
    /// The routes of which no scenario could be played and compared.
    pub skipped: BTreeSet<String>,
}

impl Scenarios {
    /// Sums up the scenarios that have run, each with its judgement unless it has failed.
    pub(crate) fn of(results: &[(&TableFault, Option<Judgement>)], planned: usize) -> Self {
        let mut scenarios = Self { untried: (planned - results.len()) as u64, ..Self::default() };
        for (fault, judgement) in results {
            scenarios.passed += u64::from(matches!(judgement, Some(Judgement::Judged | Judgement::Unread)));
            let routes = match (judgement, fault.kind) {
                (Some(Judgement::Skipped), _) => &mut scenarios.skipped,
                // Of two routes, either may be the one without a read.
                (Some(Judgement::Unread), _) if fault.services.first() != fault.services.last() => continue,
                (Some(Judgement::Unread), _) => &mut scenarios.unread,
                (_, TableFaultKind::Race) => &mut scenarios.raced,
                (_, TableFaultKind::Crash) => &mut scenarios.crashed,
                _ => &mut scenarios.retried,
            };
            routes.extend(fault.services.iter().cloned());
        }
        let Self { raced, crashed, retried, unread, skipped, .. } = &mut scenarios;
        let is_judged = |route: &String| raced.contains(route) || crashed.contains(route) || retried.contains(route);
        unread.retain(|route| !is_judged(route));
        skipped.retain(|route| !is_judged(route) && !unread.contains(route));
        scenarios
    }

    /// Returns the lines that say what has been checked, and what has not.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (lead, routes) in [
            ("Raced", &self.raced),
            ("Crashed halfway", &self.crashed),
            ("Retried", &self.retried),
            ("Judged only by their replies, since no read of your tests shows their effect", &self.unread),
            ("Not judged, since they did not work when sent again, or the services did not recover", &self.skipped),
        ] {
            if !routes.is_empty() {
                lines.push(format!("{lead}: {}.", Vec::from_iter(routes.iter().map(String::as_str)).join(", ")));
            }
        }
        if self.untried > 0 {
            lines.push(format!(
                "Races, crashes and retries not tried: {}. They get half of --time-budget.",
                self.untried
            ));
        }
        lines
    }
}
