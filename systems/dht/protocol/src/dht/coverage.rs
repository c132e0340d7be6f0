//! Coverage: the arc of the ring in which a node can authoritatively report a key as missing.
//!
//! When all replicas of a range are down, the ring closes around them, and the range's new owner has none of its keys.
//! So each node durably records the arc, ending at itself, whose keys it has received. Coverage begins at a ring's
//! founder and spreads only with the data: from an owner to its replicas, from a replica to a new owner, and from a
//! leaving node to its successor. A read that finds nothing succeeds only if a node that covers the key has answered.
//!
//! With one copy of each key, or with virtual nodes, every node counts as covering everything.

use rumormill_core::{Context, Instant};
use serde::{Deserialize, Serialize};

use super::owned_ranges::LEASE_ROUNDS;
use super::{Dht, InjectedBug, Range};
use crate::ring::Id;

/// The disk key of the [`Record`].
const KEY: &[u8] = b"coverage";

/// A node's record of the key ranges for which its data is complete.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Coverage {
    record: Record,
    /// The arc of the ring for which the node has completed anti-entropy since it last started.
    synchronized: Record,
    /// The number of ring members that a restarted node must know before it accepts client operations.
    awaited: usize,
    /// When the node first noticed that its data for its owned range is incomplete.
    gap_since: Option<Instant>,
    /// Whether the node has just joined for the first time, and has not yet received all keys of its own range.
    is_new: bool,
}

/// The durable part of [`Coverage`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    /// The node that wrote the record.
    me: Id,
    /// The exclusive start of the covered arc: `None` if nothing is covered, and `me` if the whole ring is.
    after: Option<Id>,
    /// The effective read quorum: the configured one, or fewer in a smaller ring.
    quorum: usize,
}

impl Record {
    fn arc(self) -> Option<Range> {
        self.after.map(|after| Range { after, upto: self.me })
    }

    /// Extends the covered arc by `range` if they adjoin or overlap, and returns whether the arc grew.
    fn extend(&mut self, range: Range) -> bool {
        let adjoins =
            range.upto == self.me || self.arc().is_some_and(|arc| arc.has(range.upto) || arc.after == range.upto);
        if !adjoins || self.arc().is_some_and(|arc| arc.contains(range)) {
            return false;
        }
        let wraps = range.upto != self.me && range.has(self.me);
        self.after = Some(if wraps { self.me } else { range.after });
        true
    }
}

impl Dht {
    /// Loads the coverage record. Call this after the ring has started. A bootstrap node covers the whole ring.
    pub(super) fn load_coverage(&mut self, cx: &mut Context<'_, Self>, was_member: bool) {
        let me = self.ring.node().id();
        let stored = cx.stored(KEY).and_then(|bytes| postcard::from_bytes::<Record>(&bytes).ok());
        self.coverage.record = stored.unwrap_or_default();
        let record = match stored.filter(|record| record.me == me) {
            Some(record) if !self.is_member() => record,
            // This arm also handles a disk written by an older release, which has no coverage record.
            _ => Record { me, after: (self.is_member() || was_member).then_some(me), quorum: 1 },
        };
        self.coverage.awaited = record.quorum;
        self.coverage.synchronized.me = me;
        self.coverage.is_new = record.after.is_none() && !was_member;
        self.set_coverage(cx, record);
    }

    fn set_coverage(&mut self, cx: &mut Context<'_, Self>, record: Record) {
        if std::mem::replace(&mut self.coverage.record, record) != record {
            cx.write(KEY.to_vec(), postcard::to_stdvec(&record).ok());
        }
    }

    fn tracks_coverage(&self, cx: &Context<'_, Self>) -> bool {
        let is_injected = cx.config.flaw == Some(InjectedBug::NoCoverage);
        cx.config.copies > 1 && self.ring.virtual_nodes().nth(1).is_none() && !is_injected
    }

    pub(super) fn covered(&self, cx: &Context<'_, Self>) -> Option<Range> {
        let me = self.ring.node().id();
        if self.tracks_coverage(cx) { self.coverage.record.arc() } else { Some(Range { after: me, upto: me }) }
    }

    /// Returns the longest suffix of `range` for which this node has every key.
    pub(super) fn covered_part(&self, cx: &Context<'_, Self>, range: Range) -> Option<Range> {
        let arc = self.covered(cx).filter(|arc| arc.has(range.upto))?;
        Some(if arc.contains(range) { range } else { Range { after: arc.after, ..range } })
    }

    /// Whether this node has synchronized the key's range since startup. This stays true while the range changes
    /// owners, which can take as long as the data transfer.
    pub(super) fn was_synchronized(&self, cx: &Context<'_, Self>, key: Id) -> bool {
        self.tracks_coverage(cx) && self.coverage.synchronized.arc().is_some_and(|arc| arc.has(key))
    }

