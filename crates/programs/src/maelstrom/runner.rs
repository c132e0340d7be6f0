//! The phases of a test: initialization, load, recovery and final reads.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;

use rumormill_check::jepsen::{Datum, Operation, Outcome};
use rumormill_core::plan::{Fault, Peers, Timed};
use rumormill_core::trace::{Kind, Sink};
use rumormill_core::{Duration, Instant, Rng};
use rumormill_fs::process::Signal;
use rumormill_supervisor::texts::excerpt;
use serde_json::{Value, json};

use super::analysis::{Observed, analyze};
use super::clients::Clients;
use super::evidence::Evidence;
use super::nemesis::{Action, Nemesis};
use super::network::{Admission, Network, Owner, Packet};
use super::node::Node;
use super::services::Services;
use super::witness::{self, Failures};
use super::{Options, Report, Step, Workload, kafka, workloads};
use crate::Invocation;
use crate::emitter::Emitter;
use crate::process::ready;

/// The timeouts for all nodes to answer `init` and `topology`, and for the final `kafka` polls.
const SETUP_TIMEOUT: Duration = Duration::from_secs(10);
const FINAL_POLLS: Duration = Duration::from_secs(10);

/// The least time for which nodes are called after the faults, since a first call may meet an election.
const RECOVERY_TIME_MIN: Duration = Duration::from_secs(2);

/// The pause before a failed final read is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The maximum number of warnings about the nodes' messages. Further warnings are dropped.
const WARNINGS_MAX: usize = 20;

/// The polling interval for timeouts, exits and interruptions.
const TICK: Duration = Duration::from_millis(20);

/// Why a test ends early.
enum Abort {
    /// A node failed, and the failure was recorded as an anomaly.
    NodeFailed,
    Interrupted,
    Error(String),
}

struct Test<'a> {
    options: &'a Options,
    invocation: Invocation,
    logs: &'a Path,
    nodes: Vec<Option<Node>>,
    /// For each node, the type of the setup request that is awaiting its reply.
    setups: Vec<Option<&'static str>>,
    /// Whether all nodes have answered their first `init`.
    is_initialized: bool,
    network: Network<'a>,
    services: Services,
    clients: Clients<'a>,
    nemesis: Nemesis,
    steps: Vec<Step>,
    found: Failures,
    warnings: BTreeSet<String>,
    /// The index of the first operation in the final read phase, once that phase has begun.
    final_start: Option<usize>,
    rng: Rng,
    chunk: Vec<u8>,
    is_interrupted: &'a dyn Fn() -> bool,
}

