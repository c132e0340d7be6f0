//! Wraps [omnipaxos](https://docs.rs/omnipaxos) as a key-value store. The parent module chooses its version, as
//! `library`. Its links need sessions, because peers decide different entries if messages overtake each other.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use rumormill_check::workload::{Call, KeyValue, KeyValueOp, RegisterOp, Workload};
use rumormill_core::property::Property;
use rumormill_core::wrapping::{DurableStore, Opaque};
use rumormill_core::{Context, Duration, Launch, Link, Never, ParameterError, Parameters, PeerId, Protocol, Rng, Seat};
use serde::{Deserialize, Serialize};

use super::library::ballot_leader_election::Ballot;
use super::library::messages::Message;
use super::library::messages::ballot_leader_election::HeartbeatMsg;
use super::library::messages::sequence_paxos::PaxosMsg;
use super::library::storage::{self, StopSign, StorageOp, StorageResult};
use super::library::util::LogEntry;
use super::library::{ClusterConfig, OmniPaxos, ServerConfig};
use crate::replica::{self, Replica, Shown};

const TICK: Duration = Duration::from_millis(20);

/// A log entry. `SNAPSHOTS` is whether peers catch up by snapshots instead of entries.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry<const SNAPSHOTS: bool>(Call<KeyValue>);

impl<const SNAPSHOTS: bool> storage::Entry for Entry<SNAPSHOTS> {
    type Snapshot = Snapshot;
}

/// The last write to each key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Snapshot(BTreeMap<u64, KeyValueOp>);

impl<const SNAPSHOTS: bool> storage::Snapshot<Entry<SNAPSHOTS>> for Snapshot {
    fn create(entries: &[Entry<SNAPSHOTS>]) -> Self {
        let writes = entries.iter().map(|entry| entry.0.operation).filter(|it| it.access != RegisterOp::Read);
        Self(writes.map(|write| (write.key, write)).collect())
    }

    fn merge(&mut self, delta: Self) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        SNAPSHOTS
    }
}

/// The fields of a ballot.
type StoredBallot = (u32, u32, u32, u64);

fn stored(ballot: Ballot) -> Option<StoredBallot> {
    Some((ballot.config_id, ballot.n, ballot.priority, ballot.pid))
}

fn ballot((config_id, n, priority, pid): StoredBallot) -> Ballot {
    Ballot { config_id, n, priority, pid }
}

#[derive(Default, Serialize, Deserialize)]
struct State {
    promise: Option<StoredBallot>,
    accepted_round: Option<StoredBallot>,
    decided: usize,
    compacted: usize,
    snapshot: Option<Snapshot>,
}

type Store<const S: bool> = DurableStore<State, Entry<S>>;

/// The library owns its storage and does not lend it out, so it shares the store with the wrapper, which flushes it.
/// Like the library's own `MemoryStorage`, it returns no entries for a range that is not in the log.
#[derive(Clone)]
struct Storage<const S: bool>(Arc<Mutex<Store<S>>>);

impl<const S: bool> Storage<S> {
    fn store(&self) -> MutexGuard<'_, Store<S>> {
        self.0.lock().expect("a panic ends the run")
    }

    fn write(&mut self, operation: StorageOp<Entry<S>>) -> StorageResult<()> {
        let mut store = self.store();
        let end = store.indices().end;
        match operation {
            StorageOp::AppendEntry(entry) => store.replace_from(end, [entry]),
            StorageOp::AppendEntries(entries) => store.replace_from(end, entries),
            StorageOp::AppendOnPrefix(index, entries) => store.replace_from(end.min(index as u64), entries),
            StorageOp::Trim(index) => store.compact(index as u64),
            StorageOp::SetPromise(ballot) => store.state_mut().promise = stored(ballot),
            StorageOp::SetAcceptedRound(ballot) => store.state_mut().accepted_round = stored(ballot),
            StorageOp::SetDecidedIndex(index) => store.state_mut().decided = index,
            StorageOp::SetCompactedIdx(index) => store.state_mut().compacted = index,
            StorageOp::SetSnapshot(snapshot) => store.state_mut().snapshot = snapshot,
            StorageOp::SetStopsign(_) => unreachable!("the cluster is never reconfigured"),
        }
        Ok(())
    }
}

impl<const S: bool> storage::Storage<Entry<S>> for Storage<S> {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Entry<S>>>) -> StorageResult<()> {
        operations.into_iter().try_for_each(|operation| self.write(operation))
    }

    fn append_entry(&mut self, entry: Entry<S>) -> StorageResult<()> {
        self.write(StorageOp::AppendEntry(entry))
    }

    fn append_entries(&mut self, entries: Vec<Entry<S>>) -> StorageResult<()> {
        self.write(StorageOp::AppendEntries(entries))
    }

    fn append_on_prefix(&mut self, index: usize, entries: Vec<Entry<S>>) -> StorageResult<()> {
        self.write(StorageOp::AppendOnPrefix(index, entries))
    }

    fn trim(&mut self, index: usize) -> StorageResult<()> {
        self.write(StorageOp::Trim(index))
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write(StorageOp::SetPromise(ballot))
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write(StorageOp::SetAcceptedRound(ballot))
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.write(StorageOp::SetDecidedIndex(index))
    }

    fn set_compacted_idx(&mut self, index: usize) -> StorageResult<()> {
        self.write(StorageOp::SetCompactedIdx(index))
    }

    fn set_snapshot(&mut self, snapshot: Option<Snapshot>) -> StorageResult<()> {
        self.write(StorageOp::SetSnapshot(snapshot))
    }

    fn set_stopsign(&mut self, sign: Option<StopSign>) -> StorageResult<()> {
        self.write(StorageOp::SetStopsign(sign))
    }

    fn get_entries(&self, from: usize, to: usize) -> StorageResult<Vec<Entry<S>>> {
        Ok(self.store().entries(from as u64..to as u64).unwrap_or_default().to_vec())
    }

    fn get_suffix(&self, from: usize) -> StorageResult<Vec<Entry<S>>> {
        let end = self.store().indices().end;
        self.get_entries(from, end as usize)
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        Ok(self.store().indices().count())
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.store().state().promise.map(ballot))
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.store().state().accepted_round.map(ballot))
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.store().state().decided)
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        Ok(self.store().state().compacted)
    }

    fn get_snapshot(&self) -> StorageResult<Option<Snapshot>> {
        Ok(self.store().state().snapshot.clone())
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        Ok(None)
    }
}