    /// Whether this node has restarted and does not yet know enough other nodes to form a read quorum.
    pub(super) fn is_isolated(&self) -> bool {
        self.coverage.awaited > self.known_nodes()
    }

    fn known_nodes(&self) -> usize {
        1 + self.ring.neighbors().successors().len()
    }

    /// Updates the number of ring members that this node must know before it serves clients after a restart. The number
    /// decreases only if a member has left gracefully (`has_left`).
    pub(super) fn note_ring_size(&mut self, cx: &mut Context<'_, Self>, has_left: bool) {
        if !self.is_isolated() {
            self.coverage.awaited = 0;
        }
        let (record, reachable) = (self.coverage.record, self.known_nodes().min(cx.config.read));
        let quorum = if has_left { reachable } else { reachable.max(record.quorum) };
        self.set_coverage(cx, Record { quorum, ..record });
    }

    /// Records that this node has all keys in `ranges`, and trims its coverage to `reach`, the arc that it replicates.
    pub(super) fn extend_coverage(&mut self, cx: &mut Context<'_, Self>, ranges: &[Range], reach: Option<Range>) {
        let mut record = self.coverage.record;
        while ranges.iter().any(|&range| record.extend(range)) {}
        while ranges.iter().any(|&range| self.coverage.synchronized.extend(range)) {}
        if let Some(reach) = reach.filter(|&reach| record.arc().is_some_and(|arc| arc.contains(reach))) {
            record.after = Some(reach.after);
        }
        if self.tracks_coverage(cx) {
            self.set_coverage(cx, record);
        }
    }

    /// Shrinks the covered arc after this node has dropped the keys up to `upto`, or all keys if `upto` is `None`.
    pub(super) fn uncover(&mut self, cx: &mut Context<'_, Self>, upto: Option<Id>) {
        let record = self.coverage.record;
        match upto.filter(|&upto| upto != record.me) {
            Some(upto) if !record.arc().is_some_and(|arc| arc.has(upto)) => {}
            Some(upto) => self.set_coverage(cx, Record { after: Some(upto), ..record }),
            None => self.set_coverage(cx, Record { after: None, quorum: 1, ..record }),
        }
    }

    pub(super) const fn is_new(&self) -> bool {
        self.coverage.is_new
    }

    /// Records that a handoff to this node is still in progress.
    pub(super) fn note_handoff(&mut self) {
        if self.coverage.is_new {
            self.coverage.gap_since = None;
        }
    }

    /// Returns whether to stop waiting for the missing keys of an owned range. An established node waits for the
    /// tombstone retention time, after which a replica may no longer return with its data. A new node waits only long
    /// enough for handoffs: if several nodes joined at adjacent positions, no replica may have complete data for it.
    pub(super) fn gives_up_on(&mut self, cx: &mut Context<'_, Self>, own: Range) -> bool {
        if self.covered_part(cx, own) == Some(own) {
            (self.coverage.gap_since, self.coverage.is_new) = (None, false);
            return false;
        }
        let waited = cx.now.since(*self.coverage.gap_since.get_or_insert(cx.now));
        if self.coverage.is_new {
            return waited > cx.config.sync_every * LEASE_ROUNDS * 3;
        }
        let gives_up = waited > cx.config.remember_deleted;
        if gives_up {
            cx.warn("no replica of some keys has come back; from now on they read as missing");
        }
        gives_up
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: u8) -> Id {
        Id::from_bytes([number; 32])
    }

    #[test]
    fn covered_arc_grows_only_by_adjacent_or_overlapping_ranges() {
        let extended = |after: Option<u8>, (from, upto): (u8, u8)| {
            let mut record = Record { me: id(50), after: after.map(id), quorum: 1 };
            record.extend(Range { after: id(from), upto: id(upto) });
            record.after
        };
        assert_eq!(extended(None, (40, 50)), Some(id(40)));
        assert_eq!(extended(None, (30, 40)), None);
        assert_eq!(extended(Some(40), (30, 40)), Some(id(30)));
        assert_eq!(extended(Some(40), (200, 45)), Some(id(200)));
        assert_eq!(extended(Some(40), (20, 30)), Some(id(40)));
        assert_eq!(extended(Some(40), (42, 45)), Some(id(40)));
        assert_eq!(extended(Some(40), (45, 42)), Some(id(50)), "around the circle");
        assert_eq!(extended(Some(40), (50, 40)), Some(id(50)));
        assert_eq!(extended(Some(50), (30, 40)), Some(id(50)));
    }
}
