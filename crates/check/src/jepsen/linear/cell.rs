//! Necessary conditions for the linearizability of one register, which need no search.

use std::collections::BTreeMap;

use super::Entry;

/// A register, with the operations that may have taken effect on it in the order of their invocations.
pub(super) struct Cell<'a> {
    pub(super) initial: &'a str,
    /// Each operation, the value that it saw if it succeeded, and the value that it left.
    pub(super) accesses: Vec<(&'a Entry<'a>, Option<&'a str>, Option<&'a str>)>,
}

impl<'a> Cell<'a> {
    /// Returns each successful operation that saw a value, with that value and its completion.
    fn reads(&self) -> impl Iterator<Item = (&'a Entry<'a>, &'a str, usize)> {
        self.accesses.iter().filter_map(|&(entry, seen, _)| Some((entry, seen?, entry.operation.acknowledged()?)))
    }

    /// Returns an operation that saw a value before any write of it began.
    pub(super) fn never_written(&self) -> Option<usize> {
        let mut first = BTreeMap::from([(self.initial, 0)]);
        for (entry, _, written) in &self.accesses {
            written.iter().for_each(|value| _ = first.entry(*value).or_insert(entry.operation.invoked));
        }
        let read = self.reads().find(|(_, value, end)| first.get(value).is_none_or(|start| start > end));
        read.map(|(entry, ..)| entry.index)
    }

    /// Finds a stale read: an operation that left a different value after all writes of some value, and a later
    /// operation that still observed that value.
    pub(super) fn overwritten(&self) -> Option<[usize; 2]> {
        // For each value: the invocation of each write, and the last completion up to that write.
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
        // Keep only running maxima, so that a binary search by time finds the completed operation that began last.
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

    /// Returns a candidate initial value: one observed before any write of it began and before any other write
    /// succeeded.
    pub(super) fn other_initial(&self) -> Option<&'a str> {
        let (read, value, end) = self.reads().min_by_key(|(.., end)| *end)?;
        let explains = |(entry, _, written): &(&Entry<'_>, _, Option<&str>)| {
            let is_earlier = entry.operation.acknowledged().is_some_and(|end| end < read.operation.invoked);
            written.is_some() && is_earlier || *written == Some(value) && entry.operation.invoked < end
        };
        (value != self.initial && !self.accesses.iter().any(explains)).then_some(value)
    }
}
