//! One key: its visible value, and its uncompacted writes and tombstones.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::cell::{Action, Cell};
use super::table::{Key, Table};
use super::{Error, Kind};
use crate::HlcTimestamp;
use crate::application::fingerprint;
use crate::apps::Bytes;

/// Every kind except `Kind::None`.
const KINDS: [Kind; 3] = [Kind::String, Kind::Hash, Kind::Set];

/// Identifies one of a key's cells: its string value, a hash field or a set member.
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
    /// Returns the kind of key that this register belongs to.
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

/// The value of one key.
#[derive(Clone, Debug, Default)]
pub(super) struct Entry {
    /// The key's visible kind.
    pub(super) kind: Kind,
    /// Number of hash fields or set members that currently have a value.
    pub(super) count: usize,
    pub(super) text: Cell,
    /// The cells of the key's hash fields and set members.
    pub(super) rest: Table<Register, Cell>,
    /// The last SET or DEL, unless it is compacted. Older writes have no effect.
    pub(super) last_reset: Option<HlcTimestamp>,
    /// Summary of the uncompacted writes since the last SET or DEL.
    pub(super) later: Option<Box<WriteSummary>>,
}

/// A summary of the writes since a key was last set or deleted.
#[derive(Clone, Debug, Default)]
pub(super) struct WriteSummary {
    /// The timestamp of the newest summarized write.
    last: Option<HlcTimestamp>,
    /// The timestamp and cell kind of the earliest write, which may have been compacted since.
    first: Option<(HlcTimestamp, Kind)>,
    /// For each data type in [`KINDS`], whether any write was of that type.
    written: [bool; 3],
    /// The data type that the key had, or may have had, before the summarized writes.
    base: Kind,
    /// Whether any write is a removal.
    removals: bool,
    /// The compaction queue: one item per written cell, with the time of that cell's oldest write as of queuing.
    pub(super) cells: VecDeque<(u64, Register)>,
}

