//! A peer's virtual nodes. More of them give the peer a larger and more even share of the keys.
//!
//! Stoica et al. 2003, section VI-B. Each virtual node has its own successor list and predecessor; the finger table is
//! shared by the whole peer.

use rumormill_core::PeerId;
use serde::Serialize;

use super::chord::Neighbors;
use super::{Id, Node};

/// A peer's virtual nodes. There is always at least one.
#[derive(Clone, Debug, Serialize)]
pub(super) struct VirtualNodes {
    first: Neighbors,
    others: Vec<Neighbors>,
}

impl VirtualNodes {
    pub(super) const fn new(first: Neighbors) -> Self {
        Self { first, others: Vec::new() }
    }

    pub(super) const fn first(&self) -> &Neighbors {
        &self.first
    }

    pub(super) const fn count(&self) -> usize {
        1 + self.others.len()
    }

    pub(super) fn add(&mut self, place: Neighbors) {
        self.others.push(place);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Neighbors> {
        std::iter::once(&self.first).chain(&self.others)
    }

    pub(super) fn get(&self, number: u16) -> Option<&Neighbors> {
        if number == 0 { Some(&self.first) } else { self.others.get(usize::from(number) - 1) }
    }

    pub(super) fn get_mut(&mut self, number: u16) -> Option<&mut Neighbors> {
        if number == 0 { Some(&mut self.first) } else { self.others.get_mut(usize::from(number) - 1) }
    }

    /// Returns the local virtual node that most closely precedes or equals `key` on the ring.
    pub(super) fn before(&self, key: Id) -> &Neighbors {
        let distance = |place: &Neighbors| place.me().id().distance(key);
        self.others.iter().fold(&self.first, |best, place| if distance(place) < distance(best) { place } else { best })
    }

    /// Removes a failed node from the neighbors of all virtual nodes.
    pub(super) fn forget(&mut self, dead: Node) {
        std::iter::once(&mut self.first).chain(&mut self.others).for_each(|place| place.forget(dead));
    }

    /// Removes a failed peer from the neighbors of all virtual nodes.
    pub(super) fn forget_peer(&mut self, dead: PeerId) {
        std::iter::once(&mut self.first).chain(&mut self.others).for_each(|place| place.forget_peer(dead));
    }

    /// Returns a hash of all neighbors, to detect changes.
    pub(super) fn digest(&self) -> u64 {
        let neighbors = self.iter().flat_map(|place| place.successors().iter().copied().chain(place.predecessor()));
        neighbors.fold(0, |sum: u64, node| sum.rotate_left(7) ^ node.id().digest())
    }

    /// Returns the fraction of the ring that this peer owns, in parts per billion.
    pub(super) fn share(&self) -> u64 {
        let shares = self.iter().map(|place| match place.predecessor() {
            Some(before) => before.id().distance(place.me().id()).digest(),
            None if place.successors().is_empty() => u64::MAX,
            None => 0,
        });
        let whole: u128 = shares.map(u128::from).sum();
        ((whole * 1_000_000_000) >> 64) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn predecessor_search_finds_the_closest_virtual_node() {
        let mut nodes: Vec<Node> = (0..5).map(|place| Node::new(PeerId(1), place)).collect();
        let mut virtual_nodes = VirtualNodes::new(Neighbors::alone(nodes[0], 3));
        nodes[1..].iter().for_each(|&node| virtual_nodes.add(Neighbors::alone(node, 3)));
        assert_eq!((virtual_nodes.count(), virtual_nodes.get(4).map(Neighbors::me)), (5, Some(nodes[4])));
        assert!(virtual_nodes.get(5).is_none() && virtual_nodes.get_mut(5).is_none());
        nodes.sort();
        for (place, node) in nodes.iter().enumerate() {
            assert_eq!(virtual_nodes.before(node.id()).me(), *node);
            let just_before = Id::default().plus_power(0).distance(node.id());
            assert_eq!(virtual_nodes.before(just_before).me(), nodes[(place + 4) % 5], "{just_before:?}");
        }
    }

    #[test]
    fn owned_fractions_of_the_ring_sum_to_one() {
        let mut nodes = [1, 2].map(|peer| Node::new(PeerId(peer), 0));
        nodes.sort();
        let mut one = Neighbors::alone(nodes[0], 3);
        assert_eq!(VirtualNodes::new(one.clone()).share(), 999_999_999);
        one.rectify(nodes[1]);
        let mut other = Neighbors::alone(nodes[1], 3);
        other.rectify(nodes[0]);
        let shares = [one, other].map(|place| VirtualNodes::new(place).share());
        assert!((999_999_998..=1_000_000_000).contains(&shares.iter().sum::<u64>()), "{shares:?}");
    }
}
