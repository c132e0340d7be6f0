//! Computes the response to a lookup query from local routing state: the key's owners, or nodes closer to the key.

use rumormill_core::{Context, PeerId};

use super::chord::SUCCESSORS_MAX;
use super::config::Overlay;
use super::{Config, Id, Message, Node, Phase, Ring, Step};

/// Maximum number of closer nodes in a lookup response, or the configured successor list length if that is greater. The
/// initiator queries the first node and keeps the others as fallbacks.
const NEARER_NODES: usize = 4;

impl Ring {
    pub(super) fn handle_find(&self, cx: &mut Context<'_, Self>, to: PeerId, ticket: u64, key: Id) {
        let (before, step) = self.respond_to(cx.config, key);
        cx.send(to, Message::LookupResponse { ticket, place: before.virtual_node(), step });
    }

    /// Returns the response to another node's lookup query, and the responding virtual node. Malicious nodes forge it.
    pub(super) fn respond_to(&self, config: &Config, key: Id) -> (Node, Step) {
        if config.lies(self.seat.peerid) { self.lie(config, key) } else { self.step(config, key) }
    }

    /// Returns the responding virtual node and its honest response to a lookup query for `key`.
    pub(super) fn step(&self, config: &Config, key: Id) -> (Node, Step) {
        match config.overlay {
            Overlay::Chord => self.step_clockwise(config, key),
            Overlay::Kademlia => {
                let me = self.node();
                (me, Step::Nearer(self.buckets.nearest(me, key, config.kademlia.bucket)))
            }
        }
    }

    fn step_clockwise(&self, config: &Config, key: Id) -> (Node, Step) {
        let before = self.virtual_nodes.before(key);
        let (me, list) = (before.me(), before.successors());
        if key == me.id() {
            let owners = std::iter::once(me).chain(list.iter().copied()).take(list.len().max(1));
            return (me, Step::Owners(owners.collect()));
        }
        let Some(first) = before.first() else { return (me, Step::Owners(Vec::new())) };
        if key == first.id() || key.is_between(me.id(), first.id()) {
            // If the successor list spans the whole ring, append this node to complete the owner's successors.
            let wraps_around = list.len() < config.successors && list.last().copied() == before.predecessor();
            return (me, Step::Owners(list.iter().copied().chain(wraps_around.then_some(me)).collect()));
        }
        // Ignore the other local virtual nodes' successors: they are either farther from the key or already in `list`.
        let known = self.fingers.nodes().chain(list.iter().copied());
        let mut nearer: Vec<Node> =
            known.filter(|node| node.id().is_between(me.id(), key) && node.peer() != me.peer()).collect();
        nearer.sort_unstable_by_key(|node| node.id().distance(key));
        nearer.dedup();
        nearer.truncate(config.successors.max(NEARER_NODES));
        // Append the successors beyond the key, which inherit the key if all nearer nodes have failed undetected.
        nearer.extend(list.iter().copied().filter(|node| !node.id().is_between(me.id(), key)));
        nearer.truncate(SUCCESSORS_MAX);
        (me, Step::Nearer(nearer))
    }

    /// Returns a key's owners if they are known locally: this node owns the key, or its successor list spans the ring.
    pub(super) fn known_owners(&self, key: Id) -> Option<Vec<Node>> {
        if self.phase != Phase::Member {
            return None;
        }
        if let Some(place) = self.virtual_nodes.iter().find(|place| place.owns(key)) {
            return Some(std::iter::once(place.me()).chain(place.successors().iter().copied()).collect());
        }
        self.virtual_nodes.iter().find_map(|place| {
            // The successor list spans the whole ring if it includes the node's predecessor.
            let end = place.successors().iter().position(|node| Some(*node) == place.predecessor())?;
            let mut circle: Vec<Node> = place.successors()[..=end].to_vec();
            circle.push(place.me());
            let first =
                circle.iter().position(|node| key == node.id() || key.is_between(place.me().id(), node.id()))?;
            circle.rotate_left(first);
            Some(circle)
        })
    }

    /// Returns a malicious node's response, which lists only colluders.
    fn lie(&self, config: &Config, key: Id) -> (Node, Step) {
        let colluders = config.colluders(key, 2 * config.kademlia.bucket);
        let step = match config.overlay {
            Overlay::Chord => Step::Owners(colluders.skip(config.kademlia.bucket).take(config.successors).collect()),
            Overlay::Kademlia => {
                let mut nearest: Vec<Node> = colluders.collect();
                nearest.sort_unstable_by_key(|node| node.id().xor(key));
                nearest.truncate(config.kademlia.bucket);
                Step::Nearer(nearest)
            }
        };
        (self.node(), step)
    }
}
