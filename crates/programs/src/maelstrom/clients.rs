//! The clients of a test. Each worker is bound to one node and has at most one request in flight.

use std::collections::BTreeSet;

use rumormill_check::jepsen::{Datum, History, Outcome};
use rumormill_core::{Duration, Instant, Rng};
use serde_json::Value;

use super::network::{Network, Owner};
use super::witness::{self, Mark};
use super::workloads::{self, Call, Generator};
use super::{Options, Workload};

const TIMEOUT: Duration = Duration::from_secs(5);

/// The codes of definite errors, which guarantee that the operation had no effect.
const DEFINITE: [i64; 9] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

/// The error code for a read of a missing key.
const KEY_DOES_NOT_EXIST: i64 = 20;

/// The mean lifetime of a `kafka` client.
const KAFKA_LIFETIME: Duration = Duration::from_secs(30);

/// The maximum number of in-flight operations that are reported with a node failure.
const IN_FLIGHT_MAX: usize = 3;

struct Worker {
    process: i64,
    address: usize,
    last_id: i64,
    /// The index of the worker's latest operation.
    operation: usize,
    pending: Option<Pending>,
    /// The time at which the worker's `kafka` client crashes and loses its offsets.
    crashes_at: Instant,
    /// Whether the worker has entered the final read phase.
    is_final: bool,
}

struct Pending {
    call: Call,
    /// The type of the request in flight.
    request: String,
    deadline: Instant,
    /// The operation's result, held until its follow-up request completes.
    result: Option<Datum>,
}

pub(super) struct Clients<'a> {
    options: &'a Options,
    generator: Generator<'a>,
    workers: Vec<Worker>,
    idle: Vec<usize>,
    pub(super) history: History,
    /// The latest trace event of each operation.
    pub(super) marks: Vec<Mark>,
    /// When the next operation is due, or `None` while load generation is stopped.
    pub(super) next: Option<Instant>,
    rng: Rng,
}

