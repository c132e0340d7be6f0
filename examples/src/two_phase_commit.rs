//! Two-phase commit with presumed abort (Gray, 1978; Mohan, Lindsay, Obermarck, TODS 1986), for a single transaction.
//!
//! Peer 1 is the coordinator. The other peers vote, then poll the coordinator for the outcome.

use rumormill::core::property::{Peer, World};
use rumormill::prelude::*;

/// An injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// The coordinator announces a commit before its log record is durable.
    CommitsBeforeLogging,
    /// A participant does not log its yes vote, and aborts after a restart.
    ForgetsVote,
    /// A participant that voted yes aborts after a timeout.
    AbortsOnTimeout,
}

/// Each bug with its name in the `bug` parameter.
pub const BUGS: [(Bug, &str); 3] = [
    (Bug::CommitsBeforeLogging, "commits-before-logging"),
    (Bug::ForgetsVote, "forgets-vote"),
    (Bug::AbortsOnTimeout, "aborts-on-timeout"),
];

const TIMEOUT: Duration = Duration::from_millis(300);

/// A peer's phase in the commit protocol, which also serves as its log record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The peer has no log record of the transaction.
    #[default]
    New,
    /// The participant has executed the transaction but not prepared it, so a crash discards the work.
    Working,
    /// The participant has voted yes, and must wait for the outcome.
    Prepared,
    /// The outcome: whether the transaction committed.
    Ended(bool),
}

/// Messages between the coordinator and the participants.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for a vote.
    Prepare,
    /// A yes or no vote. A participant also resends its yes vote to poll for the outcome.
    Vote(bool),
    /// Whether the transaction committed.
    Outcome(bool),
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        match self {
            Self::Prepare => "prepare",
            Self::Vote(_) => "vote",
            Self::Outcome(_) => "outcome",
        }
    }
}

/// The coordinator or a participant.
#[derive(Clone, Serialize)]
pub struct TwoPhaseCommit {
    seat: Seat,
    phase: Phase,
    yes: std::collections::BTreeSet<PeerId>,
}

impl Protocol for TwoPhaseCommit {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let phase = match cx.load(b"phase").unwrap_or_default() {
            Phase::New => Phase::Working,
            Phase::Working => Phase::Ended(false),
            logged => logged,
        };
        self.enter(cx, phase);
        if self.seat.peerid == 1 && phase == Phase::Working {
            cx.send_all(cx.peer_ids(2..=self.seat.peers), &Message::Prepare);
        }
        cx.set_timer(TIMEOUT, ());
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        match self.phase {
            Phase::Prepared if *cx.config != Some(Bug::AbortsOnTimeout) => {
                cx.send_all(cx.peer_id(1), &Message::Vote(true));
                cx.set_timer(TIMEOUT, ());
            }
            Phase::Ended(_) => {}
            _ => self.enter(cx, Phase::Ended(false)),
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match (message, self.phase) {
            (Message::Prepare, Phase::Working) => {
                let vote = cx.rng.chance(0.9);
                self.enter(cx, if vote { Phase::Prepared } else { Phase::Ended(false) });
                cx.send(from, Message::Vote(vote));
            }
            (Message::Vote(_), Phase::Ended(outcome)) => cx.send(from, Message::Outcome(outcome)),
            (Message::Vote(vote), Phase::Working) => {
                self.yes.insert(from);
                if !vote || self.yes.len() + 1 == self.seat.peers as usize {
                    self.enter(cx, Phase::Ended(vote));
                    cx.send_all(cx.peer_ids(2..=self.seat.peers), &Message::Outcome(vote));
                }
            }
            (Message::Outcome(outcome), Phase::Working | Phase::Prepared) => self.enter(cx, Phase::Ended(outcome)),
            _ => {}
        }
    }
}

impl TwoPhaseCommit {
    fn enter(&mut self, cx: &mut Context<'_, Self>, phase: Phase) {
        self.phase = phase;
        match (cx.config, phase) {
            (Some(Bug::ForgetsVote), Phase::Prepared) => {}
            (Some(Bug::CommitsBeforeLogging), Phase::Ended(true)) if self.seat.peerid == 1 => {
                cx.write_behind(b"phase".into(), postcard::to_vec(&phase).ok());
            }
            _ => cx.save(b"phase", &phase),
        }
        if let Phase::Ended(outcome) = phase {
            cx.enter(if outcome { "committed" } else { "aborted" });
            cx.done();
        }
    }
}

/// Finds peers with conflicting outcomes. Ignores peers that are down, because their last state may not be durable.
fn disagreement(world: &World<'_, TwoPhaseCommit>) -> Option<String> {
    let ended = |outcome| world.peers().find(|peer| peer.state.phase == Phase::Ended(outcome)).map(|it| it.seat.peerid);
    Some(format!("peer {} has committed and peer {} has aborted", ended(true)?, ended(false)?))
}

impl Launch for TwoPhaseCommit {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        crate::bug(parameters, &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        Self { seat, phase: Phase::New, yes: Default::default() }
    }

    fn properties() -> Vec<Property<Self>> {
        vec![Property::never("atomicity", "one peer commits and another aborts", disagreement)]
    }

    fn coverage() -> Vec<Coverage<Self>> {
        let is_blocked = |peer: Peer<'_, Self>| peer.state.phase == Phase::Prepared;
        vec![Coverage::<Self>::sometimes("a participant waits for a crashed coordinator", move |world| {
            world.peer(1).is_some_and(|coordinator| !coordinator.is_up) && world.peers().any(is_blocked)
        })]
    }
}
