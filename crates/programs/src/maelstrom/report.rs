//! A test's report: its results, the nemesis's steps, and warnings.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::jepsen::{Analysis, Datum, History, Outcome};
use rumormill_core::Instant;
use rumormill_core::plan::Timed;
use rumormill_core::property::Violation;
use serde::Serialize;

use super::nemesis::Action;
use super::{FaultKind, Traffic};

/// Operation counts by outcome.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Counts {
    /// Operations that succeeded.
    pub ok: u64,
    /// Operations that definitely failed.
    pub fail: u64,
    /// Operations with an unknown outcome.
    pub info: u64,
}

/// The results of a test.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Results {
    /// Whether the test passed, or `None` if that is unknown.
    pub valid: Option<bool>,
    /// The anomalies in the history, and node failures.
    #[serde(flatten)]
    pub analysis: Analysis,
    /// Outcome counts by operation name.
    pub operations: BTreeMap<String, Counts>,
    /// The fraction of operations that succeeded.
    pub availability: f64,
    /// The message counts.
    pub messages: Traffic,
    /// The mean number of messages per operation.
    pub msgs_per_op: f64,
    /// The mean number of messages among nodes and services per operation.
    pub server_msgs_per_op: f64,
    /// For set workloads: quantiles of the time until an element appears in every later read, in milliseconds.
    pub stable_latencies: BTreeMap<String, u64>,
    /// The duration of the test.
    pub seconds: f64,
    /// The number of peers in the trace.
    #[serde(skip)]
    pub peers: u32,
    /// The faults that the nemesis injected.
    #[serde(skip)]
    pub faults: Vec<Timed>,
    /// The clients' history.
    #[serde(skip)]
    pub history: History,
}

/// The full report of a test.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// The verdict and the statistics.
    #[serde(flatten)]
    pub results: Results,
    /// The nemesis's steps, in order.
    pub nemesis: Vec<Step>,
    /// Warnings, which do not affect the verdict.
    pub warnings: Vec<String>,
    /// Whether the request rate was 0 and the test ended without an anomaly. The workload then has no verdict.
    pub idle: bool,
    /// The anomalies, each with the trace event that exposes it.
    #[serde(skip)]
    pub violations: Vec<Violation>,
}

/// A nemesis operation, which starts or ends a fault.
#[derive(Clone, Debug, Serialize)]
pub struct Step {
    /// Jepsen's name for the operation: `start-partition`, `stop-partition`, `kill`, `start`, `pause` or `resume`.
    pub f: &'static str,
    /// The affected nodes. For a partition, a map from each node to those that it cannot reach.
    pub value: Datum,
    /// A human-readable form of `value`.
    pub text: String,
    /// Nanoseconds since the test began.
    pub time: u64,
    /// The history index of this operation's invocation event. Its completion event has the next index.
    pub index: usize,
    #[serde(skip)]
    pub(super) action: Action,
}

impl Step {
    /// Records a nemesis action and reserves its history indexes. `cut` is the resulting set of blocked links.
    pub(super) fn record(
        action: Action,
        now: Instant,
        nodes: &[String],
        cut: &BTreeSet<(usize, usize)>,
        history: &mut History,
    ) -> Self {
        let time = now.as_nanos();
        let targets = &action.targets;
        let side = |is_target| (0..nodes.len()).filter(move |node| targets.contains(node) == is_target);
        let list = |some: &mut dyn Iterator<Item = usize>| Datum::list(some.map(|node| &*nodes[node]));
        let words =
            |some: &mut dyn Iterator<Item = usize>| some.map(|node| &*nodes[node]).collect::<Vec<_>>().join(" ");
        let f = match (action.kind, action.is_start) {
            (FaultKind::Partition, true) => "start-partition",
            (FaultKind::Partition, false) => "stop-partition",
            (FaultKind::Kill, true) => "kill",
            (FaultKind::Kill, false) => "start",
            (FaultKind::Pause, true) => "pause",
            (FaultKind::Pause, false) => "resume",
        };
        let (value, text) = match action.kind {
            FaultKind::Partition if action.is_start => {
                let unreachable = |node| list(&mut cut.range((node, 0)..(node + 1, 0)).map(|pair| pair.1));
                let text = if targets.len() == nodes.len() {
                    format!("ring {}", words(&mut targets.iter().copied()))
                } else {
                    format!("{} | {}", words(&mut side(true)), words(&mut side(false)))
                };
                (Datum::map(nodes.iter().enumerate().map(|(node, name)| (&**name, unreachable(node)))), text)
            }
            FaultKind::Partition => (Datum::Nil, String::new()),
            _ => (list(&mut side(true)), words(&mut side(true))),
        };
        // As in Jepsen, a nemesis step takes two history indexes. It is not a client operation, so checkers skip it.
        let index = history.invoke(-1, f, Datum::Nil, time).invoked;
        history.complete(-1, Outcome::Info, Datum::Nil, time);
        history.operations.pop();
        Self { f, value, text, time, index, action }
    }
}

impl Report {
    /// Formats the history as EDN, with the nemesis's steps among the clients' events.
    #[must_use]
    pub fn history_edn(&self) -> String {
        let clients = self.results.history.to_edn();
        let mut lines = clients.split_inclusive('\n');
        let mut edn = String::new();
        let mut written = 0;
        for Step { f, value, time, index, .. } in &self.nemesis {
            edn.extend(lines.by_ref().take(index.saturating_sub(written)));
            written = index + 2;
            edn.extend((*index..written).map(|index| {
                format!("{{:index {index}, :time {time}, :process :nemesis, :type :info, :f :{f}, :value {value}}}\n")
            }));
        }
        edn.extend(lines);
        edn
    }
}
