//! Linearizes the longest valid prefix of a history, as Porcupine's visualizer does.

use super::super::{Checker, History, Model, keys};
use super::text::Register;
use super::{Found, REMEMBERED_MAX, Specification, calls, first_failure, window};

/// One valid order of the operations on a key, up to the first result that no order explains. Operations are indexes
/// into [`History::operations`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Linearization {
    /// The initial state.
    pub initial: String,
    /// The operations in order, each with the state after it.
    pub order: Vec<(usize, String)>,
    /// The first operation that cannot be linearized.
    pub stuck: usize,
    /// The other operations on the key that overlap `stuck` and did not fail.
    pub concurrent: Vec<usize>,
}

impl Checker {
    /// Linearizes the longest valid prefix of the operations on the key that operation `index` accesses. Returns `None`
    /// if the model is not a register, a string or a lock, or if the search finds no violation on that key.
    #[must_use]
    pub fn linearize(&self, history: &History, index: usize) -> Option<Linearization> {
        if !self.model.is_register() && self.model != Model::Mutex {
            return None;
        }
        let parts = keys::partition(self, history, &mut Vec::new()).ok()?;
        let entries = parts.iter().find(|entries| entries.iter().any(|entry| entry.index == index))?;
        let (mut model, limit) = (Register::new(self), REMEMBERED_MAX.saturating_mul(self.limit_scale));
        let accesses = entries.iter().map(|entry| model.access(entry).ok()).collect::<Option<Vec<_>>>()?;
        let calls = calls(entries, &accesses);
        // Give up if this search exceeds its limit, because each step of the binary search below might do so too.
        if model.decide(&calls, true, limit) != Found::NoOrder {
            return None;
        }
        let end = first_failure(&model, &calls, limit)?;
        let stuck = calls.iter().find(|call| call.completed == Some(end))?.entry;
        let Found::Order(order) = model.decide(&window(&calls, 0, end - 1), true, limit) else { return None };
        let access = |&index: &usize| &accesses[entries.partition_point(|entry| entry.index < index)];
        let (initial, states) = model.states(order.iter().map(access));
        let overlapping = window(&calls, stuck.operation.invoked, end).into_iter().map(|call| call.entry.index);
        let concurrent = overlapping.filter(|&index| index != stuck.index).collect();
        Some(Linearization { initial, order: order.into_iter().zip(states).collect(), stuck: stuck.index, concurrent })
    }
}
