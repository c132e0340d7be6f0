//! The store's membership and the timestamp table: this replica's knowledge of what each other member holds.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Instant, PeerId};
use serde::Serialize;
use smallvec::SmallVec;

use crate::retired_incarnations::RetiredIncarnations;
use crate::{Replicas, RetiredIncarnation, Slot, Timestamp};

/// Maximum number of past incarnations remembered per member, so that their delayed gossip can be ignored.
const MAX_PAST_INCARNATIONS: usize = 16;

/// The members of the store, and what this replica knows of the others.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Members {
    /// The current membership.
    pub(super) replicas: Replicas,
    /// The timestamp table, with a row for each other member.
    pub(super) rows: BTreeMap<PeerId, Row>,
    /// Retired incarnations.
    pub(super) ended: RetiredIncarnations,
}

/// This replica's knowledge of another member.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Row {
    /// The member's current incarnation, or `None` before its first message.
    incarnation: Option<u32>,
    past: SmallVec<u32, 2>,
    /// The replica timestamp that the member last reported.
    pub(super) holds: Timestamp,
    /// The value timestamp that the member last reported.
    pub(super) value: Timestamp,
    /// The updates sent to the member since it last reported its timestamp.
    pub(super) sent: Timestamp,
    /// When the updates in `sent` were sent. Meaningful only while some of them are unacknowledged.
    pub(super) sent_at: Instant,
    /// Number of outstanding acknowledgement requests.
    pub(super) in_flight: u32,
    /// Bytes of records sent since the last acknowledgement request.
    #[serde(rename = "unasked")]
    pub(super) bytes_since_ack_request: usize,
    /// Whether some records did not fit into the last message to the member.
    pub(super) more: bool,
    /// The replica timestamp that was last gossiped to the member.
    #[serde(rename = "told")]
    pub(super) gossiped: Timestamp,
    /// When the last message was sent to the member.
    #[serde(rename = "told_at")]
    pub(super) gossiped_at: Instant,
    /// The low watermark last sent to the member.
    #[serde(rename = "told_floor")]
    pub(super) gossiped_low_watermark: u64,
    /// The time of the last pull request to the member.
    pub(super) pulled_at: Option<Instant>,
    /// The member's low watermark. It advances only once all the member's updates below it have been executed here.
    #[serde(rename = "floor")]
    pub(super) low_watermark: u64,
    /// The pending next value of `low_watermark`, and the updates that must be executed before it takes effect.
    #[serde(rename = "next_floor")]
    pub(super) next_low_watermark: Option<(u64, Timestamp)>,
    pub(super) heard_at: Instant,
}

impl Members {
    /// Creates the initial membership of a store.
    pub(super) fn founders(me: PeerId, all: Vec<PeerId>) -> Self {
        let mut members = Self::default();
        members.change(me, Replicas { version: 0, members: all });
        members
    }

    /// Replaces the membership, adding and dropping rows to match.
    pub(super) fn change(&mut self, me: PeerId, replicas: Replicas) {
        self.rows.retain(|peer, _| replicas.members.contains(peer));
        for &peer in replicas.members.iter().filter(|&&peer| peer != me) {
            self.rows.entry(peer).or_default();
        }
        self.replicas = replicas;
    }

    pub(super) fn others(&self) -> SmallVec<PeerId, 8> {
        self.rows.keys().copied().collect()
    }

    pub(super) fn row(&mut self, peer: PeerId) -> Option<&mut Row> {
        self.rows.get_mut(&peer)
    }

    /// Returns how many updates of a stream are replicated on all other members.
    pub(super) fn known(&self, slot: Slot) -> u64 {
        let ended = self.ended.get(slot);
        self.rows.values().map(|row| row.held_of(slot, ended)).min().unwrap_or(u64::MAX)
    }

    /// Returns how many updates of a stream are held by at least `quorum` members. `own` is the local count.
    pub(super) fn held_by(&self, quorum: usize, slot: Slot, own: u64) -> u64 {
        let ended = self.ended.get(slot);
        let mut held: SmallVec<u64, 8> = self.rows.values().map(|row| row.held_of(slot, ended)).collect();
        held.push(own);
        held.sort_unstable_by(|one, other| other.cmp(one));
        quorum.checked_sub(1).and_then(|index| held.get(index)).copied().unwrap_or(0)
    }

    /// Returns the highest update count that any other member has reported for a stream.
    pub(super) fn max_held(&self, slot: Slot) -> u64 {
        let ended = self.ended.get(slot);
        self.rows.values().map(|row| row.held_of(slot, ended)).max().unwrap_or(0)
    }

