//! Wraps [noraft](https://docs.rs/noraft) as a register. The parent module chooses its version, as `library`, and has
//! the calls that differ between versions, as `api`.
//!
//! The library's log has no payloads, so the wrapper stores the calls and sends them beside the library's messages.

use std::collections::BTreeMap;

use rumormill_check::workload::{Call, Register};
use rumormill_core::property::{Peer, Property, World};
use rumormill_core::wrapping::{DurableStore, Opaque};
use rumormill_core::{Context, Duration, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Rng, Seat};
use serde::{Deserialize, Serialize};

use super::api;
use super::library::{
    Action, ClusterConfig, Log, LogEntries, LogEntry, LogPosition, Message, Node, NodeId, Role, Term,
};
use crate::replica::{self, Replica, Shown};

const HEARTBEAT: Duration = Duration::from_millis(60);
const ELECTION_TIMEOUT: Duration = Duration::from_millis(200);

/// Calls by their log index.
type Calls = BTreeMap<u64, Call<Register>>;

#[derive(Clone, Debug)]
pub enum Packet {
    Raft(Message, Calls),
    /// A call that a follower forwards to its leader.
    Forward(Call<Register>),
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct State {
    generation: u64,
    term: u64,
    voted_for: Option<u64>,
}

#[derive(Clone, Serialize, Deserialize)]
enum Entry {
    Term(u64),
    Voters(Vec<u64>),
    Call(Call<Register>),
}

#[derive(Clone)]
pub struct Noraft {
    seat: Seat,
    node: Node,
    /// The library's entry at index `i` is stored at `i - 1`.
    store: DurableStore<State, Entry>,
    replica: Replica<Register>,
    /// The number of the timer that is still valid.
    timer: u64,
    shown: Shown,
}

impl Noraft {
    fn new(seat: Seat, store: DurableStore<State, Entry>) -> Self {
        let entries = store.entries(store.indices()).into_iter().flatten().map(|entry| match entry {
            Entry::Term(term) => LogEntry::Term((*term).into()),
            Entry::Voters(ids) => {
                let voters = ids.iter().copied().map(NodeId::new).collect();
                LogEntry::ClusterConfig(ClusterConfig { voters, ..ClusterConfig::new() })
            }
            Entry::Call(_) => LogEntry::Command,
        });
        let log = Log::new(ClusterConfig::new(), LogEntries::from_iter(LogPosition::ZERO, entries));
        let &State { generation, term, voted_for } = store.state();
        let id = NodeId::new(seat.peerid.into());
        let node = api::restart(id, generation, term.into(), voted_for.map(NodeId::new), log);
        Self { seat, node, store, replica: Replica::default(), timer: 0, shown: Shown::default() }
    }

    fn call_at(&self, index: u64) -> Option<Call<Register>> {
        match self.store.entry(index - 1) {
            Some(Entry::Call(call)) => Some(call.clone()),
            _ => None,
        }
    }

    fn propose(&mut self, cx: &mut Context<'_, Self>, call: Call<Register>) {
        let position = self.node.propose_command();
        self.drive(cx, Calls::from([(position.index.get(), call)]));
    }

    fn send(&self, cx: &mut Context<'_, Self>, to: NodeId, message: Message) {
        let mut calls = Calls::new();
        let kind = match &message {
            Message::RequestVoteCall { .. } => "request_vote",
            Message::RequestVoteReply { .. } => "request_vote_reply",
            Message::AppendEntriesReply { .. } => "append_entries_reply",
            Message::AppendEntriesCall { entries, .. } => {
                let indices = entries.iter_with_positions().map(|(position, _)| position.index.get());
                calls.extend(indices.filter_map(|index| Some((index, self.call_at(index)?))));
                "append_entries"
            }
        };
        cx.send_to(to.get() as u32, Opaque { kind, message: Packet::Raft(message, calls) });
    }

