//! The link-state database, and the digests and summaries that anti-entropy compares.

use std::sync::Arc;

use rumormill_core::PeerId;
use rumormill_core::rng::mix;
use serde::Serialize;

use super::message::{LINKS_MAX, LinkState};
use super::peer_map::ByPeer;

/// Maximum number of nodes whose link state is kept.
const NODES_MAX: usize = 100_000;

/// The link-state database: the newest known link state of each node.
#[derive(Clone, Debug, Default, Serialize)]
pub struct States {
    /// The link states, reference-counted so that all nodes in one process share a single copy of each.
    of: ByPeer<Arc<LinkState>>,
    /// A digest of the origins and sequence numbers, which is equal for equal databases.
    sum: u64,
    /// The highest sequence number.
    newest: u64,
}

impl States {
    /// Returns a node's link state.
    #[must_use]
    pub fn get(&self, node: PeerId) -> Option<&LinkState> {
        self.of.get(node).map(|state| &**state)
    }

    /// Returns all link states, ordered by node.
    pub fn iter(&self) -> impl Iterator<Item = &LinkState> {
        self.of.iter().map(|(_, state)| &**state)
    }

    /// Returns a digest of the origins and sequence numbers.
    #[must_use]
    pub const fn sum(&self) -> u64 {
        self.sum
    }

    /// Returns the highest sequence number.
    #[must_use]
    pub const fn newest(&self) -> u64 {
        self.newest
    }

    /// Returns the number of nodes with a known link state.
    #[must_use]
    pub fn count(&self) -> usize {
        self.of.len()
    }

    /// Stores a link state if it is newer than the known one and within the limits. Returns whether it was stored.
    pub fn take(&mut self, state: &Arc<LinkState>) -> bool {
        let (count, known) = (self.of.len(), self.of.get_mut(state.node));
        let before = known.as_ref().map_or(0, |before| before.number);
        if state.number <= before || state.links.len() > LINKS_MAX {
            return false;
        }
        match known {
            Some(known) => *known = Arc::clone(state),
            None if count >= NODES_MAX => return false,
            None => *self.of.entry(state.node) = Arc::clone(state),
        }
        // Sequence numbers are positive. 0 stands for a missing link state, which adds nothing to the digest.
        let part = |number: u64| if number > 0 { mix(mix(state.node.0) ^ number) } else { 0 };
        self.sum = self.sum.wrapping_sub(part(before)).wrapping_add(part(state.number));
        self.newest = self.newest.max(state.number);
        true
    }

    /// Returns a summary: the origin and sequence number of each link state.
    #[must_use]
    pub fn have(&self) -> Vec<(PeerId, u64)> {
        self.of.iter().map(|(node, state)| (node, state.number)).collect()
    }

    /// Returns the link states that a peer lacks according to its summary, and whether the peer has any newer ones.
    #[must_use]
    pub fn compare(&self, mut have: Vec<(PeerId, u64)>) -> (Vec<Arc<LinkState>>, bool) {
        // A correct node sends the summary sorted, but the merge below must not depend on that.
        have.sort_unstable();
        let mut have = have.into_iter().peekable();
        let (mut lacking, mut has_newer) = (Vec::new(), false);
        for (_, state) in self.of.iter() {
            let mut number = 0;
            while let Some((node, there)) = have.next_if(|(node, _)| *node <= state.node) {
                has_newer |= node < state.node;
                number = if node == state.node { there } else { 0 };
            }
            has_newer |= number > state.number;
            if number < state.number {
                lacking.push(Arc::clone(state));
            }
        }
        (lacking, has_newer || have.next().is_some())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn state((node, number): (u64, u64)) -> Arc<LinkState> {
        Arc::new(LinkState { node: PeerId(node), number, links: [(PeerId(node + 1), 1_000)].into_iter().collect() })
    }

    proptest! {
        #[test]
        fn the_digest_is_independent_of_the_order_of_updates(
            updates in proptest::collection::vec((0_u64..8, 1_u64..20), 0..40),
            seed: u64,
        ) {
            let (mut one, mut other, mut shuffled) = (States::default(), States::default(), updates.clone());
            rumormill_core::Rng::new(seed).shuffle(&mut shuffled);
            updates.into_iter().for_each(|it| _ = one.take(&state(it)));
            shuffled.into_iter().for_each(|it| _ = other.take(&state(it)));
            prop_assert_eq!(one.sum(), other.sum());
            prop_assert_eq!(one.compare(other.have()), (vec![], false));
        }
    }

    #[test]
    fn comparing_summaries_finds_the_missing_link_states() {
        let (mut one, mut other) = (States::default(), States::default());
        assert!([(1, 5), (2, 1)].into_iter().all(|it| one.take(&state(it))));
        assert!([(1, 6), (3, 1)].into_iter().all(|it| other.take(&state(it))));
        assert!(!one.take(&state((1, 5))) && !one.take(&state((1, 4))) && !one.take(&state((9, 0))));
        assert_ne!(one.sum(), other.sum());
        assert_eq!(one.compare(other.have()), (vec![state((2, 1))], true));
        assert_eq!(other.compare(one.have()), (vec![state((1, 6)), state((3, 1))], true));
        assert_eq!(one.compare(vec![(PeerId(2), 1), (PeerId(1), 5)]), (vec![], false), "in another order");
        for missing in other.compare(one.have()).0 {
            assert!(one.take(&missing));
        }
        assert_eq!(other.compare(one.have()), (vec![], true));
        assert_eq!(one.compare(other.have()), (vec![state((2, 1))], false));
        assert!(other.take(&state((2, 1))));
        assert_eq!((one.sum(), one.newest()), (other.sum(), 6));
    }
}
