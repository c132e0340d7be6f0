//! Raft consensus: a replicated log. Members agree on one order of commands despite crashes, message loss and
//! partitions, as long as a quorum (a majority) can communicate and keeps its disks.
//!
//! The algorithm is that of Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (USENIX ATC
//! 2014), with extensions from Ongaro's dissertation ("Consensus: Bridging Theory and Practice", Stanford 2014):
//! PreVote (section 9.6), single-server membership changes (4.1 to 4.3), leadership transfer (3.10), ReadIndex (6.4),
//! and leaders that step down when no quorum responds (6.2). Section numbers in this crate refer to the dissertation.
//!
//! [`Raft`] is a passive state machine that is meant to be embedded
//! ([`Context::embed`](rumormill_core::Context::embed)). The layer above bootstraps the group, proposes commands,
//! applies [committed](Indication::Committed) ones, adds and removes members, and stores and transfers snapshots of its
//! applied state. [`ReplicatedLog`] is a small example of such a layer.
//!
//! **Incarnations.** A peer that has lost its disk no longer knows how it voted or which entries it acknowledged. If it
//! continued as the same member, two leaders could be elected in one term and committed entries could be lost. It
//! therefore returns as a different [`Member`]: the same peer in a fresh incarnation, which counts in no quorum until a
//! leader has removed the old incarnation and added the new one. The layer above receives its [join
//! request](Indication::Knocks) and decides whether to admit it.
//!
//! **Rollbacks.** A disk that was restored from a copy has also forgotten promises, but looks intact. Members exposed
//! to that risk call [`Raft::guard_against_rollback`].
//!
//! **Durability.** A member responds only once its writes are durable: the runtime holds back an activation's messages
//! until then. A leader counts itself towards a quorum immediately, which is safe because it cannot send an entry
//! before its own write completes.
//!
//! **Assertions.** Debug assertions state the invariants of a single member. They hold for any message, any disk and
//! any injected bug. The guarantees of the group are the properties of [`ReplicatedLog`].
//!
//! **Bounds.** Messages in flight to a follower: [`Config::window`], each of at most [`Config::batch_bytes`].
//! Uncommitted entries: [`Config::uncommitted_max`]. Pending ReadIndex requests: [`READ_INDEX_MAX`]. Members:
//! [`MEMBERS_MAX`]. The log grows until the layer above [compacts](Request::Compact) it.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod append_entries;
mod config;
pub mod election;
mod install_snapshot;
mod leader_state;
mod leadership_transfer;
mod log;
mod membership;
mod message;
mod persistent_state;
mod progress;
mod read_index;
pub mod replicated_log;
mod replication;
mod request;
mod request_vote;
mod rollback;

use std::collections::BTreeSet;

use rumormill_core::{Context, Duration, Instant, PeerId, Protocol};
use serde::Serialize;

pub use config::{Config, InjectedBug};
use leader_state::LeaderState;
use log::Log;
pub use message::{Body, Command, Entry, MEMBERS_MAX, Member, Message, Payload, SnapshotMetadata};
use persistent_state::{Id, Stored, Vote};
pub use read_index::READ_INDEX_MAX;
pub use replicated_log::ReplicatedLog;
pub use request::{Change, Indication, Refusal, Request};

/// The Raft state of one peer: a member, or a learner that is not yet one.
#[derive(Clone, Debug, Serialize)]
pub struct Raft<C> {
    id: Id,
    vote: Vote,
    log: Log<C>,
    /// The commit index. All entries up to it have been delivered to the layer above.
    commit: u64,
    state: State,
    leader: Option<Member>,
    /// When this peer started or last heard from a leader. It then refuses to vote for one minimum election timeout.
    heard_at: Instant,
    /// The current randomized election timeout.
    election_timeout: Duration,
    /// When the election timeout expires.
    deadline: Instant,
    /// The rollback guard, which is active from startup until this member has caught up.
    guard: Option<rollback::Guard>,
    /// Whether this peer, as leader, treats a message from a member's old, replaced incarnation as a join request.
    readmits: bool,
}

/// A peer's role, with the state specific to it.
#[derive(Clone, Debug, Serialize)]
enum State {
    /// A non-member, which stores the leader's entries but does not count towards any quorum.
    Learner,
    Follower,
    Candidate(Ballot),
    Leader(Box<LeaderState>),
}