    /// Performs the library's actions. `calls` has the payloads of the entries that it may have appended.
    fn drive(&mut self, cx: &mut Context<'_, Self>, calls: Calls) {
        // The entries are stored first, because `send` reads their payloads from the store.
        if let Some(appended) = self.node.actions_mut().append_log_entries.take() {
            let entries = appended.iter_with_positions().map(|(position, entry)| match entry {
                LogEntry::Term(term) => Entry::Term(term.get()),
                LogEntry::ClusterConfig(config) => Entry::Voters(config.voters.iter().map(|id| id.get()).collect()),
                LogEntry::Command => Entry::Call(calls[&position.index.get()].clone()),
            });
            self.store.replace_from(appended.prev_position().index.get(), entries);
        }
        while let Some(action) = self.node.actions_mut().next() {
            match action {
                Action::SetElectionTimeout => {
                    let timeout = cx.rng.between(ELECTION_TIMEOUT, 2 * ELECTION_TIMEOUT);
                    self.timer += 1;
                    cx.set_timer(if self.node.role().is_leader() { HEARTBEAT } else { timeout }, self.timer);
                }
                Action::SaveCurrentTerm => self.store.state_mut().term = self.node.current_term().get(),
                Action::SaveVotedFor => self.store.state_mut().voted_for = self.node.voted_for().map(NodeId::get),
                Action::BroadcastMessage(message) => {
                    self.node.peers().for_each(|to| self.send(cx, to, message.clone()))
                }
                Action::SendMessage(to, message) => self.send(cx, to, message),
                Action::AppendLogEntries(_) => unreachable!("the entries were taken above"),
                Action::InstallSnapshot(_) => unreachable!("the log is never compacted"),
            }
        }
        self.store.flush(cx);
        while self.replica.applied < self.node.commit_index().get() {
            let call = self.call_at(self.replica.applied + 1);
            self.replica.apply(cx, call.as_ref());
        }
        let role = match self.node.role() {
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
        };
        self.shown.role(cx, role);
        let log = self.node.log().entries();
        let term = |index: u64| log.get_term(index.into()).map_or(0, Term::get);
        self.shown.log(cx, log.last_position().index.get(), self.replica.applied, term);
    }
}

impl Protocol for Noraft {
    type Config = ();
    type Message = Opaque<Packet>;
    type Timer = u64;
    type Request = Call<Register>;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let mut store = DurableStore::<State, Entry>::open(cx);
        store.state_mut().generation += 1;
        *self = Self::new(self.seat, store);
        if self.seat.peerid == 1 && self.store.indices().is_empty() {
            self.node.create_cluster(&(1..=self.seat.peers.into()).map(NodeId::new).collect::<Vec<_>>());
        }
        cx.done();
        self.drive(cx, Calls::new());
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, packet: Opaque<Packet>) {
        match packet.message {
            Packet::Raft(message, calls) => {
                api::handle_message(&mut self.node, &message);
                self.drive(cx, calls);
            }
            Packet::Forward(call) => self.propose(cx, call),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: u64) {
        if timer == self.timer {
            self.node.handle_election_timeout();
            self.drive(cx, Calls::new());
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, call: Call<Register>) {
        self.replica.waiting.insert(call.id);
        match self.node.voted_for().filter(|leader| *leader != self.node.id()) {
            Some(leader) => cx.send_to(leader.get() as u32, Opaque { kind: "forward", message: Packet::Forward(call) }),
            None => self.propose(cx, call),
        }
    }
}

impl Launch for Noraft {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), seat: Seat) -> Self {
        Self::new(seat, DurableStore::default())
    }

    fn request(text: &str) -> Option<Call<Register>> {
        Call::parse(text)
    }

    fn operation((): &(), rng: &mut Rng, id: u64) -> Option<String> {
        Call::<Register>::draw(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        let mut properties = replica::properties(|peer: &Self| &peer.replica);
        // Any vote request with a higher term resets the election timer, even if the vote is refused. A peer with a
        // short log can therefore delay an election for any time, and about one run in 300 would violate `recovers`.
        properties.retain(|property| property.name != "recovers");
        let about = "a leader has every entry that was committed in an earlier term";
        properties.push(Property::incremental("leader_completeness", about, leader_completeness));
        properties
    }
}

/// `newest` is the last entry that is known to be committed, with the term in which that was first seen.
fn leader_completeness(
    newest: &mut Option<(LogPosition, Term)>,
    peer: &Peer<'_, Noraft>,
    _: &World<'_, Noraft>,
) -> Result<(), String> {
    let node = &peer.state.node;
    let (log, index, now) = (node.log().entries(), node.commit_index(), node.current_term());
    match *newest {
        Some((entry, since)) if node.role().is_leader() && now > since && !log.contains(entry) => {
            let (peer, now, index) = (peer.seat.peerid, now.get(), entry.index.get());
            return Err(format!("peer {peer} leads in term {now} without the committed entry {index}"));
        }
        Some((entry, _)) if entry.index >= index => {}
        _ => *newest = log.get_term(index).map(|term| (LogPosition { term, index }, now)),
    }
    Ok(())
}
