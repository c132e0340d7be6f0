//! The overlay links that peers report: each peer's neighbours per relation.

use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::trace::related_peers;

use super::chunks::Chunks;
use super::number;

/// Maximum number of overlay links tracked individually per run; the rest are only counted.
pub const RELATED_LINKS_MAX: usize = 200_000;

/// Maximum number of relations per run; further ones are ignored.
pub const RELATIONS_MAX: u8 = 16;

/// The number of peers per copy-on-write block. Clones share their unchanged blocks.
const BLOCK: u32 = 64;

/// Each peer's neighbors, by relation.
#[derive(Clone, Debug)]
pub struct Relations {
    /// The highest peer number.
    peers: u32,
    /// Each peer's neighbor count, per relation.
    counts: Vec<Chunks<u32>>,
    totals: Vec<Total>,
    /// The neighbor lists; `None` if peers are grouped.
    blocks: Option<Vec<Arc<Block>>>,
    /// Total number of entries in the stored neighbor lists.
    links: usize,
    changes: u64,
}

/// The size of one relation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Total {
    /// Number of peers with at least one neighbor.
    pub peers: u32,
    /// Number of neighbors, summed over all peers.
    pub links: u64,
}

/// One peer's neighbors in one relation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Related {
    /// The 1-based sequence number of the last change.
    pub number: u64,
    /// The peer.
    pub peerid: u32,
    /// The index of the relation's name.
    pub name: u8,
    /// The neighbors, in the order reported.
    pub others: Arc<[u32]>,
}

#[derive(Clone, Debug, Default)]
struct Block {
    /// The neighbor lists, keyed by (peer, relation).
    known: BTreeMap<(u32, u8), Neighbors>,
    /// The sequence number of the block's last change.
    last: u64,
}

/// A neighbor list and the sequence number of its last change.
#[derive(Clone, Debug)]
struct Neighbors {
    others: Arc<[u32]>,
    number: u64,
}

impl Relations {
    /// Creates empty relations for `peers` peers. If `is_grouped` is true, links are only counted.
    #[must_use]
    pub fn new(peers: u32, is_grouped: bool) -> Self {
        let blocks = (!is_grouped).then(Vec::new);
        Self { peers, counts: Vec::new(), totals: Vec::new(), blocks, links: 0, changes: 0 }
    }

    /// Replaces a peer's neighbors in a relation. `count` is the neighbor count and `text` lists their peer numbers.
    pub fn set(&mut self, peerid: u32, name: u8, count: u64, text: &str) {
        if name >= RELATIONS_MAX || !(1..=self.peers).contains(&peerid) {
            return;
        }
        self.count(peerid, name, u32::try_from(count).unwrap_or(u32::MAX));
        if self.blocks.is_some() {
            let others = related_peers(text).map(|peer| number(peer.0)).filter(|&other| other > 0);
            self.put(peerid, name, others.collect());
        }
    }

    /// Clears the neighbors of a peer that booted or stopped.
    pub fn forget(&mut self, peerid: u32) {
        for name in 0..self.counts.len() as u8 {
            if self.counts[usize::from(name)].get(peerid as usize).is_some_and(|count| count > 0) {
                self.set(peerid, name, 0, "");
            }
        }
    }

    /// Makes room for at least `peers` peers.
    pub fn grow(&mut self, peers: u32) {
        self.peers = self.peers.max(peers);
        self.counts.iter_mut().for_each(|counts| counts.grow(peers as usize + 1));
    }

    /// Returns the peer and link counts of each relation, indexed by the relation's position in the name table.
    #[must_use]
    pub fn totals(&self) -> &[Total] {
        &self.totals
    }

