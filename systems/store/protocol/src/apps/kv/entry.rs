//! One key: its visible value, and its uncompacted writes and tombstones.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::cell::{Action, Cell};
use super::table::{Key, Table};
use super::{Error, Kind};
use crate::HlcTimestamp;
use crate::application::fingerprint;
use crate::apps::Bytes;

/// The kinds of keys that are there.
const KINDS: [Kind; 3] = [Kind::String, Kind::Hash, Kind::Set];

/// Which of a key's cells.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Register {
    /// The string.
    Text,
    /// A field of the hash.
    Field(Bytes),
    /// A member of the set.
    Member(Bytes),
}

impl Register {
    /// The kind of a key that has such a cell.
    pub(super) fn kind(&self) -> Kind {
        match self {
            Self::Text => Kind::String,
            Self::Field(_) => Kind::Hash,
            Self::Member(_) => Kind::Set,
        }
    }
}

impl Key for Register {
    fn tag(&self) -> u32 {
        match self {
            Self::Text => 0,
            Self::Field(name) | Self::Member(name) => fingerprint(name) as u32,
        }
    }
}

/// One key.
#[derive(Clone, Debug, Default)]
pub(super) struct Entry {
    /// What is seen: of what kind the key is,
    pub(super) kind: Kind,
    /// and how many fields or members it has.
    pub(super) count: usize,
    pub(super) text: Cell,
    /// Fields and members.
    pub(super) rest: Table<Register, Cell>,
    /// When it was last set or deleted, if that is not settled: what is older counts no more.
    pub(super) born: Option<HlcTimestamp>,
    /// About later writes that are not settled.
    pub(super) later: Option<Box<Later>>,
}

/// What is known of the writes after a key was last set or deleted.
#[derive(Clone, Debug, Default)]
pub(super) struct Later {
    /// The greatest stamp of one.
    last: Option<HlcTimestamp>,
    /// The least, which may be settled by now, and to what kind of cell it was.
    first: Option<(HlcTimestamp, Kind)>,
    /// To which of [`KINDS`] of cells there were any.
    written: [bool; 3],
    /// Of what kind the key was, or may have been, before all of them.
    base: Kind,
    /// Does any of them remove something?
    removals: bool,
    /// The cells that were written, each once, with the time of the oldest write in it that was known then.
    pub(super) cells: VecDeque<(u64, Register)>,
}

impl Entry {
    /// Is there nothing to know of this key?
    pub(super) fn is_vacant(&self) -> bool {
        self.kind == Kind::None && self.is_settled() && self.rest.is_empty()
    }

    pub(super) fn cell(&self, register: &Register) -> Option<&Cell> {
        match register {
            Register::Text => Some(&self.text),
            register => self.rest.get(register),
        }
    }

    pub(super) fn cell_mut(&mut self, register: &Register) -> &mut Cell {
        match register {
            Register::Text => &mut self.text,
            register => self.rest.or_default(register),
        }
    }

    /// What is seen in a cell.
    pub(super) fn seen(&self, register: &Register) -> Option<&Bytes> {
        self.cell(register)?.seen.as_ref()
    }

    /// Are all of its writes settled?
    pub(super) fn is_settled(&self) -> bool {
        self.born.is_none() && self.later.is_none()
    }

    /// Was the key set or deleted since a write with this stamp?
    pub(super) fn is_void(&self, stamp: HlcTimestamp) -> bool {
        self.born.is_some_and(|born| stamp <= born)
    }

    /// The timestamp of its last uncompacted write.
    pub(super) fn last(&self) -> Option<HlcTimestamp> {
        self.later.as_ref().map_or(self.born, |later| later.last)
    }

    pub(super) fn later_mut(&mut self) -> &mut Later {
        // A counter has one cell.
        let later =
            || Later { base: self.kind, last: self.born, cells: VecDeque::with_capacity(1), ..Later::default() };
        self.later.get_or_insert_with(|| Box::new(later()))
    }

    /// The cells that have uncompacted writes.
    pub(super) fn written_cells(&self) -> impl Iterator<Item = (&Register, &Cell)> {
        let registers = self.later.iter().flat_map(|later| &later.cells);
        registers.filter_map(|(_, register)| Some((register, self.cell(register)?)))
    }

