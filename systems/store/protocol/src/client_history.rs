//! Builds the history of a run for the consistency checkers.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::history::{self, Kind, Label, Operation, OperationId, SessionHistory, Step, Version};
use rumormill_core::Instant;
use rumormill_core::property::World;

use super::retired_incarnations::RetiredIncarnations;
use super::{CallId, Entry, Executed, HlcTimestamp, Op, Order, Replica, Slot, Store, Timestamp, Workload};

/// Set in the ids of the extra sessions that read each replica's final state. No client's session id has this bit.
const SURVEY: u64 = 1 << 60;

/// Returns the history of the clients' calls, the replicas' executions and their final states, together with each
/// operation's id in the trace.
pub(super) fn history<A: Workload>(world: &World<'_, Store<A>>) -> (SessionHistory, BTreeMap<OperationId, u64>) {
    let fronts = world.all().filter_map(|peer| match peer.state {
        Store::FrontEnd(front) => Some(front.history()),
        Store::Replica(_) => None,
    });
    let replicas = world.all().filter_map(|peer| match peer.state {
        Store::Replica(replica) => Some(&**replica),
        Store::FrontEnd(_) => None,
    });
    let replicas: Vec<&Replica<A>> = replicas.collect();
    let mut writer = Writer::new(fronts.flatten().collect(), &replicas);
    writer.write_operations();
    let quiet = writer.last.max(world.time) + std::time::Duration::from_nanos(1);
    writer.history.quiet = Some(quiet);
    for peer in world.all() {
        if let Store::Replica(replica) = peer.state {
            let number = u64::from(peer.seat.peerid);
            let is_member = peer.is_up && replica.is_member();
            writer.write_replica(number, replica, is_member, quiet.as_nanos());
            let load = world.config.load.as_ref().filter(|_| is_member);
            let keys = load.map_or(0..0, |load| 0..load.immediate_keys().end);
            writer.survey(number, replica, A::survey(keys), quiet);
        }
    }
    writer.leave_out_mixed();
    (writer.history, writer.ids_in_trace)
}

/// Describes a failed call by a synthetic client, if any. Ignores manual requests, which may legitimately fail.
pub(super) fn failure<A: Workload>(world: &World<'_, Store<A>>) -> Option<String> {
    world.all().find_map(|peer| {
        let Store::FrontEnd(front) = peer.state else { return None };
        front.history().iter().filter(|entry| entry.is_of_client()).find_map(|entry| {
            let failure = entry.end.as_ref()?.result.as_ref().err()?;
            let (id, peerid) = (entry.id_in_trace(), peer.seat.peerid);
            Some(format!("call #{id} at front end {peerid}, {:?}: {failure}", entry.op))
        })
    })
}

struct Writer<'a, A: Workload> {
    /// The front ends' history entries, sorted by session.
    entries: Vec<&'a Entry<A>>,
    /// The retired incarnations. A label stores only their count instead of a vector-clock entry for each.
    ended: RetiredIncarnations,
    /// The index of each update stream in the vector clocks that the checkers use.
    slots: BTreeMap<Slot, usize>,
    /// Each update's HLC time, which resolves concurrent writes. Times are taken from the replicas, so that unanswered
    /// calls are covered too. The primary assigns increasing times to ordered updates.
    times: BTreeMap<CallId, u64>,
    /// The ID of the history operation that represents each call.
    calls: BTreeMap<CallId, OperationId>,
    /// The latest time in the history so far.
    last: Instant,
    history: SessionHistory,
    ids_in_trace: BTreeMap<OperationId, u64>,
}

impl<'a, A: Workload> Writer<'a, A> {
    fn new(mut entries: Vec<&'a Entry<A>>, replicas: &[&Replica<A>]) -> Self {
        entries.sort_by_key(|entry| entry.operation);
        let ended: RetiredIncarnations = replicas.iter().flat_map(|replica| replica.retired().iter()).collect();
        let ends = entries.iter().filter_map(|entry| entry.end.as_ref());
        let named = ends.flat_map(|end| end.label.parts().map(|(slot, _)| slot));
        let slots: BTreeSet<Slot> = named.chain(ended.iter().map(|ended| ended.slot)).collect();
        let slots = slots.into_iter().zip(0..).collect();
        let executed = replicas.iter().flat_map(|replica| replica.executed()).flat_map(Executed::updates);
        let times = executed.map(|stamp| (stamp.call, stamp.time)).collect();
        let (calls, last, history) = (BTreeMap::new(), Instant::ZERO, SessionHistory::default());
        Self { entries, ended, slots, times, calls, last, history, ids_in_trace: BTreeMap::new() }
    }

