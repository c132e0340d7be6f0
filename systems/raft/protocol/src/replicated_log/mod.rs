//! A replicated log: peers submit entries, and Raft puts them in the same order at every peer.
//!
//! This is a small layer above [`Raft`], and the protocol `raft` in experiments. Each peer creates entries and resends
//! them to the leader until it has applied them itself; an entry that is committed twice is applied once. Each member's
//! state machine, which is also its snapshot, records which entries were applied and a hash of their order.
//!
//! The group must be bootstrapped once, with the request `bootstrap`. After that, a peer that is new or has lost its
//! disk sends a join request and is admitted.

mod config;
mod coverage;
mod message;
mod properties;
mod state_machine;
mod view;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rumormill_core::chart::Chart;
use rumormill_core::coverage::Coverage;
use rumormill_core::property::Property;
use rumormill_core::{Context, Duration, Launch, ParameterError, Parameters, PeerId, Protocol, Seat, Stacks};
use serde::Serialize;

use super::persistent_state::{decode, encode};
use super::{Change, Member, Raft, Role, SnapshotMetadata};
pub use config::Config;
pub use message::{ClientEntry, Message};
pub use state_machine::{AppliedEntries, StateMachine};

/// The name of the progress target that counts the entries a peer has applied.
pub const TARGET: &str = "committed";

/// The disk key of the state machine's snapshot.
const KEY: &[u8] = b"journal";

/// The maximum number of entries that a peer submits to the leader in one message, or resends at a time.
const ENTRIES_MAX: usize = 64;

/// How often a peer resends entries that it has not seen committed.
const RESEND_EVERY: Duration = Duration::from_millis(500);

/// Number of recent state machine hashes that are kept for comparison with other peers.
const RECENT_MAX: usize = 512;

/// A peer that submits entries to the replicated log and applies the committed ones.
#[derive(Clone, Debug, Serialize)]
pub struct ReplicatedLog {
    peerid: u32,
    raft: Raft<ClientEntry>,
    #[serde(rename = "kept")]
    state_machine: StateMachine,
    /// Number of entries that this peer has created since it started. They are numbered consecutively.
    created: u32,
    /// At the leader: the entries that it has proposed in its term and not yet applied.
    pending: BTreeSet<ClientEntry>,
    /// The state machine's hash after each recent command, as (log index, hash).
    recent: VecDeque<(u64, u64)>,
}

/// The timers of the replicated log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// A Raft timer.
    Raft(super::Timer),
    /// Creates the next entry.
    Create,
    /// Retransmission: resends this peer's uncommitted entries.
    Again,
}

/// A request from a user or an experiment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// `bootstrap` (or `found`): starts the group with the first `bootstrap_peers` peers. Send it once to every peer.
    Bootstrap,
    /// `campaign`: starts an election without waiting for the election timeout.
    Campaign,
    /// Leadership transfer (`transfer to 3`) to the peer with this number. Only the leader acts on it.
    TransferLeadership(u32),
    /// `remove 3`: removes peer 3 from the group. Only the leader acts on it.
    Remove(u32),
    /// `read 7`: reads the entry count using ReadIndex. The response echoes the request ID, here 7.
    Read(u64),
}

/// An event that a peer reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// An entry was committed.
    Committed {
        /// Its log index.
        index: u64,
        /// The entry.
        line: ClientEntry,
    },
    /// This peer was elected leader.
    Elected {
        /// The term.
        term: u64,
    },
    /// A configuration was committed.
    Members {
        /// Its log index.
        index: u64,
        /// The members.
        members: Vec<Member>,
    },
    /// The result of a [`Request::Read`].
    Read {
        /// The request's ID.
        id: u64,
        /// The read index: the last log index that the result reflects.
        index: u64,
        /// A lower bound on the number of committed entries.
        lines: u64,
    },
    /// Failed read: this peer is not the leader, or too many reads are pending.
    Unread {
        /// The request's ID.
        id: u64,
    },
    /// A peer sent a message that violates the protocol.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// A description of the violation.
        why: &'static str,
    },
}

impl Stacks<Raft<ClientEntry>> for ReplicatedLog {
    const DISK_PREFIX: &'static str = "raft/";

    fn config(config: &Config) -> &super::Config {
        &config.raft
    }

