//! A small causal store with injectable bugs. The checkers accept its correct histories and detect each bug.

use std::collections::BTreeMap;

use proptest::prelude::*;
use rumormill_core::{Instant, Rng};

use crate::history::{
    Kind, Label, Operation, OperationId, Order, Promise, Replica, SessionHistory, Step, Value, Verdict, Version,
};

/// An injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bug {
    None,
    /// Replicas serve reads without waiting for the session's dependencies.
    ReadsDoNotWait,
    /// Replicas execute updates without waiting for their dependencies.
    UpdatesDoNotWait,
    /// A retried call is executed again.
    NoCallTable,
    /// Each replica resolves concurrent writes by arrival order.
    ArrivalWins,
    /// Forced updates are ordered only causally, so replicas may execute them in different orders.
    ForcedIsCausal,
    /// A forced write may lose a conflict against an earlier forced write.
    FirstForcedWins,
    /// A replica loses an acknowledged update.
    Forgets,
    /// Some removals from a set are skipped.
    RemovalsAreLost,
    /// A removal from a set also undoes newer inserts.
    RemovalsTakeMore,
}

/// The optional information that a history includes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Recording {
    pub labels: bool,
    pub versions: bool,
    pub sources: bool,
    pub replicas: bool,
}

pub(super) const ALL: Recording = Recording { labels: true, versions: true, sources: true, replicas: true };
pub(super) const NOTHING: Recording = Recording { labels: false, versions: false, sources: false, replicas: false };

struct Update {
    id: OperationId,
    kind: Kind,
    /// The replica that accepted the update.
    origin: usize,
    after: Vec<u64>,
    label: Vec<u64>,
    version: Version,
    /// The update's position in the total order of forced updates, if it is one.
    forced: Option<usize>,
}

#[derive(Default)]
struct Node {
    label: Vec<u64>,
    executed: Vec<OperationId>,
    has: Vec<bool>,
    forced: usize,
    values: BTreeMap<String, (Version, Option<Value>)>,
    counters: BTreeMap<String, i64>,
    /// For each member ever updated: the version of its last update, and whether it is present.
    members: BTreeMap<Value, (Version, bool)>,
}

pub(super) struct Store {
    rng: Rng,
    bug: Bug,
    recording: Recording,
    nodes: Vec<Node>,
    updates: Vec<Update>,
    forced: usize,
    sessions: Vec<(u64, Vec<u64>)>,
    time: u64,
    history: SessionHistory,
}

fn covers(large: &[u64], small: &[u64]) -> bool {
    large.iter().zip(small).all(|(large, small)| large >= small)
}

fn merge(into: &mut [u64], other: &[u64]) {
    for (mine, theirs) in into.iter_mut().zip(other) {
        *mine = (*mine).max(*theirs);
    }
}

impl Node {
    /// Inserts or removes a member, unless a newer update has been applied.
    fn put(&mut self, member: &Value, version: Version, is_present: bool) {
        let known = self.members.entry(member.clone()).or_insert((version, is_present));
        if known.0 < version {
            *known = (version, is_present);
        }
    }
}

impl Store {
    pub fn history(bug: Bug, recording: Recording, seed: u64, operations: usize, sessions: usize) -> SessionHistory {
        const REPLICAS: usize = 3;
        let node = || Node { label: vec![0; REPLICAS], ..Node::default() };
        let mut store = Self {
            rng: Rng::new(seed),
            bug,
            recording,
            nodes: (0..REPLICAS).map(|_| node()).collect(),
            updates: Vec::new(),
            forced: 0,
            sessions: vec![(0, vec![0; REPLICAS]); sessions],
            time: 0,
            history: SessionHistory::default(),
        };
        for _ in 0..operations {
            store.gossip();
            store.operation();
        }
        store.end();
        store.history
    }

    fn operation(&mut self) {
        let session = self.rng.below(self.sessions.len() as u64) as usize;
        let node = self.rng.below(self.nodes.len() as u64) as usize;
        let key = format!("k{}", self.rng.below(4));
        let value = Some(Value::from(self.updates.len() as u64));
        let has_sets = matches!(self.bug, Bug::None | Bug::RemovalsAreLost | Bug::RemovalsTakeMore);
        let (kind, order) = match self.rng.below(100) {
            _ if has_sets && self.rng.below(3) == 0 => (self.with_set(), Order::Causal),
            0..30 => (Kind::Write { key, value }, Order::Causal),
            30..35 => (Kind::Write { key, value: None }, Order::Causal),
            35..75 => (Kind::Read { key, value: None, from: None }, Order::Causal),
            75..83 => (Kind::Add { key: "n".into(), by: 1 }, Order::Causal),
            83..87 => (Kind::Total { key: "n".into(), total: 0 }, Order::Causal),
            87..95 => (Kind::Write { key: "forced".into(), value }, Order::Forced),
            _ => (Kind::Read { key: "forced".into(), value: None, from: None }, Order::Causal),
        };
        self.call(session, node, kind, order);
    }

