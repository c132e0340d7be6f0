//! A replica's execution history, for the checkers. It is recorded only under a synthetic load.

use serde::{Deserialize, Serialize};

use super::HlcTimestamp;

/// A change of a replica's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Executed {
    /// It executed this update, at this place among concurrent ones.
    Call(HlcTimestamp),
    /// Its state was replaced by another's, in which these updates had been executed.
    State(Vec<HlcTimestamp>),
}

impl Executed {
    /// The updates that it is about.
    #[must_use]
    pub fn updates(&self) -> &[HlcTimestamp] {
        match self {
            Self::Call(update) => std::slice::from_ref(update),
            Self::State(updates) => updates,
        }
    }
}

/// The steps that produced a replica's state. Its length is bounded by the synthetic load.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ExecutionHistory {
    is_kept: bool,
    steps: Vec<Executed>,
}

impl ExecutionHistory {
    /// The trail of a state that came about like this.
    pub(super) fn of(is_kept: bool, steps: Vec<Executed>) -> Self {
        Self { is_kept, steps }
    }

    /// What was executed.
    #[must_use]
    pub fn steps(&self) -> &[Executed] {
        &self.steps
    }

    /// An update was executed.
    pub(super) fn execute(&mut self, update: HlcTimestamp) {
        if self.is_kept {
            self.steps.push(Executed::Call(update));
        }
    }

    /// The state was replaced by one in which these had been executed.
    pub(super) fn replace(&mut self, updates: Vec<HlcTimestamp>) {
        if self.is_kept {
            self.steps.push(Executed::State(updates));
        }
    }

    /// The updates that the state has in it.
    pub(super) fn updates(&self) -> Vec<HlcTimestamp> {
        let last = self.steps.iter().rposition(|step| matches!(step, Executed::State(_))).unwrap_or(0);
        self.steps[last.min(self.steps.len())..].iter().flat_map(Executed::updates).copied().collect()
    }
}