    /// Returns the number of neighbor list changes so far.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.changes
    }

    /// Returns the changes after sequence number `changes`, oldest first.
    #[must_use]
    pub fn since(&self, changes: u64) -> Vec<Related> {
        let blocks = self.blocks.iter().flatten().filter(|block| block.last > changes);
        let known = blocks.flat_map(|block| &block.known).filter(|(_, known)| known.number > changes);
        let mut changed: Vec<_> = known
            .map(|(&(peerid, name), Neighbors { others, number })| Related {
                number: *number,
                peerid,
                name,
                others: Arc::clone(others),
            })
            .collect();
        changed.sort_unstable_by_key(|related| related.number);
        changed
    }

    /// Marks the data as copy-on-write, so that later clones share it.
    pub(super) fn share(&mut self) {
        self.counts.iter_mut().for_each(Chunks::share);
    }

    /// Returns the approximate memory use, excluding memory shared with `other`.
    pub(super) fn bytes(&self, other: Option<&Self>) -> usize {
        let counts = self.counts.iter().enumerate();
        let counts = counts.map(|(index, counts)| counts.bytes(other.and_then(|other| other.counts.get(index))));
        let other_block = |index: usize| other.and_then(|other| other.blocks.as_ref()?.get(index));
        let blocks = self.blocks.iter().flatten().enumerate();
        let own = blocks.filter(|&(index, block)| other_block(index).is_none_or(|other| !Arc::ptr_eq(other, block)));
        // This overestimates, because a changed block still shares its unchanged neighbor lists.
        let own = own.flat_map(|(_, block)| block.known.values()).map(|known| 64 + known.others.len() * 4);
        counts.sum::<usize>() + own.sum::<usize>()
    }

    fn count(&mut self, peerid: u32, name: u8, count: u32) {
        let index = usize::from(name);
        if self.counts.len() <= index {
            let peers = self.peers as usize + 1;
            self.counts.resize_with(index + 1, || Chunks::new(peers));
            self.totals.resize(index + 1, Total::default());
        }
        let before = self.counts[index].get(peerid as usize).unwrap_or(0);
        if before != count
            && let Some(known) = self.counts[index].get_mut(peerid as usize)
        {
            *known = count;
            let total = &mut self.totals[index];
            total.peers = total.peers + u32::from(count > 0) - u32::from(before > 0);
            total.links = total.links + u64::from(count) - u64::from(before);
        }
    }

    fn put(&mut self, peerid: u32, name: u8, mut others: Vec<u32>) {
        let Some(blocks) = &mut self.blocks else { return };
        let index = (peerid / BLOCK) as usize;
        if blocks.len() <= index {
            blocks.resize_with(index + 1, Arc::default);
        }
        let before = blocks[index].known.get(&(peerid, name)).map_or(&[][..], |known| &known.others);
        let rest = self.links - before.len();
        if rest + others.len() > RELATED_LINKS_MAX {
            others.clear();
        }
        if *before == *others {
            return;
        }
        self.links = rest + others.len();
        self.changes += 1;
        let block = Arc::make_mut(&mut blocks[index]);
        block.known.insert((peerid, name), Neighbors { others: others.into(), number: self.changes });
        block.last = self.changes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(relations: &Relations, since: u64) -> Vec<(u32, u8, Vec<u32>)> {
        relations.since(since).iter().map(|known| (known.peerid, known.name, known.others.to_vec())).collect()
    }

    #[test]
    fn setting_a_neighbor_list_replaces_the_previous_one() {
        let mut relations = Relations::new(100, false);
        relations.set(2, 0, 2, "3 1");
        relations.set(70, 1, 1, "2");
        relations.set(2, 0, 2, "3 1");
        assert_eq!(relations.changes(), 2, "a repeated report is not a change");
        let copy = relations.clone();
        relations.set(2, 0, 300, "4 x 5");
        assert_eq!(rows(&relations, 0), [(70, 1, vec![2]), (2, 0, vec![4, 5])]);
        assert_eq!(rows(&relations, 2), [(2, 0, vec![4, 5])]);
        assert_eq!(rows(&copy, 0), [(2, 0, vec![3, 1]), (70, 1, vec![2])]);
        assert_eq!(relations.totals(), [Total { peers: 1, links: 300 }, Total { peers: 1, links: 1 }]);
        assert!(relations.bytes(Some(&copy)) < relations.bytes(None));
        relations.forget(2);
        relations.forget(9);
        assert_eq!(rows(&relations, 3), [(2, 0, vec![])]);
        assert_eq!(relations.totals()[0], Total::default());
        relations.set(101, 0, 1, "1");
        relations.set(1, RELATIONS_MAX, 1, "1");
        assert_eq!(relations.changes(), 4, "no such peer, and too many relations");
    }

    #[test]
    fn excess_links_are_counted_but_not_stored() {
        let mut relations = Relations::new(20_000, false);
        let text = "7 ".repeat(100);
        (1..=2_010).for_each(|peerid| relations.set(peerid, 0, 100, &text));
        assert_eq!(relations.links, RELATED_LINKS_MAX);
        assert_eq!((relations.since(0).len(), relations.totals()[0].links), (2_000, 201_000));
        relations.set(5, 0, 0, "");
        relations.set(2_010, 0, 100, &text);
        assert_eq!((relations.since(2_000).len(), relations.links), (2, RELATED_LINKS_MAX), "freed capacity is reused");
    }

    #[test]
    fn neighbor_lists_are_not_stored_when_peers_are_grouped() {
        let mut relations = Relations::new(1_000_000, true);
        (1..=1_000_000).for_each(|peerid| relations.set(peerid, 0, 8, "1 2 3 4 5 6 7 8"));
        relations.forget(1);
        assert_eq!(relations.totals(), [Total { peers: 999_999, links: 7_999_992 }]);
        assert!(relations.since(0).is_empty());
    }
}
