//! Registers, strings and locks.
//!
//! All three share one model whose state is a string; a lock is a register acquired by compare-and-set. States that no
//! operation observes are merged, so the search skips most orderings of blind updates.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::{BadInput, Call, Cell, Checker, Datum, Entry, Model, Specification, search};
use crate::history::linear::{self, Found};

/// An operation's optional precondition and its effect on the state.
#[derive(Clone, PartialEq)]
pub(super) struct Access<'a, T> {
    requires: Option<T>,
    sets: Option<T>,
    appends: Option<&'a str>,
}

type Written<'a> = Access<'a, Cow<'a, str>>;

pub(super) struct Register<'a> {
    model: Model,
    initial: Cow<'a, str>,
}

impl<'a> Register<'a> {
    pub(super) fn new(checker: &'a Checker) -> Self {
        let initial = if checker.model == Model::Mutex { &Datum::Nil } else { &checker.initial };
        Self { model: checker.model, initial: text(checker.model, initial) }
    }

    /// Formats the initial state, and the state after each access.
    pub(super) fn states<'c>(&self, accesses: impl Iterator<Item = &'c Written<'c>>) -> (String, Vec<String>) {
        let format = |state: &str| match (self.model, state) {
            (Model::Kv, _) => Datum::from(state).brief(),
            (Model::Mutex, "") => "free".into(),
            (_, "") => "nil".into(),
            _ => state.into(),
        };
        let states = accesses.scan(self.initial.to_string(), |state, access| {
            *state = [access.sets.as_deref().unwrap_or(state), access.appends.unwrap_or_default()].concat();
            Some(format(state))
        });
        (format(&self.initial), states.collect())
    }
}

fn text(model: Model, value: &Datum) -> Cow<'_, str> {
    match value {
        Datum::Nil => Cow::Borrowed(""),
        Datum::Text(text) if model == Model::Kv => Cow::Borrowed(text),
        other => other.to_string().into(),
    }
}

