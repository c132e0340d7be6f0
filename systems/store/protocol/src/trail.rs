//! What a replica executed, for checkers: kept only where clients are made up.

use serde::{Deserialize, Serialize};

use super::Stamp;

/// A change of a replica's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Executed {
    /// It executed this update, at this place among concurrent ones.
    Call(Stamp),
    /// Its state was replaced by another's, in which these updates had been executed.
    State(Vec<Stamp>),
}

impl Executed {
    /// The updates that it is about.
    #[must_use]
    pub fn updates(&self) -> &[Stamp] {
        match self {
            Self::Call(update) => std::slice::from_ref(update),
            Self::State(updates) => updates,
        }
    }
}

/// How a replica's state came about. As long as the load is, which is bounded.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Trail {
    is_kept: bool,
    steps: Vec<Executed>,
}

impl Trail {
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
    pub(super) fn execute(&mut self, update: Stamp) {
        if self.is_kept {
            self.steps.push(Executed::Call(update));
        }
    }

    /// The state was replaced by one in which these had been executed.
    pub(super) fn replace(&mut self, updates: Vec<Stamp>) {
        if self.is_kept {
            self.steps.push(Executed::State(updates));
        }
    }

    /// The updates that the state has in it.
    pub(super) fn updates(&self) -> Vec<Stamp> {
        let last = self.steps.iter().rposition(|step| matches!(step, Executed::State(_))).unwrap_or(0);
        self.steps[last.min(self.steps.len())..].iter().flat_map(Executed::updates).copied().collect()
    }
}
