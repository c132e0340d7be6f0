//! Convergent key expiry.
//!
//! A deadline that passes acts as a deletion at that time. Unlike `DEL` it can be revoked: an older `PERSIST`, or an
//! older removal that empties the key, may still arrive. The key's [`Entry`] therefore keeps all writes until the low
//! watermark has passed the deadline, and readers use a copy that omits the expired writes.
//!
//! Whether a deadline applies depends on the key's lifetimes. In-order writes, and late writes that cannot change a
//! lifetime, take logarithmic time. Any other late write replays the key's uncompacted writes.

use std::collections::BTreeSet;
use std::ops::Range;

use smallvec::SmallVec;

use super::Kind;
use super::cell::{Action, first_timestamp_at};
use super::entry::{Entry, Register};
use super::ops::Ops;
use crate::HlcTimestamp;

/// One millisecond in nanoseconds. Timestamps are in nanoseconds, and deadlines in milliseconds.
pub(super) const MILLISECOND: u64 = 1_000_000;

/// Sentinel for the end of an open-ended lifetime.
const OPEN: u64 = u64::MAX;

/// Converts a deadline from milliseconds to nanoseconds.
pub(super) fn nanos(deadline: u64) -> u64 {
    deadline.saturating_mul(MILLISECOND)
}

/// Whether there is a deadline and it has passed.
pub(super) fn has_passed(deadline: Option<u64>, now: u64) -> bool {
    deadline.is_some_and(|deadline| nanos(deadline) <= now)
}

/// One key's deadline writes, and their effect on its [`Entry`].
#[derive(Clone, Debug, Default)]
pub(super) struct Expiry {
    /// The deadline writes since the last SET or DEL; `None` is `PERSIST`. All other fields are derived from these.
    pub(super) writes: Ops<Option<u64>>,
    /// The expiry deadline in effect after the key's last write.
    pub(super) deadline: Option<u64>,
    /// The latest deadline that had already passed when the key was next written, and a copy of the entry without the
    /// writes that expired at that deadline.
    expired: Option<(u64, Box<Entry>)>,
    /// The time intervals during which the key existed. Intervals that ended in a removal, not an expiry, are omitted.
    lifetimes: SmallVec<Range<u64>, 1>,
}

/// The result of replaying a key's writes.
#[derive(Default)]
pub(super) struct Replayed {
    /// The last deadline at which the key expired during the replay.
    pub(super) expired: Option<u64>,
    /// The deadline in effect after the last replayed write.
    pub(super) deadline: Option<u64>,
    lifetimes: SmallVec<Range<u64>, 1>,
}

impl Expiry {
    /// Returns the entry as readers see it, without expired writes.
    pub(super) fn visible<'a>(&'a self, entry: &'a Entry) -> &'a Entry {
        self.expired.as_ref().map_or(entry, |(_, rest)| rest)
    }

    /// Returns whether there is nothing left to compact: one deadline write remains, and it is in effect.
    pub(super) fn is_compact(&self) -> bool {
        self.expired.is_none() && self.deadline.is_some() && self.writes.iter().nth(1).is_none()
    }

    /// Applies a write to the key's value, not its deadline. Set `may_remove` if the write can leave the key empty.
    pub(super) fn write_value<T>(
        &mut self,
        entry: &mut Entry,
        hlc: HlcTimestamp,
        may_remove: bool,
        mut write: impl FnMut(&mut Entry) -> T,
    ) -> T {
        let is_last = self.advance(entry, hlc);
        let existed = self.visible(entry).kind != Kind::None;
        let mut result = write(entry);
        if let Some((_, rest)) = &mut self.expired {
            result = write(rest);
        }
        match (is_last, existed, self.visible(entry).kind != Kind::None) {
            (true, false, true) => self.lifetimes.push(hlc.time.saturating_add(1)..OPEN),
            (true, true, false) => {
                self.lifetimes.pop();
                self.deadline = None;
            }
            (false, ..) if may_remove || self.lifetime(hlc).is_none() => self.refresh(entry),
            _ => {}
        }
        result
    }

    /// Sets or clears the deadline. A new deadline must be later than `hlc`.
    pub(super) fn write_deadline(&mut self, entry: &Entry, hlc: HlcTimestamp, deadline: Option<u64>) {
        let is_last = self.advance(entry, hlc);
        self.writes.insert(hlc, deadline);
        if is_last {
            self.deadline = deadline.filter(|_| self.visible(entry).kind != Kind::None);
            return;
        }
        // An out-of-order deadline write needs no replay in two cases: a later one replaces the deadline before it
        // passes, or it is the newest deadline write and the deadline lies after the key's last write.
        let next = self.writes.since(hlc).nth(1).map(|(next, _)| next.time);
        match (self.lifetime(hlc), next) {
            (Some(lifetime), Some(next)) if lifetime.contains(&next) && !has_passed(deadline, next) => {}
            (Some(Range { end: OPEN, .. }), None)
                if !has_passed(deadline, entry.last().map_or(0, |last| last.time)) =>
            {
                self.deadline = deadline;
            }
            _ => self.refresh(entry),
        }
    }