    /// Generates a random set operation. Some members are updated repeatedly, and others only once.
    fn with_set(&mut self) -> Kind {
        let (key, often) = ("set".to_string(), self.rng.below(3));
        let member = if often < 2 { Value(format!("m{often}")) } else { Value::from(self.updates.len() as u64) };
        match self.rng.below(3) {
            0 => Kind::Insert { key, member },
            1 => Kind::Remove { key, member },
            _ => Kind::Members { key, members: Vec::new() },
        }
    }

    fn call(&mut self, session: usize, node: usize, kind: Kind, order: Order) {
        let (number, label) = self.sessions[session].clone();
        self.sessions[session].0 += 1;
        let invoked = Instant::from_nanos(self.time);
        let mut operation = Operation { order, ..Operation::new(session as u64, number, kind, invoked) };
        let waits = self.bug != Bug::ReadsDoNotWait;
        if waits || operation.is_update() {
            self.catch_up(node, &label);
        }
        let answer = if operation.is_update() {
            let label = self.update(node, &mut operation, label);
            (self.rng.below(20) > 0).then_some(label)
        } else {
            operation.kind = self.read(node, operation.kind);
            Some(self.nodes[node].label.clone())
        };
        self.time += 2;
        if let Some(label) = answer {
            operation.returned = Some(Instant::from_nanos(self.time - 1));
            merge(&mut self.sessions[session].1, &label);
            operation.label = self.recording.labels.then_some(Label(label));
        }
        self.history.operations.push(operation);
    }

    fn update(&mut self, node: usize, operation: &mut Operation, after: Vec<u64>) -> Vec<u64> {
        let forced = (operation.order == Order::Forced).then_some(self.forced);
        if forced.is_some() {
            // The primary executes all earlier forced updates first.
            self.forced += 1;
            let all = self.updates.iter().filter(|update| update.forced.is_some());
            let all = all.fold(vec![0; self.nodes.len()], |mut all, update| {
                merge(&mut all, &update.label);
                all
            });
            self.catch_up(node, &all);
        }
        let mut label = after.clone();
        label[node] = self.nodes[node].label[node] + 1;
        let is_ordered = forced.is_some() && self.bug != Bug::FirstForcedWins;
        let is_before = |update: &&Update| covers(&label, &update.label) || is_ordered && update.forced.is_some();
        let clock = self.updates.iter().filter(is_before).map(|update| update.version.0).max();
        let version = Version(clock.unwrap_or(0) + 1, operation.id.session, operation.id.number);
        operation.version = self.recording.versions.then_some(version);
        let (id, kind) = (operation.id, operation.kind.clone());
        self.updates.push(Update { id, kind, origin: node, after, label: label.clone(), version, forced });
        for node in &mut self.nodes {
            node.has.push(false);
        }
        self.execute(node, self.updates.len() - 1);
        label
    }

    fn read(&mut self, node: usize, kind: Kind) -> Kind {
        let node = &self.nodes[node];
        match kind {
            Kind::Read { key, .. } => {
                let (version, value) = node.values.get(&key).cloned().unwrap_or((Version(0, 0, 0), None));
                let id = OperationId { session: version.1, number: version.2 };
                let from = (self.recording.sources && version.0 > 0).then_some(id);
                Kind::Read { key, value, from }
            }
            Kind::Total { key, .. } => Kind::Total { total: node.counters.get(&key).copied().unwrap_or(0), key },
            Kind::Members { key, .. } => {
                let there = node.members.iter().filter(|(_, (_, is_present))| *is_present);
                Kind::Members { key, members: there.map(|(member, _)| member.clone()).collect() }
            }
            other => other,
        }
    }

