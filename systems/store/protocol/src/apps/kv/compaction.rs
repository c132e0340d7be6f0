//! Compaction: folds writes below the low watermark into their result, which also drops their tombstones.

use super::Kind;
use super::cell::Action;
use super::entry::{Entry, Register};
use super::part::bucket;
use crate::HlcTimestamp;

/// Compacts about `limit` writes below the low watermark, or more if the key changes its data type during those writes.
/// Records the changed parts and returns the number of writes compacted.
pub(super) fn compact(
    entry: &mut Entry,
    low_watermark: u64,
    limit: usize,
    changed: &mut impl FnMut(&Register, Option<u64>),
) -> usize {
    if entry.last_reset.take_if(|last_reset| last_reset.time < low_watermark).is_some() {
        // Do not mark a plain string as changed, or every string would be written to disk twice. The stale timestamp
        // left on disk is harmless, because every future update is newer.
        if entry.later.is_some() || entry.kind != Kind::String {
            changed(&Register::Text, None);
        }
    }
    if entry.sole_kind().is_some() {
        compact_cells(entry, low_watermark, limit, changed)
    } else {
        let all = entry.compact_all(low_watermark);
        all.iter().for_each(|(register, old)| note(register, old, changed));
        all.iter().map(|(_, old)| old.len()).sum()
    }
}

/// Compacts cell by cell, oldest write first. Does nothing unless `sole_kind` shows that the cells are independent.
fn compact_cells(
    entry: &mut Entry,
    low_watermark: u64,
    limit: usize,
    changed: &mut impl FnMut(&Register, Option<u64>),
) -> usize {
    let Some(kind) = entry.sole_kind() else { return 0 };
    let mut compacted = 0;
    while compacted < limit
        && let Some(later) = &mut entry.later
    {
        let Some((_, register)) = later.cells.pop_front_if(|(time, _)| *time < low_watermark) else { break };
        let cell = entry.cell_mut(&register);
        let old = if register.kind() == kind {
            cell.compact(low_watermark, limit - compacted)
        } else {
            // These writes had no effect, because the key held a different data type.
            let old = cell.take_before(low_watermark, limit - compacted);
            cell.close();
            old
        };
        let has_base = cell.base().is_some();
        let next = cell.tail.as_ref().and_then(|tail| tail.ops.oldest()).map(|hlc| hlc.time);
        if cell.is_vacant() {
            entry.rest.remove(&register);
        }
        let later = entry.later_mut();
        if has_base {
            later.raise_base(kind);
        }
        // Requeue a partly compacted cell at the front and others at the back, so a busy cell cannot starve the rest.
        match next {
            Some(time) if time < low_watermark => later.cells.push_front((time, register.clone())),
            Some(time) => later.cells.push_back((time, register.clone())),
            None => {}
        }
        compacted += old.len().max(1);
        note(&register, &old, changed);
    }
    entry.later.take_if(|later| later.cells.is_empty());
    compacted
}

fn note(register: &Register, writes: &[(HlcTimestamp, Action)], changed: &mut impl FnMut(&Register, Option<u64>)) {
    let mut last = None;
    for (hlc, _) in writes {
        let bucket = Some(bucket(*hlc));
        if last.is_none() {
            changed(register, None);
        }
        if last != bucket {
            changed(register, bucket);
        }
        last = bucket;
    }
}

/// Returns the time of the oldest uncompacted write.
pub(super) fn oldest(entry: &Entry) -> Option<u64> {
    let cells = entry.later.iter().filter_map(|later| later.cells.front().map(|(time, _)| *time));
    cells.chain(entry.last_reset.map(|last_reset| last_reset.time)).min()
}

/// Returns whether this action is valid for this type of cell.
pub(super) fn fits(register: &Register, action: Action) -> bool {
    match register {
        Register::Text => matches!(action, Action::Add(_)),
        Register::Field(_) => true,
        Register::Member(_) => !matches!(action, Action::Add(_)),
    }
}
