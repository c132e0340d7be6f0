//! A replica's execution history, for the checkers. It is recorded only under a synthetic load.

use serde::{Deserialize, Serialize};

use super::HlcTimestamp;

/// A change of a replica's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Executed {
    /// The replica executed the update with this HLC timestamp.
    Call(HlcTimestamp),
    /// The replica installed a snapshot that includes these updates.
    State(Vec<HlcTimestamp>),
}

impl Executed {
    /// Returns the updates that this event added to the state.
    #[must_use]
    pub fn updates(&self) -> &[HlcTimestamp] {
        match self {
            Self::Call(update) => std::slice::from_ref(update),
            Self::State(updates) => updates,
        }
    }
}

/// The executions and snapshot installations that produced a replica's state. It is recorded only under a synthetic
/// load, which is finite, so it needs no size limit.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ExecutionHistory {
    is_kept: bool,
    steps: Vec<Executed>,
}

impl ExecutionHistory {
    /// Creates a history from these events. Further events are recorded only if `is_kept` is set.
    pub(super) fn of(is_kept: bool, steps: Vec<Executed>) -> Self {
        Self { is_kept, steps }
    }

    /// Returns the recorded events, oldest first.
    #[must_use]
    pub fn steps(&self) -> &[Executed] {
        &self.steps
    }

    /// Records the execution of an update.
    pub(super) fn execute(&mut self, update: HlcTimestamp) {
        if self.is_kept {
            self.steps.push(Executed::Call(update));
        }
    }

    /// Records the installation of a state that includes these updates.
    pub(super) fn replace(&mut self, updates: Vec<HlcTimestamp>) {
        if self.is_kept {
            self.steps.push(Executed::State(updates));
        }
    }

    /// Returns the updates that the current state includes.
    pub(super) fn updates(&self) -> Vec<HlcTimestamp> {
        let last = self.steps.iter().rposition(|step| matches!(step, Executed::State(_))).unwrap_or(0);
        self.steps[last.min(self.steps.len())..].iter().flat_map(Executed::updates).copied().collect()
    }
}
