//! Leader election: peers agree on one leader, and elect another when its heartbeats stop.
//!
//! This is the leader election of Raft (Ongaro and Ousterhout, USENIX ATC 2014, section 5.2). Time is divided into
//! terms, a peer votes once per term, and the candidate with a quorum of votes leads the term. A peer persists its term
//! and vote before it sends them, so it cannot vote twice after a crash. Each term thus has at most one leader, though
//! a deposed leader may not yet know of the newer term. Every peer must know all the others.

mod config;
mod message;
mod properties;

use std::collections::BTreeSet;

use rumormill_core::chart::Chart;
use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, ParameterError, Parameters, PeerId, Protocol, Seat};
use serde::{Deserialize, Serialize};

pub use config::Config;
pub use message::Message;

/// The name of the progress target whose value is 1 while a peer knows the leader of its term, and otherwise 0.
pub const TARGET: &str = "leader";

/// The disk key of the term and the vote.
const KEY: &[u8] = b"election";

/// A voter in the leader election.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Election {
    role: Role,
    vote: Vote,
    /// The peers that voted for this one in its current term.
    votes: BTreeSet<PeerId>,
    /// The leader of the current term, if known.
    leader: Option<PeerId>,
    /// The generation of the current election timeout. Timers of earlier generations are ignored.
    timeout_generation: u32,
    /// The number of leader changes so far. A stability timer that was set before the last change is ignored.
    leader_changes: u32,
}

/// A voter's role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum Role {
    /// Responds to the leader and to candidates until its election timeout expires.
    #[default]
    Follower,
    /// Requests votes after an election timeout.
    Candidate,
    /// Has won a quorum of votes, and sends heartbeats.
    Leader,
}

/// A voter's persistent state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// The highest term that this peer has seen.
    pub term: u64,
    /// The candidate that this peer voted for in `term`.
    pub candidate: Option<PeerId>,
}

/// A voter's timers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Election timeout. The number identifies the timeout, so that a superseded one is ignored.
    ElectionTimeout(u32),
    /// Heartbeat timer, tagged with the leader's term.
    HeartbeatTimeout(u64),
    /// Marks the peer as done, unless the leader has changed. Carries the number of leader changes when it was set.
    LeaderStable(u32),
}

/// A user's request to a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// Starts an election immediately.
    Campaign,
    /// Makes a leader step down.
    StepDown,
}

/// An event that a voter reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// This peer was elected leader.
    Elected {
        /// The term.
        term: u64,
    },
    /// A peer sent a message that violates the protocol.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// A description of the violation.
        why: &'static str,
    },
}

impl Role {
    /// Returns the name of the role's state in the statechart.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        }
    }
}

impl Launch for Election {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    fn peer(_config: &Config, _seat: Seat) -> Self {
        Self::default()
    }

    fn request(text: &str) -> Option<Request> {
        match text.trim() {
            "campaign" => Some(Request::Campaign),
            "step down" => Some(Request::StepDown),
            _ => None,
        }
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }

    fn chart() -> Option<Chart> {
        let chart = Chart::new("election", "follower").state("follower").state("candidate").state("leader");
        let transitions = [
            ("follower", "candidate", "ElectionTimeout"),
            ("candidate", "candidate", "ElectionTimeout"),
            ("candidate", "leader", "RequestVoteResponse"),
            ("candidate", "follower", "Heartbeat"),
            ("candidate", "follower", "RequestVote"),
            ("candidate", "follower", "RequestVoteResponse"),
            ("leader", "follower", "Heartbeat"),
            ("leader", "follower", "RequestVote"),
            ("leader", "follower", "RequestVoteResponse"),
            ("leader", "follower", "request"),
        ];
        Some(transitions.into_iter().fold(chart, |chart, (from, to, trigger)| chart.transition(from, to, trigger)))
    }
}

impl Protocol for Election {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if let Some(vote) = cx.stored(KEY).and_then(|bytes| postcard::from_bytes(&bytes).ok()) {
            self.vote = vote;
        }
        cx.enter(self.role.name());
        self.show(cx);
        cx.show_requests(&[("campaign", "Start an election now"), ("step down", "At the leader: become a follower")]);
        cx.progress(TARGET, 0, 1);
        self.reset_election_timeout(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if message.term() > self.vote.term {
            self.begin_term(cx, message.term(), None);
            self.follow(cx, None);
        }
        match message {
            Message::RequestVote { term } => self.on_request_vote(cx, from, term),
            Message::RequestVoteResponse { term, granted } => self.count_vote(cx, from, term, granted),
            // The sender is a stale leader. The response carries the current term, which makes it step down.
            Message::Heartbeat { term } if term < self.vote.term => self.reply(cx, from, false),
            Message::Heartbeat { .. } if self.role == Role::Leader => {
                cx.indicate(Indication::Misbehaved { peer: from, why: "a second leader in one term" });
            }
            Message::Heartbeat { .. } => {
                self.follow(cx, Some(from));
                self.reset_election_timeout(cx);
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::ElectionTimeout(generation)
                if generation == self.timeout_generation && self.role != Role::Leader =>
            {
                self.campaign(cx);
            }
            Timer::HeartbeatTimeout(term) if term == self.vote.term && self.role == Role::Leader => self.heartbeat(cx),
            Timer::LeaderStable(changes) if changes == self.leader_changes => cx.done(),
            _ => {}
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Campaign => self.campaign(cx),
            Request::StepDown if self.role == Role::Leader => {
                self.follow(cx, None);
                self.reset_election_timeout(cx);
            }
            Request::StepDown => {}
        }
    }
}

impl Election {
    /// Returns this peer's role.
    #[must_use]
    pub fn role(&self) -> Role {
        self.role
    }

