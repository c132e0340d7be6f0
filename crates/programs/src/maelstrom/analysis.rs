//! The verdict and the statistics of a test.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::jepsen::{Analysis, Checker, History, Model, Outcome};
use rumormill_core::plan::Timed;
use serde::Serialize;

use super::{Options, Traffic, Workload, kafka};

/// The quantiles of stable latencies that Maelstrom reports.
const QUANTILES: [f64; 5] = [0.0, 0.5, 0.95, 0.99, 1.0];

/// The numbers of operations with each outcome.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Counts {
    /// Succeeded.
    pub ok: u64,
    /// Failed.
    pub fail: u64,
    /// Unknown.
    pub info: u64,
}

/// The results of a test.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Results {
    /// Whether the test passed, or `None` if that is unknown.
    pub valid: Option<bool>,
    /// What is wrong with the history or the nodes.
    #[serde(flatten)]
    pub analysis: Analysis,
    /// By function.
    pub operations: BTreeMap<String, Counts>,
    /// The fraction of operations that succeeded.
    pub availability: f64,
    /// The numbers of messages.
    pub messages: Traffic,
    /// All messages divided by all operations.
    pub msgs_per_op: f64,
    /// The same for the messages among nodes and services.
    pub server_msgs_per_op: f64,
    /// For a set: quantiles of the time until an element was in all later reads, in milliseconds.
    pub stable_latencies: BTreeMap<String, u64>,
    /// The duration of the test.
    pub seconds: f64,
    /// The number of peers in the trace.
    #[serde(skip)]
    pub peers: u32,
    /// What the nemesis did.
    #[serde(skip)]
    pub faults: Vec<Timed>,
    /// What the clients saw.
    #[serde(skip)]
    pub history: History,
}

/// Checks a history whose final operations begin at index `finals`, and adds what was `found` during the test.
pub(super) fn analyze(
    options: &Options,
    history: History,
    finals: usize,
    found: Analysis,
    messages: Traffic,
) -> Result<Results, String> {
    let check = |model| {
        let mut checker = Checker::new(model);
        checker.consistency.clone_from(&options.consistency);
        checker.check(&history).map_err(|error| error.to_string())
    };
    let mut analysis = match options.workload {
        Workload::Echo | Workload::UniqueIds => replies(&history),
        Workload::GCounter | Workload::PnCounter => counter(&history, finals),
        Workload::Kafka => kafka::check(&history),
        Workload::Broadcast | Workload::GSet => check(Model::SetFull)?,
        Workload::LinKv => check(Model::CasRegister)?,
        Workload::ListAppend => check(Model::ListAppend)?,
        Workload::RwRegister => check(Model::RwRegister)?,
    };
    // Without the final reads, an element that is only late would count as lost.
    if finals == usize::MAX {
        analysis.anomalies.retain(|anomaly| !["lost", "unseen"].contains(&&*anomaly.name));
    }
    analysis.anomalies.splice(..0, found.anomalies);
    let mut operations = BTreeMap::<String, Counts>::new();
    for operation in &history.operations {
        let counts = operations.entry(operation.f.clone()).or_default();
        *match operation.outcome {
            Outcome::Ok => &mut counts.ok,
            Outcome::Fail => &mut counts.fail,
            Outcome::Info => &mut counts.info,
        } += 1;
    }
    let never = operations.iter().find(|(_, counts)| counts.ok == 0).map(|(f, _)| format!("no {f} succeeded"));
    let empty = operations.is_empty().then(|| "no operation was invoked".into());
    analysis.undecided = found.undecided.or(never).or(empty).or(analysis.undecided);
    let per_operation = |count: u64| count as f64 / history.operations.len().max(1) as f64;
    let availability = per_operation(operations.values().map(|counts| counts.ok).sum());
    if let Some(required) = options.availability.filter(|&required| availability < required && !operations.is_empty()) {
        let witness = history.operations.iter().position(|operation| operation.outcome != Outcome::Ok);
        analysis.report("unavailable", witness, || {
            format!("{availability:.4} of the operations succeeded, not {required}")
        });
    }
    let latencies = &analysis.stable_latencies;
    let quantile = |quantile: f64| {
        let index = ((latencies.len() as f64 * quantile) as usize).min(latencies.len().checked_sub(1)?);
        Some((quantile.to_string(), latencies[index] / 1_000_000))
    };
    Ok(Results {
        valid: analysis.is_valid(),
        stable_latencies: QUANTILES.into_iter().filter_map(quantile).collect(),
        msgs_per_op: per_operation(messages.clients + messages.servers),
        server_msgs_per_op: per_operation(messages.servers),
        analysis,
        operations,
        availability,
        messages,
        history,
        ..Results::default()
    })
}

/// An echo must equal its request, and a generated id must be new.
fn replies(history: &History) -> Analysis {
    let (mut analysis, mut ids) = (Analysis::default(), BTreeMap::new());
    for (index, operation) in history.operations.iter().enumerate().filter(|(_, it)| it.outcome == Outcome::Ok) {
        analysis.checked += 1;
        if operation.f == "echo" && operation.result != operation.argument {
            analysis.report("wrong-echo", [index], || format!("the request was {}", operation.argument));
        } else if operation.f == "generate" && *ids.entry(&operation.result).or_insert(index) != index {
            analysis
                .report("duplicate-id", [ids[&operation.result], index], || "two operations got the same id".into());
        }
    }
    analysis
}

/// Each final read must be the sum of the acknowledged additions and of some with an unknown outcome.
fn counter(history: &History, finals: usize) -> Analysis {
    let (mut certain, mut possible) = (0, BTreeSet::from([0]));
    for operation in &history.operations {
        match (operation.argument.int(), operation.outcome) {
            (Some(delta), Outcome::Ok) => certain += delta,
            (Some(delta), Outcome::Info) => possible.extend(possible.iter().map(|sum| sum + delta).collect::<Vec<_>>()),
            _ => {}
        }
    }
    let mut analysis = Analysis::default();
    for (index, read) in history.operations.iter().enumerate().skip(finals).filter(|(_, it)| it.outcome == Outcome::Ok)
    {
        analysis.checked += 1;
        if !read.result.int().is_some_and(|value| possible.contains(&value.saturating_sub(certain))) {
            let more =
                if possible.len() > 1 { ", and no choice of the unacknowledged ones explains the rest" } else { "" };
            analysis.report("wrong-count", [index], || format!("the acknowledged additions sum to {certain}{more}"));
        }
    }
    analysis.undecided = (analysis.checked == 0).then(|| "no final read succeeded".into());
    analysis
}
