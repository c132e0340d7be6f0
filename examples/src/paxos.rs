//! Single-decree Paxos (Lamport, "Paxos Made Simple", 2001). Peers 1 to 3 are acceptors, and the others propose random
//! values.

use std::collections::{BTreeMap, BTreeSet};

use rumormill::core::Init;
use rumormill::core::property::{Peer, World};
use rumormill::prelude::*;

/// An injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A proposer adopts the most recently reported value instead of the highest-ballot value.
    AdoptsLastValue,
    /// An acceptor does not persist its promise.
    ForgetsPromises,
    /// An acceptor does not raise its promised ballot when it accepts a proposal. The paper can be read this way.
    AcceptKeepsPromise,
    /// A proposer counts promises for its earlier ballots.
    CountsStalePromises,
    /// A proposer does not persist its round, so it reuses ballots after a restart.
    ReusesBallots,
}

/// Each bug with its name in the `bug` parameter.
pub const BUGS: [(Bug, &str); 5] = [
    (Bug::AdoptsLastValue, "adopts-last-value"),
    (Bug::ForgetsPromises, "forgets-promises"),
    (Bug::AcceptKeepsPromise, "accept-keeps-promise"),
    (Bug::CountsStalePromises, "counts-stale-promises"),
    (Bug::ReusesBallots, "reuses-ballots"),
];

const ACCEPTORS: u32 = 3;

/// A round number, with the proposer's peer number as the tie-breaker.
pub type Ballot = (u32, u32);

/// A ballot and its value.
pub type Proposal = (Ballot, u32);

/// The messages of both phases.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Phase 1a.
    Prepare(Ballot),
    /// Phase 1b, with the last accepted proposal.
    Promise(Ballot, Option<Proposal>),
    /// Phase 2a.
    Accept(Proposal),
    /// Phase 2b.
    Accepted(Proposal),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        match self {
            Self::Prepare(_) => "prepare",
            Self::Promise(..) => "promise",
            Self::Accept(_) => "accept",
            Self::Accepted(_) => "accepted",
        }
    }
}

/// An acceptor or a proposer.
#[derive(Clone, Serialize)]
pub struct Paxos {
    seat: Seat,
    promised: Ballot,
    accepted: Option<Proposal>,
    value: u32,
    round: u32,
    /// In phase 1: the acceptors that have promised, and the highest-ballot proposal that they reported.
    preparing: Option<(BTreeSet<PeerId>, Option<Proposal>)>,
    votes: BTreeMap<Proposal, BTreeSet<PeerId>>,
    decided: Option<u32>,
}

impl Protocol for Paxos {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        (self.promised, self.accepted, self.round) = cx.load(b"state").unwrap_or_default();
        if self.seat.peerid <= ACCEPTORS { cx.done() } else { Self::retry_later(cx) }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        if self.decided.is_none() {
            self.round += 1;
            self.save(cx);
            self.preparing = Some((BTreeSet::new(), None));
            cx.send_all(cx.peer_ids(1..=ACCEPTORS), &Message::Prepare((self.round, self.seat.peerid)));
            Self::retry_later(cx);
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let (bug, majority) = (*cx.config, ACCEPTORS as usize / 2 + 1);
        match message {
            Message::Prepare(ballot) if ballot >= self.promised => {
                self.promised = ballot;
                self.save(cx);
                cx.send(from, Message::Promise(ballot, self.accepted));
            }
            Message::Accept(proposal) if proposal.0 >= self.promised => {
                if bug != Some(Bug::AcceptKeepsPromise) {
                    self.promised = proposal.0;
                }
                self.accepted = Some(proposal);
                self.save(cx);
                cx.send(from, Message::Accepted(proposal));
            }
            Message::Promise((round, _), accepted) if round == self.round || bug == Some(Bug::CountsStalePromises) => {
                let Some((promisers, best)) = &mut self.preparing else { return };
                promisers.insert(from);
                *best = if bug == Some(Bug::AdoptsLastValue) { accepted.or(*best) } else { accepted.max(*best) };
                if promisers.len() >= majority {
                    let value = best.map_or(self.value, |(_, value)| value);
                    self.preparing = None;
                    let accept = Message::Accept(((self.round, self.seat.peerid), value));
                    cx.send_all(cx.peer_ids(1..=ACCEPTORS), &accept);
                }
            }
            Message::Accepted(proposal) => {
                let voters = self.votes.entry(proposal).or_default();
                if voters.insert(from) && voters.len() == majority {
                    self.decided = Some(proposal.1);
                    cx.enter("decided");
                    cx.done();
                }
            }
            _ => {}
        }
    }
}

impl Paxos {
    fn retry_later(cx: &mut Context<'_, Self>) {
        let pause = cx.rng.between(Duration::from_millis(20), Duration::from_millis(400));
        cx.set_timer(pause, ());
    }

    fn save(&self, cx: &mut Context<'_, Self>) {
        let accepted = self.accepted.map(|(ballot, _)| ballot).unwrap_or_default();
        let promised = if *cx.config == Some(Bug::ForgetsPromises) { accepted } else { self.promised };
        let round = if *cx.config == Some(Bug::ReusesBallots) { 0 } else { self.round };
        cx.save(b"state", &(promised, self.accepted, round));
    }
}

/// Checks that every decision equals `first`, the run's first decision, even if the peer that made it has crashed.
fn agreement(first: &mut Option<u32>, peer: &Peer<'_, Paxos>, _: &World<'_, Paxos>) -> Result<(), String> {
    let Some(value) = peer.state.decided else { return Ok(()) };
    let first = *first.get_or_insert(value);
    if first == value { Ok(()) } else { Err(format!("it decides {value} after {first} was decided")) }
}

impl Launch for Paxos {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        crate::bug(parameters, &BUGS)
    }

    fn init(_: &Option<Bug>, Init { seat, mut rng, .. }: Init) -> Self {
        let (value, votes) = (rng.below(1000) as u32, BTreeMap::new());
        Self { seat, promised: (0, 0), accepted: None, value, round: 0, preparing: None, votes, decided: None }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::stateful("agreement", "all decisions are for the same value", agreement)]
    }
}
