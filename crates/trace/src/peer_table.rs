//! A table with a value for each peer.

use rumormill_core::PeerId;

use crate::hash::FastMap;

/// A map keyed by peer number. Low numbers index a vector that grows only in proportion to its use. Higher numbers
/// spill into a hash map, so a huge peer number in a file cannot force a large allocation.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerTable<T> {
    dense: Vec<T>,
    sparse: FastMap<PeerId, T>,
    uses: u64,
}

impl<T: Default> PeerTable<T> {
    /// Returns the peer's value, which starts as the default.
    #[inline]
    pub(crate) fn entry(&mut self, peer: PeerId) -> &mut T {
        self.uses += 1;
        if peer.0 >= self.dense.len() as u64 {
            let len = peer.0.saturating_add(1).max(self.dense.len() as u64 * 9 / 8);
            if len > 16 + 4 * self.uses {
                return self.sparse.entry(peer).or_default();
            }
            self.grow(len);
        }
        &mut self.dense[peer.0 as usize]
    }

    #[cold]
    fn grow(&mut self, len: u64) {
        self.dense.resize_with(len as usize, T::default);
        for (peer, value) in self.sparse.extract_if(|peer, _| peer.0 < len) {
            self.dense[peer.0 as usize] = value;
        }
    }

    #[inline]
    pub(crate) fn get(&self, peer: PeerId) -> Option<&T> {
        usize::try_from(peer.0).ok().and_then(|index| self.dense.get(index)).or_else(|| self.sparse.get(&peer))
    }

    /// Prefetches a peer's value into the CPU cache. Consecutive calls let their cache misses overlap.
    #[inline]
    pub(crate) fn touch(&self, peer: PeerId)
    where
        T: Copy,
    {
        std::hint::black_box(self.dense.get(peer.0 as usize).copied());
    }

    /// Iterates in arbitrary order. Some peers that were never used appear with the default value.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (PeerId, &T)> {
        (0..).map(PeerId).zip(&self.dense).chain(self.sparse.iter().map(|(&peer, value)| (peer, value)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn peer_table_matches_btree_map(peers in prop::collection::vec(prop_oneof![0..400_u64, any::<u64>()], 0..300)) {
            let (mut table, mut map) = (PeerTable::<u32>::default(), BTreeMap::new());
            for &peer in &peers {
                *table.entry(PeerId(peer)) += 1;
                *map.entry(PeerId(peer)).or_insert(0) += 1;
            }
            prop_assert!(table.dense.len() <= 16 + 4 * peers.len());
            prop_assert!(map.iter().all(|(&peer, count)| table.get(peer) == Some(count)));
            let used = table.iter().filter(|(_, count)| **count > 0).map(|(peer, &count)| (peer, count));
            prop_assert_eq!(used.collect::<BTreeMap<_, _>>(), map);
        }
    }
}
