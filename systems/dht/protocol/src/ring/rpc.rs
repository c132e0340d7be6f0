//! The table of pending RPCs to other nodes. An unanswered RPC is retried, and fails after repeated timeouts.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::chord::SUCCESSORS_MAX;
use super::{Id, Indication, Message, Node, RecursiveLookup, Ring, Step, Timer};

/// A node with this many pending RPCs accepts no recursive lookups from others.
pub(super) const RPCS_MAX: usize = 8192;

/// The RPCs that await a response.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct PendingRpcs {
    /// Boxed, for most nodes of a large ring have few.
    open: BTreeMap<u64, Box<Rpc>>,
    next: u64,
}

/// One pending RPC.
#[derive(Clone, Copy, Debug, Serialize)]
struct Rpc {
    /// Who is asked.
    of: Node,
    why: RpcPurpose,
    /// How often.
    tries: u32,
    /// When last.
    at: Instant,
}

/// The reason for an RPC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum RpcPurpose {
    /// The first successor of this place: does it live, and whom does it know?
    Successor(u16),
    /// One that the first successor of this place has before itself: does it live?
    Candidate(u16),
    /// The predecessor of this place, because this node says that it is: does it live?
    Predecessor(u16, Node),
    /// This successor, whom its neighbor does not name any more: does it live?
    Missing(Node),
    /// The owner of a key that was looked up as load: does it live?
    Owner(u64),
    /// How soon does it answer? It may be the finger of this power.
    Near(u32),
    /// A lookup goes on there.
    Lookup {
        /// Which lookup.
        number: u64,
        /// Its key.
        key: Id,
    },
    /// An errand is handed on to it.
    Relay(RecursiveLookup),
}

/// The response to an RPC.
#[derive(Clone, Debug)]
pub(super) enum Response {
    /// Who is before a node, and who after it.
    Neighbors(Option<Node>, Vec<Node>),
    /// The next step of a lookup, and which place knows it.
    Step(u16, Step),
    /// It is there.
    Present,
}

impl PendingRpcs {
    /// How many there are.
    pub(super) fn count(&self) -> usize {
        self.open.len()
    }

    /// Is this being asked?
    pub(super) fn has(&self, is_it: impl Fn(RpcPurpose) -> bool) -> bool {
        self.open.values().any(|question| is_it(question.why))
    }

    /// Forgets all of them.
    pub(super) fn clear(&mut self) {
        self.open.clear();
    }
}

impl Ring {
    /// Asks a node.
    pub(super) fn ask(&mut self, cx: &mut Context<'_, Self>, of: Node, why: RpcPurpose) {
        self.questions.next += 1;
        let ticket = self.questions.next;
        self.questions.open.insert(ticket, Box::new(Rpc { of, why, tries: 0, at: cx.now }));
        self.send_rpc(cx, ticket);
    }

    fn send_rpc(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(question) = self.questions.open.get_mut(&ticket) else { return };
        question.tries += 1;
        question.at = cx.now;
        let message = match question.why {
            RpcPurpose::Successor(_)
            | RpcPurpose::Candidate(_)
            | RpcPurpose::Predecessor(..)
            | RpcPurpose::Missing(_) => Message::Ask { ticket, place: question.of.place() },
            RpcPurpose::Owner(_) | RpcPurpose::Near(_) => Message::Ping { ticket },
            RpcPurpose::Lookup { key, .. } => Message::Find { ticket, key },
            RpcPurpose::Relay(errand) => Message::Relay { ticket, errand },
        };
        cx.send(question.of.peer(), message);
        cx.set_timer(cx.config.timeout, Timer::Late(ticket));
    }

