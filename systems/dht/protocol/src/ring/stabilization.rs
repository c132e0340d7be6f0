//! Ring maintenance for each virtual node: bootstrap, join, stabilize, notify and leave.

use std::sync::Arc;

use rumormill_core::{Context, PeerId};

use super::chord::{Neighbors, Rectified, SUCCESSORS_MAX};
use super::config::Overlay;
use super::pending_lookups::Purpose;
use super::rpc::RpcPurpose;
use super::virtual_nodes::VirtualNodes;
use super::{Indication, Message, Node, Phase, Ring, Timer};

/// The disk key that marks a former member, which must not bootstrap again.
const MEMBER: &[u8] = b"member";

/// How many RPC timeouts a restarted member spends searching for its ring before it bootstraps a new one.
const REJOIN_TIMEOUTS: u32 = 4;

impl Ring {
    /// Whether this node was a ring member before it restarted, according to its disk.
    pub(crate) fn was_member(cx: &Context<'_, Self>) -> bool {
        cx.stored(MEMBER).is_some()
    }

    /// Bootstraps the ring with the other bootstrap nodes, or schedules this node's join.
    pub(super) fn boot(&mut self, cx: &mut Context<'_, Self>) {
        self.virtual_nodes = VirtualNodes::new(Neighbors::alone(Node::new(cx.me, 0), cx.config.successors));
        self.show_position(cx);
        self.restarted = (cx.config.reforms && Self::was_member(cx)).then_some(cx.now);
        let Some(newcomers) = self.seat.peerid.checked_sub(cx.config.bootstrap_peers).filter(|&number| number > 0)
        else {
            if cx.now < cx.config.bootstrap_until && cx.stored(MEMBER).is_none() {
                return self.bootstrap(cx);
            }
            self.has_rejoined = true;
            return self.join(cx);
        };
        cx.set_timer(cx.config.join_every.saturating_mul(newcomers), Timer::Join);
    }

    /// Returns the bootstrap nodes, in ring order.
    pub(crate) fn bootstrap_nodes(&self, cx: &Context<'_, Self>) -> Arc<[Node]> {
        let place = (self.seat.peerid as usize - 1).min(cx.neighbors.len());
        let (before, after) = cx.neighbors.split_at(place);
        let ids = before.iter().chain(std::iter::once(&cx.me)).chain(after).copied();
        cx.config.table(cx.me, self.seat.peerid, ids)
    }

    /// Starts as one of the bootstrap nodes, which all know each other.
    fn bootstrap(&mut self, cx: &mut Context<'_, Self>) {
        let table = self.bootstrap_nodes(cx);
        if cx.config.overlay == Overlay::Kademlia {
            self.buckets.begin(self.node(), &table, cx.config.kademlia.bucket, &mut cx.rng);
            return self.become_member(cx);
        }
        let begun = |number: usize| {
            let mut place = Neighbors::alone(Node::new(cx.me, number as u16), cx.config.successors);
            let at = table.partition_point(|node| *node < place.me());
            let others = (1..table.len()).map(|further| table[(at + further) % table.len()]);
            let before = others.clone().next_back();
            place.begin(others.take(cx.config.successors), before);
            place
        };
        self.virtual_nodes = VirtualNodes::new(begun(0));
        (1..cx.config.virtual_nodes(self.seat.peerid)).for_each(|number| self.virtual_nodes.add(begun(number)));
        self.fingers.begin(self.node(), &table);
        self.become_member(cx);
    }

    /// Becomes a member, and starts stabilization and the synthetic load.
    fn become_member(&mut self, cx: &mut Context<'_, Self>) {
        self.phase = Phase::Member;
        cx.persist(MEMBER, &[]);
        cx.indicate(Indication::Joined);
        self.schedule_round(cx);
        self.start_load(cx);
        self.report(cx);
    }

    fn schedule_round(&self, cx: &mut Context<'_, Self>) {
        let every = cx.config.stabilize_every;
        let pause = cx.rng.between(every / 2, every + every / 2);
        cx.set_timer(pause, Timer::Stabilize);
    }

    /// Joins this peer's next virtual node to the ring. The first virtual node looks up its position through a random
    /// peer, and later ones use the local routing table.
    pub(super) fn join(&mut self, cx: &mut Context<'_, Self>) {
        if self.lookups.has(|purpose| purpose == Purpose::Join) {
            return;
        }
        if self.phase == Phase::Member {
            let taken = self.virtual_nodes.count();
            if taken < cx.config.virtual_nodes(self.seat.peerid) {
                self.start_lookup(cx, Node::new(cx.me, taken as u16).id(), Purpose::Join);
            }
            return;
        }
        self.phase = Phase::Joining;
        let has_waited = self.restarted.is_some_and(|at| cx.now.since(at) >= cx.config.timeout * REJOIN_TIMEOUTS);
        if cx.neighbors.is_empty() || has_waited {
            // There is no ring to join, so this node starts one.
            return self.become_member(cx);
        }
        let contact = cx.rng.choose(cx.neighbors).map(|&peer| Node::new(peer, 0));
        let key = self.node().id();
        self.start_lookup_from(cx, key, Purpose::Join, (None, contact));
    }

