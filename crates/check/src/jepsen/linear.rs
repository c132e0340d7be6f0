//! Linearizability of registers, strings and locks, by the search of [`crate::history::linear`].
//!
//! All three are one model whose state is a text: a lock is a register that is acquired by compare-and-set. States that
//! no operation of the history can observe are merged into one, which spares the search most orders of blind updates.

use std::borrow::Cow;

use rumormill_core::Instant;

use super::{Analysis, Anomaly, BadInput, Datum, Entry, Model, Outcome};
use crate::history::OperationId;
use crate::history::linear::{self, Found, REMEMBERED_MAX, Timed, search_within};

/// The memory limit of each search for a smaller witness, in words, and the most operations that are minimized.
const WITNESS_WORDS_MAX: usize = 1 << 18;
const WITNESS_OPERATIONS_MAX: usize = 512;

/// An operation: the state that it requires, if any, and what it does to the state.
#[derive(Clone, PartialEq)]
struct Access<'a, T> {
    requires: Option<T>,
    sets: Option<T>,
    appends: Option<&'a str>,
}

/// An operation of the history. It is optional unless it has the index of its completion.
#[derive(Clone, Copy)]
struct Call<'a> {
    entry: &'a Entry<'a>,
    access: &'a Access<'a, Cow<'a, str>>,
    completed: Option<usize>,
}

pub(super) fn check(model: Model, entries: &[Entry<'_>], analysis: &mut Analysis) -> Result<(), BadInput> {
    let accesses = entries.iter().map(|entry| access(model, entry)).collect::<Result<Vec<_>, _>>()?;
    let calls = entries.iter().zip(&accesses).filter(|(entry, _)| entry.operation.outcome != Outcome::Fail);
    let calls: Vec<Call<'_>> =
        calls.map(|(entry, access)| Call { entry, access, completed: entry.operation.acknowledged() }).collect();
    // One witness is enough.
    if !analysis.anomalies.is_empty() {
        return Ok(());
    }
    analysis.checked += calls.iter().filter(|call| call.completed.is_some()).count();
    match decide(&calls, true, REMEMBERED_MAX) {
        Found::Order(_) => {}
        Found::TooMuch => {
            let why = "operations can be ordered in too many ways to try; use more keys, or fewer concurrent clients";
            analysis.undecided = Some(format!("{} {why}", calls.len()));
        }
        Found::NoOrder => {
            let (calls, is_from_start) = witness(calls);
            let start = if is_from_start { "the initial state" } else { "any state" };
            let text = format!(
                "starting from {start}, no order explains these results, whichever other operations took effect"
            );
            let [operations, context] = [true, false].map(|is_required| {
                calls
                    .iter()
                    .filter(|call| call.completed.is_some() == is_required)
                    .map(|call| call.entry.index)
                    .collect()
            });
            analysis.anomalies.push(Anomaly { name: "nonlinearizable".into(), text, operations, context });
        }
    }
    Ok(())
}

fn access<'a>(model: Model, entry: &Entry<'a>) -> Result<Access<'a, Cow<'a, str>>, BadInput> {
    let text = |value: &'a Datum| match value {
        Datum::Nil => Some(Cow::Borrowed("")),
        Datum::Text(text) if model == Model::Kv => Some(Cow::Borrowed(&**text)),
        other => Some(other.to_string().into()),
    };
    let (mut appends, held) = (None, Some(Cow::Borrowed("held")));
    let (requires, sets) = match (model, &*entry.operation.f) {
        (Model::Mutex, "acquire") => (text(&Datum::Nil), held),
        (Model::Mutex, "release") => (held, text(&Datum::Nil)),
        (Model::Mutex, _) => return Err(entry.expected("acquire or release")),
        (_, "read" | "get") => (text(entry.result), None),
        (_, "write" | "put") => (None, text(entry.argument)),
        (_, "cas") => {
            let (from, to) = entry.argument.pair().ok_or_else(|| entry.expected("a pair [from to]"))?;
            (text(from), text(to))
        }
        (Model::Kv, "append") => {
            appends = Some(entry.argument.text().ok_or_else(|| entry.expected("a string"))?);
            (None, None)
        }
        (Model::Kv, _) => return Err(entry.expected("get, put or append")),
        _ => return Err(entry.expected("read, write or cas")),
    };
    Ok(Access { requires, sets, appends })
}

/// Searches for a linearization, from the initial state or from any.
fn decide(calls: &[Call<'_>], is_from_start: bool, limit: usize) -> Found {
    let calls = || {
        calls
            .iter()
            .filter(|call| call.completed.is_some() || call.access.sets.is_some() || call.access.appends.is_some())
    };
    let mut observed: Vec<&str> = calls().filter_map(|call| call.access.requires.as_deref()).chain([""]).collect();
    observed.sort_unstable();
    observed.dedup();
    let model = Text { observed, start: if is_from_start { EMPTY } else { State::Any } };
    let state = |text: &Option<Cow<'_, str>>| text.as_ref().map(|text| model.append(EMPTY, text));
    let accesses = calls().map(|call| {
        let Access { requires, sets, appends } = call.access;
        (call, Access { requires: state(requires), sets: state(sets), appends: *appends })
    });
    // An optional update that no operation observes may as well not have happened.
    let mut longest: Vec<&str> = model.observed.iter().rev().copied().collect();
    longest.dedup_by(|shorter, longer| longer.starts_with(*shorter));
    let is_observed = |access: &Access<'_, State>| match access.appends {
        Some(suffix) => longest.iter().any(|text| text.contains(suffix)),
        None => access.sets != Some(State::Unobserved),
    };
    let accesses: Vec<_> = accesses.filter(|(call, access)| call.completed.is_some() || is_observed(access)).collect();
    let at = |event: usize| Instant::from_nanos(event as u64);
    let timed = accesses.iter().map(|(call, operation)| Timed {
        id: OperationId { session: call.entry.index as u64, number: 0 },
        operation,
        invoked: at(call.entry.operation.invoked),
        returned: call.completed.map(at),
    });
    search_within(&model, &timed.collect::<Vec<_>>(), limit)
}

