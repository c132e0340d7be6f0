//! The division of the key-value state into parts, which are the units of disk writes and snapshots.
//!
//! A key has one part for its string and last SET or DEL, one per field or member, and one per time bucket of each
//! cell's writes. Bucketing keeps parts small and cheap to rewrite, even for a counter that is incremented a million
//! times before compaction. Deadline writes are bucketed the same way.

use serde::{Deserialize, Serialize};

use super::cell::{Action, first_timestamp_at};
use super::compaction::fits;
use super::entry::{Entry, Register};
use super::key_state::KeyState;
use super::{HashedKey, Kind};
use crate::apps::{Bytes, decode_part};
use crate::{HlcTimestamp, PartError};

/// A time bucket spans 2²⁶ ns, or 67 ms. At 300,000 writes per second, a bucket holds about 500 kB.
const SPAN_BITS: u32 = 26;

/// Returns the time bucket of a write.
pub(super) fn bucket(hlc: HlcTimestamp) -> u64 {
    hlc.time >> SPAN_BITS
}

/// The decoded key of one part of the state.
#[derive(Clone, Debug)]
pub(super) struct PartKey {
    pub(super) hashed_key: HashedKey,
    /// The cell, or `None` for the key's deadline, which sorts after all cells.
    pub(super) register: Option<Register>,
    /// The time bucket whose writes the part holds, or `None` for the cell's base (compacted) value.
    pub(super) bucket: Option<u64>,
}

/// The first part of a key's stored state: the timestamp of its last SET or DEL, and its compacted string value.
#[derive(Serialize, Deserialize)]
struct Head {
    #[serde(rename = "born")]
    last_reset: Option<HlcTimestamp>,
    text: Option<Bytes>,
}

/// An uncompacted write, with the written value if that is still needed.
type Write = (HlcTimestamp, Action, Option<Bytes>);

/// Encodes a part's name so that the bytes sort by key, then register, then bucket.
pub(super) fn encode(hashed_key: &HashedKey, register: Option<&Register>, bucket: Option<u64>) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(hashed_key.key.len() + 32);
    bytes.extend(hashed_key.hash.to_be_bytes());
    escape(&hashed_key.key, &mut bytes);
    match register {
        Some(Register::Text) => bytes.push(0),
        Some(Register::Field(name)) => {
            bytes.push(1);
            escape(name, &mut bytes);
        }
        Some(Register::Member(name)) => {
            bytes.push(2);
            escape(name, &mut bytes);
        }
        None => bytes.push(3),
    }
    bytes.push(u8::from(bucket.is_some()));
    bytes.extend(bucket.iter().flat_map(|bucket| bucket.to_be_bytes()));
    bytes
}

/// Encodes a zero byte as `0 1` and the terminator as `0 0`, so that a prefix sorts before any longer name.
fn escape(name: &[u8], bytes: &mut Vec<u8>) {
    for &byte in name {
        bytes.push(byte);
        if byte == 0 {
            bytes.push(1);
        }
    }
    bytes.extend([0, 0]);
}

fn unescape(bytes: &mut &[u8]) -> Option<Bytes> {
    let plain = bytes.iter().position(|&byte| byte == 0)?;
    let name = Bytes::from(&bytes[..plain]);
    *bytes = &bytes[plain..];
    if let Some(rest) = bytes.strip_prefix(&[0, 0]) {
        *bytes = rest;
        return Some(name);
    }
    let mut name = name.to_vec();
    loop {
        let (&byte, rest) = bytes.split_first()?;
        *bytes = rest;
        if byte == 0 {
            let (&kind, rest) = bytes.split_first()?;
            *bytes = rest;
            match kind {
                0 => return Some(name.into()),
                1 => {}
                _ => return None,
            }
        }
        name.push(byte);
    }
}

impl PartKey {
    /// Decodes a part's name. Returns `None` if it is invalid.
    pub(super) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let bytes = &mut bytes;
        let hash = u64::from_be_bytes(take(bytes)?);
        let key = unescape(bytes)?;
        let register = match take::<1>(bytes)? {
            [0] => Some(Register::Text),
            [1] => Some(Register::Field(unescape(bytes)?)),
            [2] => Some(Register::Member(unescape(bytes)?)),
            [3] => None,
            _ => return None,
        };
        let bucket = match take::<1>(bytes)? {
            [0] => None,
            [1] => Some(u64::from_be_bytes(take(bytes)?)).filter(|bucket| *bucket <= u64::MAX >> SPAN_BITS),
            _ => return None,
        };
        let hashed_key = HashedKey::of(key);
        let is_consistent = bytes.is_empty() && hashed_key.hash == hash;
        is_consistent.then_some(Self { hashed_key, register, bucket })
    }
}

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = bytes.split_first_chunk::<N>()?;
    *bytes = rest;
    Some(*first)
}

