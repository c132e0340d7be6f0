//! Chooses the operations of the final reads, for any workload, from the text of its calls.

use std::collections::{BTreeSet, VecDeque};

use rumormill_core::facts::ClientCall;
use rumormill_core::{Duration, Rng};
use serde_json::{Value, json};

use super::answers::Answers;
use crate::calls::{is_read, kind_of, operation_of, verb_of};
use crate::steering::RunView;

/// The maximum number of distinct reads, and of keys in a read-only transaction. The latest ones are kept.
const READS_MAX: usize = 8;
const KEYS_MAX: usize = 32;

/// The number of operations that are drawn to learn what a workload has, or to find one of a kind.
const SAMPLES: usize = 48;

/// A queue can seem empty while a broker has yet to deliver, so it is drained after this many such answers in a row.
const EMPTIES: u32 = 4;

/// Something that must succeed. `has_succeeded` says whether it has earlier in the run.
#[derive(Clone)]
pub(super) enum Goal {
    /// A read, as the text that follows its id.
    Read { operation: String, has_succeeded: bool },
    /// One operation of any of these kinds. They take turns, because some may fail for good, such as a `cas`.
    Other { kinds: Vec<String>, has_succeeded: bool },
    /// Any operation at a peer that has served before. It is also offered a `read` that it has answered, since it may
    /// have only some of the keys.
    Server { peer: u32, read: Option<String> },
    /// Dequeues until a queue has been empty this many more times, and at most `elements_left` elements.
    Drain { dequeue: String, empties_left: u32, elements_left: usize },
    /// This client ends any call in any way.
    Reply(u32),
    /// This much time passes without a call, in which updates can spread.
    Converge(Duration),
}

impl Goal {
    /// Returns the only peer that can meet the goal, if there is one.
    pub(super) const fn peer(&self) -> Option<u32> {
        match self {
            Self::Server { peer, .. } | Self::Reply(peer) => Some(*peer),
            Self::Read { .. } | Self::Other { .. } | Self::Drain { .. } | Self::Converge(_) => None,
        }
    }

    /// Takes in the reply to a call that has succeeded, and returns whether the goal is met.
    pub(super) fn is_met_by(&mut self, reply: &str) -> bool {
        let Self::Drain { empties_left, elements_left, .. } = self else { return true };
        if serde_json::from_str::<Value>(reply).is_ok_and(|reply| reply["value"].is_null()) {
            *empties_left -= 1;
        } else {
            *empties_left = EMPTIES;
            *elements_left -= 1;
        }
        *empties_left == 0 || *elements_left == 0
    }

    /// Whether it drains a queue whose last answer was that it is empty.
    pub(super) const fn has_found_nothing(&self) -> bool {
        matches!(self, Self::Drain { empties_left: ..EMPTIES, .. })
    }

    /// Returns the text of a call for this round, or `None` if the protocol has no operations.
    pub(super) fn text(&self, id: u64, round: usize, rng: &mut Rng, run_view: &dyn RunView) -> Option<String> {
        match self {
            Self::Read { operation, .. } | Self::Drain { dequeue: operation, .. } => {
                Some(ClientCall { id, operation }.to_string())
            }
            Self::Server { read: Some(operation), .. } if round.is_multiple_of(2) => {
                Some(ClientCall { id, operation }.to_string())
            }
            Self::Other { kinds, .. } if !kinds.is_empty() => {
                let mut drawn = (0..SAMPLES).map_while(|_| run_view.operation(rng, id));
                let wanted = drawn.find(|text| kind_of(operation_of(text)) == kinds[round % kinds.len()]);
                wanted.or_else(|| run_view.operation(rng, id))
            }
            _ => run_view.operation(rng, id),
        }
    }
}