    /// A question was answered. Old answers, and such that nobody asked for, are no news.
    pub(super) fn handle_response(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, answer: Response) {
        let nodes = match &answer {
            Response::Neighbors(_, nodes) => nodes.len(),
            Response::Step(_, step) => step.nodes().len(),
            Response::Present => 0,
        };
        if nodes > SUCCESSORS_MAX {
            return cx.indicate(Indication::Misbehaved { peer: from, why: "a node list that is too long" });
        }
        let Some(Rpc { of, why, tries, at }) = self.questions.open.get(&ticket).map(|it| **it) else { return };
        if of.peer() != from {
            return cx.indicate(Indication::Misbehaved {
                peer: from,
                why: "a response to a request that was sent to another node",
            });
        }
        // When it was asked more than once, nobody knows which time was answered.
        let round_trip = if tries == 1 { cx.now.since(at) } else { Duration::MAX };
        self.questions.open.remove(&ticket);
        match (why, answer) {
            (RpcPurpose::Lookup { number, .. }, Response::Step(place, step)) => {
                self.handle_step(cx, number, of, place, step)
            }
            (RpcPurpose::Successor(place), Response::Neighbors(before, list)) => {
                self.handle_successor(cx, place, of, before, &list);
            }
            (RpcPurpose::Candidate(place), Response::Neighbors(_, list)) => self.handle_candidate(cx, place, of, &list),
            (RpcPurpose::Near(power), Response::Present) => self.fingers.offer(power, of, round_trip),
            (RpcPurpose::Owner(number), Response::Present) => self.handle_owner(cx, number, of),
            // The predecessor lives, or who was missing: it stays. The errand is taken.
            (RpcPurpose::Predecessor(..) | RpcPurpose::Missing(_), Response::Neighbors(..))
            | (RpcPurpose::Relay(_), Response::Present) => {}
            (why, _) => {
                cx.indicate(Indication::Misbehaved { peer: from, why: "a response of the wrong type" });
                self.silent(cx, of, why);
            }
        }
    }

    /// A question is not answered in time: it is asked again, or whoever was asked is taken for dead.
    pub(super) fn late(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(question) = self.questions.open.get(&ticket) else { return };
        if question.tries < cx.config.tries {
            self.send_rpc(cx, ticket);
        } else if let Some(question) = self.questions.open.remove(&ticket) {
            self.silent(cx, question.of, question.why);
        }
    }

    /// The link to a peer went down: questions to it are not answered any more.
    pub(super) fn lost(&mut self, cx: &mut Context<'_, Self>, peer: PeerId) {
        let of_peer = self.questions.open.iter().filter(|(_, question)| question.of.peer() == peer);
        let tickets: Vec<u64> = of_peer.map(|(&ticket, _)| ticket).collect();
        for ticket in tickets {
            if let Some(question) = self.questions.open.remove(&ticket) {
                self.silent(cx, question.of, question.why);
            }
        }
    }

    /// A node does not answer. Whoever was asked for one of its places may have others, and answer there.
    fn silent(&mut self, cx: &mut Context<'_, Self>, dead: Node, why: RpcPurpose) {
        if matches!(
            why,
            RpcPurpose::Successor(_) | RpcPurpose::Candidate(_) | RpcPurpose::Predecessor(..) | RpcPurpose::Missing(_)
        ) {
            self.places.forget(dead);
        } else {
            self.places.forget_peer(dead.peer());
            self.fingers.forget(dead.peer());
            self.buckets.forget(dead.peer());
        }
        match why {
            RpcPurpose::Successor(place) => self.stabilize(cx, place),
            RpcPurpose::Candidate(place) => self.notify(cx, place),
            RpcPurpose::Predecessor(place, candidate) => self.handle_notify(cx, place, candidate),
            RpcPurpose::Owner(number) => self.give_up_owner(cx, number),
            RpcPurpose::Near(_) | RpcPurpose::Missing(_) => {}
            RpcPurpose::Lookup { number, .. } => self.give_up_step(cx, number, dead),
            RpcPurpose::Relay(mut errand) => {
                errand.timeouts += 1;
                self.forward(cx, errand);
            }
        }
    }
}
