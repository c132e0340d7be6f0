//! A cell holds one value: a string, a hash field or a set member.

use serde::{Deserialize, Serialize};

use super::Error;
use super::ops::Ops;
use crate::apps::Bytes;
use crate::{HlcTimestamp, SessionId};

/// The effect of a write on a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Action {
    Put,
    Remove,
    /// Increments the value as an integer.
    Add(i64),
}

/// A value with its uncompacted writes, which are kept because an older write may still arrive.
#[derive(Clone, Debug, Default)]
pub(super) struct Cell {
    /// The visible value.
    pub(super) seen: Option<Bytes>,
    /// The uncompacted writes.
    pub(super) tail: Option<Box<Tail>>,
}

/// A cell's uncompacted writes, in HLC timestamp order.
#[derive(Clone, Debug, Default)]
pub(super) struct Tail {
    /// The cell's value before its uncompacted writes. Once `newest` is set, it only matters whether this is `Some`.
    pub(super) base: Option<Bytes>,
    /// The writes, without their values. An overwritten value never becomes visible again, but its write is kept
    /// because it determines the key's data type at that time.
    pub(super) ops: Ops,
    /// The timestamp of the newest put or removal, and the value if it was a put.
    newest: Option<(HlcTimestamp, Option<Bytes>)>,
    /// The number of increments after `newest`. `plus` and `minus` are the sums of the positive and the negative ones.
    adds: u64,
    plus: i128,
    minus: i128,
}

/// Returns the smallest HLC timestamp with this time.
pub(super) fn first_timestamp_at(time: u64) -> HlcTimestamp {
    HlcTimestamp { time, call: crate::CallId { session: SessionId(0), number: 0 } }
}

impl Cell {
    /// Creates a cell without uncompacted writes.
    pub(super) fn compacted(seen: Option<Bytes>) -> Self {
        Self { seen, tail: None }
    }

    /// Returns the value before all uncompacted writes.
    pub(super) fn base(&self) -> Option<&Bytes> {
        self.tail.as_ref().map_or(self.seen.as_ref(), |tail| tail.base.as_ref())
    }

    /// Sets the base value, to which the uncompacted writes apply.
    pub(super) fn set_base(&mut self, base: Option<Bytes>) {
        match &mut self.tail {
            Some(tail) => tail.base = base,
            None => self.seen = base,
        }
    }

    /// Returns whether the cell has neither a value nor uncompacted writes.
    pub(super) fn is_vacant(&self) -> bool {
        self.seen.is_none() && self.tail.is_none()
    }

    /// Updates the visible value with a write that is newer than all others.
    pub(super) fn apply(&mut self, action: Action, value: Option<&Bytes>) -> Result<(), Error> {
        self.seen = match action {
            Action::Put => Some(value.cloned().unwrap_or_default()),
            Action::Remove => None,
            Action::Add(by) => {
                let from = self.seen.as_ref().map_or(Some(0), |text| integer(text));
                let sum = from.ok_or(Error::NotAnInteger)?.checked_add(by).ok_or(Error::Overflow)?;
                Some(Bytes::from(sum))
            }
        };
        Ok(())
    }

    /// Inserts a write in timestamp order, without changing the visible value.
    pub(super) fn record(&mut self, hlc: HlcTimestamp, action: Action, value: Option<&Bytes>) {
        let base = &self.seen;
        let tail = self.tail.get_or_insert_with(|| Box::new(Tail { base: base.clone(), ..Tail::default() }));
        tail.record(hlc, action, value);
    }

    /// Folds the cell's writes into a value, assuming that none fails with a type error.
    pub(super) fn fold(&self) -> Option<Bytes> {
        self.tail.as_ref().map_or_else(|| self.seen.clone(), |tail| tail.fold())
    }

    /// Applies a SET or DEL at `upto`: drops the base value and all writes up to and including that timestamp.
    pub(super) fn prune(&mut self, upto: HlcTimestamp) {
        self.tail = self.tail.take().and_then(|mut tail| {
            tail.base = None;
            tail.ops.remove_upto(upto);
            tail.recount();
            (!tail.ops.is_empty()).then_some(tail)
        });
        self.seen = None;
    }

    /// Drops the writes in this time range and returns whether there were any.
    pub(super) fn drop_range(&mut self, from: u64, to: u64) -> bool {
        let Some(tail) = &mut self.tail else { return false };
        let stamps: Vec<HlcTimestamp> = tail.between(from, to).map(|(hlc, _)| hlc).collect();
        for &hlc in &stamps {
            tail.ops.remove(hlc);
        }
        tail.recount();
        if tail.ops.is_empty() {
            *self = Self::compacted(tail.base.take());
        }
        !stamps.is_empty()
    }

    /// Removes and returns up to `most` of the oldest writes before `low_watermark`. The caller must store their
    /// result with [`Cell::set_base`] and then call [`Cell::close`].
    pub(super) fn take_before(&mut self, low_watermark: u64, most: usize) -> Vec<(HlcTimestamp, Action)> {
        let mut old = Vec::new();
        let Some(tail) = &mut self.tail else { return old };
        while old.len() < most
            && let Some((hlc, action)) = tail.ops.pop_before(low_watermark)
        {
            tail.uncount(hlc, action);
            old.push((hlc, action));
        }
        old
    }

