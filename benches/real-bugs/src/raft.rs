//! Wraps [raft-rs](https://docs.rs/raft) as a register with ReadIndex reads. `docs/test/wrapping.md` explains this file.

use std::collections::BTreeMap;
use std::marker::PhantomData;

use protobuf::{Message as _, ProtobufEnum};
use raft::eraftpb::{ConfChange, ConfChangeType, ConfState, Entry, EntryType, HardState, Message, Snapshot};
use raft::{GetEntriesContext, RaftState, RawNode, StateRole, StorageError};
use rumormill_check::workload::{Call, Register, RegisterOp, Workload};
use rumormill_core::property::Property;
use rumormill_core::wrapping::{Codec, DurableStore, Encoded};
use rumormill_core::{Context, Duration, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Rng, Seat};
use rumormill_core::{Wire, parameters};
use serde::{Deserialize, Serialize};

use crate::replica::{self, Replica, Shown};

const TICK: Duration = Duration::from_millis(20);
const ELECTION_TICKS: usize = 10;

pub struct Protobuf<M>(PhantomData<M>);

impl<M: protobuf::Message + Clone> Codec for Protobuf<M> {
    type Value = M;

    fn encode(value: &M) -> Vec<u8> {
        value.write_to_bytes().expect("raft's types have no required fields")
    }

    fn decode(bytes: &[u8]) -> Result<M, String> {
        M::parse_from_bytes(bytes).map_err(|error| error.to_string())
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Packet(Encoded<Protobuf<Message>>);

impl Wire for Packet {
    fn kind(&self) -> &'static str {
        self.0.0.msg_type.descriptor().name()
    }
}

type Store = DurableStore<Encoded<Protobuf<HardState>>, Encoded<Protobuf<Entry>>>;

/// The log is never compacted, and has a placeholder at index 0. A restarted peer begins with the first voters, and
/// applies the membership changes again.
struct Storage {
    store: Store,
    first_voters: Vec<u64>,
}

impl raft::Storage for Storage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.store.state().0.clone(), ConfState::from((self.first_voters.clone(), []))))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let entries = self.store.entries(low..high).ok_or(StorageError::Unavailable)?;
        let mut entries = entries.iter().map(|entry| entry.0.clone()).collect();
        raft::util::limit_size(&mut entries, max.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        Ok(self.store.entry(index).ok_or(StorageError::Unavailable)?.0.term)
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.store.indices().end - 1)
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Err(StorageError::SnapshotTemporarilyUnavailable.into())
    }
}

pub struct Config {
    pre_vote: bool,
    /// Whether each peer's election priority is its number.
    priorities: bool,
}

#[derive(Debug)]
pub enum Request {
    Call(Call<Register>),
    /// As text, `add 2` or `remove 2`.
    Change(ConfChangeType, u64),
}

pub struct Raft {
    seat: Seat,
    node: RawNode<Storage>,
    replica: Replica<Register>,
    /// The pending reads by id, each with its read index once that is known.
    reads: BTreeMap<u64, Option<u64>>,
    shown: Shown,
}

impl Raft {
    fn new(config: &Config, seat: Seat, mut store: Store) -> Self {
        if store.indices().is_empty() {
            store.replace_from(0, [Encoded::default()]);
        }
        let options = raft::Config {
            election_tick: ELECTION_TICKS,
            heartbeat_tick: 3,
            max_size_per_msg: 16 * 1024,
            pre_vote: config.pre_vote,
            priority: if config.priorities { seat.peerid.into() } else { 0 },
            ..raft::Config::new(seat.peerid.into())
        };
        let storage = Storage { store, first_voters: (1..=seat.peers.into()).collect() };
        let node = RawNode::new(&options, storage, &slog::Logger::root(slog::Discard, slog::o!()));
        let node = node.expect("the options are valid");
        Self { seat, node, replica: Replica::default(), reads: BTreeMap::new(), shown: Shown::default() }
    }

