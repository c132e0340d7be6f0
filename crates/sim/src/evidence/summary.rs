//! The totals over the runs of a search.

use std::fmt;

use rumormill_core::property::listed;
use serde::{Deserialize, Deserializer, Serialize};

use super::Activity;

/// Totals over the runs of a search. Messages, crashes and faults are counted for the seeds that passed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Seeds that passed.
    pub seeds: u64,
    /// Branches that passed.
    pub branches: u64,
    /// Branches that had too many events and were given up, so that they neither passed nor failed.
    pub abandoned: u64,
    /// Activations in all runs, including branches: starts, messages, timers and requests.
    pub events: u64,
    /// Messages sent.
    pub sent: u64,
    /// Messages dropped.
    pub dropped: u64,
    /// Crashes of peers.
    pub crashes: u64,
    /// Faults in the plans.
    pub faults_planned: u64,
    /// The number of faults that were applied. Those due after a run completed are not counted.
    pub faults_applied: u64,
    /// The handlers, operations and faults that the passing runs exercised.
    pub activity: Activity,
    /// The names of the properties that were checked.
    #[serde(deserialize_with = "names")]
    pub properties: Vec<&'static str>,
    /// The names of the properties that held only vacuously: no run exercised them.
    #[serde(deserialize_with = "names")]
    pub vacuous: Vec<&'static str>,
    /// The number of distinct pairs of consecutive steps at a peer. A step consists of the peer's state, the kinds of
    /// message received and sent, and whether it wrote to disk.
    pub message_orders: u64,
    /// For each state abstraction used for coverage, the number of distinct values observed.
    #[serde(deserialize_with = "counts")]
    pub states: Vec<(&'static str, u64)>,
    /// The number of runs that satisfied each `sometimes` and `reachable` assertion.
    #[serde(deserialize_with = "counts")]
    pub assertions: Vec<(&'static str, u64)>,
    /// What limits the verdict or the speed of a test.
    #[serde(skip)]
    pub warnings: Vec<String>,
    /// The races that this machine or this build cannot show, with the reason.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub hidden_races: Option<&'static str>,
}

impl Summary {
    /// Returns the assertions that no run satisfied.
    #[must_use]
    pub fn never_reached(&self) -> Vec<&'static str> {
        self.assertions.iter().filter(|(_, runs)| *runs == 0).map(|(name, _)| *name).collect()
    }

    /// Describes what was exercised and what was not: the [`Activity`], the vacuous properties and the coverage.
    #[must_use]
    pub fn exercised(&self) -> String {
        let mut text = String::new();
        if !self.vacuous.is_empty() {
            text += &format!("not checked, for lack of evidence: {}\n", listed(&self.vacuous));
        }
        if self.abandoned > 0 {
            text += &format!("not checked, for having too many events: {} branches\n", self.abandoned);
        }
        text + &format!("{}\n{} events; {}", self.activity, self.events, self.coverage())
    }

    /// Summarizes the coverage in one line, followed by a line with any assertions that were never satisfied.
    #[must_use]
    pub fn coverage(&self) -> String {
        let mut text = format!("coverage: {} message orders", self.message_orders);
        text.extend(self.states.iter().map(|(name, values)| format!(", {values} values of {name:?}")));
        let missed = self.never_reached();
        let all = self.assertions.len();
        if all > 0 {
            text += &format!(", {} of {all} assertions reached", all - missed.len());
        }
        if !missed.is_empty() {
            text += &format!("\nnever reached: {}", missed.join("; "));
        }
        text
    }

    /// Returns the counters that are summed across runs.
    pub fn totals(&mut self) -> [&mut u64; 9] {
        let Self { seeds, branches, events, sent, dropped, crashes, faults_planned, faults_applied, abandoned, .. } =
            self;
        [seeds, branches, events, sent, dropped, crashes, faults_planned, faults_applied, abandoned]
    }

    /// Adds the [totals](Self::totals) and the activity of `other`, which stays unchanged.
    pub fn add(&mut self, other: &mut Self) {
        self.totals().into_iter().zip(other.totals()).for_each(|(sum, count)| *sum += *count);
        self.activity.add(&other.activity);
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, sent, dropped, crashes, faults_planned, faults_applied, properties, .. } = self;
        let branches = if self.branches > 0 { format!(" and {} branches", self.branches) } else { String::new() };
        write!(
            f,
            "{seeds} seeds{branches} passed: {dropped} of {sent} messages dropped, {crashes} crashes, \
             {faults_applied} of {faults_planned} planned faults applied; properties checked: {}\n{}",
            listed(properties),
            self.exercised()
        )?;
        if let Some(races) = self.hidden_races {
            write!(f, "\nNot tried: {races}")?;
        }
        self.warnings.iter().try_for_each(|warning| write!(f, "\nwarning: {warning}"))
    }
}

/// Deserializes a summary's few names, which must be `'static`, by leaking them.
pub(crate) fn names<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<&'static str>, D::Error> {
    Ok(Vec::<String>::deserialize(deserializer)?.into_iter().map(|name| &*name.leak()).collect())
}

/// Like [`names`], for names with counts.
pub(crate) fn counts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<(&'static str, u64)>, D::Error> {
    Ok(Vec::<(String, u64)>::deserialize(deserializer)?
        .into_iter()
        .map(|(name, count)| (&*name.leak(), count))
        .collect())
}
