//! Computes the verdict and the statistics of a Maelstrom test.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::jepsen::{Analysis, Checker, Datum, History, Model, Outcome};

use super::evidence::Evidence;
use super::{Counts, FaultKind, Options, Report, Results, Step, Traffic, Workload, kafka};

/// The quantiles that Maelstrom reports for the time until an element is visible to all reads (`stable-latencies`).
const QUANTILES: [f64; 5] = [0.0, 0.5, 0.95, 0.99, 1.0];

/// The data collected during a test, before analysis.
pub(super) struct Observed {
    pub(super) history: History,
    /// The index of the first operation in the final phase, if the test reached that phase.
    pub(super) final_start: Option<usize>,
    pub(super) steps: Vec<Step>,
    /// Node failures that are not visible in the history.
    pub(super) found: Analysis,
    pub(super) warnings: Vec<String>,
    pub(super) messages: Traffic,
}

pub(super) fn analyze(options: &Options, observed: Observed) -> Result<Report, String> {
    let Observed { history, final_start, steps, found, mut warnings, messages } = observed;
    let evidence = Evidence { options, operations: &history.operations, final_start, steps: &steps };
    let check = |model| {
        let mut checker = Checker::new(model);
        checker.consistency.clone_from(&options.consistency);
        checker.check(&history).map_err(|error| error.to_string())
    };
    let mut analysis = match options.workload {
        Workload::Echo => echoes(&evidence),
        Workload::UniqueIds => unique_ids(&evidence),
        Workload::GCounter | Workload::PnCounter => counter(&evidence),
        Workload::Kafka => kafka::check(&history, |process| options.node_of(process)),
        Workload::Broadcast | Workload::GSet => set(&evidence, check(Model::SetFull)?),
        Workload::LinKv => check(Model::CasRegister)?,
        Workload::ListAppend => check(Model::ListAppend)?,
        Workload::RwRegister => check(Model::RwRegister)?,
    };
    // Without the final polls, a message that is merely late would count as lost.
    if final_start.is_none() {
        analysis.anomalies.retain(|anomaly| anomaly.name != "unseen");
    }
    let has_ended = found.is_valid() == Some(true);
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
    let is_idle = has_ended && options.rate == 0.0;
    let unchecked =
        is_idle.then(|| "--rate 0 generates no operations; the nodes answered init and kept running".into());
    analysis.undecided = found.undecided.or(unchecked).or_else(|| evidence.missing()).or(analysis.undecided);
    if analysis.is_valid() == Some(true) {
        warnings.extend(evidence.untested_nodes());
        if !steps.is_empty() && messages.dropped == 0 && options.nemesis == [FaultKind::Partition] {
            warnings.push("no partition dropped a message; clients and services are never cut off".into());
        }
    }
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
    let idle = is_idle && analysis.anomalies.is_empty();
    let results = Results {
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
    };
    Ok(Report { results, nemesis: steps, warnings, idle, violations: Vec::new() })
}

/// Checks that every request was echoed, unless the nemesis killed or paused its node.
fn echoes(evidence: &Evidence<'_>) -> Analysis {
    let mut analysis = Analysis::default();
    let mut unanswered = Vec::new();
    for (index, echo) in evidence.operations.iter().enumerate().filter(|(_, echo)| echo.completed.is_some()) {
        if echo.outcome == Outcome::Ok {
            analysis.checked += 1;
            if echo.result != echo.argument {
                analysis.report("wrong-echo", [index], || format!("the request was {}", echo.argument));
            }
        } else if !evidence.is_disturbed(echo) {
            unanswered.push(index);
        }
    }
    if let Some(&first) = unanswered.first() {
        let count = unanswered.len();
        let all = evidence.operations.len();
        let node = evidence.node(&evidence.operations[first]);
        analysis.report("missing-echo", [first], || {
            format!("{count} of {all} requests got an error or no reply in time, the first from node {node}")
        });
    }
    analysis
}

fn unique_ids(evidence: &Evidence<'_>) -> Analysis {
    let mut analysis = Analysis::default();
    let mut ids = BTreeMap::new();
    for (index, generate) in evidence.succeeded(0) {
        analysis.checked += 1;
        let first = *ids.entry(&generate.result).or_insert(index);
        if first != index {
            analysis.report("duplicate-id", [first, index], || "two operations got the same id".into());
        }
    }
    analysis
}

/// Checks that each final read contains every element that was acknowledged or read before the final phase. Replaces
/// the `lost` anomaly of the `set-full` checker, which takes neither nodes nor the convergence period into account.
fn set(evidence: &Evidence<'_>, mut analysis: Analysis) -> Analysis {
    analysis.anomalies.retain(|anomaly| anomaly.name != "lost");
    analysis.notes.retain(|note| !note.ends_with(rumormill_check::jepsen::ELEMENTS_LOST));
    let mut known = BTreeMap::<&Datum, usize>::new();
    for (index, operation) in evidence.succeeded(0).take_while(|(index, _)| Some(*index) < evidence.final_start) {
        let added = std::slice::from_ref(&operation.argument);
        for element in if operation.f == "read" { operation.result.items().unwrap_or_default() } else { added } {
            known.entry(element).or_insert(index);
        }
    }
    for (index, read) in evidence.final_reads() {
        let members: BTreeSet<&Datum> = read.result.items().unwrap_or_default().iter().collect();
        let mut lost = known.iter().filter(|(element, _)| !members.contains(**element));
        if let Some((first, &proof)) = lost.next() {
            let node = evidence.node(read);
            let count = 1 + lost.count();
            let all = known.len();
            let first = first.brief();
            let text = || format!("the final read of node {node} lacks {count} of {all} elements, such as {first}");
            analysis.report("lost", [proof, index], text);
        }
    }
    analysis
}

/// Checks that each final read is the sum of all acknowledged additions and a subset of the indeterminate ones.
fn counter(evidence: &Evidence<'_>) -> Analysis {
    let mut certain = 0;
    let mut possible = BTreeSet::from([0]);
    for operation in evidence.operations {
        match (operation.argument.int(), operation.outcome) {
            (Some(delta), Outcome::Ok) => certain += delta,
            (Some(delta), Outcome::Info) => possible.extend(possible.iter().map(|sum| sum + delta).collect::<Vec<_>>()),
            _ => {}
        }
    }
    let mut analysis = Analysis::default();
    for (index, read) in evidence.final_reads() {
        analysis.checked += 1;
        if !read.result.int().is_some_and(|value| possible.contains(&value.saturating_sub(certain))) {
            let more =
                if possible.len() > 1 { ", and no choice of the unacknowledged ones explains the rest" } else { "" };
            let node = evidence.node(read);
            let value = read.result.brief();
            analysis.report("wrong-count", [index], || {
                format!(
                    "the final read of node {node} is {value}, but the acknowledged additions sum to {certain}{more}"
                )
            });
        }
    }
    analysis
}