    fn execute(&mut self, node: usize, place: usize) {
        let twice = self.bug == Bug::NoCallTable && self.rng.below(20) == 0;
        let loses = self.bug == Bug::RemovalsAreLost && self.rng.below(2) == 0;
        let forgets = self.bug == Bug::Forgets && self.rng.below(20) == 0;
        let (update, node) = (&self.updates[place], &mut self.nodes[node]);
        node.has[place] = true;
        merge(&mut node.label, &update.label);
        node.forced += usize::from(update.forced.is_some());
        for _ in 0..if forgets { 0 } else { 1 + usize::from(twice) } {
            node.executed.push(update.id);
            match &update.kind {
                Kind::Write { key, value } => {
                    let place = node.values.entry(key.clone()).or_insert((Version(0, 0, 0), None));
                    if self.bug == Bug::ArrivalWins || place.0 < update.version {
                        *place = (update.version, value.clone());
                    }
                }
                Kind::Add { key, by } => *node.counters.entry(key.clone()).or_default() += by,
                Kind::Insert { member, .. } => node.put(member, update.version, true),
                Kind::Remove { .. } if loses => {}
                Kind::Remove { member, .. } => match node.members.get_mut(member) {
                    Some((_, is_present)) if self.bug == Bug::RemovalsTakeMore => *is_present = false,
                    _ => node.put(member, update.version, false),
                },
                kind => panic!("{kind:?} is not an update"),
            }
        }
    }

    fn is_ready(&self, node: usize, place: usize) -> bool {
        let (update, node) = (&self.updates[place], &self.nodes[node]);
        let waits = self.bug != Bug::UpdatesDoNotWait;
        let in_turn = update.forced.is_none_or(|turn| turn == node.forced) || self.bug == Bug::ForcedIsCausal;
        // Updates from one origin are executed in order, so that a label identifies a replica's state.
        let next = update.label[update.origin] == node.label[update.origin] + 1;
        !node.has[place] && (!waits || next && covers(&node.label, &update.after) && in_turn)
    }

    fn execute_one(&mut self, node: usize, ready: &[usize]) {
        let place = ready[self.rng.below(ready.len() as u64) as usize];
        self.execute(node, place);
    }

    /// Delivers a few random updates to random replicas.
    fn gossip(&mut self) {
        for _ in 0..self.rng.below(3) {
            let node = self.rng.below(self.nodes.len() as u64) as usize;
            let ready: Vec<usize> =
                (0..self.updates.len()).rev().take(200).filter(|&place| self.is_ready(node, place)).collect();
            if !ready.is_empty() {
                self.execute_one(node, &ready);
            }
        }
    }

    /// Delivers updates to a replica until its vector timestamp dominates `label`.
    fn catch_up(&mut self, node: usize, label: &[u64]) {
        while !covers(&self.nodes[node].label, label) {
            let ready: Vec<usize> = (0..self.updates.len()).filter(|&place| self.is_ready(node, place)).collect();
            if ready.is_empty() {
                return;
            }
            self.execute_one(node, &ready);
        }
    }

    /// Delivers all remaining updates, and then makes every session read every key.
    fn end(&mut self) {
        for node in 0..self.nodes.len() {
            while let Some(place) = (0..self.updates.len()).find(|&place| self.is_ready(node, place)) {
                self.execute(node, place);
            }
        }
        self.history.quiet = Some(Instant::from_nanos(self.time));
        for session in 0..self.sessions.len() {
            for key in ["k0", "k1", "k2", "k3", "forced"] {
                let kind = Kind::Read { key: key.into(), value: None, from: None };
                self.call(session, session % self.nodes.len(), kind, Order::Causal);
            }
            self.call(session, session % self.nodes.len(), Kind::Total { key: "n".into(), total: 0 }, Order::Causal);
            let set = Kind::Members { key: "set".into(), members: Vec::new() };
            self.call(session, session % self.nodes.len(), set, Order::Causal);
        }
        if self.recording.replicas {
            let replica = |(name, node): (u64, &Node)| Replica {
                replica: name,
                steps: node.executed.iter().copied().map(Step::Executed).collect(),
                digest: Some(format!("{:?} {:?} {:?}", node.values, node.counters, node.members)),
            };
            self.history.replicas = (1..).zip(&self.nodes).map(replica).collect();
        }
    }
}

/// Returns the guarantees that this store provides. Causal memory is excluded: the store arbitrates concurrent writes.
fn promised() -> impl Iterator<Item = Promise> {
    let not = [Promise::CausalMemory, Promise::Linearizability];
    Promise::ALL.into_iter().filter(move |promise| !not.contains(promise))
}

/// Returns, for each guarantee, the number of seeds whose history violates it.
fn broken(bug: Bug, recording: Recording) -> BTreeMap<Promise, usize> {
    let mut broken = BTreeMap::new();
    for seed in 0..40 {
        let history = Store::history(bug, recording, seed, 120, 5);
        for promise in promised() {
            *broken.entry(promise).or_default() += usize::from(promise.check(&history).is_violated());
        }
    }
    broken
}

