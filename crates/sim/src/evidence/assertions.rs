//! Counts the runs that have satisfied each [assertion of a program](rumormill_core::assertions).

use std::collections::BTreeMap;

use rumormill_core::assertions::{ANY_CHECK, ASSERTIONS, Standing};
use rumormill_core::property::Gap;
use serde::{Deserialize, Serialize};

use super::{Inconclusive, Summary};

/// The most assertions that a verdict names.
const NAMED_MAX: usize = 5;

/// How an asyncio host begins the name under which it demands that a failed task be awaited.
const AWAIT: &str = "await ";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Assertions(BTreeMap<String, Count>);

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Count {
    runs: u64,
    is_required: bool,
}

impl Assertions {
    /// Takes in a note of one run.
    pub(crate) fn noted(&mut self, name: &str, standing: u64) {
        let count = self.0.entry(name.into()).or_default();
        count.is_required |= standing == Standing::Required as u64;
        if standing == Standing::Satisfied as u64 {
            count.runs |= 1;
        }
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (name, theirs) in &other.0 {
            let count = self.0.entry(name.clone()).or_default();
            count.is_required |= theirs.is_required;
            count.runs += theirs.runs;
        }
    }

    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Whether a run has evaluated an assertion that could have failed.
    fn has_checked(&self) -> bool {
        self.0.get(ANY_CHECK).is_some_and(|count| count.runs > 0)
    }

    /// Returns what keeps the runs from being a pass.
    pub(crate) fn lack(&self) -> Option<Inconclusive> {
        let unmet = self.0.iter().filter(|(_, count)| count.is_required && count.runs == 0);
        let unmet: Vec<&str> = unmet.map(|(name, _)| name.as_str()).collect();
        let named: Vec<&str> = unmet.iter().copied().filter(|name| *name != ANY_CHECK).take(NAMED_MAX).collect();
        if named.is_empty() {
            return unmet.contains(&ANY_CHECK).then(Inconclusive::nothing_checked);
        }
        let advice = if named.iter().all(|name| name.starts_with(AWAIT)) {
            "Its host always went down first. Handle that exception, or let the host stay up for longer"
        } else {
            "Each `always` must be evaluated, and each test command must succeed, in some run. \
             Try more seeds, or longer runs, as with a Compose file's --duration"
        };
        Some(Inconclusive::new(Gap::NoEvidence, &format!("no run got to {}. {advice}", named.join("; "))))
    }

    /// Lists them in a summary of whole programs, which mentions their property only if it has checked something.
    pub fn report_to(&self, summary: &mut Summary) {
        let named = self.0.iter().filter(|(name, _)| *name != ANY_CHECK);
        summary.assertions.extend(named.map(|(name, count)| (&*name.clone().leak(), count.runs)));
        summary.states.retain(|state| *state != (ASSERTIONS, 0));
        if self.0.contains_key(ANY_CHECK) && !self.has_checked() {
            summary.properties.retain(|name| *name != ASSERTIONS);
        }
    }
}
