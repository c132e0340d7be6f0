//! Rebuilds the history of the key involved in a violation from the trace, and finds its longest linearizable prefix.

use std::collections::BTreeSet;

use rumormill_check::jepsen::{Checker, Datum, History, Model, Outcome};
use rumormill_core::trace::EventId;
use rumormill_core::view::INVOKED;

use crate::{Operation, Operations, Run};

/// The maximum number of operations in a history that is linearized for display.
const HISTORY_MAX: usize = 10_000;

/// The maximum number of linearized operations shown.
const POINTS_MAX: usize = 7;
/// The maximum number of operations shown that are concurrent with the non-linearizable one.
const CONCURRENT_MAX: usize = 4;

/// The minimum number of state changes to show, even if they precede the violating operations.
const CHANGES_MIN: usize = 2;

/// The tail of the longest valid linearization. Operations are identified by their invocation events.
pub struct Linearization {
    /// The state before the first operation in `points`.
    pub initial: String,
    /// The linearized operations, each with the resulting state. Those that leave the state unchanged may be omitted.
    pub points: Vec<(EventId, String)>,
    /// The first operation that cannot be linearized.
    pub stuck: Operation,
    /// The operations to draw as context, in addition to those that the violation cites.
    pub context: Vec<Operation>,
}

impl Linearization {
    /// Linearizes the history of a register, a string or a lock. Returns `None` for any other model, or if the first
    /// operation that cannot be linearized is not in the witness.
    pub fn of(run: &Run, witness: &[Operation]) -> Option<Self> {
        let last = witness.iter().max_by_key(|it| it.last_event().1).filter(|&last| model(last).is_some())?;
        let (key, mut all, mut ids) = (last.split_key().0, Operations::new(HISTORY_MAX), BTreeSet::new());
        for event in run.events().flatten() {
            let Some(id) = Operations::id_of(&event) else { continue };
            let is_relevant = event.time <= last.last_event().1
                && (key.is_empty() || event.peer.0 == 0 || event.name == INVOKED && event.text.starts_with(key));
            if ids.remove(&id) || is_relevant && ids.insert(id) {
                all.add(&event);
            }
            if all.invoked() > HISTORY_MAX as u64 {
                return None;
            }
        }
        let operations: Vec<&Operation> = all.iter().map(|(.., it)| it).filter(|it| it.split_key().0 == key).collect();
        let index = operations.iter().position(|it| it.invoked == last.invoked)?;
        let found = Checker::new(model(last)?).linearize(&history(&operations)?, index)?;
        let is_witness = |index: usize| witness.iter().any(|it| it.invoked == operations[index].invoked);
        let first = found.order.iter().position(|&(index, _)| is_witness(index)).unwrap_or(usize::MAX);
        let before = |at: usize| at.checked_sub(1).map_or(&found.initial, |at| &found.order[at].1);
        let (mut points, mut changes, mut initial) = (Vec::new(), 0, before(found.order.len()));
        let mut shown: BTreeSet<usize> = found.concurrent.iter().rev().take(CONCURRENT_MAX).copied().collect();
        for (at, (index, state)) in found.order.iter().enumerate().rev() {
            if points.len() == POINTS_MAX || at < first && changes >= CHANGES_MIN {
                break;
            }
            if state != before(at) || is_witness(*index) || shown.contains(index) {
                (changes, initial) = (changes + usize::from(state != before(at)), before(at));
                points.insert(0, (operations[*index].invoked.0, state.clone()));
                shown.insert(*index);
            }
        }
        let context = shown.into_iter().filter(|&it| !is_witness(it)).map(|it| operations[it].clone()).collect();
        let stuck = operations[found.stuck].clone();
        is_witness(found.stuck).then(|| Self { initial: initial.clone(), points, stuck, context })
    }
}

fn split_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn model(operation: &Operation) -> Option<Model> {
    match split_word(operation.split_key().1).0 {
        "read" | "write" | "cas" => Some(Model::CasRegister),
        "get" | "put" | "append" => Some(Model::Kv),
        "acquire" | "release" => Some(Model::Mutex),
        _ => None,
    }
}

/// Parses descriptions such as `cas [1 2]`, and results such as `ok 2`, `2` or `fail`.
fn history(operations: &[&Operation]) -> Option<History> {
    let value = |text: &str| if matches!(text, "" | "none") { Some(Datum::Nil) } else { Datum::parse(text).ok() };
    let mut events = BTreeSet::new();
    for (index, operation) in operations.iter().enumerate() {
        events.extend([operation.invoked, operation.last_event()].map(|(event, time)| (time, event, index)));
    }
    let mut history = History::default();
    for (_, event, index) in events {
        let (operation, process) = (operations[index], index as i64);
        let (f, argument) = split_word(operation.split_key().1);
        if event == operation.invoked.0 {
            history.invoke(process, f, value(argument)?, 0);
            continue;
        }
        let (outcome, result) = match split_word(&operation.result) {
            ("fail", _) => (Outcome::Fail, ""),
            _ if operation.has_failed || operation.is_indeterminate() => (Outcome::Info, ""),
            _ if !matches!(f, "read" | "get") => (Outcome::Ok, argument),
            ("ok", result) => (Outcome::Ok, result),
            _ => (Outcome::Ok, &*operation.result),
        };
        history.complete(process, outcome, value(result)?, 0);
    }
    Some(history)
}