impl<'a> Specification<'a> for Register<'a> {
    type Access = Written<'a>;

    fn access(&mut self, entry: &Entry<'a>) -> Result<Written<'a>, BadInput> {
        let model = self.model;
        let text = |value| Some(text(model, value));
        let (mut appends, held) = (None, Some(Cow::Borrowed("held")));
        let (requires, sets) = match (model, &*entry.operation.f) {
            (Model::Mutex, "acquire") => (text(&Datum::Nil), held),
            (Model::Mutex, "release") => (held, text(&Datum::Nil)),
            (Model::Mutex, _) => return Err(entry.expected("acquire or release")),
            (_, "read" | "get") => (text(entry.result), None),
            (_, "write" | "put") => (None, text(entry.value())),
            (Model::Register, _) => return Err(entry.expected("read or write")),
            (_, "cas") => {
                let (from, to) = entry.value().pair().ok_or_else(|| entry.expected("a pair [from to]"))?;
                (text(from), text(to))
            }
            (Model::Kv, "append") => {
                appends = Some(entry.value().text().ok_or_else(|| entry.expected("a string"))?);
                (None, None)
            }
            (Model::Kv, _) => return Err(entry.expected("get, put or append")),
            _ => return Err(entry.expected("read, write or cas")),
        };
        Ok(Access { requires, sets, appends })
    }

    fn reads(access: &Written<'a>) -> bool {
        access.requires.is_some()
    }

    fn cells<'c>(&'c self, calls: &[Call<'c, Written<'a>>]) -> Vec<Cell<'c>> {
        if self.model == Model::Mutex || calls.iter().any(|call| call.access.appends.is_some()) {
            return Vec::new();
        }
        let accesses =
            calls.iter().map(|call| (call.entry, call.access.requires.as_deref(), call.access.sets.as_deref()));
        vec![Cell { initial: &self.initial, accesses: accesses.collect() }]
    }

    /// Looks for an observed string that is not a written (or initial) value followed by appended values.
    fn refute(&self, calls: &[Call<'_, Written<'a>>]) -> Option<usize> {
        let by_length = |texts: &mut dyn Iterator<Item = &str>| {
            let mut groups = BTreeMap::<usize, BTreeSet<Vec<u8>>>::new();
            texts.for_each(|text| _ = groups.entry(text.len()).or_default().insert(text.into()));
            groups
        };
        let starts =
            by_length(&mut calls.iter().filter_map(|call| call.access.sets.as_deref()).chain([&*self.initial]));
        let suffixes = by_length(&mut calls.iter().filter_map(|call| call.access.appends).filter(|it| !it.is_empty()));
        let is_composed = |text: &str| {
            let ends = |from: usize, pieces: &BTreeMap<usize, BTreeSet<Vec<u8>>>| {
                let fitting = pieces.range(..=text.len() - from);
                let found = fitting.filter(|(length, pieces)| pieces.contains(&text.as_bytes()[from..][..**length]));
                found.map(|(length, _)| from + length).collect::<Vec<_>>()
            };
            let mut reached = BTreeSet::from_iter(ends(0, &starts));
            while let Some(end) = reached.pop_first() {
                if end == text.len() {
                    return true;
                }
                reached.extend(ends(end, &suffixes));
            }
            false
        };
        let mut required = calls.iter().filter(|call| call.completed.is_some());
        required.find(|call| !call.access.requires.as_deref().is_none_or(is_composed)).map(|call| call.entry.index)
    }

    fn decide(&self, calls: &[Call<'_, Written<'a>>], is_from_start: bool, limit: usize) -> Found {
        let calls = || {
            calls
                .iter()
                .filter(|call| call.completed.is_some() || call.access.sets.is_some() || call.access.appends.is_some())
        };
        let mut observed: Vec<&str> = calls().filter_map(|call| call.access.requires.as_deref()).chain([""]).collect();
        observed.sort_unstable();
        observed.dedup();
        let mut model = Text { observed, start: State::Any };
        if is_from_start {
            model.start = model.append(EMPTY, &self.initial);
        }
        let state = |text: &Option<Cow<'_, str>>| text.as_ref().map(|text| model.append(EMPTY, text));
        let accesses = calls().map(|call| {
            let Access { requires, sets, appends } = call.access;
            (call, Access { requires: state(requires), sets: state(sets), appends: *appends })
        });
        // An update with an unknown outcome can be omitted if no operation observes it.
        let mut longest: Vec<&str> = model.observed.iter().rev().copied().collect();
        longest.dedup_by(|shorter, longer| longer.starts_with(*shorter));
        let is_observed = |access: &Access<'_, State>| match access.appends {
            Some(suffix) => longest.iter().any(|text| text.contains(suffix)),
            None => access.sets != Some(State::Unobserved),
        };
        let accesses: Vec<_> =
            accesses.filter(|(call, access)| call.completed.is_some() || is_observed(access)).collect();
        search(&model, accesses.iter().map(|(call, access)| (*call, access)), limit)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    /// A prefix of an observed string, as (index of the first matching string, prefix length).
    Prefix(u32, u32),
    /// Any other string.
    Unobserved,
    /// An unknown state, which satisfies every precondition.
    Any,
}

const EMPTY: State = State::Prefix(0, 0);

struct Text<'a> {
    /// The strings that appear in preconditions, sorted.
    observed: Vec<&'a str>,
    start: State,
}

impl Text<'_> {
    fn bytes(&self, first: u32, length: u32) -> &[u8] {
        &self.observed[first as usize].as_bytes()[..length as usize]
    }

    fn append(&self, state: State, suffix: &str) -> State {
        let State::Prefix(first, length) = state else { return state };
        let (candidates, suffix) = (&self.observed[first as usize..], suffix.as_bytes());
        let prefix = self.bytes(first, length);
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
    /// The current string, and whether the last operation was optional. The search never follows an optional operation
    /// with an overwrite, because that is equivalent to omitting the optional operation.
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
        // Linearize an operation with an unknown outcome only if it changes a known state to an observed one.
        (answered || next != state && next != State::Unobserved && state != State::Any).then_some((next, !answered))
    }

    fn is_read(&self, access: &Self::Operation) -> bool {
        self.start != State::Any && access.sets.is_none() && access.appends.is_none()
    }

    fn is_alike(&self, one: &Self::Operation, other: &Self::Operation) -> bool {
        one == other
    }

    fn is_overwrite(&self, access: &Self::Operation) -> bool {
        // A read also sets an unknown state, but no result rules that one out.
        access.sets.is_some()
    }

    /// Appends keep a string as a prefix.
    fn may_lead_to(&self, &(state, _): &Self::State, access: &Self::Operation) -> bool {
        match (state, access.requires) {
            (State::Prefix(first, length), Some(State::Prefix(its_first, its_length))) => {
                self.bytes(its_first, its_length).starts_with(self.bytes(first, length))
            }
            (State::Unobserved, Some(_)) => false,
            _ => true,
        }
    }

    fn deed(&self, _: &Self::Operation) -> String {
        String::new()
    }
}
