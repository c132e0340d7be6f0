//! Coverage: the arc of the ring in which a node can authoritatively report a key as missing.
//!
//! When all replicas of a range are down, the ring closes around them, and the range's new owner has none of its keys.
//! So each node durably records the arc, ending at itself, whose keys it has received. Coverage begins at a ring's
//! founder and spreads only with the data: from an owner to its replicas, from a replica to a new owner, and with a
//! handoff. A read that finds nothing succeeds only if a node that covers the key has answered.
//!
//! With virtual nodes, every node counts as covering everything.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::Context;
use serde::{Deserialize, Serialize};

use super::range::next;
use super::{Dht, InjectedBug, PreferenceList, Range};
use crate::ring::Id;

/// Returns the disk key of the [`Record`]. Releases up to 0.1.3 did not maintain the usual one with a single replica.
const fn disk_key(copies: usize) -> &'static [u8] {
    if copies == 1 { b"coverage/1" } else { b"coverage" }
}

/// The disk key of [`Coverage::fragments`].
const FRAGMENTS: &[u8] = b"coverage/fragments";

/// Maximum number of fragments. Further ones are dropped, so that their absent keys stay unavailable.
const FRAGMENTS_MAX: usize = 256;

/// A node's record of the key ranges for which its data is complete.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Coverage {
    record: Record,
    /// The ranges that were handed to this node, and do not adjoin its arc. They go on to their owners.
    fragments: Vec<Range>,
    /// The arc of the ring for which the node has completed anti-entropy since it last started.
    synchronized: Record,
    /// The number of ring members that a restarted node must know before it accepts client operations.
    awaited: usize,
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
    /// Loads the coverage record. Call this after the ring has started.
    pub(super) fn load_coverage(&mut self, cx: &mut Context<'_, Self>, was_member: bool) {
        let me = self.ring.node().id();
        let bytes = cx.stored(disk_key(cx.config.replication_factor));
        let stored = bytes.as_ref().and_then(|bytes| postcard::from_bytes::<Record>(bytes).ok());
        self.coverage.record = stored.unwrap_or_default();
        let record = match stored.filter(|record| record.me == me) {
            _ if self.is_member() => Record { me, after: Some(self.initial_coverage(cx)), quorum: 1 },
            Some(record) => record,
            // A member without a record has the disk of an older release.
            None => Record { me, after: (was_member && bytes.is_none()).then_some(me), quorum: 1 },
        };
        let fragments = cx.stored(FRAGMENTS).and_then(|bytes| postcard::from_bytes(&bytes).ok());
        self.coverage.fragments = fragments.unwrap_or_default();
        if stored.is_none_or(|record| record.me != me) {
            self.set_fragments(cx, Vec::new());
        }
        self.coverage.awaited = record.quorum;
        self.coverage.synchronized.me = me;
        self.coverage.is_new = record.after.is_none() && !was_member;
        self.set_coverage(cx, record);
    }

    /// Returns the start of the arc that a bootstrap node replicates, which is the whole ring if it is alone.
    fn initial_coverage(&self, cx: &mut Context<'_, Self>) -> Id {
        let (me, mut nodes) = (self.ring.node(), Arc::default());
        cx.embed(|cx| nodes = self.ring.bootstrap_nodes(cx));
        match nodes.binary_search(&me) {
            Ok(at) if nodes.len() > cx.config.replication_factor => {
                nodes[(at + nodes.len() - cx.config.replication_factor) % nodes.len()].id()
            }
            _ => me.id(),
        }
    }

    fn set_coverage(&mut self, cx: &mut Context<'_, Self>, record: Record) {
        if std::mem::replace(&mut self.coverage.record, record) != record {
            cx.write(disk_key(cx.config.replication_factor).to_vec(), postcard::to_vec(&record).ok());
        }
    }

    fn set_fragments(&mut self, cx: &mut Context<'_, Self>, fragments: Vec<Range>) {
        if self.coverage.fragments != fragments {
            cx.save(FRAGMENTS, &fragments);
            self.coverage.fragments = fragments;
        }
    }

    /// Adds to the covered arc those of `ranges` and `fragments` that adjoin it, and keeps the other fragments.
    fn merge_coverage(&mut self, cx: &mut Context<'_, Self>, ranges: &[Range], mut fragments: Vec<Range>) {
        if !self.tracks_coverage(cx) {
            return;
        }
        let mut record = self.coverage.record;
        while ranges.iter().chain(&fragments).any(|&range| record.extend(range)) {}
        fragments.retain(|&fragment| !record.arc().is_some_and(|arc| arc.contains(fragment)));
        self.set_coverage(cx, record);
        self.set_fragments(cx, fragments);
    }

    pub(super) fn tracks_coverage(&self, cx: &Context<'_, Self>) -> bool {
        let is_injected = cx.config.flaw == Some(InjectedBug::NoCoverage);
        self.ring.virtual_nodes().nth(1).is_none() && !is_injected
    }

    pub(super) fn covered(&self, cx: &Context<'_, Self>) -> Option<Range> {
        let me = self.ring.node().id();
        if self.tracks_coverage(cx) { self.coverage.record.arc() } else { Some(Range { after: me, upto: me }) }
    }

    /// Returns the fragments and the covered arc, or nothing if every node counts as covering everything.
    pub(super) fn covered_ranges(&self, cx: &Context<'_, Self>) -> impl Iterator<Item = Range> + use<'_> {
        let arc = self.coverage.record.arc().filter(|_| self.tracks_coverage(cx));
        self.coverage.fragments.iter().copied().chain(arc)
    }

    /// Whether `key` lies in a fragment or in the covered arc.
    pub(super) fn covers(&self, cx: &Context<'_, Self>, key: Id) -> bool {
        self.covered_ranges(cx).any(|range| range.has(key))
    }

    /// Returns a covered range whose beginning must be handed off: a fragment that this node does not own, or an arc
    /// that is longer than what it replicates.
    pub(super) fn misplaced_coverage(&self, cx: &Context<'_, Self>, lease: Duration) -> Option<Range> {
        self.covered_ranges(cx).find(|range| {
            let (first, is_arc) = (next(range.after), range.upto == self.coverage.record.me);
            if is_arc { !self.is_responsible(cx.now, lease, first) } else { !self.ring.owns(first) }
        })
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
        let (record, reachable) = (self.coverage.record, self.known_nodes().min(cx.config.read_quorum));
        let quorum = if has_left { reachable } else { reachable.max(record.quorum) };
        self.set_coverage(cx, Record { quorum, ..record });
    }

    /// Records that this node has all keys in `ranges`.
    pub(super) fn extend_coverage(&mut self, cx: &mut Context<'_, Self>, ranges: &[Range]) {
        self.merge_coverage(cx, ranges, self.coverage.fragments.clone());
        while ranges.iter().any(|&range| self.coverage.synchronized.extend(range)) {}
        if !self.tracks_coverage(cx) || self.covers_own_range() {
            self.coverage.is_new = false;
        }
    }

    /// Whether this node has received every key of the range that it owns, and so can report one as missing.
    #[must_use]
    pub fn covers_own_range(&self) -> bool {
        let Some(arc) = self.coverage.record.arc() else { return false };
        PreferenceList::all(&self.ring).any(|own| arc.contains(own.range))
    }

    /// Takes over the coverage of a range whose keys were handed off to this node, and passes it on to its replicas.
    pub(super) fn take_coverage(&mut self, cx: &mut Context<'_, Self>, range: Range) {
        let (before, mut fragments) = (self.coverage.record, self.coverage.fragments.clone());
        let (mut own, mut rest) = (None, Some(range));
        if range.has(before.me) {
            (own, rest) = (Some(Range { upto: before.me, ..range }), range.rest(before.me));
        }
        if let Some(rest) = rest
            && fragments.len() < FRAGMENTS_MAX
            && !fragments.contains(&rest)
        {
            fragments.push(rest);
        }
        self.merge_coverage(cx, own.as_slice(), fragments);
        if self.coverage.record != before {
            self.moved(cx);
        }
    }

    /// Gives up the coverage of `range`, which is the beginning of the arc or of a fragment.
    pub(super) fn uncover(&mut self, cx: &mut Context<'_, Self>, range: Range) {
        let rest = |covered: Range| match covered {
            _ if covered.after != range.after => Some(covered),
            _ if range.contains(covered) => None,
            _ => covered.rest(range.upto),
        };
        let record = self.coverage.record;
        self.set_coverage(cx, Record { after: record.arc().and_then(rest).map(|arc| arc.after), ..record });
        self.set_fragments(cx, self.coverage.fragments.iter().copied().filter_map(rest).collect());
    }

    /// Gives up all coverage, after this node has left the ring.
    pub(super) fn clear_coverage(&mut self, cx: &mut Context<'_, Self>) {
        self.set_coverage(cx, Record { after: None, quorum: 1, ..self.coverage.record });
        self.set_fragments(cx, Vec::new());
    }

    pub(super) const fn is_new(&self) -> bool {
        self.coverage.is_new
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
