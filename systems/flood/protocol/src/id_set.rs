//! The ids of the messages that a peer has, as a compact set of (author, sequence number).

use std::collections::BTreeSet;

use rumormill_core::PeerId;
use serde::{Deserialize, Serialize};

use super::ItemId;

/// A set of message ids. An author's messages arrive nearly in order, so the set stores a contiguous prefix of
/// sequence numbers for each author, and the few numbers beyond it.
///
/// A single author's prefix needs no allocation, which matters when a million simulated peers hold one rumor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// Inline storage, used while the set has at most one author.
    only: Author,
    /// Heap storage, used once the set has several authors; `only` is then empty.
    many: Option<Box<Many>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Many {
    /// Sorted by author.
    authors: Vec<Author>,
    len: u64,
}

/// The sequence numbers of the messages that a peer has received from one author.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Author {
    pub(super) author: PeerId,
    /// The peer has received every sequence number from 1 up to this one.
    pub(super) prefix: u32,
    /// The sequence numbers above `prefix` that arrived out of order. Never contains `prefix + 1`.
    #[expect(clippy::box_collection, reason = "usually `None`, so boxing takes 8 bytes per peer instead of 24")]
    pub(super) ahead: Option<Box<BTreeSet<u32>>>,
}

impl Held {
    /// Returns the number of messages.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.many.as_ref().map_or_else(|| self.only.len(), |many| many.len)
    }

    /// Returns whether the set is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns whether the set contains a message.
    #[must_use]
    pub fn contains(&self, id: ItemId) -> bool {
        self.of(id.author).is_some_and(|held| held.contains(id.number))
    }

    /// Returns the largest n such that messages 1 to n from `author` are all in the set.
    #[must_use]
    pub fn prefix(&self, author: PeerId) -> u32 {
        self.of(author).map_or(0, |held| held.prefix)
    }

    /// Adds a message id, whose sequence number must be positive. Returns whether it was newly inserted.
    pub fn insert(&mut self, id: ItemId) -> bool {
        debug_assert!(id.number > 0, "messages are numbered from 1");
        if self.many.is_none() && (self.only.len() == 0 || self.only.author == id.author) {
            self.only.author = id.author;
            return self.only.insert(id.number);
        }
        let only = &mut self.only;
        let many = self.many.get_or_insert_with(|| {
            let only = std::mem::take(only);
            Box::new(Many { len: only.len(), authors: vec![only] })
        });
        let index = many.authors.binary_search_by_key(&id.author, |held| held.author).unwrap_or_else(|index| {
            many.authors.insert(index, Author { author: id.author, ..Author::default() });
            index
        });
        let fresh = many.authors[index].insert(id.number);
        many.len += u64::from(fresh);
        fresh
    }

    /// Returns the received sequence numbers of each author, in ascending order of author.
    pub(super) fn authors(&self) -> &[Author] {
        match &self.many {
            Some(many) => &many.authors,
            None if self.only.len() == 0 => &[],
            None => std::slice::from_ref(&self.only),
        }
    }

    fn of(&self, author: PeerId) -> Option<&Author> {
        match &self.many {
            None => (self.only.author == author).then_some(&self.only),
            Some(many) => {
                let index = many.authors.binary_search_by_key(&author, |held| held.author).ok()?;
                many.authors.get(index)
            }
        }
    }
}

impl Author {
    fn len(&self) -> u64 {
        u64::from(self.prefix) + self.ahead.as_ref().map_or(0, |ahead| ahead.len() as u64)
    }

    pub(super) fn contains(&self, number: u32) -> bool {
        number <= self.prefix || self.ahead.as_ref().is_some_and(|ahead| ahead.contains(&number))
    }

    fn insert(&mut self, number: u32) -> bool {
        if self.contains(number) {
            return false;
        }
        if number == self.prefix + 1 {
            self.prefix = number;
            self.close_gap();
        } else {
            self.ahead.get_or_insert_default().insert(number);
        }
        true
    }

    /// Advances `prefix` past the out-of-order sequence numbers that are now contiguous with it.
    fn close_gap(&mut self) {
        let Some(ahead) = &mut self.ahead else { return };
        while ahead.first() == Some(&(self.prefix + 1)) {
            ahead.pop_first();
            self.prefix += 1;
        }
        if ahead.is_empty() {
            self.ahead = None;
        }
    }

    pub(super) fn numbers(&self) -> impl Iterator<Item = u32> + '_ {
        (1..=self.prefix).chain(self.ahead.iter().flat_map(|ahead| ahead.iter().copied()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_id_set_behaves_like_a_btree_set(ids in proptest::collection::vec((1_u64..5, 1_u32..40), 0..200)) {
            let (mut held, mut model) = (Held::default(), BTreeSet::new());
            for (author, number) in ids {
                let id = ItemId { author: PeerId(author), number };
                prop_assert_eq!(held.insert(id), model.insert((author, number)));
                prop_assert_eq!(held.len(), model.len() as u64);
            }
            for author in 1..5 {
                let gap = (1..).find(|&number| !model.contains(&(author, number))).unwrap();
                prop_assert_eq!(held.prefix(PeerId(author)), gap - 1);
                for number in 1..41 {
                    let id = ItemId { author: PeerId(author), number };
                    prop_assert_eq!(held.contains(id), model.contains(&(author, number)));
                }
            }
            let all: Vec<(u64, u32)> =
                held.authors().iter().flat_map(|author| author.numbers().map(|n| (author.author.0, n))).collect();
            prop_assert!(all.into_iter().eq(model));
        }
    }
}