    fn write_operations(&mut self) {
        let (mut session, mut number) = (0, 0);
        for entry in std::mem::take(&mut self.entries) {
            if std::mem::replace(&mut session, entry.operation.session) != session {
                number = 0;
            }
            let end = entry.end.as_ref();
            self.last = self.last.max(end.map_or(entry.invoked, |end| end.returned));
            let answer = end.and_then(|end| end.result.as_ref().ok());
            // Skip a query that got no reply, since it observed nothing.
            if answer.is_none() && matches!(entry.op, Op::Query(_)) {
                continue;
            }
            let kinds = A::recorded(&entry.op, answer.and_then(Option::as_ref));
            let count = if entry.order == Order::Immediate { 1 } else { kinds.len() };
            for kind in kinds.into_iter().take(count) {
                number += 1;
                let operation = self.operation(entry, OperationId { session, number }, kind);
                self.ids_in_trace.insert(operation.id, entry.id_in_trace());
                self.history.operations.push(operation);
            }
        }
    }

    /// Builds one history operation. If a call maps to several operations, all but the first start when it returns.
    fn operation(&mut self, entry: &Entry<A>, id: OperationId, kind: Kind) -> Operation {
        let mut operation = Operation::new(id.session, id.number, kind, entry.invoked);
        if operation.is_update() {
            self.calls.entry(entry.call).or_insert(id);
            let session = (entry.call.session.0 >> 64) as u64;
            operation.version = self.times.get(&entry.call).map(|&time| Version(time, session, entry.call.number));
        }
        operation.order = match entry.order {
            Order::Causal => history::Order::Causal,
            Order::Forced => history::Order::Forced,
            Order::Immediate => history::Order::Immediate,
        };
        if let Some(before) = self.history.operations.last().filter(|before| before.id.session == id.session) {
            operation.invoked = before.returned.map_or(entry.invoked, |returned| returned.max(entry.invoked));
        }
        if let Some(end) = entry.end.as_ref().filter(|end| end.result.is_ok()) {
            operation.returned = Some(end.returned);
            operation.label = Some(self.label(&end.label));
        }
        operation
    }

    fn label(&self, timestamp: &Timestamp) -> Label {
        let mut counts = vec![0; self.slots.len()];
        let mut timestamp = timestamp.clone();
        self.ended.expand(&mut timestamp, self.ended.after(0));
        for (slot, count) in timestamp.parts() {
            if let Some(&place) = self.slots.get(&slot) {
                counts[place] = count;
            }
        }
        Label(counts)
    }

    /// Adds the sequence of updates that a replica executed, and its state digest, to the history.
    fn write_replica(&mut self, number: u64, replica: &Replica<A>, is_member: bool, now: u64) {
        let id = |HlcTimestamp { call, .. }: &HlcTimestamp| {
            // An executed call that no client made gets an unknown operation id, so that a checker reports it.
            let unknown_id = OperationId { session: (call.session.0 >> 64) as u64 | 1 << 63, number: call.number };
            self.calls.get(call).copied().unwrap_or(unknown_id)
        };
        let steps = replica.executed().iter().map(|step| match step {
            Executed::Call(update) => Step::Executed(id(update)),
            Executed::State(updates) => Step::Received(updates.iter().map(id).collect()),
        });
        let digest = is_member.then(|| format!("{:016x}", replica.value().digest_at(now)));
        let replica = history::Replica { replica: number, steps: steps.collect(), digest };
        self.history.replicas.push(replica);
    }

    /// Drops the reads of keys that were used both as a register and as a counter or set, because the checkers model
    /// each key as one type. Synthetic clients never mix types, but manual requests may.
    fn leave_out_mixed(&mut self) {
        let (mut written, mut changed) = (BTreeSet::new(), BTreeSet::new());
        for operation in &self.history.operations {
            match &operation.kind {
                Kind::Write { key, .. } => _ = written.insert(key.clone()),
                Kind::Add { key, .. } | Kind::Insert { key, .. } | Kind::Remove { key, .. } => {
                    changed.insert(key.clone());
                }
                _ => {}
            }
        }
        self.history.operations.retain(|operation| match &operation.kind {
            Kind::Read { key, .. } => !changed.contains(key),
            Kind::Total { key, .. } | Kind::Members { key, .. } => !written.contains(key),
            _ => true,
        });
    }

    /// Records a replica's final state as the reads of an extra session.
    fn survey(&mut self, number: u64, replica: &Replica<A>, queries: Vec<A::Query>, quiet: Instant) {
        let mut next = 0;
        for query in queries {
            let answer = replica.value().query(&query);
            for kind in A::recorded(&Op::Query(query), Some(&answer)) {
                next += 1;
                let mut read = Operation::new(SURVEY | number, next, kind, quiet);
                read.returned = Some(quiet);
                self.history.operations.push(read);
            }
        }
    }
}