/// Returns the start of a bucket and of the next one, in nanoseconds.
fn span(bucket: u64) -> (u64, u64) {
    let begin = bucket << SPAN_BITS;
    (begin, begin.saturating_add(1 << SPAN_BITS))
}

type DeadlineWrite = (HlcTimestamp, Option<u64>);

impl KeyState {
    pub(super) fn part(&self, register: Option<&Register>, bucket: Option<u64>) -> Option<Vec<u8>> {
        match register {
            Some(register) => self.entry.part(register, bucket),
            None => postcard::to_vec(&Some(self.deadline_writes(bucket?)).filter(|it| !it.is_empty())?).ok(),
        }
    }

    fn deadline_writes(&self, bucket: u64) -> Vec<DeadlineWrite> {
        let (from, to) = span(bucket);
        let writes = self.expiry.iter().flat_map(|expiry| expiry.writes.since(first_timestamp_at(from)));
        writes.take_while(|(hlc, _)| hlc.time < to).collect()
    }

    /// Returns the part that follows `after`, or the first part if `after` is `None`.
    pub(super) fn next_part(
        &self,
        after: Option<(Option<&Register>, Option<u64>)>,
    ) -> Option<(Option<Register>, Option<u64>)> {
        let (of_value, from) = match after {
            None => (self.entry.next_part(None), 0),
            Some((Some(register), bucket)) => (self.entry.next_part(Some((register, bucket))), 0),
            Some((None, bucket)) => (None, bucket.map_or(0, |bucket| span(bucket).1)),
        };
        of_value.map(|(register, bucket)| (Some(register), bucket)).or_else(|| {
            let (next, _) =
                self.expiry.as_ref()?.writes.since(first_timestamp_at(from)).find(|(next, _)| next.time < u64::MAX)?;
            Some((None, Some(bucket(next))))
        })
    }

    pub(super) fn restore(
        &mut self,
        register: Option<&Register>,
        bucket: Option<u64>,
        value: &[u8],
    ) -> Result<(), PartError> {
        let result = match (register, bucket) {
            (Some(register), _) => self.entry.restore(register, bucket, value),
            (None, Some(bucket)) => self.restore_deadline(bucket, value),
            (None, None) => Err(PartError { why: "unknown part name".into() }),
        };
        self.rebuild();
        result
    }

    fn restore_deadline(&mut self, bucket: u64, value: &[u8]) -> Result<(), PartError> {
        let writes: Vec<DeadlineWrite> = decode_part(value)?;
        let (from, to) = span(bucket);
        let is_valid = |&(hlc, deadline): &DeadlineWrite| {
            (from..to).contains(&hlc.time) && !super::expiry::has_passed(deadline, hlc.time)
        };
        if !writes.iter().all(is_valid) {
            return Err(PartError { why: "a deadline that belongs to another time bucket".into() });
        }
        let old = self.deadline_writes(bucket);
        let expiry = self.expiry.get_or_insert_default();
        old.into_iter().for_each(|(hlc, _)| expiry.writes.remove(hlc));
        writes.into_iter().for_each(|(hlc, deadline)| expiry.writes.insert(hlc, deadline));
        Ok(())
    }
}

impl Entry {
    /// Encodes one part of this key.
    fn part(&self, register: &Register, bucket: Option<u64>) -> Option<Vec<u8>> {
        let cell = self.cell(register)?;
        let bytes = match (bucket, register) {
            (None, Register::Text) => {
                let head = Head { last_reset: self.last_reset, text: cell.base().cloned() };
                if head.last_reset.is_none() && head.text.is_none() {
                    return None;
                }
                postcard::to_vec(&head)
            }
            (None, _) => postcard::to_vec(cell.base()?),
            (Some(bucket), _) => {
                let tail = cell.tail.as_ref()?;
                let (from, to) = span(bucket);
                let writes = tail.between(from, to);
                let writes: Vec<Write> =
                    writes.map(|(hlc, action)| (hlc, action, tail.value_at(hlc).cloned())).collect();
                if writes.is_empty() {
                    return None;
                }
                postcard::to_vec(&writes)
            }
        };
        // Encoding these types cannot fail.
        bytes.ok()
    }