    /// Returns the highest term that this peer has seen.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.vote.term
    }

    /// Returns the leader of the current term, if known.
    #[must_use]
    pub fn leader(&self) -> Option<PeerId> {
        self.leader
    }

    /// Restarts the election timeout. It is randomized each time to avoid repeated split votes.
    fn reset_election_timeout(&mut self, cx: &mut Context<'_, Self>) {
        self.timeout_generation = self.timeout_generation.wrapping_add(1);
        let timeout = cx.rng.between(cx.config.timeout, cx.config.timeout * 2);
        cx.set_timer(timeout, Timer::ElectionTimeout(self.timeout_generation));
    }

    /// Starts an election in a new term.
    fn campaign(&mut self, cx: &mut Context<'_, Self>) {
        let Some(term) = self.vote.term.checked_add(1) else { return };
        self.begin_term(cx, term, Some(cx.me));
        self.votes = BTreeSet::from([cx.me]);
        self.set_role(cx, Role::Candidate);
        self.set_leader(cx, None);
        self.reset_election_timeout(cx);
        cx.send_all(cx.neighbors.iter().copied(), &Message::RequestVote { term });
        self.lead_with_majority(cx);
    }

    /// Handles RequestVote: votes for the first candidate that asks in the current term.
    fn on_request_vote(&mut self, cx: &mut Context<'_, Self>, candidate: PeerId, term: u64) {
        let granted = term == self.vote.term && self.vote.candidate.is_none_or(|chosen| chosen == candidate);
        if granted {
            self.begin_term(cx, term, Some(candidate));
            self.reset_election_timeout(cx);
        }
        self.reply(cx, candidate, granted);
    }

    fn reply(&self, cx: &mut Context<'_, Self>, to: PeerId, granted: bool) {
        cx.send(to, Message::RequestVoteResponse { term: self.vote.term, granted });
    }

    fn count_vote(&mut self, cx: &mut Context<'_, Self>, voter: PeerId, term: u64, granted: bool) {
        if granted && term == self.vote.term && self.role == Role::Candidate {
            self.votes.insert(voter);
            self.lead_with_majority(cx);
        }
    }

    fn lead_with_majority(&mut self, cx: &mut Context<'_, Self>) {
        if self.votes.len() > cx.config.peers as usize / 2 {
            self.set_role(cx, Role::Leader);
            self.set_leader(cx, Some(cx.me));
            cx.indicate(Indication::Elected { term: self.vote.term });
            self.heartbeat(cx);
        }
    }

    fn heartbeat(&self, cx: &mut Context<'_, Self>) {
        let term = self.vote.term;
        cx.send_all(cx.neighbors.iter().copied(), &Message::Heartbeat { term });
        cx.set_timer(cx.config.heartbeat_interval, Timer::HeartbeatTimeout(term));
    }

    /// Becomes a follower and records `leader`, if known. A deposed leader restarts its election timeout.
    fn follow(&mut self, cx: &mut Context<'_, Self>, leader: Option<PeerId>) {
        let led = self.role == Role::Leader;
        if self.role != Role::Follower {
            self.set_role(cx, Role::Follower);
        }
        self.set_leader(cx, leader);
        if led {
            self.reset_election_timeout(cx);
        }
    }

    fn set_role(&mut self, cx: &mut Context<'_, Self>, role: Role) {
        cx.exit(self.role.name());
        cx.enter(role.name());
        self.role = role;
        self.show(cx);
    }

    /// Publishes the role, the term and the vote for display in the lab's UI.
    fn show(&self, cx: &mut Context<'_, Self>) {
        cx.show_role(self.role.name(), format_args!("term {}", self.vote.term));
        cx.show_cell("Votes", "term", self.vote.term);
        for (column, peer) in [("voted for", self.vote.candidate), ("leader", self.leader)] {
            match peer.and_then(|peer| cx.peer_number(peer)) {
                Some(number) => cx.show_cell("Votes", column, number),
                None => cx.show_cell("Votes", column, "none"),
            }
        }
    }

    /// Records the leader, if any. The peer reports that it is done once the same leader has lasted for `settle`.
    fn set_leader(&mut self, cx: &mut Context<'_, Self>, leader: Option<PeerId>) {
        if self.leader == leader {
            return;
        }
        self.leader = leader;
        self.show(cx);
        self.leader_changes = self.leader_changes.wrapping_add(1);
        cx.progress(TARGET, u64::from(leader.is_some()), 1);
        if leader.is_some() {
            cx.set_timer(cx.config.settle, Timer::LeaderStable(self.leader_changes));
        }
    }

    /// Sets the term and the vote. They are persisted before any message reveals them.
    fn begin_term(&mut self, cx: &mut Context<'_, Self>, term: u64, candidate: Option<PeerId>) {
        let vote = Vote { term, candidate };
        if self.vote != vote {
            self.vote = vote;
            // Encoding IDs and integers cannot fail.
            let bytes = postcard::to_vec(&vote).unwrap_or_default();
            cx.persist(KEY, &bytes);
            self.show(cx);
        }
    }
}

#[cfg(test)]
mod tests;