/// Returns a contradictory part of the history with a minimal set of required operations, and whether it depends on the
/// initial state. Every step only weakens the history, so the witness is a proof.
fn witness(mut calls: Vec<Call<'_>>) -> (Vec<Call<'_>>, bool) {
    let fails = |calls: &[Call<'_>], is_from_start, limit| decide(calls, is_from_start, limit) == Found::NoOrder;
    // The operations that overlap a span of events. Those that do not lie within it become optional.
    fn window<'a>(calls: &[Call<'a>], from: usize, to: usize) -> Vec<Call<'a>> {
        let overlapping = calls.iter().filter_map(|call| {
            let invoked = call.entry.operation.invoked;
            let completed = call.completed.filter(|&completed| from <= invoked && completed <= to);
            (invoked <= to && call.completed.is_none_or(|at| at >= from)).then_some(Call { completed, ..*call })
        });
        overlapping.collect()
    }
    let mut ends: Vec<usize> = calls.iter().filter_map(|call| call.completed).collect();
    ends.sort_unstable();
    let last = ends.partition_point(|&to| !fails(&window(&calls, 0, to), true, REMEMBERED_MAX));
    calls = window(&calls, 0, ends.get(last).copied().unwrap_or(usize::MAX));

    let starts: Vec<usize> = required(&calls).map(|index| calls[index].entry.operation.invoked).collect();
    let sizes =
        std::iter::successors(Some(2), |size| Some(size + 1 + size / 4)).take_while(|&size| size < starts.len());
    let mut suffixes = sizes.map(|size| window(&calls, starts[starts.len() - size], usize::MAX));
    let suffix = suffixes.find(|suffix| fails(suffix, false, WITNESS_WORDS_MAX));
    let is_from_start = suffix.is_none();
    calls = suffix.unwrap_or(calls);

    // Reads first: without them, most updates are unobserved and cost the search nothing.
    let mut candidates: Vec<usize> = required(&calls).collect();
    candidates.drain(..candidates.len().saturating_sub(WITNESS_OPERATIONS_MAX));
    candidates.sort_by_key(|&index| calls[index].access.requires.is_none());
    for index in candidates {
        let completed = calls[index].completed.take();
        if !fails(&calls, is_from_start, WITNESS_WORDS_MAX) {
            calls[index].completed = completed;
        }
    }
    (calls, is_from_start)
}

fn required(calls: &[Call<'_>]) -> impl Iterator<Item = usize> {
    (0..calls.len()).filter(|&index| calls[index].completed.is_some())
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    /// A prefix of an observed text: the index of the first such text, and the length.
    Prefix(u32, u32),
    /// Any other text.
    Unobserved,
    /// Unknown: it satisfies every requirement.
    Any,
}

const EMPTY: State = State::Prefix(0, 0);

struct Text<'a> {
    /// The texts that operations require, in order.
    observed: Vec<&'a str>,
    start: State,
}

impl Text<'_> {
    fn append(&self, state: State, suffix: &str) -> State {
        let State::Prefix(first, length) = state else { return state };
        let (candidates, suffix) = (&self.observed[first as usize..], suffix.as_bytes());
        let prefix = &candidates[0].as_bytes()[..length as usize];
        let skipped =
            candidates.partition_point(|text| text.as_bytes().strip_prefix(prefix).is_some_and(|it| it < suffix));
        match candidates.get(skipped).and_then(|text| text.as_bytes().strip_prefix(prefix)) {
            Some(rest) if rest.starts_with(suffix) => {
                State::Prefix(first + skipped as u32, length + suffix.len() as u32)
            }
            _ => State::Unobserved,
        }
    }
}

impl<'a> linear::Model for Text<'a> {
    type Operation = Access<'a, State>;
    /// The text, and whether the last operation was optional. That is pointless if the next one overwrites it.
    type State = (State, bool);

    fn start(&self) -> Self::State {
        (self.start, false)
    }

    fn step(
        &self,
        &(state, was_optional): &Self::State,
        access: &Self::Operation,
        answered: bool,
    ) -> Option<Self::State> {
        let overwrites = access.requires.is_none() && access.appends.is_none();
        if was_optional && overwrites
            || access.requires.is_some_and(|required| state != required && state != State::Any)
        {
            return None;
        }
        let appended = access.appends.map(|suffix| self.append(state, suffix));
        let next = appended.or(access.sets).or(access.requires)?;
        // An optional operation is tried only where it can help.
        (answered || next != state && next != State::Unobserved && state != State::Any).then_some((next, !answered))
    }

    fn is_read(&self, access: &Self::Operation) -> bool {
        self.start != State::Any && access.sets.is_none() && access.appends.is_none()
    }

    fn is_alike(&self, one: &Self::Operation, other: &Self::Operation) -> bool {
        one == other
    }

    fn deed(&self, _: &Self::Operation) -> String {
        String::new()
    }
}
