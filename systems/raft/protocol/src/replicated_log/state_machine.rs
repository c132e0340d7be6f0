//! The replicated state machine: the set of applied entries and a hash of their order.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::rng::mix;
use serde::{Deserialize, Serialize};

use super::ClientEntry;

/// The replicated state machine: the set of applied entries and a hash of their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateMachine {
    /// The log index of the last applied command.
    pub index: u64,
    /// The number of entries that have been applied.
    #[doc(alias = "entries")]
    pub lines: u64,
    /// A hash of all applied entries and their order.
    pub hash: u64,
    /// The applied entries of each author.
    authors: BTreeMap<u32, AppliedEntries>,
}

/// The applied entries of one author.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedEntries {
    /// All entries up to this sequence number are applied.
    upto: u32,
    /// Later sequence numbers that were applied out of order.
    beyond: BTreeSet<u32>,
}

impl StateMachine {
    /// Applies the entry at log index `index`. A duplicate only advances the index.
    pub fn write(&mut self, index: u64, client_entry: ClientEntry) {
        self.index = index;
        if self.has(client_entry) {
            return;
        }
        self.lines += 1;
        self.hash = mix(self.hash ^ mix(u64::from(client_entry.author) << 32 | u64::from(client_entry.number)));
        let applied = self.authors.entry(client_entry.author).or_default();
        applied.beyond.insert(client_entry.number);
        while applied.upto < u32::MAX && applied.beyond.remove(&(applied.upto + 1)) {
            applied.upto += 1;
        }
    }

    /// Returns whether the entry has been applied.
    #[must_use]
    pub fn has(&self, client_entry: ClientEntry) -> bool {
        let applied = self.authors.get(&client_entry.author);
        applied
            .is_some_and(|applied| client_entry.number <= applied.upto || applied.beyond.contains(&client_entry.number))
    }

    /// Returns the author's sequence numbers up to `last` that have not been applied.
    pub fn missing(&self, author: u32, last: u32) -> impl Iterator<Item = u32> + '_ {
        let applied = self.authors.get(&author);
        let first = applied.map_or(0, |applied| applied.upto).saturating_add(1);
        (first..=last).filter(move |number| applied.is_none_or(|applied| !applied.beyond.contains(number)))
    }

    /// Returns whether the state is well formed, given that each author creates at most `share(author)` entries.
    #[must_use]
    pub fn is_sound(&self, share: impl Fn(u32) -> u32) -> bool {
        let fits = |(&author, applied): (&u32, &AppliedEntries)| {
            let last = applied.beyond.last().copied().unwrap_or(applied.upto);
            let is_apart = applied.beyond.first().is_none_or(|&first| first > applied.upto.saturating_add(1));
            is_apart && last <= share(author)
        };
        let lines = |applied: &AppliedEntries| u64::from(applied.upto) + applied.beyond.len() as u64;
        self.authors.iter().all(fits) && self.lines == self.authors.values().map(lines).sum::<u64>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client_entry(author: u32, number: u32) -> ClientEntry {
        ClientEntry { author, number }
    }

    #[test]
    fn duplicate_and_reordered_entries_are_applied_once() {
        let mut machine = StateMachine::default();
        for (index, number) in (1..).zip([3, 1, 3, 5, 2, 1]) {
            machine.write(index, client_entry(7, number));
        }
        assert_eq!((machine.lines, machine.index), (4, 6));
        assert_eq!(machine.authors[&7], AppliedEntries { upto: 3, beyond: [5].into() });
        assert!(
            machine.has(client_entry(7, 5)) && !machine.has(client_entry(7, 4)) && !machine.has(client_entry(8, 1))
        );
        assert!(machine.missing(7, 8).eq([4, 6, 7, 8]) && machine.missing(8, 2).eq([1, 2]));
        assert!(machine.is_sound(|_| 5) && !machine.is_sound(|_| 4));
        assert!(!StateMachine { lines: 9, ..machine }.is_sound(|_| 5));
    }

    #[test]
    fn the_hash_depends_on_the_order_of_entries() {
        let (mut one, mut other) = (StateMachine::default(), StateMachine::default());
        one.write(1, client_entry(1, 1));
        one.write(2, client_entry(2, 1));
        other.write(1, client_entry(2, 1));
        other.write(2, client_entry(1, 1));
        assert_ne!(one.hash, other.hash);
    }
}