impl Entry {
    /// Returns whether the key has neither a value nor uncompacted writes.
    pub(super) fn is_vacant(&self) -> bool {
        self.kind == Kind::None && self.is_compacted() && self.rest.is_empty()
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

    /// Returns a cell's visible value.
    pub(super) fn seen(&self, register: &Register) -> Option<&Bytes> {
        self.cell(register)?.seen.as_ref()
    }

    pub(super) fn is_compacted(&self) -> bool {
        self.last_reset.is_none() && self.later.is_none()
    }

    /// Returns whether a SET or DEL supersedes a write with this timestamp.
    pub(super) fn is_void(&self, hlc: HlcTimestamp) -> bool {
        self.last_reset.is_some_and(|last_reset| hlc <= last_reset)
    }

    /// Returns the timestamp of the key's last uncompacted write.
    pub(super) fn last(&self) -> Option<HlcTimestamp> {
        self.later.as_ref().map_or(self.last_reset, |later| later.last)
    }

    pub(super) fn later_mut(&mut self) -> &mut WriteSummary {
        // Preallocate the queue for a single cell, since a counter never needs more.
        let later = || WriteSummary {
            base: self.kind,
            last: self.last_reset,
            cells: VecDeque::with_capacity(1),
            ..WriteSummary::default()
        };
        self.later.get_or_insert_with(|| Box::new(later()))
    }

    /// Returns the cells that have uncompacted writes.
    pub(super) fn written_cells(&self) -> impl Iterator<Item = (&Register, &Cell)> {
        let registers = self.later.iter().flat_map(|later| &later.cells);
        registers.filter_map(|(_, register)| Some((register, self.cell(register)?)))
    }

    /// Returns the registers of all fields and members.
    pub(super) fn registers(&self) -> impl Iterator<Item = &Register> {
        self.rest.iter().map(|(register, _)| register)
    }

    /// Sets the key to a string, or deletes it.
    pub(super) fn reset(&mut self, hlc: HlcTimestamp, value: Option<&Bytes>) {
        if self.last_reset.is_some_and(|last_reset| hlc < last_reset) {
            return;
        }
        if self.last().is_none_or(|last| last <= hlc) {
            self.kind = if value.is_some() { Kind::String } else { Kind::None };
            self.count = 0;
            self.rest = Table::default();
            self.text = Cell::compacted(value.cloned());
            (self.last_reset, self.later) = (Some(hlc), None);
            return;
        }
        self.text.prune(hlc);
        self.text.set_base(value.cloned());
        self.rest.retain(|cell| {
            cell.prune(hlc);
            !cell.is_vacant()
        });
        self.last_reset = Some(hlc);
        self.recount();
        self.replay();
    }

    /// Writes to a cell. An in-order write returns the same errors as in Redis. An out-of-order write is inserted in
    /// timestamp order, updates the visible state, and never returns an error.
    pub(super) fn write(
        &mut self,
        hlc: HlcTimestamp,
        register: &Register,
        action: Action,
        value: Option<&Bytes>,
    ) -> Result<(), Error> {
        if self.is_void(hlc) {
            return Ok(());
        }
        if self.last().is_none_or(|last| last <= hlc) {
            self.record(hlc, register, action, value);
            return self.apply(register, action, value);
        }
        let before = self.sole_kind();
        self.record(hlc, register, action, value);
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

    fn record(&mut self, hlc: HlcTimestamp, register: &Register, action: Action, value: Option<&Bytes>) {
        self.later_mut();
        let cell = self.cell_mut(register);
        let is_new = cell.tail.is_none();
        cell.record(hlc, action, value);
        let later = self.later_mut();
        if is_new {
            later.cells.push_back((hlc.time, register.clone()));
        }
        later.note(hlc, register, action);
    }

    /// Updates the visible state with a write that is newer than all others.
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

    /// Sets a cell's visible value.
    pub(super) fn show(&mut self, register: &Register, seen: Option<Bytes>) {
        let after = seen.is_some();
        let before = std::mem::replace(&mut self.cell_mut(register).seen, seen).is_some();
        self.counted(register, before, after);
    }

    pub(super) fn counted(&mut self, register: &Register, before: bool, after: bool) {
        let is_present = match register {
            Register::Text => after,
            _ => {
                self.count = self.count + usize::from(after) - usize::from(before);
                self.count > 0
            }
        };
        self.kind = if is_present { register.kind() } else { Kind::None };
    }

    /// Returns the key's data type if the write summary alone proves that no uncompacted write changes it. Writes of
    /// other types then have no effect, and the cells can be processed independently.
    pub(super) fn sole_kind(&self) -> Option<Kind> {
        let Some(later) = &self.later else {
            return Some(self.kind);
        };
        let mut written = KINDS.into_iter().zip(later.written).filter(|&(kind, is)| is || later.base == kind);
        if let (Some((kind, _)), None) = (written.next(), written.next()) {
            return Some(kind);
        }
        let begins = if later.base == Kind::None { later.first?.1 } else { later.base };
        // The kind cannot change: only DEL removes a string, and a collection without removals never becomes empty.
        (begins == Kind::String || !later.removals).then_some(begins)
    }

    /// Recomputes the visible state from the base values and the uncompacted writes.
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

    /// Clears the visible value of every cell that has uncompacted writes, and returns the registers of all cells.
    fn clear(&mut self) -> Vec<Register> {
        let registers: Vec<Register> = std::iter::once(Register::Text).chain(self.registers().cloned()).collect();
        for register in &registers {
            let cell = self.cell_mut(register);
            // Without uncompacted writes, the visible value is also the base value and must stay.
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

    /// Sets each cell's visible value to its base value, which precedes its uncompacted writes.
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

    /// Applies the writes that satisfy `which`, in timestamp order.
    fn run(&mut self, registers: &[Register], which: impl Fn(HlcTimestamp) -> bool) {
        let mut ops = Vec::new();
        for register in registers {
            let Some(tail) = self.cell(register).and_then(|cell| cell.tail.as_ref()) else { continue };
            for (hlc, action) in tail.ops.iter().filter(|(hlc, _)| which(*hlc)) {
                ops.push((hlc, register, action, tail.value_at(hlc).cloned()));
            }
        }
        // The sort is stable: one update's writes stay in the order of their cells, which are independent.
        ops.sort_by_key(|(hlc, ..)| *hlc);
        for (_, register, action, value) in ops {
            // A write that fails has no effect, just as when it was first applied.
            let _ = self.apply(register, action, value.as_ref());
        }
    }

    /// Replays and compacts all writes before `low_watermark`, and returns them by cell. Used if the key changes type.
    pub(super) fn compact_all(&mut self, low_watermark: u64) -> Vec<(Register, Vec<(HlcTimestamp, Action)>)> {
        let registers = self.clear();
        self.show_bases(&registers);
        self.run(&registers, |hlc| hlc.time < low_watermark);
        let mut compacted = Vec::new();
        for register in &registers {
            let cell = self.cell_mut(register);
            let old = cell.take_before(low_watermark, usize::MAX);
            if cell.tail.is_some() {
                cell.set_base(cell.seen.clone());
                cell.close();
            }
            compacted.push((register.clone(), old));
        }
        self.rest.retain(|cell| !cell.is_vacant());
        self.recount();
        self.replay();
        compacted
    }

    /// Recomputes the summary of the writes since the key was last set or deleted.
    pub(super) fn recount(&mut self) {
        if self.is_compacted() {
            return;
        }
        let mut later = WriteSummary { last: self.last_reset, ..WriteSummary::default() };
        let rest = self.rest.iter();
        for (register, cell) in std::iter::once((&Register::Text, &self.text)).chain(rest) {
            if cell.base().is_some() {
                later.base = register.kind();
            }
            let Some(tail) = &cell.tail else { continue };
            for (hlc, action) in tail.ops.iter() {
                later.note(hlc, register, action);
            }
            let oldest = tail.ops.oldest().map_or(0, |hlc| hlc.time);
            later.cells.push_back((oldest, register.clone()));
        }
        self.later = (!later.cells.is_empty()).then(|| Box::new(later));
    }
}

impl WriteSummary {
    fn note(&mut self, hlc: HlcTimestamp, register: &Register, action: Action) {
        let this = (hlc, register.kind());
        self.first = Some(self.first.map_or(this, |first| first.min(this)));
        for (kind, written) in KINDS.into_iter().zip(&mut self.written) {
            *written |= kind == register.kind();
        }
        self.last = self.last.max(Some(hlc));
        self.removals |= action == Action::Remove;
    }

    /// Records that the key had this data type before the summarized writes, as shown by a cell with a base value.
    pub(super) fn raise_base(&mut self, kind: Kind) {
        self.base = kind;
    }
}