    fn message(inner: super::Message<ClientEntry>) -> Message {
        Message::Raft(inner)
    }

    fn timer(inner: super::Timer) -> Timer {
        Timer::Raft(inner)
    }
}

impl Launch for ReplicatedLog {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    /// Omits the role, the term and the log, which are published separately and already appear in explanations.
    fn debug_view(&self) -> Option<String> {
        let raft = &self.raft;
        let (votes, matched) = match &raft.state {
            crate::State::Candidate(ballot) => (Vec::from_iter(&ballot.votes), BTreeMap::new()),
            crate::State::Leader(leader) => {
                (Vec::new(), leader.followers.iter().map(|(id, it)| (id, it.matched)).collect())
            }
            _ => Default::default(),
        };
        let (incarnation, voted_for, members) = (raft.incarnation(), raft.voted_for(), raft.members());
        Some(format!(
            "{{incarnation: {incarnation}, members: {members:?}, voted_for: {voted_for:?}, votes: {votes:?}, \
             match_index: {matched:?}, applied: {}, pending: {:?}}}",
            self.state_machine.index, self.pending
        ))
    }

    fn peer(_config: &Config, seat: Seat) -> Self {
        Self {
            peerid: seat.peerid,
            raft: Raft::default(),
            state_machine: StateMachine::default(),
            created: 0,
            pending: BTreeSet::new(),
            recent: VecDeque::new(),
        }
    }

    fn request(text: &str) -> Option<Request> {
        let words: Vec<&str> = text.split_whitespace().collect();
        match words.as_slice() {
            ["bootstrap" | "found"] => Some(Request::Bootstrap),
            ["campaign"] => Some(Request::Campaign),
            ["transfer", "to", peerid] | ["hand", "over", "to", peerid] => {
                peerid.parse().ok().map(Request::TransferLeadership)
            }
            ["remove", peerid] => peerid.parse().ok().map(Request::Remove),
            ["read"] => Some(Request::Read(0)),
            ["read", id] => id.parse().ok().map(Request::Read),
            _ => None,
        }
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }

    fn coverage() -> Vec<Coverage<Self>> {
        coverage::coverage()
    }

    fn chart() -> Option<Chart> {
        let chart = Chart::new("raft", "learner").state("learner").state("follower").state("candidate").state("leader");
        let transitions = [
            ("learner", "follower", "bootstrap"),
            ("learner", "follower", "AppendEntries"),
            ("follower", "learner", "AppendEntries"),
            ("follower", "candidate", "ElectionTimeout"),
            ("follower", "candidate", "TimeoutNow"),
            ("candidate", "candidate", "PreVoteResponse"),
            ("candidate", "leader", "RequestVoteResponse"),
            ("candidate", "follower", "AppendEntries"),
            ("candidate", "follower", "RequestVote"),
            ("leader", "follower", "AppendEntries"),
            ("leader", "follower", "AppendEntriesResponse"),
            ("leader", "follower", "RequestVote"),
            ("leader", "follower", "HeartbeatTimeout"),
            ("leader", "learner", "AppendEntriesResponse"),
        ];
        Some(transitions.into_iter().fold(chart, |chart, (from, to, trigger)| chart.transition(from, to, trigger)))
    }
}

