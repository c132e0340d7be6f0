//! The table of pending RPCs to other nodes. An unanswered RPC is retried, and fails after repeated timeouts.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::chord::SUCCESSORS_MAX;
use super::{Id, Indication, Message, Node, RecursiveLookup, Ring, Step, Timer};

/// Once a node has this many pending RPCs, it stops accepting recursive lookups from other nodes.
pub(super) const RPCS_MAX: usize = 8192;

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct PendingRpcs {
    /// The pending RPCs by request ID. They are boxed to save memory, as most nodes of a large ring have only a few.
    open: BTreeMap<u64, Box<Rpc>>,
    next: u64,
}

#[derive(Clone, Copy, Debug, Serialize)]
struct Rpc {
    /// The callee.
    of: Node,
    #[serde(rename = "why")]
    purpose: RpcPurpose,
    tries: u32,
    /// The time of the last attempt.
    at: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum RpcPurpose {
    /// Stabilize: fetches the neighbors of the first successor of the local virtual node with this index.
    Successor(u16),
    /// Checks the liveness of a candidate successor for the local virtual node with this index.
    Candidate(u16),
    /// Rectify: checks the liveness of a local virtual node's predecessor. If it is dead, the given node replaces it.
    Predecessor(u16, Node),
    /// Pings a successor that is missing from a neighbor's successor list.
    Missing(Node),
    /// Checks the liveness of the owner found by the synthetic lookup with this number.
    Owner(u64),
    /// Measures the round-trip time of a candidate for the finger with this index.
    Near(u32),
    /// A query of an iterative lookup.
    Lookup { number: u64, key: Id },
    /// Forwards a recursive lookup.
    Relay(RecursiveLookup),
}

#[derive(Clone, Debug)]
pub(super) enum Response {
    /// A node's predecessor and successor list.
    Neighbors(Option<Node>, Vec<Node>),
    /// The index of the responding virtual node, and its response to a lookup query.
    Step(u16, Step),
    /// An acknowledgement without data.
    Present,
}

impl PendingRpcs {
    pub(super) fn count(&self) -> usize {
        self.open.len()
    }

    /// Returns whether the purpose of any pending RPC satisfies `filter`.
    pub(super) fn has(&self, filter: impl Fn(RpcPurpose) -> bool) -> bool {
        self.open.values().any(|rpc| filter(rpc.purpose))
    }

    pub(super) fn clear(&mut self) {
        self.open.clear();
    }
}

impl Ring {
    pub(super) fn ask(&mut self, cx: &mut Context<'_, Self>, of: Node, purpose: RpcPurpose) {
        self.rpcs.next += 1;
        let ticket = self.rpcs.next;
        self.rpcs.open.insert(ticket, Box::new(Rpc { of, purpose, tries: 0, at: cx.now }));
        self.send_rpc(cx, ticket);
    }

    fn send_rpc(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(rpc) = self.rpcs.open.get_mut(&ticket) else { return };
        rpc.tries += 1;
        rpc.at = cx.now;
        let message = match rpc.purpose {
            RpcPurpose::Successor(_)
            | RpcPurpose::Candidate(_)
            | RpcPurpose::Predecessor(..)
            | RpcPurpose::Missing(_) => Message::Stabilize { ticket, place: rpc.of.virtual_node() },
            RpcPurpose::Owner(_) | RpcPurpose::Near(_) => Message::Ping { ticket },
            RpcPurpose::Lookup { key, .. } => Message::Lookup { ticket, key },
            RpcPurpose::Relay(errand) => Message::RecursiveLookup { ticket, errand },
        };
        cx.send(rpc.of.peer(), message);
        cx.set_timer(cx.config.timeout, Timer::Late(ticket));
    }