#[test]
fn every_injected_bug_is_detected() {
    use Promise::{
        CausalConsistency, CausalConvergence, CausalDelivery, Convergence, ExactlyOnce, MonotonicReads, NothingLost,
        OneOrder, ReadYourWrites,
    };
    let all = broken(Bug::None, ALL);
    assert!(all.values().all(|&count| count == 0), "{all:?}");
    for (bug, finds) in [
        (Bug::ReadsDoNotWait, &[ReadYourWrites, MonotonicReads, CausalConsistency][..]),
        (
            Bug::UpdatesDoNotWait,
            &[CausalDelivery, Promise::MonotonicWrites, Promise::WritesFollowReads, CausalConsistency],
        ),
        (Bug::NoCallTable, &[ExactlyOnce]),
        (Bug::ArrivalWins, &[Convergence, CausalConvergence, ExactlyOnce]),
        (Bug::ForcedIsCausal, &[OneOrder]),
        (Bug::FirstForcedWins, &[OneOrder]),
        (Bug::Forgets, &[NothingLost, Convergence]),
        (Bug::RemovalsAreLost, &[ReadYourWrites, CausalConsistency, ExactlyOnce, Convergence]),
        (Bug::RemovalsTakeMore, &[CausalConsistency, ExactlyOnce]),
    ] {
        let found = broken(bug, ALL);
        for promise in finds {
            assert!(found[promise] >= 10, "{bug:?} breaks {promise} in {} of 40 histories: {found:?}", found[promise]);
        }
    }
}

#[test]
fn client_visible_bugs_are_detected_without_replica_data() {
    use Promise::{CausalConsistency, CausalConvergence, Convergence, ExactlyOnce, MonotonicReads, ReadYourWrites};
    for (bug, finds) in [
        (Bug::ReadsDoNotWait, &[ReadYourWrites, MonotonicReads, CausalConsistency][..]),
        (Bug::UpdatesDoNotWait, &[CausalConsistency]),
        (Bug::NoCallTable, &[ExactlyOnce]),
        (Bug::ArrivalWins, &[Convergence, CausalConvergence]),
        (Bug::Forgets, &[Convergence]),
        (Bug::RemovalsAreLost, &[Convergence]),
    ] {
        let found = broken(bug, Recording { sources: true, ..NOTHING });
        for promise in finds {
            assert!(found[promise] >= 3, "{bug:?} breaks {promise} in {} of 40 histories: {found:?}", found[promise]);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(rumormill_test_kit::scaled(60, 300)))]

    #[test]
    fn a_correct_causal_store_satisfies_its_guarantees(seed in any::<u64>(), sessions in 1..8_usize, operations in 0..150_usize) {
        let history = Store::history(Bug::None, ALL, seed, operations, sessions);
        for promise in promised() {
            let verdict = promise.check(&history);
            prop_assert!(verdict.holds(), "{}: {}", promise, verdict);
        }
    }
}

/// If the store does not report which write a read observed, a read of a deleted key is ambiguous.
#[test]
fn histories_without_optional_metadata_cause_no_false_violations() {
    let (mut decided, mut checked) = (0, 0);
    for seed in 0..200 {
        let recording = Recording { labels: seed % 3 == 1, versions: seed % 3 == 2, ..NOTHING };
        let history = Store::history(Bug::None, recording, seed, 100, 1 + (seed % 7) as usize);
        let needs_replicas = [Promise::CausalDelivery, Promise::OneOrder, Promise::NothingLost];
        for promise in promised().filter(|promise| !needs_replicas.contains(promise)) {
            let verdict = promise.check(&history);
            assert!(!verdict.is_violated(), "{seed}: {promise}: {verdict}");
            checked += 1;
            decided += usize::from(verdict.holds());
        }
    }
    assert!(decided * 10 >= checked * 9, "{decided} of {checked}");
}

/// The full run checks 10,000 operations, which should take well under five seconds.
#[test]
fn checkers_reach_a_verdict_on_a_large_causal_history() {
    let history = Store::history(Bug::None, ALL, 1, rumormill_test_kit::scaled(2_000, 10_000), 50);
    for promise in promised().chain([Promise::CausalMemory]) {
        let verdict = promise.check(&history);
        let may_break = promise == Promise::CausalMemory;
        assert!(verdict.holds() || may_break && matches!(verdict, Verdict::Violated(_)), "{promise}: {verdict}");
    }
}