/// A candidate's state.
#[derive(Clone, Debug, Serialize)]
struct Ballot {
    /// Whether this is a PreVote.
    #[serde(rename = "beforehand")]
    is_pre_vote: bool,
    /// Whether a leadership transfer started this election. Voters then vote even if they have a current leader.
    is_transfer: bool,
    /// The members that granted their vote, including the candidate.
    votes: BTreeSet<Member>,
}

/// A peer's role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Role {
    /// A non-member. It learns committed entries if a leader replicates to it, but does not count towards any quorum.
    Learner,
    /// Responds to the leader and to candidates until its election timeout expires.
    Follower,
    /// Requests pre-votes or votes.
    Candidate,
    /// Has won a quorum of votes, and replicates its log.
    Leader,
}

/// Raft's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Checks whether the election timeout has expired. Exactly one such timer is pending at all times.
    ElectionTimeout,
    /// Heartbeat timer, tagged with the leader's term.
    HeartbeatTimeout(u64),
}

impl Role {
    /// Returns the name of the role's state in the statechart.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Learner => "learner",
            Self::Follower => "follower",
            Self::Candidate => "candidate",
            Self::Leader => "leader",
        }
    }
}

impl State {
    const fn role(&self) -> Role {
        match self {
            Self::Learner => Role::Learner,
            Self::Follower => Role::Follower,
            Self::Candidate(_) => Role::Candidate,
            Self::Leader(_) => Role::Leader,
        }
    }
}

impl<C> Default for Raft<C> {
    fn default() -> Self {
        Self {
            id: Id::default(),
            vote: Vote::default(),
            log: Log::default(),
            commit: 0,
            state: State::Learner,
            leader: None,
            heard_at: Instant::ZERO,
            election_timeout: Duration::ZERO,
            deadline: Instant::ZERO,
            guard: None,
            readmits: false,
        }
    }
}

impl<C: Command> Protocol for Raft<C> {
    type Config = Config;
    type Message = Message<C>;
    type Timer = Timer;
    type Request = Request<C>;
    type Indication = Indication<C>;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        match Stored::load(cx) {
            Ok(Some(Stored { id, vote, log })) => (self.id, self.vote, self.log) = (id, vote, log),
            Ok(None) => self.init_incarnation(cx),
            Err(persistent_state::Unreadable) if cx.neighbors.is_empty() => {
                return cx.halt("the Raft log cannot be decoded, and no other peer has a copy; restore a backup");
            }
            // This member no longer knows its votes and acknowledged entries, so treat this as a disk loss.
            Err(persistent_state::Unreadable) => {
                cx.warn("the Raft log cannot be decoded; it is set aside, and this peer rejoins as a new member");
                Stored::<C>::set_aside(cx);
                self.init_incarnation(cx);
            }
        }
        self.begin(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message<C>) {
        let Message { incarnation, term, body } = message;
        let sender = Member { peer: from, incarnation };
        if !self.passes_guard(cx, from, term, &body) {
            return;
        }
        if self.is_disruptive(cx, &body) {
            let is_pre_vote = matches!(body, Body::RequestVote { is_pre_vote: true, .. });
            return self.send(cx, from, Body::RequestVoteResponse { is_pre_vote, granted: false });
        }
        if term > self.vote.term {
            self.begin_term(cx, term, None);
            self.follow(cx, None);
        }
        match body {
            Body::JoinRequest => self.on_join_request(cx, sender),
            Body::RequestVote { is_pre_vote, last_index, last_term, .. } => {
                self.on_request_vote(cx, sender, term, is_pre_vote, (last_term, last_index));
            }
            Body::RequestVoteResponse { is_pre_vote, granted } => {
                self.count_vote(cx, sender, term, is_pre_vote, granted)
            }
            Body::AppendEntries { round, prev_index, prev_term, commit, entries } => {
                let append = append_entries::AppendEntries { round, prev_index, prev_term, commit, entries };
                self.on_append_entries(cx, sender, term, append);
            }
            Body::AppendAccepted { round, index } => self.on_append_accepted(cx, sender, term, round, index),
            Body::AppendRejected { round, prev_index, hint_index, hint_term } => {
                self.on_append_rejected(cx, sender, term, round, prev_index, (hint_index, hint_term));
            }
            Body::TimeoutNow => self.on_timeout_now(cx, sender, term),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::ElectionTimeout => {
                self.guard_tick(cx);
                if cx.now >= self.deadline {
                    self.on_election_timeout(cx);
                }
                // Cap the delay at the maximum election timeout, in case the clock was set back.
                let rest = self.deadline.since(cx.now).min(cx.config.timeout * 2);
                cx.set_timer(rest.max(Duration::from_millis(1)), Timer::ElectionTimeout);
            }
            Timer::HeartbeatTimeout(term) if term == self.vote.term => self.heartbeat(cx),
            Timer::HeartbeatTimeout(_) => {}
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request<C>) {
        match request {
            Request::Found { members } => self.bootstrap(cx, members),
            Request::Propose(command) => self.propose(cx, command),
            Request::Change(change) => self.change_membership(cx, change),
            Request::Compact { upto } => {
                let upto = upto.min(self.commit);
                self.log.compact(cx, upto);
            }
            Request::Installed(mark) => self.install_snapshot(cx, mark),
            Request::Confirm { id } => self.read_index(cx, id),
            Request::Campaign => self.campaign(cx),
            Request::HandOver { to } => self.transfer_leadership(cx, to),
            Request::StartOver => self.start_over(cx),
        }
    }
}

impl<C: Command> Raft<C> {
    /// Returns whether the member state on disk can be decoded, or `None` if the disk has no such state.
    #[must_use]
    pub fn is_readable(cx: &mut Context<'_, Self>) -> Option<bool> {
        Stored::load(cx).map_or(Some(false), |stored| stored.map(|_| true))
    }

