//! Snapshot transfer, sender side: sends the state in chunks to a replica that gossip cannot bring up to date.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::coverage::hash;
use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::Replica;
use super::call_table::CallTable;
use super::disk::encode;
use super::gossip::unresponsive_after;
use crate::{Application, Content, Head, Message, Packed, Place, Slot, SnapshotChunk, Store};

/// The approximate maximum size of a snapshot chunk.
const CHUNK_BYTES: usize = 512 << 10;

/// How long a snapshot is kept after the last chunk request. A replica serves one snapshot at a time and ignores other
/// requesters, which then try another replica.
const KEPT_FOR: Duration = Duration::from_secs(5);

/// A snapshot that is being sent: this replica's state at one moment.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct OutgoingSnapshot<A: Application> {
    to: PeerId,
    snapshot: u64,
    /// See [`body_id`].
    #[serde(skip)]
    body_id: u64,
    asked_at: Instant,
    head: Head,
    #[serde(skip)]
    value: A,
    #[serde(skip)]
    calls: CallTable<A>,
    #[serde(skip)]
    records: Vec<Arc<Packed<A>>>,
}

/// Returns the id under which the chunks after the head are requested.
///
/// A sender forgets its snapshot when it restarts or waits too long. A late duplicate of the first request then takes
/// another under the requester's id. Only the head tells the two apart, and a mix of them would lose updates.
pub(super) fn body_id(snapshot: u64, head: &Head) -> u64 {
    // The high byte stays, and with it the length of the id's encoding.
    snapshot ^ (hash(encode(head).as_slice()) >> u8::BITS)
}

impl<A: Application> Replica<A> {
    /// Handles a replica's request for a snapshot chunk.
    pub(super) fn send_chunk(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        to: PeerId,
        (slot, snapshot): (Slot, u64),
        place: &Place,
    ) {
        let is_being_added = self.is_being_added(to);
        // Recording the requester's new incarnation resets its row in the timestamp table, which prevents truncation of
        // the records that it lacks. A joining peer has no row yet, and requests a new snapshot if it falls behind.
        let is_heard = self.members.row(to).map_or(is_being_added, |row| {
            row.observe_incarnation(slot.incarnation, cx.now, unresponsive_after(cx.config.gossip_every) * 2)
        });
        if slot.replica != to || !is_heard || self.has_no_state() || self.is_tainted {
            return;
        }
        if *place == Place::Head {
            let is_busy =
                |outgoing: &OutgoingSnapshot<A>| outgoing.to != to && cx.now.since(outgoing.asked_at) < KEPT_FOR;
            if self.outgoing_snapshot.as_deref().is_some_and(is_busy) {
                return;
            }
            // A duplicate request must not take a new snapshot, whose chunks would not match the first one's.
            if self
                .outgoing_snapshot
                .as_deref()
                .is_none_or(|outgoing| (outgoing.to, outgoing.snapshot) != (to, snapshot))
            {
                self.outgoing_snapshot = Some(Box::new(self.take_snapshot(to, snapshot, cx.now)));
            }
        }
        let Some(outgoing) = self.outgoing_snapshot.as_deref_mut() else { return };
        // A replica of release 0.1.3 or earlier keeps its own id after the head.
        if outgoing.to != to || ![outgoing.snapshot, outgoing.body_id].contains(&snapshot) {
            return;
        }
        outgoing.asked_at = cx.now;
        if let Some((content, next)) = outgoing.chunk_at(place) {
            cx.send(to, Message::SnapshotChunk(SnapshotChunk { snapshot, place: place.clone(), next, content }));
        } else {
            self.outgoing_snapshot = None;
        }
    }

    /// Drops an outgoing snapshot that is no longer being requested.
    pub(super) fn expire_snapshot(&mut self, now: Instant) {
        self.outgoing_snapshot.take_if(|outgoing| now.since(outgoing.asked_at) >= KEPT_FOR);
    }

    fn take_snapshot(&self, to: PeerId, snapshot: u64, now: Instant) -> OutgoingSnapshot<A> {
        let head = Head {
            value: self.value_timestamp.clone(),
            executed: self.log.executed().clone(),
            held: self.log.held().clone(),
            floor: self.low_watermarks.store(),
            time: self.latest_time,
            seal: self.snapshot_metadata(),
            ended: self.members.ended.iter().collect(),
            trail: self.history.updates(),
        };
        let records = self.log.between(&head.executed, &head.held).map(|entry| Arc::clone(&entry.record)).collect();
        OutgoingSnapshot {
            to,
            snapshot,
            body_id: body_id(snapshot, &head),
            asked_at: now,
            head,
            value: self.value.clone(),
            calls: self.calls.clone(),
            records,
        }
    }
}

impl<A: Application> OutgoingSnapshot<A> {
    /// Returns the chunk at this position and the position of the next one, or `None` at the end.
    fn chunk_at(&self, place: &Place) -> Option<(Content<A>, Place)> {
        let mut bytes = 0;
        match place {
            Place::Head => Some((Content::Head(Box::new(self.head.clone())), Place::Parts(None))),
            Place::Parts(after) => {
                let (mut parts, mut last) = (Vec::new(), after.clone());
                while let Some(key) = self.value.next_part(last.as_deref()) {
                    if bytes >= CHUNK_BYTES {
                        return Some((Content::Parts(parts), Place::Parts(last)));
                    }
                    if let Some(part) = self.value.part(&key) {
                        bytes += key.len() + part.len();
                        parts.push((key.clone(), part));
                    }
                    last = Some(key);
                }
                Some((Content::Parts(parts), Place::Calls(None)))
            }
            Place::Calls(after) => {
                let (mut rows, mut last) = (Vec::new(), *after);
                for (id, session) in self.calls.rows(*after) {
                    if bytes >= CHUNK_BYTES {
                        return Some((Content::Calls(rows), Place::Calls(last)));
                    }
                    let row = encode(session);
                    bytes += row.len() + 16;
                    rows.push((id, row));
                    last = Some(id);
                }
                Some((Content::Calls(rows), Place::Records(0)))
            }
            Place::Records(after) => {
                let mut records = Vec::new();
                for record in self.records.iter().skip(usize::try_from(*after).unwrap_or(usize::MAX)) {
                    if bytes >= CHUNK_BYTES {
                        let next = after + records.len() as u64;
                        return Some((Content::Records(records), Place::Records(next)));
                    }
                    bytes += record.encoded_len();
                    records.push(Arc::clone(record));
                }
                Some((Content::Records(records), Place::End))
            }
            Place::End => None,
        }
    }
}