impl<'a> Clients<'a> {
    pub(super) fn new(options: &'a Options, network: &mut Network<'_>) -> Self {
        let mut rng = Rng::new(options.seed ^ 1);
        let worker = |index| Worker {
            process: index as i64,
            address: network.add_client(Owner::Worker(index)),
            last_id: 0,
            operation: 0,
            pending: None,
            crashes_at: Instant::ZERO + rng.between(Duration::ZERO, 2 * KAFKA_LIFETIME),
            is_final: false,
        };
        let workers = (0..options.workers()).map(worker).collect();
        let idle = (0..options.concurrency).collect();
        Self {
            options,
            generator: Generator::new(options),
            workers,
            idle,
            history: History::default(),
            marks: Vec::new(),
            next: None,
            rng,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.workers.iter().all(|worker| worker.pending.is_none())
    }

    /// Returns the index of the operation that a worker has in flight.
    pub(super) fn in_flight(&self, worker: usize) -> Option<usize> {
        self.workers[worker].pending.as_ref().map(|_| self.workers[worker].operation)
    }

    /// Returns the history indexes of the oldest operations that are still awaiting a node's reply.
    pub(super) fn in_flight_at(&self, node: usize) -> Vec<usize> {
        let workers =
            (0..self.workers.len()).filter(|&worker| self.options.node_of(self.workers[worker].process) == node);
        let operations: BTreeSet<usize> = workers.filter_map(|worker| self.in_flight(worker)).collect();
        operations.into_iter().take(IN_FLIGHT_MAX).collect()
    }

    /// Returns the time at which [`Clients::generate`] should next be called.
    pub(super) fn due(&self) -> Option<Instant> {
        self.next.filter(|_| !self.idle.is_empty())
    }

    pub(super) fn generate(&mut self, network: &mut Network<'_>) {
        let now = network.emitter.now;
        while let Some(due) = self.due().filter(|&due| due <= now) {
            let gap = Duration::try_from_secs_f64(2.0 * self.rng.unit() / self.options.rate).unwrap_or(Duration::MAX);
            // If busy workers made the schedule fall behind, limit the catch-up burst to 10 ms of operations.
            self.next = Some(due.max(Instant::from_nanos(now.as_nanos().saturating_sub(10_000_000))) + gap);
            let index = self.idle[self.rng.below(self.idle.len() as u64) as usize];
            if self.options.workload == Workload::Kafka && self.workers[index].crashes_at <= now {
                self.workers[index].crashes_at = now + self.rng.between(Duration::ZERO, 2 * KAFKA_LIFETIME);
                self.replace(index, &Datum::Nil, network);
            }
            let call = self.generator.draw(index);
            self.invoke(index, call, network);
        }
    }

    /// Invokes the next final read on each worker that is bound to one of `nodes`. All workers must be idle.
    pub(super) fn finalize(&mut self, nodes: &[usize], network: &mut Network<'_>) {
        for index in (0..self.workers.len()).filter(|&index| nodes.contains(&self.options.node_of(index as i64))) {
            let is_first = !std::mem::replace(&mut self.workers[index].is_final, true);
            if is_first && self.options.workload == Workload::Kafka {
                self.workers[index].process += self.workers.len() as i64;
            }
            let call = self.generator.last(index, is_first);
            self.invoke(index, call, network);
        }
    }

    fn invoke(&mut self, index: usize, call: Call, network: &mut Network<'_>) {
        self.idle.retain(|&idle| idle != index);
        let worker = &mut self.workers[index];
        let operation = self.history.invoke(worker.process, call.0, call.1.clone(), network.emitter.now.as_nanos());
        worker.operation = self.marks.len();
        self.marks.push(witness::record(network, worker.address, self.options.workload, operation));
        let body = workloads::request(self.options.workload, &call);
        self.request(index, call, body, None, network);
    }

    fn request(&mut self, index: usize, call: Call, mut body: Value, result: Option<Datum>, network: &mut Network<'_>) {
        let worker = &mut self.workers[index];
        worker.last_id += 1;
        body["msg_id"] = worker.last_id.into();
        let timeout = match self.options.workload {
            Workload::LinKv => (10 * self.options.latency).max(Duration::from_secs(1)),
            _ => TIMEOUT,
        };
        let request = body["type"].as_str().unwrap_or_default().into();
        worker.pending = Some(Pending { call, request, deadline: network.emitter.now + timeout, result });
        let invocation = Some(self.marks[worker.operation].1);
        // Ignore send errors: the request will time out.
        _ = network.send(invocation, worker.address, self.options.node_of(worker.process), body.to_string());
    }

    /// Times out overdue operations.
    pub(super) fn expire(&mut self, network: &mut Network<'_>) {
        for index in 0..self.workers.len() {
            if let Some(late) = self.workers[index].pending.take_if(|pending| pending.deadline <= network.emitter.now) {
                self.complete(index, late.call, Outcome::Info, Datum::Nil, network);
            }
        }
    }

    /// Handles a message to one of a worker's addresses. Ignores late replies, and returns an error for invalid ones.
    pub(super) fn receive(
        &mut self,
        index: usize,
        address: usize,
        body: &Datum,
        network: &mut Network<'_>,
    ) -> Result<(), String> {
        let worker = &mut self.workers[index];
        let answered = body.get("in_reply_to").and_then(Datum::int).ok_or("has no integer in_reply_to")?;
        let is_awaited = address == worker.address && answered == worker.last_id;
        let Some(Pending { call, request, result, .. }) = worker.pending.take_if(|_| is_awaited) else { return Ok(()) };
        let is_first = result.is_none();
        let ((outcome, result), wrong) = match interpret(self.options.workload, &call, &request, result, body) {
            Ok(completion) => (completion, Ok(())),
            Err(why) => ((Outcome::Info, Datum::Nil), Err(why)),
        };
        match workloads::follow_up(call.0, &result).filter(|_| is_first) {
            Some(body) => self.request(index, call, body, Some(result), network),
            None => self.complete(index, call, outcome, result, network),
        }
        wrong
    }

    fn complete(&mut self, index: usize, call: Call, outcome: Outcome, result: Datum, network: &mut Network<'_>) {
        // An indeterminate operation without side effects can safely be recorded as failed.
        let outcome =
            if outcome == Outcome::Info && matches!(call.0, "read" | "assign") { Outcome::Fail } else { outcome };
        if outcome == Outcome::Ok {
            self.generator.succeeded(index, &call, &result);
        }
        let result = if outcome == Outcome::Ok { result } else { call.1.clone() };
        self.history.complete(self.workers[index].process, outcome, result, network.emitter.now.as_nanos());
        let Worker { address, operation, .. } = self.workers[index];
        self.marks[operation] =
            witness::record(network, address, self.options.workload, &self.history.operations[operation]);
        if outcome == Outcome::Info {
            self.replace(index, &call.1, network);
        }
        self.idle.push(index);
    }

    /// Gives a worker a new logical process ID, as Jepsen does after a client crash.
    fn replace(&mut self, index: usize, argument: &Datum, network: &mut Network<'_>) {
        self.generator.crashed(index, argument);
        let count = self.workers.len() as i64;
        let worker = &mut self.workers[index];
        worker.process += count;
        worker.is_final = false;
        if self.options.workload == Workload::Kafka {
            worker.address = network.add_client(Owner::Worker(index));
        }
    }
}

/// Returns the outcome and the result that a reply gives a call, or what the reply needs. `result` is that of the
/// call's first request, if `request` follows it up.
pub(super) fn interpret(
    workload: Workload,
    call: &Call,
    request: &str,
    result: Option<Datum>,
    body: &Datum,
) -> Result<(Outcome, Datum), String> {
    let kind = body.get("type").and_then(Datum::text).unwrap_or_default();
    // A missing error code means 0, because Maelstrom's Go library omits that value.
    let code = body.get("code").filter(|code| **code != Datum::Nil).map_or(Some(0), Datum::int);
    match code.filter(|_| kind == "error") {
        // Record this as a successful read of nil. As a failed read, it would hide that the store lost the key.
        Some(KEY_DOES_NOT_EXIST) if workload == Workload::LinKv && call.0 == "read" => {
            Ok((Outcome::Ok, call.1.clone()))
        }
        Some(code) => Ok((if DEFINITE.contains(&code) { Outcome::Fail } else { Outcome::Info }, Datum::Nil)),
        _ if kind.strip_suffix("_ok") == Some(request) => result
            .map_or_else(|| workloads::result(workload, call.0, &call.1, body), Ok)
            .map(|result| (Outcome::Ok, result)),
        _ => Err(format!("the type {request}_ok, or error with an integer code")),
    }
    .map_err(|lacking| format!("needs {lacking}"))
}