    /// Completes a virtual node's join by inserting it between `before` and the first node in `owners`.
    pub(super) fn complete_join(&mut self, cx: &mut Context<'_, Self>, before: Option<Node>, owners: &[Node]) {
        let is_first = self.phase == Phase::Joining;
        if is_first && cx.config.overlay == Overlay::Kademlia {
            // The lookup has filled this node's buckets, and the responders have added this node to theirs.
            return self.become_member(cx);
        }
        let number = if is_first { 0 } else { self.virtual_nodes.count() as u16 };
        let mut place = Neighbors::alone(Node::new(cx.me, number), cx.config.successors);
        // In a single-node ring, the lookup returns the same node as both predecessor and owner.
        let list = if before.is_some_and(|before| owners == [before]) { &[] } else { owners };
        if !before.is_some_and(|before| place.join(before, list)) {
            return self.retry_join_later(cx);
        }
        if is_first {
            self.virtual_nodes = VirtualNodes::new(place);
            self.become_member(cx);
        } else {
            self.virtual_nodes.add(place);
        }
        self.stabilize(cx, number);
        self.join(cx);
    }

    pub(super) fn retry_join_later(&self, cx: &mut Context<'_, Self>) {
        let pause = cx.rng.between(cx.config.timeout / 2, cx.config.timeout * 2);
        cx.set_timer(pause, Timer::Join);
    }

    /// Runs one round: stabilization, routing table refresh and partition recovery.
    pub(super) fn tick(&mut self, cx: &mut Context<'_, Self>) {
        if self.phase == Phase::Member {
            self.schedule_round(cx);
            self.stabilize_all(cx);
            self.refresh(cx);
            self.recover_partition(cx);
        }
    }

    pub(super) fn stabilize_all(&mut self, cx: &mut Context<'_, Self>) {
        (0..self.virtual_nodes.count() as u16).for_each(|place| self.stabilize(cx, place));
    }

    /// Requests the neighbors of a virtual node's first successor, unless such a request is pending.
    pub(super) fn stabilize(&mut self, cx: &mut Context<'_, Self>, place: u16) {
        let is_asking =
            self.rpcs.has(|purpose| purpose == RpcPurpose::Successor(place) || purpose == RpcPurpose::Candidate(place));
        if let (Phase::Member, Some(first), false) = (self.phase, self.successor(place), is_asking) {
            self.ask(cx, first, RpcPurpose::Successor(place));
        }
        self.report(cx);
    }

    fn successor(&self, place: u16) -> Option<Node> {
        self.virtual_nodes.get(place)?.first()
    }

    /// Handles a stabilize response. Queries the successor's predecessor if it is closer; else notifies the successor.
    pub(super) fn handle_successor(
        &mut self,
        cx: &mut Context<'_, Self>,
        place: u16,
        first: Node,
        before_it: Option<Node>,
        list: &[Node],
    ) {
        self.handle_list(cx, place, first, list);
        let Some(neighbors) = self.virtual_nodes.get(place) else { return };
        match before_it.filter(|&candidate| neighbors.is_better(candidate)) {
            Some(candidate) => self.ask(cx, candidate, RpcPurpose::Candidate(place)),
            None => self.notify(cx, place),
        }
        self.report(cx);
    }

    /// Adopts a better successor that has responded.
    pub(super) fn handle_candidate(&mut self, cx: &mut Context<'_, Self>, place: u16, candidate: Node, list: &[Node]) {
        self.handle_list(cx, place, candidate, list);
        self.notify(cx, place);
        self.report(cx);
    }

    /// Adopts a live successor's successor list. With eclipse defense on, first pings known nodes that the list omits.
    fn handle_list(&mut self, cx: &mut Context<'_, Self>, place: u16, successor: Node, list: &[Node]) {
        let Some(neighbors) = self.virtual_nodes.get_mut(place) else { return };
        if !cx.config.verify_successors {
            return neighbors.hear(successor, list);
        }
        for missing in neighbors.hear_and_doubt(successor, list) {
            let purpose = RpcPurpose::Missing(missing);
            if !self.rpcs.has(|asked| asked == purpose) {
                self.ask(cx, missing, purpose);
            }
        }
    }

    /// Notifies a virtual node's first successor that this node may be its predecessor.
    pub(super) fn notify(&self, cx: &mut Context<'_, Self>, place: u16) {
        if let (Phase::Member, Some(first)) = (self.phase, self.successor(place)) {
            cx.send(first.peer(), Message::Notify { place, to: first.virtual_node() });
        }
    }