    /// Compacts and returns up to `most` writes before `low_watermark`. At the time of each of these writes, the key's
    /// data type must have matched this cell's.
    pub(super) fn compact(&mut self, low_watermark: u64, most: usize) -> Vec<(HlcTimestamp, Action)> {
        let old = self.take_before(low_watermark, most);
        let Some(tail) = &mut self.tail else { return old };
        let mut cell = Self::compacted(tail.base.take());
        for (hlc, action) in &old {
            // A write that fails has no effect, just as when it was first applied.
            let _ = cell.apply(*action, tail.value_at(*hlc));
        }
        tail.base = cell.seen;
        self.close();
        old
    }

    /// Cleans up after writes were removed: clears `newest` if that write is gone, and drops an empty tail.
    pub(super) fn close(&mut self) {
        let Some(tail) = &mut self.tail else { return };
        tail.newest.take_if(|(newest, _)| !tail.ops.contains(*newest));
        if tail.ops.is_empty() {
            self.tail = None;
        }
    }
}

impl Tail {
    /// Returns the writes with times in `from..to`.
    pub(super) fn between(&self, from: u64, to: u64) -> impl Iterator<Item = (HlcTimestamp, Action)> {
        self.ops.since(first_timestamp_at(from)).take_while(move |(hlc, _)| hlc.time < to)
    }

    /// Returns the value written at `hlc`, if that write is the newest put.
    pub(super) fn value_at(&self, hlc: HlcTimestamp) -> Option<&Bytes> {
        self.newest.as_ref().filter(|(newest, _)| *newest == hlc).and_then(|(_, value)| value.as_ref())
    }

    fn record(&mut self, hlc: HlcTimestamp, action: Action, value: Option<&Bytes>) {
        self.ops.insert(hlc, action);
        let is_newer = self.newest.as_ref().is_none_or(|(newest, _)| *newest <= hlc);
        match action {
            Action::Add(by) if is_newer => self.count(by),
            Action::Put | Action::Remove if is_newer => {
                let value = (action == Action::Put).then(|| value.cloned().unwrap_or_default());
                self.newest = Some((hlc, value));
                self.count_all();
            }
            _ => {}
        }
    }

    /// Recomputes `newest` and the increment totals if the newest put or removal has been dropped.
    fn recount(&mut self) {
        if let Some((newest, _)) = &self.newest
            && !self.ops.contains(*newest)
        {
            // Either all writes up to `newest` were removed, or the caller is about to record a write that replaces it.
            let rest = self.ops.iter().rev().find(|(_, action)| !matches!(action, Action::Add(_)));
            self.newest = rest.map(|(hlc, action)| (hlc, (action == Action::Put).then(Bytes::new)));
        }
        self.count_all();
    }

    fn count_all(&mut self) {
        (self.adds, self.plus, self.minus) = (0, 0, 0);
        let from = self.newest.as_ref().map_or(first_timestamp_at(0), |(newest, _)| *newest);
        let adds = self.ops.since(from).filter_map(|(_, action)| match action {
            Action::Add(by) => Some(by),
            _ => None,
        });
        for by in adds.collect::<Vec<_>>() {
            self.count(by);
        }
    }

    fn count(&mut self, by: i64) {
        self.adds += 1;
        self.plus += i128::from(by.max(0));
        self.minus -= i128::from(by.min(0));
    }

    fn uncount(&mut self, hlc: HlcTimestamp, action: Action) {
        let counts = self.newest.as_ref().is_none_or(|(newest, _)| *newest < hlc);
        if let (Action::Add(by), true) = (action, counts) {
            self.adds -= 1;
            self.plus -= i128::from(by.max(0));
            self.minus += i128::from(by.min(0));
        }
    }

    fn fold(&self) -> Option<Bytes> {
        let start = self.newest.as_ref().map_or(self.base.as_ref(), |(_, value)| value.as_ref());
        if self.adds == 0 {
            return start.cloned();
        }
        let Some(from) = start.map_or(Some(0), |text| integer(text)) else { return start.cloned() };
        let (least, most) = (i128::from(from) - self.minus, i128::from(from) + self.plus);
        // The increments cannot overflow in any order, so their sum gives the result.
        if i64::try_from(least).is_ok() && i64::try_from(most).is_ok() {
            return i64::try_from(most - self.minus).ok().map(Bytes::from);
        }
        let after = self.newest.as_ref().map_or(first_timestamp_at(0), |(newest, _)| *newest);
        let mut cell = Cell::compacted(start.cloned());
        for (_, action) in self.ops.since(after).filter(|(_, action)| matches!(action, Action::Add(_))) {
            // An increment that overflows has no effect.
            let _ = cell.apply(action, None);
        }
        cell.seen
    }
}

/// Parses an integer. Like Redis, it accepts only the canonical decimal form.
pub(super) fn integer(digits: &[u8]) -> Option<i64> {
    let unsigned = digits.strip_prefix(b"-").unwrap_or(digits);
    let plain = match unsigned {
        [b'0'] => digits.len() == 1,
        [b'1'..=b'9', rest @ ..] => rest.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    if plain { std::str::from_utf8(digits).ok()?.parse().ok() } else { None }
}