    /// Handles the response to an RPC. Stale and unsolicited responses are ignored.
    pub(super) fn handle_response(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, answer: Response) {
        let nodes = match &answer {
            Response::Neighbors(_, nodes) => nodes.len(),
            Response::Step(_, step) => step.nodes().len(),
            Response::Present => 0,
        };
        if nodes > SUCCESSORS_MAX {
            return cx.indicate(Indication::Misbehaved { peer: from, why: "a node list that is too long" });
        }
        let Some(Rpc { of, purpose, tries, at }) = self.rpcs.open.get(&ticket).map(|it| **it) else { return };
        if of.peer() != from {
            return cx.indicate(Indication::Misbehaved {
                peer: from,
                why: "a response to a request that was sent to another node",
            });
        }
        // As in Karn's algorithm, take no RTT sample after a retry, since the response may belong to either attempt.
        let round_trip = if tries == 1 { cx.now.since(at) } else { Duration::MAX };
        self.rpcs.open.remove(&ticket);
        match (purpose, answer) {
            (RpcPurpose::Lookup { number, .. }, Response::Step(place, step)) => {
                self.handle_step(cx, number, of, place, step)
            }
            (RpcPurpose::Successor(place), Response::Neighbors(before, list)) => {
                self.handle_successor(cx, place, of, before, &list);
            }
            (RpcPurpose::Candidate(place), Response::Neighbors(_, list)) => self.handle_candidate(cx, place, of, &list),
            (RpcPurpose::Near(power), Response::Present) => self.fingers.offer(power, of, round_trip),
            (RpcPurpose::Owner(number), Response::Present) => self.handle_owner(cx, number, of),
            // Nothing to do: the pinged node is live and keeps its position, or the next hop accepted the lookup.
            (RpcPurpose::Predecessor(..) | RpcPurpose::Missing(_), Response::Neighbors(..))
            | (RpcPurpose::Relay(_), Response::Present) => {}
            (purpose, _) => {
                cx.indicate(Indication::Misbehaved { peer: from, why: "a response of the wrong type" });
                self.fail_rpc(cx, of, purpose);
            }
        }
    }

    /// Retries an RPC that timed out, or fails it after the last attempt.
    pub(super) fn handle_rpc_timeout(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(rpc) = self.rpcs.open.get(&ticket) else { return };
        if rpc.tries < cx.config.tries {
            self.send_rpc(cx, ticket);
        } else if let Some(rpc) = self.rpcs.open.remove(&ticket) {
            self.fail_rpc(cx, rpc.of, rpc.purpose);
        }
    }

    /// Fails all pending RPCs to a peer whose link went down.
    pub(super) fn handle_link_down(&mut self, cx: &mut Context<'_, Self>, peer: PeerId) {
        let for_peer = self.rpcs.open.iter().filter(|(_, rpc)| rpc.of.peer() == peer);
        let tickets: Vec<u64> = for_peer.map(|(&ticket, _)| ticket).collect();
        for ticket in tickets {
            if let Some(rpc) = self.rpcs.open.remove(&ticket) {
                self.fail_rpc(cx, rpc.of, rpc.purpose);
            }
        }
    }

    /// Handles a failed RPC by removing its target from the routing state. After a stabilization RPC, only the target
    /// virtual node is removed from the neighbors, because its peer may still be up.
    fn fail_rpc(&mut self, cx: &mut Context<'_, Self>, dead: Node, purpose: RpcPurpose) {
        if matches!(
            purpose,
            RpcPurpose::Successor(_) | RpcPurpose::Candidate(_) | RpcPurpose::Predecessor(..) | RpcPurpose::Missing(_)
        ) {
            self.virtual_nodes.forget(dead);
        } else {
            self.virtual_nodes.forget_peer(dead.peer());
            self.fingers.forget(dead.peer());
            self.buckets.forget(dead.peer());
        }
        match purpose {
            RpcPurpose::Successor(place) => self.stabilize(cx, place),
            RpcPurpose::Candidate(place) => self.notify(cx, place),
            RpcPurpose::Predecessor(place, candidate) => self.handle_notify(cx, place, candidate),
            RpcPurpose::Owner(number) => self.handle_owner_timeout(cx, number),
            RpcPurpose::Near(_) | RpcPurpose::Missing(_) => {}
            RpcPurpose::Lookup { number, .. } => self.handle_step_timeout(cx, number, dead),
            RpcPurpose::Relay(mut errand) => {
                errand.timeouts += 1;
                self.forward(cx, errand);
            }
        }
    }
}
