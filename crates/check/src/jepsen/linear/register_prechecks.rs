//! Necessary conditions for a register's linearizability that can be checked without a search.

use std::collections::BTreeMap;

use super::Entry;

/// A register and the operations that may have taken effect on it, in invocation order.
pub(super) struct Cell<'a> {
    pub(super) initial: &'a str,
    /// Each access as (operation, value read, value written). The value read is valid only if the operation succeeded.
    pub(super) accesses: Vec<(&'a Entry<'a>, Option<&'a str>, Option<&'a str>)>,
}

impl<'a> Cell<'a> {
    /// Returns (operation, value read, completion index) for each successful read.
    fn reads(&self) -> impl Iterator<Item = (&'a Entry<'a>, &'a str, usize)> {
        self.accesses.iter().filter_map(|&(entry, seen, _)| Some((entry, seen?, entry.operation.acknowledged()?)))
    }

    /// Finds a read that completed before any write of its value was invoked.
    pub(super) fn never_written(&self) -> Option<usize> {
        let mut first = BTreeMap::from([(self.initial, 0)]);
        for (entry, _, written) in &self.accesses {
            written.iter().for_each(|value| _ = first.entry(*value).or_insert(entry.operation.invoked));
        }
        let read = self.reads().find(|(_, value, end)| first.get(value).is_none_or(|start| start > end));
        read.map(|(entry, ..)| entry.index)
    }

    /// Finds a stale read. Returns `[other, read]`, where `other` wrote or read a different value after all possible
    /// sources of `read` had completed, and before `read` was invoked.
    pub(super) fn overwritten(&self) -> Option<[usize; 2]> {
        // For each value, its writes as (invocation index, latest completion index of this or any earlier write).
        let mut writes = BTreeMap::<&str, Vec<(usize, usize)>>::new();
        let mut ends = Vec::new();
        for &(entry, seen, written) in &self.accesses {
            let end = entry.operation.acknowledged();
            if let Some(writes) = written.map(|value| writes.entry(value).or_default()) {
                let before = writes.last().map_or(0, |(_, end)| *end);
                writes.push((entry.operation.invoked, end.unwrap_or(usize::MAX).max(before)));
            }
            ends.extend(end.zip(written.or(seen)).map(|(end, value)| (end, entry, value)));
        }
        // Sort by completion, and drop operations invoked before an earlier entry. A binary search by completion time
        // then finds the last-invoked operation that had completed by that time.
        ends.sort_by_key(|(end, ..)| *end);
        ends.dedup_by(|later, kept| later.1.operation.invoked < kept.1.operation.invoked);
        self.reads().find_map(|(read, seen, read_end)| {
            let (_, other, left) = *ends[..ends.partition_point(|(end, ..)| *end < read.operation.invoked)].last()?;
            let writes = writes.get(seen).map_or(&[][..], Vec::as_slice);
            let last = writes[..writes.partition_point(|(start, _)| *start < read_end)].last();
            (left != seen && last.is_none_or(|(_, end)| *end < other.operation.invoked))
                .then_some([other.index, read.index])
        })
    }

    /// Returns the result of the earliest read if neither `initial` nor a write explains it. That value is probably the
    /// register's actual initial value.
    pub(super) fn other_initial(&self) -> Option<&'a str> {
        let (read, value, end) = self.reads().min_by_key(|(.., end)| *end)?;
        let explains = |(entry, _, written): &(&Entry<'_>, _, Option<&str>)| {
            let is_earlier = entry.operation.acknowledged().is_some_and(|end| end < read.operation.invoked);
            written.is_some() && is_earlier || *written == Some(value) && entry.operation.invoked < end
        };
        (value != self.initial && !self.accesses.iter().any(explains)).then_some(value)
    }
}
