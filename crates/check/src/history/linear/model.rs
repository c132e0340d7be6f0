//! The interface between a sequential specification and the linearizability checker.

/// A sequential specification: a state machine and the results that it allows.
pub trait Model {
    /// An invocation and its result.
    type Operation;
    /// The state of the machine.
    type State: Clone + Ord;

    /// Returns the initial state.
    fn start(&self) -> Self::State;

    /// Returns the state after an operation, or `None` if the specification does not allow its result. An operation
    /// that never returned is always allowed, and its result is ignored.
    fn step(&self, state: &Self::State, operation: &Self::Operation, answered: bool) -> Option<Self::State>;

    /// Returns the name of the partition of the state that the operation accesses. Operations on different partitions
    /// must be independent, because each partition is checked separately.
    fn part<'o>(&self, operation: &'o Self::Operation) -> Option<&'o str> {
        let _ = operation;
        None
    }

    /// Returns whether the operation is read-only. Returning `false` is always safe, but slows the search.
    fn is_read(&self, operation: &Self::Operation) -> bool {
        let _ = operation;
        false
    }

    /// Returns whether two operations are interchangeable: they have the same result and the same effect on every
    /// state. Returning `false` is always safe, but slows the search.
    fn is_alike(&self, one: &Self::Operation, other: &Self::Operation) -> bool {
        let _ = (one, other);
        false
    }

    /// Returns whether the operation may lead to any state at all. Returning `true` is always safe, but slows the search.
    fn is_overwrite(&self, operation: &Self::Operation) -> bool {
        let _ = operation;
        true
    }

    /// Returns whether operations that are no overwrites may lead from a state to one that allows this answered
    /// operation. Returning `true` is always safe, but slows the search.
    fn may_lead_to(&self, state: &Self::State, operation: &Self::Operation) -> bool {
        let _ = (state, operation);
        true
    }

    /// Describes the operation as a verb phrase: `read x = 5`.
    fn deed(&self, operation: &Self::Operation) -> String;
}
