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

/// A queue counts as drained after this many empty answers in a row. One is not enough, because a queue can seem
/// empty while a broker has yet to deliver.
const EMPTIES: u32 = 4;

/// Something that must succeed. `has_succeeded` says whether it has earlier in the run.
#[derive(Clone)]
pub(super) enum Goal {
    /// A read, as the text that follows its id.
    Read { operation: String, has_succeeded: bool },
    /// One operation of any of these kinds. The kinds alternate, because some may fail for good, such as a `cas`.
    Other { kinds: Vec<String>, has_succeeded: bool },
    /// Any operation at a peer that has served before. Every other round repeats a `read` that the peer has answered,
    /// since it may have only some of the keys.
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

    /// Whether the goal is to drain a queue whose last answer was that it is empty.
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
                draw_operation_of_kind(&kinds[round % kinds.len()], id, rng, run_view)
            }
            _ => run_view.operation(rng, id),
        }
    }
}

/// Draws operations until one is of this kind. After [`SAMPLES`] tries, any operation will do.
fn draw_operation_of_kind(kind: &str, id: u64, rng: &mut Rng, run_view: &dyn RunView) -> Option<String> {
    for _ in 0..SAMPLES {
        let Some(text) = run_view.operation(rng, id) else { break };
        if kind_of(operation_of(&text)) == kind {
            return Some(text);
        }
    }
    run_view.operation(rng, id)
}

