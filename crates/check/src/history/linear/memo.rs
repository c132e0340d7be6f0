//! The configurations that a search has visited, as in Lowe's "Testing for linearizability" (2017).

use std::collections::BTreeMap;

use hashbrown::HashTable;
use rumormill_core::coverage::hash;
use smallvec::SmallVec;

/// The set of linearized completed operations.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct Linearized {
    /// The number of leading completed operations, in invocation order, that have all been linearized.
    pub(super) upto: usize,
    /// A bit set of the linearized operations beyond the first `upto`.
    pub(super) further: SmallVec<u64, 2>,
}

/// The sets of pending operations that were linearized on the ways to a configuration.
pub(super) type Ways = SmallVec<Box<[usize]>, 1>;

/// The linearized operations, and the number of the state after them.
type Configuration = (Linearized, usize);

pub(super) struct Memo<State> {
    /// A model's states can only be compared, so they are numbered for the hash.
    states: BTreeMap<State, usize>,
    visited: HashTable<(Configuration, Ways)>,
}

impl<State: Clone + Ord> Memo<State> {
    pub(super) const fn new() -> Self {
        Self { states: BTreeMap::new(), visited: HashTable::new() }
    }

    /// Returns the known ways to a configuration. A new one has none.
    pub(super) fn ways_to(&mut self, linearized: Linearized, state: &State) -> &mut Ways {
        let configuration = (linearized, self.number_of(state));
        let is_it = |(known, _): &(Configuration, Ways)| *known == configuration;
        let entry = self.visited.entry(hash(&configuration), is_it, |(known, _)| hash(known));
        let (_, ways) = entry.or_insert((configuration, Ways::new())).into_mut();
        ways
    }

    fn number_of(&mut self, state: &State) -> usize {
        if let Some(number) = self.states.get(state) {
            return *number;
        }
        let number = self.states.len();
        self.states.insert(state.clone(), number);
        number
    }
}