impl Protocol for ReplicatedLog {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if let Some(state_machine) = cx.stored(KEY).and_then(|bytes| decode(&bytes).ok()) {
            self.state_machine = state_machine;
        }
        self.report(cx);
        self.drive(cx, |raft, cx| raft.on_start(cx));
        view::show_all(&self.raft, cx);
        cx.set_timer(cx.config.create_every, Timer::Create);
        let first = cx.rng.between(Duration::ZERO, RESEND_EVERY);
        cx.set_timer(first, Timer::Again);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Raft(message) => self.drive(cx, |raft, cx| raft.on_message(cx, from, message)),
            Message::ClientEntries(lines) => {
                let is_valid = |line: &ClientEntry| (1..=cx.config.share(line.author)).contains(&line.number);
                if lines.len() > ENTRIES_MAX || !lines.iter().all(is_valid) {
                    let why = "too many client entries, or entries that no client submits";
                    return cx.indicate(Indication::Misbehaved { peer: from, why });
                }
                self.propose(cx, lines);
            }
            Message::InstallSnapshot { metadata, state_machine } => self.install(cx, from, metadata, state_machine),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Raft(timer) => self.drive(cx, |raft, cx| raft.on_timer(cx, timer)),
            Timer::Create => {
                if self.created < cx.config.share(self.peerid) {
                    self.created += 1;
                    self.submit(cx, vec![ClientEntry { author: self.peerid, number: self.created }]);
                    cx.set_timer(cx.config.create_every, Timer::Create);
                }
            }
            Timer::Again => {
                let missing = self.state_machine.missing(self.peerid, self.created).take(ENTRIES_MAX);
                let missing = missing.map(|number| ClientEntry { author: self.peerid, number }).collect();
                self.submit(cx, missing);
                cx.set_timer(RESEND_EVERY, Timer::Again);
            }
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        let request = match request {
            Request::Bootstrap => {
                let members = (1..=cx.config.founders).filter_map(|peerid| self.peer_of(cx, peerid)).collect();
                super::Request::Found { members }
            }
            Request::Campaign => super::Request::Campaign,
            Request::Read(id) => super::Request::Confirm { id },
            Request::TransferLeadership(peerid) => match self.peer_of(cx, peerid) {
                Some(to) => super::Request::HandOver { to },
                None => return,
            },
            Request::Remove(peerid) => match self.member_of(cx, peerid) {
                Some(member) if self.raft.role() == Role::Leader => super::Request::Change(Change::Remove(member)),
                _ => return,
            },
        };
        self.drive(cx, |raft, cx| raft.on_request(cx, request));
    }
}

impl ReplicatedLog {
    /// Returns this peer's Raft instance.
    #[must_use]
    pub fn raft(&self) -> &Raft<ClientEntry> {
        &self.raft
    }

    /// Returns this peer's state machine.
    #[must_use]
    pub fn state_machine(&self) -> &StateMachine {
        &self.state_machine
    }

    /// Returns the state machine's hash after the command at `index`, if that command was applied recently.
    #[must_use]
    pub fn hash_at(&self, index: u64) -> Option<u64> {
        let position = self.recent.binary_search_by_key(&index, |(at, _)| *at).ok()?;
        self.recent.get(position).map(|(_, hash)| *hash)
    }

    /// Returns the ID of the peer with this number. Assumes that `neighbors` lists all other peers, sorted by number.
    fn peer_of(&self, cx: &Context<'_, Self>, peerid: u32) -> Option<PeerId> {
        let position = peerid.checked_sub(1)? as usize;
        match peerid.cmp(&self.peerid) {
            std::cmp::Ordering::Less => cx.neighbors.get(position).copied(),
            std::cmp::Ordering::Equal => Some(cx.me),
            std::cmp::Ordering::Greater => cx.neighbors.get(position - 1).copied(),
        }
    }

    fn member_of(&self, cx: &Context<'_, Self>, peerid: u32) -> Option<Member> {
        let peer = self.peer_of(cx, peerid)?;
        self.raft.members().iter().copied().find(|member| member.peer == peer)
    }