    /// The registers of all cells but the string's.
    pub(super) fn registers(&self) -> impl Iterator<Item = &Register> {
        self.rest.iter().map(|(register, _)| register)
    }

    /// Sets the key to a string, or deletes it.
    pub(super) fn reset(&mut self, stamp: HlcTimestamp, value: Option<&Bytes>) {
        if self.born.is_some_and(|born| stamp < born) {
            return;
        }
        if self.last().is_none_or(|last| last <= stamp) {
            self.kind = if value.is_some() { Kind::String } else { Kind::None };
            self.count = 0;
            self.rest = Table::default();
            self.text = Cell::settled(value.cloned());
            (self.born, self.later) = (Some(stamp), None);
            return;
        }
        self.text.prune(stamp);
        self.text.set_base(value.cloned());
        self.rest.retain(|cell| {
            cell.prune(stamp);
            !cell.is_vacant()
        });
        self.born = Some(stamp);
        self.recount();
        self.replay();
    }

    /// Writes to a cell. What comes after all that is known is refused as Redis would; what comes in between
    /// finds its place, and then the seen state tells what it came to.
    pub(super) fn write(
        &mut self,
        stamp: HlcTimestamp,
        register: &Register,
        action: Action,
        value: Option<&Bytes>,
    ) -> Result<(), Error> {
        if self.is_void(stamp) {
            return Ok(());
        }
        if self.last().is_none_or(|last| last <= stamp) {
            self.record(stamp, register, action, value);
            return self.apply(register, action, value);
        }
        let before = self.sole_kind();
        self.record(stamp, register, action, value);
        match (before, self.sole_kind()) {
            (Some(before), Some(kind)) if before == kind => {
                if register.kind() == kind {
                    let seen = self.cell_mut(register).fold();
                    self.show(register, seen);
                }
            }
            _ => self.replay(),
        }
        Ok(())
    }

    /// Keeps a write in its place.
    fn record(&mut self, stamp: HlcTimestamp, register: &Register, action: Action, value: Option<&Bytes>) {
        self.later_mut();
        let cell = self.cell_mut(register);
        let is_new = cell.tail.is_none();
        cell.record(stamp, action, value);
        let later = self.later_mut();
        if is_new {
            later.cells.push_back((stamp.time, register.clone()));
        }
        later.note(stamp, register, action);
    }

    /// Does a write to what is seen, as one that comes after all others.
    fn apply(&mut self, register: &Register, action: Action, value: Option<&Bytes>) -> Result<(), Error> {
        if self.kind != Kind::None && self.kind != register.kind() {
            return Err(Error::WrongType);
        }
        let cell = self.cell_mut(register);
        let before = cell.seen.is_some();
        let result = cell.apply(action, value).map_err(|error| match (error, register) {
            (Error::NotAnInteger, Register::Field(_)) => Error::FieldNotAnInteger,
            (error, _) => error,
        });
        let after = cell.seen.is_some();
        self.counted(register, before, after);
        result
    }

    /// Shows this in a cell.
    pub(super) fn show(&mut self, register: &Register, seen: Option<Bytes>) {
        let after = seen.is_some();
        let before = std::mem::replace(&mut self.cell_mut(register).seen, seen).is_some();
        self.counted(register, before, after);
    }

    pub(super) fn counted(&mut self, register: &Register, before: bool, after: bool) {
        let is_there = match register {
            Register::Text => after,
            _ => {
                self.count = self.count + usize::from(after) - usize::from(before);
                self.count > 0
            }
        };
        self.kind = if is_there { register.kind() } else { Kind::None };
    }

    /// The one kind of which the key is whenever there is one, if that can be told without looking at its
    /// writes in order. Then writes to other kinds of cells are void, and cells do not concern each other.
    pub(super) fn sole_kind(&self) -> Option<Kind> {
        let Some(later) = &self.later else {
            return Some(self.kind);
        };
        let mut written = KINDS.into_iter().zip(later.written).filter(|&(kind, is)| is || later.base == kind);
        if let (Some((kind, _)), None) = (written.next(), written.next()) {
            return Some(kind);
        }
        let begins = if later.base == Kind::None { later.first?.1 } else { later.base };
        // Only deletion ends a string, and what is never removed from stays.
        (begins == Kind::String || !later.removals).then_some(begins)
    }