    /// Returns whether `hlc` is the key's newest write. If so, also expires the key if its deadline has passed by then.
    fn advance(&mut self, entry: &Entry, hlc: HlcTimestamp) -> bool {
        let is_last = entry.last().max(self.writes.iter().next_back().map(|(last, _)| last)) <= Some(hlc);
        if is_last && let Some(deadline) = self.deadline.take_if(|deadline| nanos(*deadline) <= hlc.time) {
            self.expired = Some((deadline, after(Entry::default(), deadline)));
            if let Some(lifetime) = self.lifetimes.last_mut() {
                lifetime.end = nanos(deadline);
            }
        }
        is_last
    }

    fn lifetime(&self, hlc: HlcTimestamp) -> Option<Range<u64>> {
        let index = self.lifetimes.partition_point(|lifetime| lifetime.end <= hlc.time);
        self.lifetimes.get(index).filter(|lifetime| lifetime.contains(&hlc.time)).cloned()
    }

    /// Recomputes the derived fields after the entry was changed other than through [`Expiry::write_value`].
    pub(super) fn rebuild(&mut self, entry: &Entry) {
        self.expired = None;
        self.refresh(entry);
    }

    fn refresh(&mut self, entry: &Entry) {
        let Replayed { expired, deadline, lifetimes } = self.replay(entry, None);
        let same = self.expired.take().filter(|(old, _)| Some(*old) == expired);
        self.expired = same.or_else(|| expired.map(|expired| (expired, after(entry.clone(), expired))));
        (self.deadline, self.lifetimes) = (deadline, lifetimes);
    }

    /// Replays the writes before the time `until`, or all of them, tracking only which cells exist.
    pub(super) fn replay(&self, entry: &Entry, until: Option<u64>) -> Replayed {
        let mut steps: Vec<_> = self.writes.iter().map(|(hlc, deadline)| (hlc, Step::Deadline(deadline))).collect();
        let mut key = Existence::before_writes(entry);
        for (register, cell) in entry.written_cells() {
            let writes = cell.tail.iter().flat_map(|tail| tail.ops.iter());
            steps.extend(writes.map(|(hlc, action)| (hlc, Step::Cell(register, action))));
        }
        steps.retain(|(hlc, _)| until.is_none_or(|until| hlc.time < until));
        steps.sort_by_key(|(hlc, _)| *hlc);
        let mut replayed = Replayed::default();
        replayed.lifetimes.extend((key.kind != Kind::None).then_some(0..OPEN));
        for (hlc, step) in steps {
            replayed.expire(&mut key, hlc.time);
            let existed = key.kind != Kind::None;
            match step {
                Step::Deadline(deadline) => replayed.deadline = deadline,
                Step::Cell(register, action) => key.apply(register, action),
            }
            match (existed, key.kind != Kind::None) {
                (false, true) => replayed.lifetimes.push(hlc.time.saturating_add(1)..OPEN),
                (true, false) => drop(replayed.lifetimes.pop()),
                _ => {}
            }
            replayed.deadline.take_if(|_| key.kind == Kind::None);
        }
        if let Some(until) = until {
            replayed.expire(&mut key, until);
        }
        replayed
    }
}

impl Replayed {
    fn expire(&mut self, key: &mut Existence<'_>, now: u64) {
        if let Some(deadline) = self.deadline.take_if(|deadline| nanos(*deadline) <= now) {
            (self.expired, *key) = (Some(deadline), Existence::default());
            if let Some(lifetime) = self.lifetimes.last_mut() {
                lifetime.end = nanos(deadline);
            }
        }
    }
}

/// Returns `entry` without the writes that precede `deadline`.
fn after(mut entry: Entry, deadline: u64) -> Box<Entry> {
    entry.reset(first_timestamp_at(nanos(deadline)), None);
    Box::new(entry)
}

enum Step<'a> {
    Deadline(Option<u64>),
    Cell(&'a Register, Action),
}

/// Tracks which of a key's cells exist during a replay.
#[derive(Default)]
struct Existence<'a> {
    kind: Kind,
    /// The existing cells that have uncompacted writes.
    written: BTreeSet<&'a Register>,
    /// Whether the key has an existing cell that is not in `written` because all its writes are compacted.
    has_others: bool,
}

impl<'a> Existence<'a> {
    fn before_writes(entry: &'a Entry) -> Self {
        let all = if entry.kind == Kind::String { 1 } else { entry.count };
        let has_others = all > entry.written_cells().filter(|(_, cell)| cell.seen.is_some()).count();
        let with_base = entry.written_cells().filter(|(_, cell)| cell.base().is_some());
        let written: BTreeSet<_> = with_base.map(|(register, _)| register).collect();
        let kind = if has_others { entry.kind } else { written.first().map_or(Kind::None, |first| first.kind()) };
        Self { kind, written, has_others }
    }

    fn apply(&mut self, register: &'a Register, action: Action) {
        if self.kind != Kind::None && self.kind != register.kind() {
            return;
        }
        // Every write except a removal leaves the cell present, even a failed increment.
        if action == Action::Remove {
            self.written.remove(register);
        } else {
            self.written.insert(register);
        }
        self.kind = if self.has_others || !self.written.is_empty() { register.kind() } else { Kind::None };
    }
}
