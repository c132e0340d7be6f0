//! Periodic routing table refresh (Chord's `fix_fingers`, Kademlia's bucket refresh) and partition recovery.

use rumormill_core::Context;

use super::chord::{Neighbors, first_power};
use super::config::Overlay;
use super::pending_lookups::Purpose;
use super::rpc::RpcPurpose;
use super::{BITS, Id, Message, Node, Ring};

/// The mean number of rounds between attempts at partition recovery.
const PARTITION_RECOVERY_ROUNDS: u64 = 16;

/// For this many rounds after a restart, a node attempts partition recovery in every round.
const RESTART_ROUNDS: u32 = 64;

impl Ring {
    /// Asks a random known peer, which may be in another ring, for the successor of a local virtual node. This
    /// merges the separate rings that form during a long partition (Shafaat, Ghodsi and Haridi, "Dealing with network
    /// partitions in structured overlay networks", Peer-to-Peer Networking 2(4), 2009).
    pub(super) fn recover_partition(&mut self, cx: &mut Context<'_, Self>) {
        // A lone node that knows other peers has lost its ring, so it attempts recovery in every round.
        let is_alone = cx.config.overlay == Overlay::Chord && self.neighbors().first().is_none();
        let is_reforming =
            self.restarted.is_some_and(|at| cx.now.since(at) < cx.config.stabilize_every * RESTART_ROUNDS);
        let is_time = cx.rng.below(PARTITION_RECOVERY_ROUNDS) == 0 || is_alone || is_reforming;
        if !is_time || self.lookups.has(|purpose| matches!(purpose, Purpose::Around(_))) {
            return;
        }
        let place = cx.rng.below(self.virtual_nodes.count() as u64) as u16;
        let (Some(me), Some(&peer)) = (self.virtual_nodes.get(place).map(Neighbors::me), cx.rng.choose(cx.neighbors))
        else {
            return;
        };
        self.start_lookup_from(cx, me.id(), Purpose::Around(place), (None, [Node::new(peer, 0)]));
    }

    /// Handles the result of a partition recovery lookup. If the owner found is in another ring, this starts a merge:
    /// the node adopts it as a better successor, or else notifies it as a possible predecessor.
    pub(super) fn handle_recovery_lookup(&mut self, cx: &mut Context<'_, Self>, place: u16, owners: &[Node]) {
        let (Some(neighbors), Some(&owner)) = (self.virtual_nodes.get(place), owners.first()) else { return };
        if neighbors.is_better(owner) {
            self.ask(cx, owner, RpcPurpose::Candidate(place));
        } else if cx.config.overlay == Overlay::Chord && owner.peer() != cx.me && neighbors.first() != Some(owner) {
            cx.send(owner.peer(), Message::Notify { place, to: owner.virtual_node() });
        }
    }

    /// Refreshes the next fingers or k-buckets in turn.
    pub(super) fn refresh(&mut self, cx: &mut Context<'_, Self>) {
        let me = self.node().id();
        let (least, purpose): (_, fn(u32) -> Purpose) = match cx.config.overlay {
            Overlay::Chord => {
                let least = self.neighbors().first().and_then(|first| first_power(me, first.id()));
                (least, Purpose::Finger)
            }
            Overlay::Kademlia => (self.buckets.powers().next(), |_| Purpose::Bucket),
        };
        let Some(least) = least else { return };
        self.fingers.begin_at(least);
        let is_busy = self.lookups.has(|purpose| matches!(purpose, Purpose::Finger(_) | Purpose::Bucket));
        for _ in 0..cx.config.refresh.min((BITS - least) as usize) {
            let power = u32::from(self.refreshed) + 1;
            let power = if (least..BITS).contains(&power) { power } else { least };
            self.refreshed = power as u16;
            if is_busy {
                return;
            }
            let key = match cx.config.overlay {
                Overlay::Chord => me.plus_power(power),
                // Look up a random identifier in this bucket's range.
                Overlay::Kademlia => {
                    let further = Id::random(&mut cx.rng).low_bits(power);
                    me.xor(Id::default().plus_power(power)).xor(further)
                }
            };
            self.start_lookup(cx, key, purpose(power));
        }
    }

    /// Updates finger `power` from `owners`, the lookup result for the start of the finger's interval.
    pub(super) fn fix_finger(&mut self, cx: &mut Context<'_, Self>, power: u32, owners: &[Node]) {
        let me = self.node();
        let others = || owners.iter().copied().filter(|node| node.peer() != me.peer());
        let Some(owner) = others().next() else { return };
        let is_in_range = |node: Node| me.id().distance(node.id()).power() == Some(power);
        let present = self.fingers.get(power).map(|finger| finger.node).filter(|&node| is_in_range(node));
        if cx.config.proximity == 0 || !is_in_range(owner) || present.is_none() {
            self.fingers.set(power, owner);
        }
        if !is_in_range(owner) {
            // The owner lies beyond this finger's interval, so the fingers up to index `reach` point to it as well.
            let reach = me.id().distance(owner.id()).power().unwrap_or(power);
            for power in power + 1..=reach {
                self.fingers.set(power, owner);
                self.refreshed = power as u16;
            }
        } else if cx.config.proximity > 0 {
            let candidates: Vec<Node> = others().filter(|&node| is_in_range(node) && Some(node) != present).collect();
            let measured = cx.rng.sample(&candidates, cx.config.proximity);
            for node in measured.into_iter().chain(present) {
                self.ask(cx, node, RpcPurpose::Near(power));
            }
        }
    }
}