    /// Returns this peer's role.
    #[must_use]
    pub fn role(&self) -> Role {
        self.state.role()
    }

    /// Returns the highest term that this peer has seen.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.vote.term
    }

    /// Returns the candidate that this peer voted for in the current term.
    #[must_use]
    pub fn voted_for(&self) -> Option<Member> {
        self.vote.candidate
    }

    /// Returns the leader of the current term, if known.
    #[must_use]
    pub fn leader(&self) -> Option<Member> {
        self.leader
    }

    /// Returns this peer's incarnation, which is 0 for an initial member that has never lost its disk.
    #[must_use]
    pub fn incarnation(&self) -> u32 {
        self.id.incarnation
    }

    /// Returns the commit index. All entries up to it have been delivered to the layer above.
    #[must_use]
    pub fn commit(&self) -> u64 {
        self.commit
    }

    /// Returns the index of the last log entry, or 0 if there is none.
    #[must_use]
    pub fn last_index(&self) -> u64 {
        self.log.last_index()
    }

    /// Returns the members of the latest configuration in the log, committed or not, in ascending order.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        self.log.members()
    }

    /// Returns the snapshot metadata of the log's compacted prefix.
    #[must_use]
    pub fn compacted(&self) -> &SnapshotMetadata {
        self.log.snapshot_metadata()
    }

    /// Returns the metadata for a state machine snapshot whose last applied entry is `index`. The index must be
    /// committed and not before [`Raft::compacted`]. After a restart it may exceed the volatile [`Raft::commit`].
    #[must_use]
    pub fn snapshot_metadata_at(&self, index: u64) -> Option<SnapshotMetadata> {
        self.log.snapshot_metadata_at(index)
    }

    /// Returns the term at `index`, or `None` if `index` is beyond the log or before the snapshot's last entry.
    #[must_use]
    pub fn term_at(&self, index: u64) -> Option<u64> {
        self.log.term_at(index)
    }

    /// Returns the entry at `index`, or `None` if it is beyond the log or compacted.
    #[must_use]
    pub fn entry(&self, index: u64) -> Option<&Entry<C>> {
        self.log.entry(index)
    }

    /// Returns the local time at which this peer last heard from the current leader, or `None` if it knows no leader or
    /// is the leader. For [`Config::timeout`] afterwards it grants no vote, except in a leadership transfer
    /// ([`Request::HandOver`]).
    #[must_use]
    pub fn leader_heard_at(&self) -> Option<Instant> {
        let follows = self.leader.is_some() && self.role() != Role::Leader;
        follows.then_some(self.heard_at)
    }

    /// Returns the start of the leader's lease (section 6.4.1): a quorum heard from it at this local time or later. No
    /// other leader is elected for [`Config::timeout`] afterwards, provided that clocks run at the same rate. Returns
    /// `None` at other peers and after a [`Request::HandOver`].
    #[must_use]
    pub fn majority_heard_at(&self) -> Option<Instant> {
        match &self.state {
            State::Leader(lead) if !lead.handed_over => lead.heard_at,
            _ => None,
        }
    }

    fn me(&self, peer: PeerId) -> Member {
        Member { peer, incarnation: self.id.incarnation }
    }

    /// Whether this peer's current incarnation is in the latest configuration.
    fn is_member(&self, peer: PeerId) -> bool {
        self.log.members().binary_search(&self.me(peer)).is_ok()
    }

    /// Wipes the stored state and starts as a new incarnation. Call this instead of [`Protocol::on_start`] if the layer
    /// above has discarded its own state.
    pub fn start_empty(&mut self, cx: &mut Context<'_, Self>) {
        Stored::<C>::wipe(cx);
        self.init_incarnation(cx);
        self.begin(cx);
    }

    /// Enters the initial role and sets the election timer.
    fn begin(&mut self, cx: &mut Context<'_, Self>) {
        cx.refuse_bug_on_server(cx.config.flaw);
        self.commit = self.log.snapshot_metadata().index;
        if self.is_member(cx.me) {
            self.state = State::Follower;
        }
        cx.enter(self.role().name());
        self.heard_at = cx.now;
        self.reset_election_timeout(cx);
        cx.set_timer(self.election_timeout, Timer::ElectionTimeout);
    }

    /// Picks and persists a new incarnation, on first boot or after disk loss.
    fn init_incarnation(&mut self, cx: &mut Context<'_, Self>) {
        let fresh = 1 + cx.rng.below(u64::from(u32::MAX)) as u32;
        let incarnation = if cx.config.flaw == Some(InjectedBug::ReusesIncarnations) { 0 } else { fresh };
        self.id = Id { incarnation, removed: false };
        self.id.save(cx);
    }

    /// Discards all state and starts a new incarnation, as after a lost disk.
    fn start_over(&mut self, cx: &mut Context<'_, Self>) {
        Stored::<C>::wipe(cx);
        (self.vote, self.log, self.commit, self.guard) = (Vote::default(), Log::default(), 0, None);
        self.init_incarnation(cx);
        self.follow(cx, None);
        self.reset_election_timeout(cx);
    }

    fn send(&self, cx: &mut Context<'_, Self>, to: PeerId, body: Body<C>) {
        cx.send(to, Message { incarnation: self.id.incarnation, term: self.vote.term, body });
    }

    /// Restarts the election timeout. It is randomized each time to avoid repeated split votes.
    fn reset_election_timeout(&mut self, cx: &mut Context<'_, Self>) {
        self.election_timeout = cx.rng.between(cx.config.timeout, cx.config.timeout * 2);
        self.deadline = cx.now + self.election_timeout;
    }

    /// Enters a state and returns the previous one.
    fn set_state(&mut self, cx: &mut Context<'_, Self>, state: State) -> State {
        let (before, after) = (self.role(), state.role());
        if before != after {
            cx.exit(before.name());
            cx.enter(after.name());
        }
        std::mem::replace(&mut self.state, state)
    }

    fn set_leader(&mut self, cx: &mut Context<'_, Self>, leader: Option<Member>) {
        if self.leader != leader {
            self.leader = leader;
            cx.indicate(Indication::LeaderIs { member: leader, term: self.vote.term });
        }
    }

    /// Becomes a follower or learner and records `leader`, if known. A deposed leader fails its pending requests.
    fn follow(&mut self, cx: &mut Context<'_, Self>, leader: Option<Member>) {
        let state = if self.is_member(cx.me) { State::Follower } else { State::Learner };
        if self.role() != state.role() {
            let before = self.set_state(cx, state);
            self.set_leader(cx, leader);
            if let State::Leader(lead) = before {
                self.reset_election_timeout(cx);
                self.fail_pending(cx, *lead);
            }
        }
        self.set_leader(cx, leader);
    }

    /// Fails the requests that were pending when this peer lost leadership.
    fn fail_pending(&mut self, cx: &mut Context<'_, Self>, lead: LeaderState) {
        let leader = self.leader.map(|leader| leader.peer);
        for (id, _) in lead.pending_reads {
            cx.indicate(Indication::Unconfirmed { id, leader });
        }
        if let Some(candidate) = lead.candidate {
            let change = Change::Add(candidate.member);
            cx.indicate(Indication::Unchanged { why: Refusal::NotLeader, change });
        }
    }
}

#[cfg(debug_assertions)]
rumormill_core::compile_adapters!(ReplicatedLog, election::Election);

#[cfg(test)]
mod tests;
