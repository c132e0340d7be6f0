//! Checks linearizability with cheap necessary conditions and the search in [`crate::history::linear`].

mod multi;
mod prefix;
mod register_prechecks;
mod text;

use rumormill_core::Instant;

use super::{Analysis, Anomaly, BadInput, Checker, Datum, Entry, Model, Outcome};
use crate::history::OperationId;
use crate::history::linear::{self, Found, REMEMBERED_MAX, Timed};
pub use prefix::Linearization;
use register_prechecks::Cell;

/// The memory limit, in 8-byte words, of each search made while shrinking a witness.
const WITNESS_WORDS_MAX: usize = 1 << 18;
const WITNESS_OPERATIONS_MAX: usize = 512;

const NEVER_WRITTEN: &str = "this operation saw a value that nothing had written";
const OVERWRITTEN: &str = "the last operation saw a value that was gone before it began";

/// A sequential specification of Jepsen's operations.
trait Specification<'a> {
    /// An operation's precondition and effect.
    type Access;

    fn access(&mut self, entry: &Entry<'a>) -> Result<Self::Access, BadInput>;

    fn reads(access: &Self::Access) -> bool;

    /// Returns the parts of the state that behave as read/write registers.
    fn cells<'c>(&'c self, calls: &[Call<'c, Self::Access>]) -> Vec<Cell<'c>>;

    /// Returns the index of an operation that observed an unreachable state. This check may be slower than the search.
    fn refute(&self, _: &[Call<'_, Self::Access>]) -> Option<usize> {
        None
    }

    /// Searches for a linearization from the initial state if `is_from_start`, or else from an arbitrary state.
    fn decide(&self, calls: &[Call<'_, Self::Access>], is_from_start: bool, limit: usize) -> Found;
}

/// An operation to linearize. If `completed` is `None`, its outcome is unknown and a linearization may omit it.
struct Call<'a, A> {
    entry: &'a Entry<'a>,
    access: &'a A,
    completed: Option<usize>,
}

pub(super) fn check(
    checker: &Checker,
    entries: &[Entry<'_>],
    needs_witness: bool,
    analysis: &mut Analysis,
) -> Result<(), BadInput> {
    if checker.model == Model::MultiRegister {
        check_with(multi::Registers::new(checker), checker, entries, needs_witness, analysis)
    } else {
        check_with(text::Register::new(checker), checker, entries, needs_witness, analysis)
    }
}

fn check_with<'a, S: Specification<'a>>(
    mut model: S,
    checker: &Checker,
    entries: &[Entry<'a>],
    needs_witness: bool,
    analysis: &mut Analysis,
) -> Result<(), BadInput> {
    let accesses = entries.iter().map(|entry| model.access(entry)).collect::<Result<Vec<_>, _>>()?;
    let calls = calls(entries, &accesses);
    // Stop at the first anomaly, because one witness is enough.
    if !analysis.anomalies.is_empty() {
        return Ok(());
    }
    analysis.checked += required(&calls).count();
    let limit = REMEMBERED_MAX.saturating_mul(checker.limit_scale);
    let cells = model.cells(&calls);
    let (text, operations, context) = if let Some(read) = cells.iter().find_map(Cell::never_written) {
        (NEVER_WRITTEN.into(), vec![read], Vec::new())
    } else {
        match model.decide(&calls, true, limit) {
            Found::Order(_) => return Ok(()),
            Found::NoOrder if !needs_witness => Default::default(),
            Found::NoOrder => {
                let (calls, is_from_start) = witness(&model, window(&calls, 0, usize::MAX), limit);
                let start = if is_from_start { "the initial state" } else { "any state" };
                let [operations, context] = [true, false].map(|is_required| {
                    let calls = calls.iter().filter(|call| call.completed.is_some() == is_required);
                    calls.map(|call| call.entry.index).collect()
                });
                let text = "no order explains these results, whichever other operations took effect";
                (format!("starting from {start}, {text}"), operations, context)
            }
            Found::LimitExceeded => match cells.iter().find_map(Cell::overwritten) {
                Some(operations) => (OVERWRITTEN.into(), operations.into(), Vec::new()),
                None => {
                    let Some(read) = model.refute(&calls) else {
                        let why = "can be ordered in too many ways to try; use more keys, or fewer concurrent clients";
                        analysis.give_up(&format!("{} operations {why}", calls.len()));
                        return Ok(());
                    };
                    (NEVER_WRITTEN.into(), vec![read], Vec::new())
                }
            },
        }
    };
    if let Some(value) = cells.iter().find_map(Cell::other_initial).filter(|_| checker.initial == Datum::Nil) {
        analysis
            .note(format!("{value:.80} is seen before any write succeeds; if it is the initial value, use --initial"));
    }
    analysis.anomalies.push(Anomaly { name: "nonlinearizable".into(), text, operations, context });
    Ok(())
}

/// Searches for a linearization, and returns it as indexes into the history's operations.
fn search<'c, A: 'c, M: linear::Model<Operation: 'c>>(
    model: &M,
    calls: impl Iterator<Item = (&'c Call<'c, A>, &'c M::Operation)>,
    limit: usize,
) -> Found {
    let at = |event: usize| Instant::from_nanos(event as u64);
    let timed = calls.map(|(call, operation)| Timed {
        id: OperationId { session: call.entry.index as u64, number: 0 },
        operation,
        invoked: at(call.entry.operation.invoked),
        returned: call.completed.map(at),
    });
    let timed: Vec<_> = timed.collect();
    match linear::search(model, &timed, limit) {
        Found::Order(order) => Found::Order(order.into_iter().map(|at| timed[at].id.session as usize).collect()),
        other => other,
    }
}

/// Shrinks a non-linearizable history to a witness, and returns whether the witness depends on the initial state. Each
/// step only removes constraints, so a non-linearizable witness proves that the history is non-linearizable.
fn witness<'a, 'c, S: Specification<'a>>(
    model: &S,
    mut calls: Vec<Call<'c, S::Access>>,
    limit: usize,
) -> (Vec<Call<'c, S::Access>>, bool) {
    let fails = |calls: &[Call<'_, S::Access>], is_from_start, limit| {
        model.decide(calls, is_from_start, limit) == Found::NoOrder
    };
    calls = window(&calls, 0, first_failure(model, &calls, limit).unwrap_or(usize::MAX));

    let starts: Vec<usize> = required(&calls).map(|index| calls[index].entry.operation.invoked).collect();
    let sizes =
        std::iter::successors(Some(2), |size| Some(size + 1 + size / 4)).take_while(|&size| size < starts.len());
    let mut suffixes = sizes.map(|size| window(&calls, starts[starts.len() - size], usize::MAX));
    let suffix = suffixes.find(|suffix| fails(suffix, false, WITNESS_WORDS_MAX));
    let is_from_start = suffix.is_none();
    calls = suffix.unwrap_or(calls);

    // Try making reads optional before updates. Most updates are then unobserved, so later searches are cheap.
    let mut candidates: Vec<usize> = required(&calls).collect();
    candidates.drain(..candidates.len().saturating_sub(WITNESS_OPERATIONS_MAX));
    candidates.sort_by_key(|&index| !S::reads(calls[index].access));
    for index in candidates {
        let completed = calls[index].completed.take();
        if !fails(&calls, is_from_start, WITNESS_WORDS_MAX) {
            calls[index].completed = completed;
        }
    }
    (calls, is_from_start)
}

/// Returns the operations that may have taken effect.
fn calls<'a, A>(entries: &'a [Entry<'a>], accesses: &'a [A]) -> Vec<Call<'a, A>> {
    let calls = entries.iter().zip(accesses).filter(|(entry, _)| entry.operation.outcome != Outcome::Fail);
    calls.map(|(entry, access)| Call { entry, access, completed: entry.operation.acknowledged() }).collect()
}

/// Returns the index of the completion event that ends the shortest non-linearizable prefix.
fn first_failure<'a, S: Specification<'a>>(model: &S, calls: &[Call<'_, S::Access>], limit: usize) -> Option<usize> {
    let mut ends: Vec<usize> = calls.iter().filter_map(|call| call.completed).collect();
    ends.sort_unstable();
    ends.get(ends.partition_point(|&to| model.decide(&window(calls, 0, to), true, limit) != Found::NoOrder)).copied()
}

fn required<A>(calls: &[Call<'_, A>]) -> impl Iterator<Item = usize> {
    (0..calls.len()).filter(|&index| calls[index].completed.is_some())
}

/// Returns the operations that overlap events `from..=to`. Operations that extend beyond that range become optional.
fn window<'a, A>(calls: &[Call<'a, A>], from: usize, to: usize) -> Vec<Call<'a, A>> {
    let overlapping = calls.iter().filter_map(|call| {
        let invoked = call.entry.operation.invoked;
        let completed = call.completed.filter(|&completed| from <= invoked && completed <= to);
        (invoked <= to && call.completed.is_none_or(|at| at >= from)).then_some(Call { completed, ..*call })
    });
    overlapping.collect()
}