    /// Makes what is seen anew from what was before all writes that are not settled, and those.
    pub(super) fn replay(&mut self) {
        let registers = self.clear();
        if let Some(kind) = self.sole_kind() {
            for register in registers.iter().filter(|register| register.kind() == kind) {
                let seen = self.cell_mut(register).fold();
                if seen.is_some() {
                    self.show(register, seen);
                }
            }
        } else {
            self.show_bases(&registers);
            self.run(&registers, |_| true);
        }
    }

    /// Shows nothing; returns all registers.
    fn clear(&mut self) -> Vec<Register> {
        let registers: Vec<Register> = std::iter::once(Register::Text).chain(self.registers().cloned()).collect();
        for register in &registers {
            let cell = self.cell_mut(register);
            // Of a cell that was never written after, what is seen is what it begins with.
            if cell.tail.is_some() {
                cell.seen = None;
            }
        }
        (self.kind, self.count) = (Kind::None, 0);
        for register in &registers {
            if self.cell(register).is_some_and(|cell| cell.seen.is_some()) {
                self.counted(register, false, true);
            }
        }
        registers
    }

    /// Shows what was before all writes.
    fn show_bases(&mut self, registers: &[Register]) {
        for register in registers {
            let cell = self.cell_mut(register);
            if cell.tail.is_some()
                && let Some(base) = cell.base().cloned()
            {
                self.show(register, Some(base));
            }
        }
    }

    /// Does the writes of which `which` is true, in order of their stamps.
    fn run(&mut self, registers: &[Register], which: impl Fn(HlcTimestamp) -> bool) {
        let mut ops = Vec::new();
        for register in registers {
            let Some(tail) = self.cell(register).and_then(|cell| cell.tail.as_ref()) else { continue };
            for (stamp, action) in tail.ops.iter().filter(|(stamp, _)| which(*stamp)) {
                ops.push((stamp, register, action, tail.value_at(stamp).cloned()));
            }
        }
        // Stable: writes of one update stay in the order of their cells, which do not concern each other.
        ops.sort_by_key(|(stamp, ..)| *stamp);
        for (_, register, action, value) in ops {
            // What is refused changes nothing, then as now.
            let _ = self.apply(register, action, value.as_ref());
        }
    }

    /// Compacts all writes before `floor` of a key whose kind changes among them, and returns those of each cell.
    pub(super) fn compact_all(&mut self, floor: u64) -> Vec<(Register, Vec<(HlcTimestamp, Action)>)> {
        let registers = self.clear();
        self.show_bases(&registers);
        self.run(&registers, |stamp| stamp.time < floor);
        let mut settled = Vec::new();
        for register in &registers {
            let cell = self.cell_mut(register);
            let old = cell.take_before(floor, usize::MAX);
            if cell.tail.is_some() {
                cell.set_base(cell.seen.clone());
                cell.close();
            }
            settled.push((register.clone(), old));
        }
        self.rest.retain(|cell| !cell.is_vacant());
        self.recount();
        self.replay();
        settled
    }

    /// Finds out again what is known of the writes after the key was last set or deleted.
    pub(super) fn recount(&mut self) {
        if self.is_settled() {
            return;
        }
        let mut later = Later { last: self.born, ..Later::default() };
        let rest = self.rest.iter();
        for (register, cell) in std::iter::once((&Register::Text, &self.text)).chain(rest) {
            if cell.base().is_some() {
                later.base = register.kind();
            }
            let Some(tail) = &cell.tail else { continue };
            for (stamp, action) in tail.ops.iter() {
                later.note(stamp, register, action);
            }
            let oldest = tail.ops.oldest().map_or(0, |stamp| stamp.time);
            later.cells.push_back((oldest, register.clone()));
        }
        self.later = (!later.cells.is_empty()).then(|| Box::new(later));
    }
}

impl Later {
    fn note(&mut self, stamp: HlcTimestamp, register: &Register, action: Action) {
        let this = (stamp, register.kind());
        self.first = Some(self.first.map_or(this, |first| first.min(this)));
        for (kind, written) in KINDS.into_iter().zip(&mut self.written) {
            *written |= kind == register.kind();
        }
        self.last = self.last.max(Some(stamp));
        self.removals |= action == Action::Remove;
    }

    /// Takes a base of this kind into account.
    pub(super) fn raise_base(&mut self, kind: Kind) {
        self.base = kind;
    }
}
