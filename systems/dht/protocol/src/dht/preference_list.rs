//! Preference lists: a key's owner and its successors on the ring, counting each physical peer once.
//!
//! A node caches the owners of ranges, so a small ring needs no lookups: the coordinator contacts the owner directly
//! and includes its view of the preference list. If the view is stale, the owner returns the current list and the
//! operation restarts with it.

use std::collections::BTreeMap;

use rumormill_core::PeerId;
use rumormill_core::rng::mix;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::range::Range;
use crate::ring::{Id, Node, Ring, chord};

/// Maximum number of cached routes. At the limit, a new route evicts the next one clockwise on the ring.
const ROUTES_MAX: usize = 4096;

/// The nodes to contact for a key: its replicas, then the fallback nodes.
pub(super) type Nodes = SmallVec<Node, 4>;

/// A range and the nodes that replicate its keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreferenceList {
    /// The range.
    pub range: Range,
    /// The range's owner and its successors, each peer once.
    pub nodes: Vec<Node>,
}

/// The route cache: the known preference lists, keyed by the end of their range.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Routes(BTreeMap<Id, PreferenceList>);

impl Routes {
    pub(super) fn find(&self, key: Id) -> Option<&PreferenceList> {
        let next = self.0.range(key..).next().or_else(|| self.0.first_key_value());
        next.map(|(_, list)| list).filter(|list| list.range.has(key))
    }

    /// Caches a preference list, and evicts the cached lists whose ranges end within its range.
    pub(super) fn learn(&mut self, list: PreferenceList) {
        debug_assert!(list.is_sound(), "a cached list begins with the owner of its range");
        let upto = list.range.upto;
        let inside: Vec<Id> =
            list.range.intervals().flat_map(|interval| self.0.range(interval)).map(|(upto, _)| *upto).collect();
        inside.iter().for_each(|upto| drop(self.0.remove(upto)));
        if self.0.len() >= ROUTES_MAX
            && let Some(near) = self.0.range(upto..).next().or_else(|| self.0.first_key_value()).map(|(upto, _)| *upto)
        {
            self.0.remove(&near);
        }
        self.0.insert(upto, list);
    }

    /// Evicts the route for `key`.
    pub(super) fn forget(&mut self, key: Id) {
        if let Some(upto) = self.find(key).map(|list| list.range.upto) {
            self.0.remove(&upto);
        }
    }

    /// Evicts all routes that include an unreachable peer.
    pub(super) fn forget_peer(&mut self, peer: PeerId) {
        self.0.retain(|_, list| list.nodes.iter().all(|node| node.peer() != peer));
    }
}

impl PreferenceList {
    /// Returns the preference list of the range that contains `key`, if this node owns it.
    pub(super) fn own(ring: &Ring, key: Id) -> Option<Self> {
        Self::all(ring).find(|own| own.range.has(key))
    }

    /// Returns the preference list of each virtual node whose range is known.
    pub(super) fn all(ring: &Ring) -> impl Iterator<Item = Self> {
        ring.virtual_nodes().filter_map(|place| {
            let (me, after) = (place.me(), place.successors());
            let before = place.predecessor().or(after.is_empty().then_some(me))?;
            let nodes = distinct(std::iter::once(me).chain(after.iter().copied())).into_vec();
            Some(Self { range: Range { after: before.id(), upto: me.id() }, nodes })
        })
    }

    /// Returns whether the list is well-formed: it starts with the range's owner and is within the length limit.
    pub(super) fn is_sound(&self) -> bool {
        let is_owner = self.nodes.first().is_some_and(|owner| owner.id() == self.range.upto);
        is_owner && self.nodes.len() <= chord::SUCCESSORS_MAX + 1
    }
}

/// Hashes the first `copies` peers, so that nodes can check whether they agree on a key's replicas.
pub(super) fn view(nodes: &[Node], copies: usize) -> u64 {
    nodes.iter().take(copies).fold(0, |sum, node| mix(sum ^ node.peer().0))
}

/// Keeps only the first virtual node of each peer, because replicas on one peer would fail together.
pub(super) fn distinct(nodes: impl IntoIterator<Item = Node>) -> Nodes {
    let mut distinct = Nodes::new();
    for node in nodes {
        if distinct.iter().all(|known| known.peer() != node.peer()) {
            distinct.push(node);
        }
    }
    distinct
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Partitions the ring among these peers, and returns one preference list per range.
    fn preference_lists(peers: &[u64]) -> Vec<PreferenceList> {
        let mut nodes: Vec<Node> = peers.iter().map(|&peer| Node::new(PeerId(peer), 0)).collect();
        nodes.sort_unstable();
        let list = |place: usize| {
            let after = nodes[(place + nodes.len() - 1) % nodes.len()].id();
            PreferenceList { range: Range { after, upto: nodes[place].id() }, nodes: vec![nodes[place]] }
        };
        (0..nodes.len()).map(list).collect()
    }

    fn owners(routes: &Routes) -> Vec<Option<Node>> {
        let keys = (0..99_u8).map(|number| Id::of(&[number]));
        keys.map(|key| routes.find(key).map(|list| list.nodes[0])).collect()
    }

    #[test]
    fn a_new_route_replaces_the_cached_routes_in_its_range() {
        let mut routes = Routes::default();
        preference_lists(&[1, 2, 3]).into_iter().for_each(|it| routes.learn(it));
        let before = owners(&routes);
        assert!(before.iter().all(Option::is_some));
        // Two more peers join, and later leave.
        preference_lists(&[1, 2, 3, 4, 5]).into_iter().for_each(|it| routes.learn(it));
        let mut fresh = Routes::default();
        preference_lists(&[1, 2, 3, 4, 5]).into_iter().for_each(|it| fresh.learn(it));
        assert_eq!(owners(&routes), owners(&fresh));
        preference_lists(&[1, 2, 3]).into_iter().for_each(|it| routes.learn(it));
        assert_eq!(owners(&routes), before);
        routes.forget_peer(PeerId(2));
        assert!(owners(&routes).iter().zip(&before).all(|(now, before)| match before {
            Some(node) if node.peer() == PeerId(2) => now.is_none(),
            before => now == before,
        }));
    }
}