    /// Prunes each row's vector clocks: removes the entries that their `Slot::RETIRED` count already covers.
    pub(super) fn shorten(&mut self) {
        for row in self.rows.values_mut() {
            row.sent.raise(Slot::RETIRED, row.holds.get(Slot::RETIRED));
            for label in [&mut row.holds, &mut row.value, &mut row.sent] {
                self.ended.shorten(label);
            }
            row.sent.set(Slot::RETIRED, 0);
        }
    }

    /// The last known incarnation of another member.
    pub(super) fn incarnation(&self, peer: PeerId) -> Option<u32> {
        self.rows.get(&peer)?.incarnation
    }

    /// The minimum of all members' low watermarks.
    pub(super) fn low_watermark(&self, own: u64) -> u64 {
        self.rows.values().map(|row| row.low_watermark).fold(own, u64::min)
    }
}

impl Row {
    /// Returns how many updates of a stream the member holds.
    fn held_of(&self, slot: Slot, ended: Option<RetiredIncarnation>) -> u64 {
        let holds_all = ended.is_some_and(|ended| self.holds.get(Slot::RETIRED) >= ended.nth);
        if holds_all { u64::MAX } else { self.holds.get(slot) }
    }

    /// Records a message from this incarnation of the member, and returns `false` if that incarnation is dead. A new
    /// incarnation resets the row, because the member may have lost its state.
    ///
    /// Incarnations are unordered, and a delayed message can make an old one look like the newest. A past incarnation
    /// therefore counts as dead only while its successor is heard from at least once per `timeout`.
    pub(super) fn observe_incarnation(&mut self, incarnation: u32, now: Instant, timeout: Duration) -> bool {
        if let Some(index) = self.past.iter().position(|past| *past == incarnation) {
            if now.since(self.heard_at) < timeout {
                return false;
            }
            self.past.remove(index);
        }
        if self.incarnation != Some(incarnation)
            && let Some(over) = self.incarnation.replace(incarnation)
        {
            if self.past.len() == MAX_PAST_INCARNATIONS {
                self.past.remove(0);
            }
            self.past.push(over);
            let (past, low_watermark) = (std::mem::take(&mut self.past), self.low_watermark);
            *self = Self { incarnation: Some(incarnation), past, low_watermark, ..Self::default() };
        }
        self.heard_at = now;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(1);

    fn slot(replica: u64) -> Slot {
        Slot { replica: PeerId(replica), incarnation: 0 }
    }

    fn three() -> Members {
        let mut members = Members::founders(PeerId(1), vec![PeerId(1), PeerId(2), PeerId(3)]);
        for (peer, count) in [(2, 5), (3, 9)] {
            let row = members.row(PeerId(peer)).unwrap();
            assert!(row.observe_incarnation(0, Instant::ZERO, TIMEOUT));
            row.holds.raise(slot(1), count);
        }
        members
    }

    #[test]
    fn fully_replicated_prefix_is_the_minimum_across_members() {
        let mut members = three();
        assert_eq!((members.known(slot(1)), members.known(slot(2))), (5, 0));
        assert_eq!([1, 2, 3, 4].map(|quorum| members.held_by(quorum, slot(1), 11)), [11, 9, 5, 0]);
        members.change(PeerId(1), Replicas { version: 1, members: vec![PeerId(1), PeerId(3)] });
        assert_eq!((members.known(slot(1)), members.others().as_slice()), (9, [PeerId(3)].as_slice()));
        members.change(PeerId(1), Replicas { version: 2, members: vec![PeerId(1)] });
        assert_eq!(members.known(slot(1)), u64::MAX, "a single member knows every update");
    }

    #[test]
    fn only_a_new_incarnation_resets_a_row_of_the_timestamp_table() {
        let mut members = three();
        let row = members.row(PeerId(2)).unwrap();
        row.low_watermark = 7;
        assert!(row.observe_incarnation(99, Instant::ZERO, TIMEOUT));
        assert!(row.holds.is_empty());
        assert_eq!(row.low_watermark, 7, "the low watermark is kept");
        assert!(!row.observe_incarnation(0, Instant::ZERO, TIMEOUT), "a delayed message of its earlier incarnation");
        let at = |ms| Instant::ZERO + Duration::from_millis(ms);
        assert!(row.observe_incarnation(99, at(900), TIMEOUT));
        assert!(!row.observe_incarnation(0, at(1_800), TIMEOUT), "the later incarnation is still responsive");
        assert!(
            row.observe_incarnation(0, at(1_900), TIMEOUT),
            "the supposed successor was itself a delayed earlier incarnation"
        );
        assert!(!row.observe_incarnation(99, at(2_000), TIMEOUT));
        assert!(row.observe_incarnation(0, at(9_000), TIMEOUT));
    }
}