    /// Performs the effects that the library has collected. Every handler ends with this.
    fn drive(&mut self, cx: &mut Context<'_, Self>) {
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            let store = &mut self.node.mut_store().store;
            if let Some(first) = ready.entries().first() {
                store.replace_from(first.index, ready.entries().iter().cloned().map(Encoded));
            }
            if let Some(state) = ready.hs() {
                store.state_mut().0 = state.clone();
            }
            for read in ready.take_read_states() {
                let id = u64::from_be_bytes(read.request_ctx.try_into().expect("the context is a call's id"));
                self.reads.entry(id).and_modify(|index| *index = Some(read.index));
            }
            let messages = [ready.take_messages(), ready.take_persisted_messages()];
            self.apply(cx, ready.take_committed_entries());
            let mut light = self.node.advance(ready);
            self.apply(cx, light.take_committed_entries());
            self.node.advance_apply();
            for message in messages.into_iter().flatten().chain(light.take_messages()) {
                cx.send_to(message.to as u32, Packet(Encoded(message)));
            }
        }
        self.node.mut_store().store.flush(cx);

        let Replica { applied, state, .. } = &mut self.replica;
        for (id, _) in self.reads.extract_if(.., |_, index| index.is_some_and(|index| index <= *applied)) {
            let call = Call::<Register> { id, operation: RegisterOp::Read };
            call.complete(cx, &state.apply(&call.operation));
        }
        let role = match self.node.raft.state {
            StateRole::Follower => "follower",
            StateRole::PreCandidate | StateRole::Candidate => "candidate",
            StateRole::Leader => "leader",
        };
        self.shown.role(cx, role);
        let log = &self.node.raft.raft_log;
        self.shown.log(cx, log.last_index(), log.committed, |index| log.term(index).unwrap_or_default());
    }

    fn apply(&mut self, cx: &mut Context<'_, Self>, entries: Vec<Entry>) {
        for entry in entries {
            let mut call = None;
            if entry.entry_type == EntryType::EntryConfChange {
                let change = ConfChange::parse_from_bytes(&entry.data).expect("the entry is a change");
                // Every peer refuses the removal of the last voter.
                _ = self.node.apply_conf_change(&change);
            } else if !entry.data.is_empty() {
                call = Some(postcard::from_bytes(&entry.data).expect("the entry is a call"));
            }
            self.replica.apply(cx, call.as_ref());
        }
    }
}

impl Protocol for Raft {
    type Config = Config;
    type Message = Packet;
    type Timer = ();
    type Request = Request;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        *self = Self::new(cx.config, self.seat, Store::open(cx));
        cx.set_timer(TICK, ());
        cx.done();
        self.drive(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, Packet(Encoded(message)): Packet) {
        if let Err(error) = self.node.step(message) {
            cx.note(error);
        }
        self.drive(cx);
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        // The library draws its timeout from `thread_rng` when it resets its timer, and reads it only in `tick`.
        if self.node.raft.election_elapsed == 0 {
            let timeout = ELECTION_TICKS + cx.rng.below(ELECTION_TICKS as u64) as usize;
            self.node.raft.set_randomized_election_timeout(timeout);
        }
        self.node.tick();
        cx.set_timer(TICK, ());
        self.drive(cx);
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        let result = match request {
            Request::Call(Call { id, operation: RegisterOp::Read }) => {
                self.reads.insert(id, None);
                self.node.read_index(id.to_be_bytes().into());
                Ok(())
            }
            Request::Call(call) => {
                self.replica.waiting.insert(call.id);
                self.node.propose(Vec::new(), postcard::to_vec(&call).expect("a call can be encoded"))
            }
            Request::Change(change_type, node_id) => {
                self.node.propose_conf_change(Vec::new(), ConfChange { change_type, node_id, ..ConfChange::default() })
            }
        };
        if let Err(error) = result {
            cx.note(error);
        }
        self.drive(cx);
    }
}

impl Launch for Raft {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        let flag = |name| parameters::flag(parameters, name);
        Ok(Config { pre_vote: flag("pre_vote")?, priorities: flag("priorities")? })
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        Self::new(config, seat, Store::default())
    }

    fn request(text: &str) -> Option<Request> {
        match text.split_once(' ')? {
            ("add", peer) => Some(Request::Change(ConfChangeType::AddNode, peer.parse().ok()?)),
            ("remove", peer) => Some(Request::Change(ConfChangeType::RemoveNode, peer.parse().ok()?)),
            _ => Call::parse(text).map(Request::Call),
        }
    }

    fn operation(_: &Config, rng: &mut Rng, id: u64) -> Option<String> {
        Call::<Register>::draw(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        replica::properties(|peer: &Self| &peer.replica)
    }
}