/// Runs a test. The nodes' standard error goes to `logs/NODE.log`.
///
/// # Errors
/// When a node cannot be started.
pub fn run(
    options: &Options,
    logs: &Path,
    sink: &mut dyn Sink,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<Report, String> {
    let folder = rumormill_fs::temporary::folder("nodes")
        .map_err(|error| format!("cannot create a temporary directory: {error}"))?;
    let emitter = Emitter::new(sink, options.workload.name().into());
    let mut network = Network::new(emitter, &options.nodes, (options.latency, options.latency_dist), options.seed);
    // Allocate the clients that send `init` first, so that client IDs match Maelstrom's.
    let setups: Vec<usize> = (0..options.nodes.len()).map(|node| network.add_client(Owner::Setup(node))).collect();
    let mut test = Test {
        options,
        invocation: Invocation {
            command: options.command.clone(),
            folder: folder.path().into(),
            environment: Vec::new(),
        },
        logs,
        nodes: options.nodes.iter().map(|_| None).collect(),
        setups: vec![None; options.nodes.len()],
        is_initialized: false,
        clients: Clients::new(options, &mut network),
        network,
        services: Services::default(),
        nemesis: Nemesis::default(),
        steps: Vec::new(),
        found: Failures::default(),
        warnings: BTreeSet::new(),
        final_start: None,
        rng: Rng::new(options.seed ^ 2),
        chunk: vec![0; 1 << 16],
        is_interrupted,
    };
    match test.phases(&setups) {
        Err(Abort::Error(error)) => return Err(error),
        Err(Abort::Interrupted) => test.found.analysis.undecided = Some("the test was interrupted".into()),
        Err(Abort::NodeFailed) | Ok(()) => {}
    }
    let Test { nodes, network, clients, steps, found, warnings, final_start, .. } = test;
    drop(nodes);
    let history = clients.history;
    let warnings = warnings.into_iter().collect();
    let messages = network.traffic;
    let Failures { analysis: found, marks } = found;
    let mut report = analyze(options, Observed { history, final_start, steps, found, warnings, messages })?;
    report.violations = witness::violations(options, &report.results, &network, &clients.marks, &marks);
    let Report { results, nemesis, .. } = &mut report;
    results.peers = network.peers;
    results.seconds = network.emitter.now.as_secs_f64();
    for Step { time, action, .. } in nemesis.iter() {
        let timed = |fault: &Fault| Timed { at: Duration::from_nanos(*time), fault: fault.clone() };
        results.faults.extend(action.faults.iter().map(timed));
    }
    Ok(report)
}

impl Test<'_> {
    fn now(&self) -> Instant {
        self.network.emitter.now
    }

    fn phases(&mut self, setups: &[usize]) -> Result<(), Abort> {
        setups.iter().enumerate().try_for_each(|(index, &client)| self.start(index, client))?;
        self.network.emitter.tick();
        self.await_setup()?;
        self.nemesis = Nemesis::new(self.options, self.now());
        self.clients.next = (self.options.rate > 0.0).then(|| self.now());
        self.run(self.options.time_limit, |_| false)?;
        self.clients.next = None;
        self.nemesis.stop().into_iter().try_for_each(|action| self.act(action))?;
        self.run(Duration::MAX, |test| test.clients.is_idle())?;
        self.await_setup()?;
        if self.options.workload.final_function().is_some() {
            self.run(self.options.recovery_time, |_| false)?;
            self.read_all_nodes()?;
        } else {
            self.await_recovery()?;
        }
        self.supervise()
    }

    /// Goes on calling for up to the recovery time, unless the last call has followed the last fault and succeeded. A
    /// real machine may just be slow, so nodes that stay silent get no verdict.
    fn await_recovery(&mut self) -> Result<(), Abort> {
        let operations = &self.clients.history.operations;
        let last_fault = self.steps.last().map_or(0, |step| step.time);
        let is_success = |operation: &Operation| operation.outcome == Outcome::Ok;
        if !operations.iter().any(is_success)
            || operations.last().is_some_and(|operation| is_success(operation) && operation.times[0] > last_fault)
        {
            return Ok(());
        }
        let first = operations.len();
        let has_recovered = |test: &Self| test.clients.history.operations[first..].iter().any(is_success);
        self.clients.next = Some(self.now());
        self.run(self.options.recovery_time.max(RECOVERY_TIME_MIN), has_recovered)?;
        self.clients.next = None;
        self.run(Duration::MAX, |test| test.clients.is_idle())?;
        if !has_recovered(self) {
            let why = "the service never recovered: no call succeeded after the faults had ended; see node-logs, or raise \
                       --recovery-time";
            self.found.analysis.undecided = Some(why.into());
        }
        Ok(())
    }

    /// Performs the final reads, retrying failed ones for up to the recovery time.
    fn read_all_nodes(&mut self) -> Result<(), Abort> {
        self.final_start = Some(self.clients.history.operations.len());
        let began = self.now();
        let all = (0..self.nodes.len()).collect::<Vec<_>>();
        let mut unread = all.clone();
        loop {
            self.clients.finalize(&unread, &mut self.network);
            self.run(Duration::MAX, |test| test.clients.is_idle())?;
            let history = &self.clients.history;
            let elapsed = self.now().since(began);
            let Self { options, final_start, .. } = *self;
            unread = Evidence { options, operations: &history.operations, final_start, steps: &self.steps }.unread();
            if options.workload == Workload::Kafka && elapsed < FINAL_POLLS && kafka::has_unseen(history) {
                unread.clone_from(&all);
                self.run(TICK, |_| false)?;
            } else if !unread.is_empty() && elapsed < options.recovery_time {
                self.run(RETRY_PAUSE, |_| false)?;
            } else {
                return Ok(());
            }
        }
    }

    fn start(&mut self, index: usize, client: usize) -> Result<(), Abort> {
        let name = &self.options.nodes[index];
        self.nodes[index] =
            Some(Node::start(&self.invocation, self.logs.join(format!("{name}.log"))).map_err(Abort::Error)?);
        self.set_up(index, client, "init", json!({ "msg_id": 1, "node_id": name, "node_ids": self.options.nodes }));
        Ok(())
    }

    fn set_up(&mut self, index: usize, client: usize, kind: &'static str, mut body: Value) {
        self.setups[index] = Some(kind);
        body["type"] = kind.into();
        // Ignore send errors: the request will time out.
        _ = self.network.send(None, client, index, body.to_string());
    }

    fn await_setup(&mut self) -> Result<(), Abort> {
        self.run(SETUP_TIMEOUT, |test| test.setups.iter().all(Option::is_none))?;
        match self.setups.iter().enumerate().find_map(|(index, kind)| Some((index, (*kind)?))) {
            Some((index, kind)) => {
                let hint = if self.network.holds_from(index) {
                    "its messages to other nodes are held until all have answered init, so it must not wait for them"
                } else {
                    "does it flush its output?"
                };
                let why = format!("did not answer {kind} with {kind}_ok within {SETUP_TIMEOUT:?}; {hint}");
                Err(self.fail(index, "no-init", &why))
            }
            None => Ok(()),
        }
    }

    fn fail(&mut self, index: usize, anomaly: &'static str, why: &str) -> Abort {
        let tail = self.nodes[index].as_ref().map(Node::tail).unwrap_or_default();
        let mark = witness::note(&mut self.network.emitter, index as u32 + 1, Kind::Crashed, why);
        let text = format!("node {} {why}{tail}", self.options.nodes[index]);
        self.found.report(anomaly, mark, self.clients.in_flight_at(index), text);
        Abort::NodeFailed
    }

    fn warn(&mut self, text: String) {
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.insert(text);
        }
    }

    /// Runs the event loop for `duration`, or until `is_over` holds.
    fn run(&mut self, duration: Duration, is_over: impl Fn(&Self) -> bool) -> Result<(), Abort> {
        let end = self.now() + duration;
        let mut tick = self.now() + TICK;
        while !is_over(self) && self.now() < end {
            let due = [self.network.next_arrival(), self.clients.due(), self.nemesis.due()];
            self.read(due.into_iter().flatten().fold(end.min(tick), Instant::min))?;
            let now = self.now();
            self.nemesis.poll(now).into_iter().try_for_each(|action| self.act(action))?;
            self.clients.generate(&mut self.network);
            self.deliver_arrived()?;
            self.nodes.iter_mut().flatten().for_each(Node::flush);
            if now >= tick {
                tick = now + TICK;
                self.supervise()?;
            }
        }
        Ok(())
    }

    /// Waits for node output up to the deadline `until`, and routes the messages in it.
    fn read(&mut self, until: Instant) -> Result<(), Abort> {
        let timeout = until.since(self.network.emitter.tick());
        let pipes = self
            .nodes
            .iter()
            .enumerate()
            .flat_map(|(index, node)| node.iter().flat_map(Node::pipes).map(move |pipe| (index, pipe)));
        let are_ready = ready(pipes.clone().map(|(_, pipe)| pipe), timeout);
        let indexes: Vec<usize> =
            pipes.zip(are_ready).filter(|(_, is_ready)| *is_ready).map(|(polled, _)| polled.0).collect();
        self.network.emitter.tick();
        indexes.into_iter().try_for_each(|index| self.read_node(index))
    }

    fn read_node(&mut self, index: usize) -> Result<(), Abort> {
        let Some(node) = &mut self.nodes[index] else { return Ok(()) };
        let read = node.read(&mut self.chunk, |number, line| {
            if self.options.log_net_send {
                log(format_args!("send {}", String::from_utf8_lossy(line)));
            }
            if let Err(why) = self.network.send_line(line)
                && !line.is_empty()
            {
                let name = &self.options.nodes[index];
                let line = excerpt(&String::from_utf8_lossy(line));
                let text = format!("line {number} from node {name} {why}: {}", line.replace(char::is_control, "�"));
                let mark = witness::note(&mut self.network.emitter, index as u32 + 1, Kind::Note, &text);
                self.found.report("bad-output", mark, self.clients.in_flight_at(index), text);
            }
        });
        read.map_err(|why| self.fail(index, "bad-output", &why))
    }

    fn deliver_arrived(&mut self) -> Result<(), Abort> {
        while let Some(packet) = self.network.deliver(|from, to| match (from, to) {
            (_, Owner::Node(to)) if self.nodes[to].is_none() => Admission::Drop,
            // Many node implementations fail if a peer's message arrives before they have handled `init`.
            (Owner::Node(from), Owner::Node(to))
                if from != to && (!self.is_initialized || self.setups[to] == Some("init")) =>
            {
                Admission::Hold
            }
            (Owner::Worker(_), Owner::Node(to)) if self.setups[to].is_some() => Admission::Hold,
            _ => Admission::Deliver,
        }) {
            self.deliver(&packet)?;
        }
        Ok(())
    }

    fn deliver(&mut self, packet: &Packet) -> Result<(), Abort> {
        if self.options.log_net_recv {
            log(format_args!("recv {}", self.network.line(packet)));
        }
        let body = || serde_json::from_str::<Datum>(&packet.body).map_err(|error| format!("is unreadable: {error}"));
        let mut operation = None;
        let handled = match self.network.owner(packet.to) {
            Owner::Node(index) => {
                let pushed = self.nodes[index].as_mut().map_or(Ok(()), |node| node.push(self.network.line(packet)));
                return pushed.map_err(|why| self.fail(index, "overloaded", &why));
            }
            Owner::Worker(index) => body().and_then(|body| {
                self.check_fields(&body);
                operation = self.clients.in_flight(index);
                self.clients.receive(index, packet.to, &body, &mut self.network)
            }),
            Owner::Service(name) => self.serve(name, packet, &body().unwrap_or_default()),
            Owner::Setup(index) => body().and_then(|body| {
                self.check_fields(&body);
                self.continue_setup(index, packet.to, &body)
            }),
        };
        if let Err(why) = handled {
            let name = self.network.name(packet.from);
            let body = excerpt(&packet.body);
            let text = format!("a reply from node {name} {why}: {body}");
            let peer = self.network.peer(packet.from);
            let mark = witness::note(&mut self.network.emitter, peer, Kind::Note, &text);
            self.found.report("bad-reply", mark, Vec::from_iter(operation), text);
        }
        Ok(())
    }

    fn check_fields(&mut self, reply: &Datum) {
        for field in workloads::unknown_fields(self.options.workload, reply) {
            let kind = reply.get("type").and_then(Datum::text).unwrap_or_default();
            let field = Datum::from(field).brief();
            self.warn(format!("{kind} has the unknown field {field}; Maelstrom rejects such a reply"));
        }
    }

    fn serve(&mut self, service: &str, packet: &Packet, body: &Datum) -> Result<(), String> {
        let Some(mut reply) = self.services.handle(service, packet.from as u32, body, &mut self.rng) else {
            let kind = body.get("type").unwrap_or(&Datum::Nil).brief();
            self.warn(format!("the service {service} does not answer requests of the type {kind}"));
            return Ok(());
        };
        reply["in_reply_to"] = json!(body.get("msg_id"));
        self.network.send(None, packet.to, packet.from, reply.to_string())
    }

    fn continue_setup(&mut self, index: usize, client: usize, reply: &Datum) -> Result<(), String> {
        let Some(asked) = self.setups[index] else { return Ok(()) };
        let id = if asked == "init" { 1 } else { 2 };
        let answered = reply.get("in_reply_to").and_then(Datum::int);
        if answered.is_some_and(|answered| answered < id) {
            return Ok(());
        }
        if answered != Some(id) || reply.get("type").and_then(Datum::text) != Some(&format!("{asked}_ok")) {
            return Err(format!("needs the type {asked}_ok and in_reply_to {id}"));
        }
        self.setups[index] = None;
        self.is_initialized |= !self.setups.contains(&Some("init"));
        self.network.release();
        if asked == "init" && self.options.workload == Workload::Broadcast {
            self.set_up(index, client, "topology", json!({ "msg_id": 2, "topology": self.options.neighbors() }));
        }
        Ok(())
    }

    fn supervise(&mut self) -> Result<(), Abort> {
        self.clients.expire(&mut self.network);
        for index in 0..self.nodes.len() {
            let Some(node) = &mut self.nodes[index] else { continue };
            let exited = node.process.exit_status();
            if self.options.log_stderr {
                let name = &self.options.nodes[index];
                node.new_log_lines().for_each(|line| log(format_args!("{name}: {}", String::from_utf8_lossy(&line))));
            }
            if let Some(status) = exited {
                self.read_node(index)?;
                return Err(self.fail(index, "node-exited", &format!("ended ({status})")));
            }
        }
        if (self.is_interrupted)() { Err(Abort::Interrupted) } else { Ok(()) }
    }

    fn act(&mut self, action: Action) -> Result<(), Abort> {
        // A restarted node must read `init` first, so flush all arrived and held messages before applying the fault.
        self.network.release();
        self.deliver_arrived()?;
        let now = self.now();
        action.faults.iter().try_for_each(|fault| self.apply(fault))?;
        self.steps.push(Step::record(action, now, &self.options.nodes, &self.network.cut, &mut self.clients.history));
        Ok(())
    }

    fn apply(&mut self, fault: &Fault) -> Result<(), Abort> {
        let count = self.nodes.len() as u32;
        self.network.emitter.fault(fault, count);
        let indexes = |peers: &Peers| peers.resolve(0, count).into_iter().map(|number| number as usize - 1);
        match fault {
            Fault::Cut { from, to, .. } => {
                let pairs =
                    indexes(from).flat_map(|one| indexes(to).flat_map(move |other| [(one, other), (other, one)]));
                self.network.cut.extend(pairs);
            }
            Fault::Crash { peers } => indexes(peers).for_each(|index| {
                self.nodes[index] = None;
                self.setups[index] = None;
                self.network.emitter.note(index as u32 + 1, Kind::Crashed, "killed by the nemesis");
            }),
            Fault::Restart { peers, .. } => {
                for index in indexes(peers) {
                    self.network.emitter.note(index as u32 + 1, Kind::Restarted, "");
                    let client = self.network.add_client(Owner::Setup(index));
                    self.start(index, client)?;
                }
            }
            Fault::Pause { peers } | Fault::Resume { peers } => {
                let nodes = indexes(peers).filter_map(|index| self.nodes[index].as_ref());
                let signal = if matches!(fault, Fault::Pause { .. }) { Signal::STOP } else { Signal::CONT };
                nodes.for_each(|node| node.process.signal_group(signal));
            }
            _ => self.network.cut.clear(),
        }
        Ok(())
    }
}

fn log(line: std::fmt::Arguments<'_>) {
    // Ignore write errors: a closed standard error must not abort the test.
    _ = writeln!(std::io::stderr(), "{line}");
}