/// Whether it is the call of the `queue` workload that takes an element.
fn is_dequeue(operation: &str) -> bool {
    verb_of(operation) == "dequeue" && operation.ends_with(r#"dequeue","value":null}"#)
}

/// Returns a number that no id of these requests exceeds. Calls that do not show their ids are numbered from 1.
pub(super) fn last_id(requests: &[&str]) -> u64 {
    let ids = requests.iter().filter_map(|text| ClientCall::parse(text)).map(|call| call.id);
    ids.fold(requests.len() as u64, u64::max).min(u64::MAX >> 2)
}

/// Plans reads of what the `requests` have touched, one other operation, a success at each server, and the same reads again.
/// The first reads show a loss before an update can hide it, and the last ones let a checker judge the updates.
/// Both times each read is made `repeats` times in a row, and all follow a pause for `convergence`.
pub(super) fn plan(
    requests: &[&str],
    declared: &[String],
    (repeats, convergence): (usize, Option<Duration>),
    answers: &Answers,
    rng: &mut Rng,
    run_view: &dyn RunView,
) -> VecDeque<Goal> {
    let succeeded = &answers.peer_of;
    let calls: Vec<(u64, &str)> = requests
        .iter()
        .rev()
        .filter_map(|text| ClientCall::parse(text))
        .map(|call| (call.id, call.operation))
        .collect();
    let successes = || calls.iter().filter(|(id, _)| succeeded.contains_key(id)).map(|(_, operation)| *operation);
    // A workload may derive keys from ids, so the samples have the ids of earlier calls.
    let sample = |index: usize| run_view.operation(rng, calls.get(index % calls.len().max(1)).map_or(1, |call| call.0));
    let samples: Vec<String> = (0..SAMPLES).map_while(sample).collect();

    let sampled = samples.iter().filter_map(|text| ClientCall::parse(text)).map(|call| (call.id, call.operation));
    let mut seen = BTreeSet::new();
    let reads =
        calls.iter().copied().chain(sampled).map(|(_, text)| text).filter(|text| seen.insert(*text) && is_read(text));
    let read =
        |text: &str| Goal::Read { operation: text.into(), has_succeeded: successes().any(|other| other == text) };
    let mut reads: Vec<Goal> = reads.take(if declared.is_empty() { READS_MAX } else { 0 }).map(read).collect();
    let transactions =
        BTreeSet::from_iter(calls.iter().map(|(_, text)| kind_of(text)).filter(|kind| verb_of(kind) == "txn"));
    let transactions = transactions.iter().filter_map(|f| read_only_transaction(f, &calls));
    let required = declared.iter().cloned().chain(transactions);
    reads.extend(required.map(|operation| Goal::Read { operation, has_succeeded: !succeeded.is_empty() }));

    // Each dequeue with an unknown outcome excuses one lost element, so other calls find out whether the queue is back.
    let operations = calls.iter().map(|(_, text)| *text).chain(samples.iter().map(|text| operation_of(text)));
    let drain = BTreeSet::from_iter(operations.filter(|text| is_dequeue(text))).into_iter().map(|dequeue| {
        Goal::Drain { dequeue: dequeue.into(), empties_left: EMPTIES, elements_left: 2 * (calls.len() + SAMPLES) }
    });
    let others = samples.iter().map(|text| operation_of(text)).filter(|text| !is_read(text) && !is_dequeue(text));
    let kinds = Vec::from_iter(others.map(kind_of).collect::<BTreeSet<_>>());
    let has_succeeded = !succeeded.is_empty() && (calls.is_empty() || successes().any(|text| !is_read(text)));
    let other = (reads.is_empty() || !kinds.is_empty()).then_some(Goal::Other { kinds, has_succeeded });
    let read_at = |peer| calls.iter().find(|(id, text)| succeeded.get(id) == Some(&peer) && is_read(text));
    let server = |peer| Goal::Server { peer, read: read_at(peer).map(|(_, text)| text.to_string()) };
    let servers = answers.servers().into_iter().map(server);
    let reads = reads.into_iter().flat_map(|read| {
        let is_own =
            matches!(&read, Goal::Read { operation, .. } if declared.contains(operation) && !is_read(operation));
        // A workload's own final call, such as a comparison of all replicas, chooses its servers.
        std::iter::repeat_n(read, if is_own { 1 } else { repeats })
    });
    let reads = convergence.map(Goal::Converge).into_iter().chain(reads);
    reads.clone().chain(other).chain(servers).chain(reads).chain(drain).collect()
}

/// Returns a transaction that reads the keys of calls such as `{"f":"txn","value":[["append",1,7]]}`.
fn read_only_transaction(f: &str, calls: &[(u64, &str)]) -> Option<String> {
    let transactions = calls.iter().filter_map(|(_, text)| serde_json::from_str::<Value>(text).ok());
    let steps =
        transactions.filter(|call| call["f"] == f).filter_map(|call| call["value"].as_array().cloned()).flatten();
    let mut reads: Vec<Value> = Vec::new();
    for step in steps.take(8 * KEYS_MAX) {
        // Elle's workloads abbreviate their steps, and `multi-register` does not.
        let read = json!([if step[0] == "read" || step[0] == "write" { "read" } else { "r" }, step[1], null]);
        if reads.len() < KEYS_MAX && !reads.contains(&read) {
            reads.push(read);
        }
    }
    (!reads.is_empty()).then(|| json!({ "f": f, "value": reads }).to_string())
}
