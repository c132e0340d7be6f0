//! Compact per-peer lists of small integers, in insertion order.

use std::collections::BTreeMap;
use std::sync::Arc;

use smallvec::SmallVec;

use super::chunks::Chunks;

pub(super) type List = SmallVec<u8, 8>;

/// A duplicate-free list per peer, stored in a shared trie. Each addition creates at most one node.
#[derive(Clone, Debug)]
pub(super) struct Lists {
    /// For each peer, the 1-based index of its list's last node in the trie, or 0 if the list is empty.
    of: Chunks<u32>,
    tree: Arc<Tree>,
}

#[derive(Clone, Debug, Default)]
struct Tree {
    /// Each node's value and its parent's index.
    nodes: Vec<(u8, u32)>,
    /// The trie's edges: maps a list's node and an appended value to the node of the extended list.
    longer: BTreeMap<(u32, u8), u32>,
}

impl Tree {
    /// Iterates over a list from last to first.
    fn backwards(&self, mut list: u32) -> impl Iterator<Item = u8> {
        std::iter::from_fn(move || {
            let &(number, before) = self.nodes.get((list as usize).checked_sub(1)?)?;
            list = before;
            Some(number)
        })
    }
}

impl Lists {
    pub fn new(peers: usize) -> Self {
        Self { of: Chunks::new(peers), tree: Arc::default() }
    }

    pub fn grow(&mut self, peers: usize) {
        self.of.grow(peers);
    }

    pub fn get(&self, index: usize) -> List {
        let mut list: List = self.tree.backwards(self.of.get(index).unwrap_or(0)).collect();
        list.reverse();
        list
    }

    pub fn first(&self, index: usize) -> Option<u8> {
        self.tree.backwards(self.of.get(index)?).last()
    }

    pub fn contains(&self, index: usize, number: u8) -> bool {
        self.of.get(index).is_some_and(|list| self.tree.backwards(list).any(|known| known == number))
    }

    /// Appends a number to a peer's list. Returns `false` if there is no such peer or the list already has the number.
    pub fn add(&mut self, index: usize, number: u8) -> bool {
        if index >= self.of.len() || self.contains(index, number) {
            return false;
        }
        let Some(list) = self.of.get_mut(index) else { return false };
        *list = match self.tree.longer.get(&(*list, number)) {
            Some(&longer) => longer,
            None => {
                let tree = Arc::make_mut(&mut self.tree);
                tree.nodes.push((number, *list));
                // The node count fits in 32 bits: there are fewer than 2^24 peers, and each adds at most 2^8 values.
                let longer = tree.nodes.len() as u32;
                tree.longer.insert((*list, number), longer);
                longer
            }
        };
        true
    }

    /// Marks the data as copy-on-write, so that later clones share it.
    pub fn share(&mut self) {
        self.of.share();
    }

    /// Returns the approximate memory use, excluding memory shared with `other`.
    pub fn bytes(&self, other: Option<&Self>) -> usize {
        let is_shared = other.is_some_and(|other| Arc::ptr_eq(&self.tree, &other.tree));
        let tree = if is_shared { 0 } else { self.tree.nodes.len() * 32 };
        self.of.bytes(other.map(|other| &other.of)) + tree
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn per_peer_lists_preserve_insertion_order(added in prop::collection::vec((0_usize..12, any::<u8>()), 0..300)) {
            let (mut lists, mut plain) = (Lists::new(10), vec![List::new(); 10]);
            for (index, number) in added {
                let is_new = plain.get(index).is_some_and(|known| !known.contains(&number));
                prop_assert_eq!(lists.add(index, number), is_new);
                plain.iter_mut().skip(index).take(usize::from(is_new)).for_each(|known| known.push(number));
            }
            for (index, plain) in plain.iter().enumerate() {
                prop_assert_eq!(&lists.get(index), plain);
                prop_assert_eq!(lists.first(index), plain.first().copied());
                prop_assert!((0..=255).all(|number| lists.contains(index, number) == plain.contains(&number)));
            }
        }
    }

    #[test]
    fn equal_lists_share_their_storage() {
        let mut lists = Lists::new(1_000_000);
        (0..1_000_000).for_each(|index| assert!(lists.add(index, 3) && lists.add(index, 1)));
        assert_eq!((lists.tree.nodes.len(), lists.get(999_999)), (2, List::from([3, 1])));
    }
}
