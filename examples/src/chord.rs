//! Chord's ring maintenance as corrected by Zave ("Reasoning About Identifier Spaces: How to Make Chord Correct", TSE
//! 2017). The bugs are counterexamples that she found in the original papers (CCR 2012).
//!
//! As in her model, failure detection is perfect, so messages must not be lost or late. Every member must keep a live
//! successor, which allows one permanent failure. A peer's number is its ring position, and every third peer is in the
//! initial ring.

use rumormill::core::property::{Peer, World};
use rumormill::prelude::*;

/// An injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A joining node learns one successor, and the second only at its next stabilization.
    JoinsWithOneSuccessor,
    /// A node adopts its successor's predecessor as its successor without checking that it is alive.
    AdoptsUnasked,
    /// A node never checks whether its predecessor is alive.
    KeepsDeadPredecessor,
}

/// Each bug with its name in the `bug` parameter.
pub const BUGS: [(Bug, &str); 3] = [
    (Bug::JoinsWithOneSuccessor, "joins-with-one-successor"),
    (Bug::AdoptsUnasked, "adopts-unasked"),
    (Bug::KeepsDeadPredecessor, "keeps-dead-predecessor"),
];

/// The length of a successor list.
const SUCCESSORS: usize = 2;

/// The stabilization interval. It exceeds any round trip, so a node that has not replied within it has failed.
const ROUND: Duration = Duration::from_millis(150);

/// Ring maintenance messages, which identify nodes by number.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for a node's state.
    Ask,
    /// A member's predecessor and successors.
    State(Option<u32>, Vec<u32>),
    /// The sender may be the receiver's predecessor.
    Notify,
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        match self {
            Self::Ask => "ask",
            Self::State(..) => "state",
            Self::Notify => "notify",
        }
    }
}

/// A node of the Chord ring.
#[derive(Clone, Serialize)]
pub struct Chord {
    seat: Seat,
    is_member: bool,
    predecessor: Option<u32>,
    successors: Vec<u32>,
    /// The nodes that were queried in this stabilization round and have not replied.
    silent: Vec<u32>,
}

/// Whether `node` lies strictly between two others, going around the ring.
fn is_between(from: u32, node: u32, to: u32) -> bool {
    if from < to { from < node && node < to } else { from < node || node < to }
}

impl Protocol for Chord {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let Seat { peerid, peers } = self.seat;
        let founders: Vec<u32> = (peerid + 1..=peers).chain(1..peerid).filter(|node| node % 3 == 1).collect();
        if peerid % 3 == 1 {
            (self.is_member, self.predecessor) = (true, founders.last().copied());
            self.successors = founders.into_iter().take(SUCCESSORS).collect();
            cx.done();
        }
        let first = cx.rng.between(Duration::ZERO, if self.is_member { ROUND } else { 5 * ROUND });
        cx.set_timer(first, ());
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        let failed = std::mem::take(&mut self.silent);
        self.successors.retain(|node| !failed.contains(node));
        self.predecessor.take_if(|node| failed.contains(node));
        let predecessor = self.predecessor.filter(|_| *cx.config != Some(Bug::KeepsDeadPredecessor));
        let asked: Vec<u32> = match self.is_member {
            true => self.successors.first().copied().into_iter().chain(predecessor).collect(),
            false => (1..=self.seat.peers).collect(),
        };
        cx.send_all(asked.iter().filter_map(|&node| cx.peer_id(node)).collect::<Vec<_>>(), &Message::Ask);
        self.silent = if self.is_member { asked } else { Vec::new() };
        cx.set_timer(ROUND, ());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let (me, Some(node)) = (self.seat.peerid, cx.peer_number(from)) else { return };
        match message {
            Message::Ask if self.is_member => cx.send(from, Message::State(self.predecessor, self.successors.clone())),
            Message::Notify if self.predecessor.is_none_or(|known| is_between(known, node, me)) => {
                self.predecessor = Some(node);
            }
            // Join: copy the successor list of the node that precedes this one on the ring.
            Message::State(_, mut list)
                if !self.is_member && list.len() == SUCCESSORS && is_between(node, me, list[0]) =>
            {
                list.truncate(if *cx.config == Some(Bug::JoinsWithOneSuccessor) { 1 } else { SUCCESSORS });
                (self.is_member, self.successors) = (true, list);
                cx.enter("member");
                cx.done();
            }
            Message::State(its_predecessor, list) => {
                self.silent.retain(|&other| other != node);
                if self.successors.first().is_some_and(|&first| first == node || is_between(me, node, first)) {
                    self.stabilize(cx, node, its_predecessor, list);
                }
            }
            _ => {}
        }
    }
}

impl Chord {
    /// Adopts a live successor and its successor list, and queries its predecessor if that would be a closer successor.
    fn stabilize(&mut self, cx: &mut Context<'_, Self>, node: u32, its_predecessor: Option<u32>, list: Vec<u32>) {
        self.successors = std::iter::once(node).chain(list).take(SUCCESSORS).collect();
        match its_predecessor.filter(|&better| is_between(self.seat.peerid, better, node)) {
            Some(better) if *cx.config == Some(Bug::AdoptsUnasked) => self.successors = vec![better],
            Some(better) => cx.send_all(cx.peer_id(better), &Message::Ask),
            None => {}
        }
        cx.send_all(cx.peer_id(self.successors[0]), &Message::Notify);
    }
}

fn ideal(world: &World<'_, Chord>) -> Result<(), String> {
    let ring: Vec<Peer<'_, Chord>> = world.peers().collect();
    for (place, peer) in ring.iter().enumerate() {
        let at = |step: usize| ring[(place + step) % ring.len()].seat.peerid;
        let (found, right) =
            ((peer.state.predecessor, peer.state.successors.first().copied()), (at(ring.len() - 1), at(1)));
        if found != (Some(right.0), Some(right.1)) {
            return Err(format!("peer {} has the neighbors {found:?} instead of {right:?}", at(0)));
        }
    }
    Ok(())
}

impl Launch for Chord {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        if parameters.peers()? < 10 {
            return Err(ParameterError::Range {
                name: "peers".into(),
                why: "at least 10 are needed, for four founders".into(),
            });
        }
        crate::bug(parameters, &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        Self { seat, is_member: false, predecessor: None, successors: Vec::new(), silent: Vec::new() }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::eventually("ring_is_ideal", "every live node has the right predecessor and successor", ideal)]
    }
}