    /// Returns the part that follows `after`, or the first part if `after` is `None`.
    fn next_part(&self, after: Option<(&Register, Option<u64>)>) -> Option<(Register, Option<u64>)> {
        let first = after.map_or(&Register::Text, |(register, _)| register);
        let text = (*first == Register::Text).then_some((&Register::Text, &self.text));
        let rest = self.rest.range(first.clone()..);
        text.into_iter().chain(rest).find_map(|(register, cell)| {
            let after = after.filter(|(after, _)| *after == register).map(|(_, bucket)| bucket);
            let has_base = cell.base().is_some() || (*register == Register::Text && self.last_reset.is_some());
            if after.is_none() && has_base {
                return Some((register.clone(), None));
            }
            let from = after.flatten().map_or(0, |bucket| span(bucket).1);
            let (next, _) = cell.tail.as_ref()?.ops.since(first_timestamp_at(from)).next()?;
            Some((register.clone(), Some(bucket(next))))
        })
    }

    fn restore(&mut self, register: &Register, bucket: Option<u64>, value: &[u8]) -> Result<(), PartError> {
        match bucket {
            None if *register == Register::Text => self.restore_head(value),
            None => self.restore_base(register, value),
            Some(bucket) => self.restore_tail(register, bucket, value),
        }
    }

    fn restore_head(&mut self, value: &[u8]) -> Result<(), PartError> {
        let head: Head = decode_part(value)?;
        if head.text.is_some() {
            self.refuse_other_bases(Kind::String)?;
        }
        let cells = std::iter::once(&self.text).chain(self.rest.iter().map(|(_, cell)| cell));
        let oldest = cells.filter_map(|cell| cell.tail.as_ref()?.ops.oldest()).min();
        if oldest.is_some_and(|oldest| Some(oldest) <= head.last_reset) {
            return Err(PartError { why: "a key that was created after writes to it".into() });
        }
        self.text.set_base(head.text);
        self.last_reset = head.last_reset;
        self.recount();
        self.replay();
        Ok(())
    }

    fn restore_base(&mut self, register: &Register, value: &[u8]) -> Result<(), PartError> {
        let value: Bytes = decode_part(value)?;
        let kind = register.kind();
        if self.kind != kind || self.sole_kind() != Some(kind) {
            self.refuse_other_bases(kind)?;
        }
        if let Some(later) = &mut self.later {
            later.raise_base(kind);
        }
        let cell = self.cell_mut(register);
        let (before, is_compacted) = (cell.seen.is_some(), cell.tail.is_none());
        cell.set_base(Some(value));
        let is_sole = self.sole_kind().is_some_and(|sole| sole == kind || sole == Kind::None);
        if is_compacted && is_sole && (self.kind == kind || self.kind == Kind::None) {
            self.counted(register, before, true);
        } else {
            self.recount();
            self.replay();
        }
        Ok(())
    }

    fn restore_tail(&mut self, register: &Register, bucket: u64, value: &[u8]) -> Result<(), PartError> {
        let writes: Vec<Write> = decode_part(value)?;
        let in_order = writes.windows(2).all(|pair| pair[0].0 < pair[1].0);
        let here = |hlc: HlcTimestamp| hlc.time >> SPAN_BITS == bucket && hlc.time < u64::MAX;
        if !in_order || !writes.iter().all(|(hlc, action, _)| here(*hlc) && fits(register, *action)) {
            return Err(PartError { why: "writes that are unsorted, or belong to another cell or time bucket".into() });
        }
        let (from, to) = span(bucket);
        if self.cell_mut(register).drop_range(from, to) {
            self.recount();
            self.replay();
        }
        for (hlc, action, value) in writes {
            // Ignore errors: a write that failed when it was first executed also fails when it is restored.
            let _ = self.write(hlc, register, action, value.as_ref());
        }
        if self.cell(register).is_some_and(super::cell::Cell::is_vacant) {
            self.rest.remove(register);
        }
        Ok(())
    }

    /// Returns an error if a cell of a data type other than `kind` has a base (compacted) value.
    fn refuse_other_bases(&self, kind: Kind) -> Result<(), PartError> {
        let rest = self.rest.iter();
        let mut all = std::iter::once((&Register::Text, &self.text)).chain(rest);
        if all.any(|(register, cell)| register.kind() != kind && cell.base().is_some()) {
            return Err(PartError { why: "a key with two types".into() });
        }
        Ok(())
    }
}