    /// Runs a Raft handler and processes its indications, including those caused by follow-up requests.
    fn drive(
        &mut self,
        cx: &mut Context<'_, Self>,
        activate: impl FnOnce(&mut Raft<ClientEntry>, &mut Context<'_, Raft<ClientEntry>>),
    ) {
        let shown = view::Shown::of(&self.raft);
        let mut indications: VecDeque<_> = cx.embed(|cx| activate(&mut self.raft, cx)).into();
        while let Some(indication) = indications.pop_front() {
            if let Some(request) = self.on_indication(cx, indication) {
                indications.extend(cx.embed(|cx| self.raft.on_request(cx, request)));
            }
        }
        shown.update(&self.raft, cx);
    }

    /// Handles one of Raft's indications, and returns the follow-up request, if any.
    fn on_indication(
        &mut self,
        cx: &mut Context<'_, Self>,
        indication: super::Indication<ClientEntry>,
    ) -> Option<super::Request<ClientEntry>> {
        match indication {
            super::Indication::Committed { index, command } => return self.apply(cx, index, command),
            super::Indication::Members { index, members } => cx.indicate(Indication::Members { index, members }),
            super::Indication::LeaderIs { member, term } => {
                self.pending.clear();
                if member.is_some_and(|member| member.peer == cx.me) {
                    cx.indicate(Indication::Elected { term });
                }
            }
            super::Indication::Knocks { member } => return Some(super::Request::Change(Change::Add(member))),
            super::Indication::NeedsSnapshot { member } => {
                if let Some(metadata) = self.raft.snapshot_metadata_at(self.state_machine.index) {
                    cx.send(
                        member.peer,
                        Message::InstallSnapshot { metadata, state_machine: self.state_machine.clone() },
                    );
                }
            }
            super::Indication::Confirmed { id, index } => {
                cx.indicate(Indication::Read { id, index, lines: self.state_machine.lines });
            }
            super::Indication::Unconfirmed { id, .. } => cx.indicate(Indication::Unread { id }),
            super::Indication::Misbehaved { peer, why } => cx.indicate(Indication::Misbehaved { peer, why }),
            // The peer that created the entry will resend it.
            super::Indication::NotLeader { command, .. } | super::Indication::Refused { command, .. } => {
                self.pending.remove(&command);
            }
            // The joining peer will repeat its request.
            super::Indication::Unchanged { .. } => {}
        }
        None
    }

    /// Applies a committed entry. Returns a compaction request once the log is long enough.
    fn apply(
        &mut self,
        cx: &mut Context<'_, Self>,
        index: u64,
        line: ClientEntry,
    ) -> Option<super::Request<ClientEntry>> {
        if index <= self.state_machine.index {
            return None;
        }
        self.pending.remove(&line);
        self.state_machine.write(index, line);
        self.recent.push_back((index, self.state_machine.hash));
        if self.recent.len() > RECENT_MAX {
            self.recent.pop_front();
        }
        cx.indicate(Indication::Committed { index, line });
        self.report(cx);
        // Retain recent entries, so that a slightly lagging follower needs no snapshot.
        let slack = cx.config.compact_every;
        let upto = index.saturating_sub(slack);
        (upto >= self.raft.compacted().index + slack).then(|| {
            cx.persist(KEY, &encode(&self.state_machine));
            super::Request::Compact { upto }
        })
    }

    /// Installs the leader's snapshot if it is ahead of this peer's commit index.
    fn install(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        metadata: SnapshotMetadata,
        state_machine: StateMachine,
    ) {
        let is_leader = self.raft.leader().is_some_and(|leader| leader.peer == from);
        let is_newer = metadata.index > self.raft.commit() && self.raft.role() != Role::Leader;
        if !is_leader || !is_newer {
            return;
        }
        if !metadata.is_sound()
            || metadata.index != state_machine.index
            || !state_machine.is_sound(|author| cx.config.share(author))
        {
            return cx.indicate(Indication::Misbehaved { peer: from, why: "a malformed snapshot" });
        }
        self.state_machine = state_machine;
        self.recent.clear();
        self.recent.push_back((self.state_machine.index, self.state_machine.hash));
        cx.persist(KEY, &encode(&self.state_machine));
        self.report(cx);
        self.drive(cx, |raft, cx| raft.on_request(cx, super::Request::Installed(metadata)));
    }

    /// Submits entries to the leader, if one is known.
    fn submit(&mut self, cx: &mut Context<'_, Self>, lines: Vec<ClientEntry>) {
        match self.raft.leader() {
            Some(leader) if leader.peer == cx.me => self.propose(cx, lines),
            Some(leader) if !lines.is_empty() => cx.send(leader.peer, Message::ClientEntries(lines)),
            _ => {}
        }
    }

    /// At the leader: proposes the entries that are neither applied nor pending.
    fn propose(&mut self, cx: &mut Context<'_, Self>, lines: Vec<ClientEntry>) {
        if self.raft.role() != Role::Leader {
            return;
        }
        for line in lines {
            if !self.state_machine.has(line) && self.pending.insert(line) {
                self.drive(cx, |raft, cx| raft.on_request(cx, super::Request::Propose(line)));
            }
        }
    }

    fn report(&mut self, cx: &mut Context<'_, Self>) {
        cx.progress(TARGET, self.state_machine.lines, cx.config.total);
        if self.state_machine.lines >= cx.config.total {
            cx.done();
        }
    }
}

#[cfg(test)]
mod tests;