/// Whether an operation is the call of the `queue` workload that takes an element.
fn is_dequeue(operation: &str) -> bool {
    verb_of(operation) == "dequeue" && operation.ends_with(r#"dequeue","value":null}"#)
}

/// Returns a number that no id of these requests exceeds. Calls that do not show their ids are numbered from 1.
pub(super) fn last_id(requests: &[&str]) -> u64 {
    let ids = requests.iter().filter_map(|text| ClientCall::parse(text)).map(|call| call.id);
    ids.fold(requests.len() as u64, u64::max).min(u64::MAX >> 2)
}

/// What the goals of the final reads are planned from.
pub(super) struct Planner<'a> {
    /// The id and the operation of each call so far, newest first.
    calls: Vec<(u64, &'a str)>,
    /// The texts of calls that have been drawn from the workload, but not made.
    samples: Vec<String>,
    /// The reads that the workload asks for.
    declared: &'a [String],
    answers: &'a Answers,
}

impl<'a> Planner<'a> {
    /// Parses the `requests` so far, and draws samples of the workload's operations.
    pub(super) fn new(
        requests: &[&'a str],
        declared: &'a [String],
        answers: &'a Answers,
        rng: &mut Rng,
        run_view: &dyn RunView,
    ) -> Self {
        let parsed = requests.iter().rev().filter_map(|text| ClientCall::parse(text));
        let calls: Vec<(u64, &str)> = parsed.map(|call| (call.id, call.operation)).collect();
        let mut samples = Vec::new();
        for index in 0..SAMPLES {
            // A workload may derive keys from ids, so the samples have the ids of earlier calls.
            let id = if calls.is_empty() { 1 } else { calls[index % calls.len()].0 };
            let Some(text) = run_view.operation(rng, id) else { break };
            samples.push(text);
        }
        Self { calls, samples, declared, answers }
    }

    /// Plans reads of what the calls have touched, one other operation, a success at each server, the same reads again,
    /// and the draining of queues.
    ///
    /// The first reads show a loss before an update can hide it, and the last ones let a checker judge the updates.
    /// Both times, the reads follow a pause for `convergence`, and each is made `repeats` times in a row.
    pub(super) fn plan(&self, repeats: usize, convergence: Option<Duration>) -> VecDeque<Goal> {
        let reads = self.reads();
        let other = self.other_operation(!reads.is_empty());
        let mut reading = Vec::from_iter(convergence.map(Goal::Converge));
        for read in reads {
            let times = if self.chooses_its_servers(&read) { 1 } else { repeats };
            reading.extend(std::iter::repeat_n(read, times));
        }

        let mut goals = VecDeque::from(reading.clone());
        goals.extend(other);
        for peer in self.answers.servers() {
            goals.push_back(Goal::Server { peer, read: self.last_read_at(peer) });
        }
        goals.extend(reading);
        // Each dequeue with an unknown outcome excuses one lost element. So the drains come last, when other calls have
        // shown that the queue is back.
        goals.extend(self.drains());
        goals
    }

    /// Returns the operations of the calls so far, newest first.
    fn called(&self) -> impl Iterator<Item = &str> {
        self.calls.iter().map(|(_, operation)| *operation)
    }

    /// Returns the operations of the calls that have succeeded.
    fn succeeded(&self) -> impl Iterator<Item = &str> {
        self.calls.iter().filter(|(id, _)| self.answers.peer_of.contains_key(id)).map(|(_, operation)| *operation)
    }

    /// Returns the operations of the samples.
    fn sampled(&self) -> impl Iterator<Item = &str> {
        self.samples.iter().map(|text| operation_of(text))
    }

    fn has_any_success(&self) -> bool {
        !self.answers.peer_of.is_empty()
    }

    /// Returns the declared reads, or else guessed ones, and a read-only transaction for each kind of transaction.
    fn reads(&self) -> Vec<Goal> {
        let mut reads = if self.declared.is_empty() { self.guessed_reads() } else { Vec::new() };
        let has_succeeded = self.has_any_success();
        for operation in self.declared {
            reads.push(Goal::Read { operation: operation.clone(), has_succeeded });
        }
        let transactions: BTreeSet<_> = self.called().map(kind_of).filter(|kind| verb_of(kind) == "txn").collect();
        for kind in &transactions {
            if let Some(operation) = self.read_only_transaction(kind) {
                reads.push(Goal::Read { operation, has_succeeded });
            }
        }
        reads
    }

    /// Returns the latest distinct reads among the calls, followed by those among the samples.
    fn guessed_reads(&self) -> Vec<Goal> {
        let sampled = self.samples.iter().filter_map(|text| ClientCall::parse(text)).map(|call| call.operation);
        let mut seen = BTreeSet::new();
        let mut reads = Vec::new();
        for operation in self.called().chain(sampled) {
            if seen.insert(operation) && is_read(operation) {
                let has_succeeded = self.succeeded().any(|other| other == operation);
                reads.push(Goal::Read { operation: operation.into(), has_succeeded });
                if reads.len() == READS_MAX {
                    break;
                }
            }
        }
        reads
    }

    /// Returns a transaction of the kind `f` that reads the keys of calls such as
    /// `{"f":"txn","value":[["append",1,7]]}`.
    fn read_only_transaction(&self, f: &str) -> Option<String> {
        let parsed = self.called().filter_map(|operation| serde_json::from_str::<Value>(operation).ok());
        let transactions = parsed.filter(|call| call["f"] == f);
        let steps = transactions.filter_map(|call| call["value"].as_array().cloned()).flatten();
        let mut reads: Vec<Value> = Vec::new();
        for step in steps.take(8 * KEYS_MAX) {
            // Elle's workloads abbreviate their steps, and `multi-register` does not.
            let verb = if step[0] == "read" || step[0] == "write" { "read" } else { "r" };
            let read = json!([verb, step[1], null]);
            if reads.len() < KEYS_MAX && !reads.contains(&read) {
                reads.push(read);
            }
        }
        if reads.is_empty() {
            return None;
        }
        Some(json!({ "f": f, "value": reads }).to_string())
    }

    /// Whether a goal is a workload's own final call, such as a comparison of all replicas. Such a call chooses its
    /// servers itself, so it needs no repeats.
    fn chooses_its_servers(&self, goal: &Goal) -> bool {
        matches!(goal, Goal::Read { operation, .. } if self.declared.contains(operation) && !is_read(operation))
    }

    /// Returns the goal of one operation that neither reads nor dequeues. A workload with only reads needs none.
    fn other_operation(&self, has_reads: bool) -> Option<Goal> {
        let others = self.sampled().filter(|operation| !is_read(operation) && !is_dequeue(operation));
        let kinds: BTreeSet<String> = others.map(kind_of).collect();
        if has_reads && kinds.is_empty() {
            return None;
        }
        let has_succeeded =
            self.has_any_success() && (self.calls.is_empty() || self.succeeded().any(|operation| !is_read(operation)));
        Some(Goal::Other { kinds: kinds.into_iter().collect(), has_succeeded })
    }

    /// Returns the latest read that this peer has answered.
    fn last_read_at(&self, peer: u32) -> Option<String> {
        for &(id, operation) in &self.calls {
            if self.answers.peer_of.get(&id) == Some(&peer) && is_read(operation) {
                return Some(operation.into());
            }
        }
        None
    }

    /// Returns a goal for each queue of the workload.
    fn drains(&self) -> impl Iterator<Item = Goal> {
        let dequeues: BTreeSet<&str> = self.called().chain(self.sampled()).filter(|text| is_dequeue(text)).collect();
        let elements_left = 2 * (self.calls.len() + SAMPLES);
        dequeues.into_iter().map(move |dequeue| Goal::Drain {
            dequeue: dequeue.into(),
            empties_left: EMPTIES,
            elements_left,
        })
    }
}
