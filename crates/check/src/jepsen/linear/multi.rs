//! Knossos's multi-register: transactions that read and write several registers atomically.

use std::collections::BTreeMap;

use super::{BadInput, Call, Cell, Checker, Datum, Entry, Specification, search};
use crate::history::linear::{self, Found};

/// A wildcard register value that satisfies any read.
const ANY: u32 = u32::MAX;

/// A read or a write, with its key and value interned as integers.
#[derive(PartialEq)]
pub(super) struct Step {
    is_write: bool,
    key: usize,
    value: u32,
}

pub(super) struct Registers<'a> {
    checker: &'a Checker,
    keys: BTreeMap<&'a Datum, usize>,
    values: BTreeMap<&'a Datum, u32>,
    /// Each value as EDN.
    texts: Vec<String>,
    initial: Vec<u32>,
}

impl<'a> Registers<'a> {
    pub(super) fn new(checker: &'a Checker) -> Self {
        Self { checker, keys: BTreeMap::new(), values: BTreeMap::new(), texts: Vec::new(), initial: Vec::new() }
    }

    fn number(&mut self, value: &'a Datum) -> u32 {
        *self.values.entry(value).or_insert_with(|| {
            self.texts.push(value.to_string());
            self.texts.len() as u32 - 1
        })
    }
}

impl<'a> Specification<'a> for Registers<'a> {
    type Access = Vec<Step>;

    fn access(&mut self, entry: &Entry<'a>) -> Result<Vec<Step>, BadInput> {
        let mut steps = Vec::new();
        for step in entry.steps(&["w", "write"])? {
            let (is_write, name, value) = step?;
            let key = *self.keys.entry(name).or_insert(self.initial.len());
            if key == self.initial.len() {
                let initial = self.number(self.checker.initial_of(name));
                self.initial.push(initial);
            }
            steps.extend((is_write || entry.is_ok()).then(|| Step { is_write, key, value: self.number(value) }));
        }
        // The stable sort preserves program order within each key.
        steps.sort_by_key(|step| step.key);
        Ok(steps)
    }

    fn reads(steps: &Vec<Step>) -> bool {
        steps.iter().any(|step| !step.is_write)
    }

    fn cells<'c>(&'c self, calls: &[Call<'c, Vec<Step>>]) -> Vec<Cell<'c>> {
        let text = |value: u32| &*self.texts[value as usize];
        let mut cells: Vec<_> =
            self.initial.iter().map(|&value| Cell { initial: text(value), accesses: Vec::new() }).collect();
        for call in calls {
            for steps in call.access.chunk_by(|one, next| one.key == next.key) {
                let [seen, written] =
                    [steps.first().filter(|step| !step.is_write), steps.iter().rfind(|step| step.is_write)]
                        .map(|step| step.map(|step| text(step.value)));
                cells[steps[0].key].accesses.push((call.entry, seen, written));
            }
        }
        cells
    }

    fn decide(&self, calls: &[Call<'_, Vec<Step>>], is_from_start: bool, limit: usize) -> Found {
        let start = if is_from_start { self.initial.clone() } else { vec![ANY; self.initial.len()] };
        let calls =
            calls.iter().filter(|call| call.completed.is_some() || call.access.iter().any(|step| step.is_write));
        // The search does not count states toward its memory limit, so lower the limit for large states.
        let limit = limit / (1 + start.len() / 24);
        search(&Start(start, is_from_start), calls.map(|call| (call, call.access)), limit)
    }
}

/// The initial value of each register, and whether those values are known.
struct Start(Vec<u32>, bool);

impl linear::Model for Start {
    type Operation = Vec<Step>;
    type State = Vec<u32>;

    fn start(&self) -> Vec<u32> {
        self.0.clone()
    }

    fn step(&self, state: &Vec<u32>, steps: &Vec<Step>, answered: bool) -> Option<Vec<u32>> {
        let mut next = state.clone();
        for step in steps.iter().filter(|step| step.is_write || answered) {
            let stored = std::mem::replace(&mut next[step.key], step.value);
            if !step.is_write && stored != step.value && stored != ANY {
                return None;
            }
        }
        (answered || next != *state).then_some(next)
    }

    fn is_read(&self, steps: &Vec<Step>) -> bool {
        self.1 && steps.iter().all(|step| !step.is_write)
    }

    fn is_alike(&self, one: &Vec<Step>, other: &Vec<Step>) -> bool {
        one == other
    }

    fn deed(&self, _: &Vec<Step>) -> String {
        String::new()
    }
}