    /// Handles a notification that `candidate` may be a virtual node's predecessor.
    pub(super) fn handle_notify(&mut self, cx: &mut Context<'_, Self>, place: u16, candidate: Node) {
        let is_asking = |purpose| matches!(purpose, RpcPurpose::Predecessor(of, _) if of == place);
        match self.virtual_nodes.get_mut(place).map(|neighbors| neighbors.rectify(candidate)) {
            Some(Rectified::Ask(present)) if !self.rpcs.has(is_asking) => {
                self.ask(cx, present, RpcPurpose::Predecessor(place, candidate));
            }
            Some(Rectified::Ask(_) | Rectified::Accepted) | None => {}
        }
        self.report(cx);
    }

    /// Responds to a stabilize request. An eclipse attacker lists only colluders.
    pub(super) fn handle_stabilize(&self, cx: &mut Context<'_, Self>, to: PeerId, ticket: u64, place: u16) {
        if let Some(place) = self.virtual_nodes.get(place) {
            let predecessor = place.predecessor();
            let successors = if cx.config.eclipses(self.seat.peerid) {
                let count = cx.config.successors + 1;
                cx.config.colluders(place.me().id(), 2 * count).skip(count).filter(|node| *node != place.me()).collect()
            } else {
                place.successors().to_vec()
            };
            cx.send(to, Message::SuccessorList { ticket, predecessor, successors });
        }
    }

    /// Announces the leave to the neighbors, and resets the routing state.
    pub(super) fn leave(&mut self, cx: &mut Context<'_, Self>) {
        if self.phase == Phase::Member {
            self.announce_leave(cx);
        }
        (self.phase, self.restarted) = (Phase::Away, None);
        self.rpcs.clear();
        self.lookups.clear();
        self.load.clear();
        self.recursive_lookups.clear();
        self.virtual_nodes = VirtualNodes::new(Neighbors::alone(self.node(), cx.config.successors));
        self.fingers = super::Fingers::default();
        self.buckets = super::Buckets::default();
        cx.forget(MEMBER);
        cx.indicate(Indication::Left);
        self.report(cx);
    }

    fn announce_leave(&self, cx: &mut Context<'_, Self>) {
        if cx.config.overlay == Overlay::Kademlia {
            let near = self.buckets.nearest(self.node(), self.node().id(), cx.config.kademlia.bucket);
            let leaving = Message::Leaving { place: 0, predecessor: None, successors: Vec::new() };
            return cx.send_all(near.into_iter().map(Node::peer), &leaving);
        }
        let me = cx.me;
        let is_other = |node: &Node| node.peer() != me;
        for place in self.virtual_nodes.iter() {
            // All local virtual nodes are leaving, so list only neighbors hosted by other peers.
            let successors: Vec<Node> = place.successors().iter().copied().filter(is_other).collect();
            let mut predecessor = place.predecessor();
            for _ in 0..self.virtual_nodes.count() {
                let own = predecessor
                    .filter(|node| !is_other(node))
                    .and_then(|node| self.virtual_nodes.get(node.virtual_node()));
                predecessor = own.map_or(predecessor, Neighbors::predecessor);
            }
            let predecessor = predecessor.filter(is_other);
            let mut recipients: Vec<PeerId> =
                predecessor.into_iter().chain(successors.first().copied()).map(Node::peer).collect();
            recipients.dedup();
            cx.send_all(recipients, &Message::Leaving { place: place.me().virtual_node(), predecessor, successors });
        }
    }

    /// Handles a neighbor's leave announcement.
    pub(super) fn handle_leaving(
        &mut self,
        cx: &mut Context<'_, Self>,
        leaving: Node,
        predecessor: Option<Node>,
        list: &[Node],
    ) {
        if list.len() > SUCCESSORS_MAX {
            return cx.indicate(Indication::Misbehaved { peer: leaving.peer(), why: "a node list that is too long" });
        }
        self.fingers.forget(leaving.peer());
        self.buckets.forget(leaving.peer());
        for number in 0..self.virtual_nodes.count() as u16 {
            let Some(place) = self.virtual_nodes.get_mut(number) else { continue };
            let was_before = place.predecessor() == Some(leaving);
            place.forget(leaving);
            if was_before && let Some(before) = predecessor.filter(|before| before.peer() != leaving.peer()) {
                place.rectify(before);
            }
        }
        self.stabilize_all(cx);
    }

    /// If the neighbors changed, reports that, the shortest successor list's length and the fraction of the ring owned.
    fn report(&mut self, cx: &mut Context<'_, Self>) {
        self.show(cx);
        if cx.config.overlay == Overlay::Kademlia {
            return;
        }
        let digest = self.virtual_nodes.digest();
        if std::mem::replace(&mut self.reported, digest) != digest {
            let fewest = self.virtual_nodes.iter().map(|place| place.successors().len()).min();
            cx.measure("successors", fewest.unwrap_or_default() as u64);
            cx.measure("share_ppb", self.virtual_nodes.share());
            cx.indicate(Indication::Moved);
        }
    }
}