fn kind<const S: bool>(message: &Message<Entry<S>>) -> &'static str {
    match message {
        Message::BLE(message) if matches!(message.msg, HeartbeatMsg::Request(_)) => "heartbeat",
        Message::BLE(_) => "heartbeat_reply",
        Message::SequencePaxos(message) => match message.msg {
            PaxosMsg::PrepareReq(_) => "prepare_request",
            PaxosMsg::Prepare(_) => "prepare",
            PaxosMsg::Promise(_) => "promise",
            PaxosMsg::AcceptSync(_) => "accept_sync",
            PaxosMsg::AcceptDecide(_) => "accept_decide",
            PaxosMsg::Accepted(_) => "accepted",
            PaxosMsg::NotAccepted(_) => "not_accepted",
            PaxosMsg::Decide(_) => "decide",
            PaxosMsg::ProposalForward(_) => "forward",
            _ => "other",
        },
    }
}

pub struct Omnipaxos<const SNAPSHOTS: bool> {
    seat: Seat,
    node: OmniPaxos<Entry<SNAPSHOTS>, Storage<SNAPSHOTS>>,
    storage: Storage<SNAPSHOTS>,
    replica: Replica<KeyValue>,
    shown: Shown,
}

impl<const S: bool> Omnipaxos<S> {
    fn new(seat: Seat, store: Store<S>) -> Self {
        let storage = Storage(Arc::new(Mutex::new(store)));
        let nodes = (1..=seat.peers.into()).collect();
        let server = ServerConfig {
            pid: seat.peerid.into(),
            election_tick_timeout: 10,
            resend_message_tick_timeout: 10,
            buffer_size: 16,
            ..ServerConfig::default()
        };
        let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
        let node = cluster.build_for_server(server, storage.clone()).expect("the configuration is valid");
        Self { seat, node, storage, replica: Replica::default(), shown: Shown::default() }
    }

    /// Performs the effects that the library has collected. Every handler ends with this.
    fn drive(&mut self, cx: &mut Context<'_, Self>) {
        self.storage.store().flush(cx);
        let mut messages = Vec::new();
        self.node.take_outgoing_messages(&mut messages);
        for message in messages {
            let to = message.get_receiver();
            cx.send_to(to as u32, Opaque { kind: kind(&message), message });
        }
        for entry in self.node.read_decided_suffix(self.replica.applied as usize).into_iter().flatten() {
            match entry {
                LogEntry::Decided(Entry(call)) => self.replica.apply(cx, Some(&call)),
                LogEntry::Snapshotted(entry) => {
                    (self.replica.applied, self.replica.state) = (entry.trimmed_idx as u64, KeyValue::default());
                    entry.snapshot.0.values().for_each(|write| _ = self.replica.state.apply(write));
                }
                other => unreachable!("{other:?} is neither decided nor a snapshot"),
            }
        }
        let leads = self.node.get_current_leader().is_some_and(|(leader, _)| leader == u64::from(self.seat.peerid));
        self.shown.role(cx, if leads { "leader" } else { "follower" });
    }
}

impl<const S: bool> Protocol for Omnipaxos<S> {
    type Config = ();
    type Message = Opaque<Message<Entry<S>>>;
    type Timer = ();
    type Request = Call<KeyValue>;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        *self = Self::new(self.seat, Store::open(cx));
        cx.set_timer(TICK, ());
        cx.done();
        self.drive(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, packet: Self::Message) {
        self.node.handle_incoming(packet.message);
        self.drive(cx);
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        if let (Some(number), Link::Up) = (cx.peer_number(peer), link) {
            self.node.reconnected(number.into());
            self.drive(cx);
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        self.node.tick();
        cx.set_timer(TICK, ());
        self.drive(cx);
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, call: Call<KeyValue>) {
        self.replica.waiting.insert(call.id);
        self.node.append(Entry(call)).expect("only a reconfiguration refuses entries");
        self.drive(cx);
    }
}

impl<const S: bool> Launch for Omnipaxos<S> {
    fn config(parameters: &Parameters) -> Result<(), ParameterError> {
        rumormill_core::parameters::count(parameters, "peers", 3, 2..=1000).map(drop)
    }

    fn peer((): &(), seat: Seat) -> Self {
        Self::new(seat, Store::default())
    }

    fn request(text: &str) -> Option<Call<KeyValue>> {
        Call::parse(text)
    }

    fn operation((): &(), rng: &mut Rng, id: u64) -> Option<String> {
        Call::<KeyValue>::draw(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        let mut properties = replica::properties(|peer: &Self| &peer.replica);
        properties.push(Property::<Self>::never_each("decided_index_falls", "a decision is revoked", |peer| {
            let (applied, decided) = (peer.state.replica.applied, peer.state.node.get_decided_idx() as u64);
            (decided < applied).then(|| format!("its decided index fell from {applied} to {decided}"))
        }));
        properties
    }
}
