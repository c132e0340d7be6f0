//! A map from peer to value, ordered by peer id.

use rumormill_core::PeerId;
use serde::{Serialize, Serializer};

/// A map stored as a vector sorted by peer ID, because lookups are far more frequent than insertions.
#[derive(Clone, Debug)]
pub(super) struct ByPeer<T>(Vec<(PeerId, T)>);

impl<T> Default for ByPeer<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> ByPeer<T> {
    /// Returns a peer's position or insertion point. Consecutive IDs, as in simulations, take constant time.
    fn position(&self, peer: PeerId) -> Result<usize, usize> {
        let first = self.0.first().map_or(peer, |(first, _)| *first);
        let guess = peer.0.wrapping_sub(first.0) as usize;
        match self.0.get(guess) {
            Some((there, _)) if *there == peer => Ok(guess),
            _ => self.0.binary_search_by_key(&peer, |(there, _)| *there),
        }
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, peer: PeerId) -> Option<&T> {
        self.position(peer).ok().map(|position| &self.0[position].1)
    }

    pub fn get_mut(&mut self, peer: PeerId) -> Option<&mut T> {
        self.position(peer).ok().map(|position| &mut self.0[position].1)
    }

    /// Returns a peer's value, inserting the default if there is none.
    pub fn entry(&mut self, peer: PeerId) -> &mut T
    where
        T: Default,
    {
        let position = self.position(peer).unwrap_or_else(|position| {
            self.0.insert(position, (peer, T::default()));
            position
        });
        &mut self.0[position].1
    }

    pub fn iter(&self) -> impl Iterator<Item = (PeerId, &T)> {
        self.0.iter().map(|(peer, value)| (*peer, value))
    }
}

impl<T: Serialize> Serialize for ByPeer<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn behaves_like_a_btree_map_for_any_ids(peers in proptest::collection::vec(prop_oneof![0_u64..20, any::<u64>()], 0..60)) {
            let (mut ours, mut map) = (ByPeer::<usize>::default(), BTreeMap::<PeerId, usize>::new());
            for (nth, &peer) in peers.iter().enumerate() {
                prop_assert_eq!(ours.get(PeerId(peer)), map.get(&PeerId(peer)));
                *ours.entry(PeerId(peer)) += nth;
                *map.entry(PeerId(peer)).or_default() += nth;
            }
            prop_assert!(ours.iter().eq(map.iter().map(|(peer, value)| (*peer, value))));
            prop_assert_eq!((ours.len(), ours.is_empty()), (map.len(), map.is_empty()));
        }
    }
}
