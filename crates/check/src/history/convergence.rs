//! Convergence: in quiescence, all replicas have the same state.

use std::collections::BTreeMap;

use super::{Kind, Operation, OperationId, Replica, SessionHistory, Step, Verdict};

/// Checks that in quiescence all live replicas have the same state and all sessions read the same values.
///
/// The check uses the digests of the replicas' states, and the reads that were invoked between the start of quiescence
/// ([`SessionHistory::quiet`]) and the next update.
#[must_use]
pub fn convergence(history: &SessionHistory) -> Verdict {
    let operations = match history.sorted() {
        Ok(operations) => operations,
        Err(malformed) => return malformed.into(),
    };
    let up: Vec<&Replica> = history.replicas.iter().filter(|replica| replica.digest.is_some()).collect();
    if let Some(pair) = up.windows(2).find(|pair| pair[0].digest != pair[1].digest) {
        return differ(history, pair[0], pair[1]);
    }
    let reads = last_reads(history, &operations);
    let mut first: BTreeMap<&str, &Operation> = BTreeMap::new();
    for &read in &reads {
        let other = *first.entry(read.key()).or_insert(read);
        if answer(&other.kind) != answer(&read.kind) {
            let text = format!("after quiescence, {other}, but {read}");
            return Verdict::violated("Divergence", text, &[other, read]);
        }
    }
    if up.len() < 2 && reads.is_empty() {
        let why = "the history has neither the final states of two replicas nor a read after quiescence; record \
                   digests, or read every key at the end";
        return Verdict::Undecided { why: why.into() };
    }
    Verdict::Holds { checked: up.len() + reads.len() }
}

/// Returns the reads that were invoked in quiescence and returned before the next update.
fn last_reads<'a>(history: &SessionHistory, operations: &[&'a Operation]) -> Vec<&'a Operation> {
    let Some(quiet) = history.quiet else { return Vec::new() };
    let late = |operation: &&&Operation| operation.returned.map_or(operation.invoked >= quiet, |at| at > quiet);
    let updates = operations.iter().filter(|operation| operation.is_update()).filter(late);
    let changed = updates.map(|update| update.invoked.max(quiet)).min();
    let reads = operations.iter().filter(|operation| !operation.is_update() && operation.invoked >= quiet);
    let before = |read: &&&Operation| match (read.returned, changed) {
        (Some(returned), Some(changed)) => returned < changed,
        (returned, None) => returned.is_some(),
        (None, _) => false,
    };
    reads.filter(before).copied().collect()
}

/// Normalizes a read's result: drops its reported source, and sorts its members.
fn answer(kind: &Kind) -> Kind {
    match kind {
        Kind::Read { key, value, .. } => Kind::Read { key: key.clone(), value: value.clone(), from: None },
        Kind::Members { key, members } => {
            let mut members = members.clone();
            members.sort();
            members.dedup();
            Kind::Members { key: key.clone(), members }
        }
        kind => kind.clone(),
    }
}

fn differ(history: &SessionHistory, one: &Replica, two: &Replica) -> Verdict {
    let names = (one.replica, two.replica);
    let (ours, theirs) = (one.has(), two.has());
    let find_operation = |call: OperationId| history.operations.iter().find(|operation| operation.id == call);
    let mut shown = Vec::new();
    let why = if let Some(&call) = ours.symmetric_difference(&theirs).next() {
        let (has, lacks) = if ours.contains(&call) { names } else { (names.1, names.0) };
        shown.extend(find_operation(call));
        format!("replica {has} executed {}, replica {lacks} did not", named(call, find_operation(call)))
    } else if let Some((first, second)) = first_swap(one, two) {
        shown.extend(find_operation(first).into_iter().chain(find_operation(second)));
        let (first, second) = (named(first, find_operation(first)), named(second, find_operation(second)));
        format!("replica {} executed {first} where replica {} executed {second}", names.0, names.1)
    } else {
        "their recorded calls are the same and in the same order".into()
    };
    let text = format!("replicas {} and {} ended in different states: {why}", names.0, names.1);
    Verdict::violated("Divergence", text, &shown)
}

/// Returns the first pair of calls at which the execution orders of two replicas differ.
fn first_swap(one: &Replica, two: &Replica) -> Option<(OperationId, OperationId)> {
    let executed = |replica: &Replica| -> Vec<OperationId> {
        let call = |step: &Step| match step {
            Step::Executed(call) => Some(*call),
            Step::Received(_) => None,
        };
        replica.steps.iter().filter_map(call).collect()
    };
    executed(one).into_iter().zip(executed(two)).find(|(one, two)| one != two)
}

fn named(call: OperationId, operation: Option<&Operation>) -> String {
    operation.map_or_else(|| format!("the call {call}"), |operation| format!("\"{operation}\" ({call})"))
}
