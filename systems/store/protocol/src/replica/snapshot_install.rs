//! Snapshot transfer, receiver side: catches up after disk loss, or when log truncation rules out gossip.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::call_table::CallTable;
use super::dependencies::Waiter;
use super::log::Log;
use super::snapshot_send::body_id;
use super::{Replica, Timer};
use crate::{Application, Content, Head, Indication, Message, Packed, Place, Slot, SnapshotChunk, Store};

/// Interval at which an unanswered chunk request is repeated.
const RETRY_EVERY: Duration = Duration::from_millis(250);

/// The number of unanswered requests after which another replica is asked.
const MAX_UNANSWERED: u32 = 4;

/// Number of attempts after which a replica stops looking for a newer snapshot, and accepts one that lacks records
/// already truncated from the local log.
const MAX_REJECTED_SNAPSHOTS: u32 = 20;

/// The state of a replica that is catching up from a snapshot, or has just installed one.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Recovery<A: Application> {
    /// Whether the replica lost its disk, and therefore accepts no calls until it has caught up.
    pub(super) fenced: bool,
    #[serde(rename = "taking")]
    incoming: Option<Box<IncomingSnapshot<A>>>,
    /// False after disk loss, until a snapshot has been installed.
    installed: bool,
    /// The members that this replica has caught up with since it installed the snapshot.
    #[serde(rename = "met")]
    caught_up_with: BTreeSet<PeerId>,
    /// Number of snapshots requested.
    attempts: u32,
}

#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
struct IncomingSnapshot<A: Application> {
    from: PeerId,
    snapshot: u64,
    /// Position of the last requested chunk. The next two fields record when and how often it was requested.
    place: Place,
    asked_at: Instant,
    asked: u32,
    head: Head,
    #[serde(skip)]
    value: A,
    #[serde(skip)]
    calls: CallTable<A>,
    #[serde(skip)]
    records: Vec<Arc<Packed<A>>>,
}

#[cfg(test)]
impl<A: Application> Recovery<A> {
    pub(super) fn source(&self) -> Option<PeerId> {
        self.incoming.as_ref().map(|incoming| incoming.from)
    }
}

impl<A: Application> IncomingSnapshot<A> {
    fn of(from: PeerId, snapshot: u64, now: Instant) -> Self {
        let (value, calls, records) = (A::default(), CallTable::default(), Vec::new());
        let (place, head) = (Place::Head, Head::default());
        Self { from, snapshot, place, asked_at: now, asked: 0, head, value, calls, records }
    }
}

impl<A: Application> Replica<A> {
    /// Whether this replica has no state yet. It then neither accepts gossip nor sends snapshots.
    pub(super) fn has_no_state(&self) -> bool {
        self.recovery.as_ref().is_some_and(|recovery| recovery.fenced && !recovery.installed)
    }

    pub(super) fn is_receiving(&self) -> bool {
        self.recovery.as_ref().is_some_and(|recovery| recovery.incoming.is_some())
    }

    pub(super) fn is_fenced(&self) -> bool {
        self.recovery.as_ref().is_some_and(|recovery| recovery.fenced)
    }

    /// Starts recovery with an empty disk in an existing store. A non-member waits until it is added.
    pub(super) fn recover(&mut self, cx: &mut Context<'_, Store<A>>) {
        let recovery =
            Recovery { fenced: true, incoming: None, installed: false, caught_up_with: BTreeSet::new(), attempts: 0 };
        self.recovery = Some(recovery);
        let others = self.members.others();
        if let Some(&from) = cx.rng.choose(&others) {
            self.want_snapshot(cx, from);
        }
    }

    /// Keeps the replica fenced after a restart, if it had installed a snapshot but not caught up with enough members.
    pub(super) fn stay_fenced(&mut self) {
        let (caught_up_with, attempts) = (BTreeSet::new(), 0);
        self.recovery = Some(Recovery { fenced: true, incoming: None, installed: true, caught_up_with, attempts });
    }

    /// Requests a snapshot from `from`, which has truncated records that this replica lacks.
    pub(super) fn fall_behind(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId) {
        let recovery = self.recovery.get_or_insert_with(|| Recovery {
            fenced: false,
            incoming: None,
            installed: true,
            caught_up_with: BTreeSet::new(),
            attempts: 0,
        });
        if recovery.incoming.is_none() {
            self.want_snapshot(cx, from);
        }
    }

    fn want_snapshot(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId) {
        let Some(recovery) = &mut self.recovery else { return };
        let is_first = recovery.incoming.is_none();
        recovery.incoming = Some(Box::new(IncomingSnapshot::of(from, cx.rng.next_u64(), cx.now)));
        recovery.attempts += 1;
        self.request_chunk(cx);
        if is_first {
            cx.set_timer(RETRY_EVERY, crate::Timer::Replica(Timer::Recover));
        }
    }

    fn request_chunk(&mut self, cx: &mut Context<'_, Store<A>>) {
        let Some(incoming) = self.recovery.as_mut().and_then(|recovery| recovery.incoming.as_mut()) else { return };
        (incoming.asked_at, incoming.asked) = (cx.now, incoming.asked + 1);
        let (snapshot, place) = (incoming.snapshot, incoming.place.clone());
        cx.send(incoming.from, Message::RequestSnapshotChunk { from: self.own_slot, snapshot, place });
    }

    /// Repeats an unanswered chunk request, or picks a new source after [`MAX_UNANSWERED`] attempts.
    pub(super) fn retry_snapshot(&mut self, cx: &mut Context<'_, Store<A>>) {
        let Some(recovery) = &self.recovery else { return };
        let Some(incoming) = recovery.incoming.as_deref() else { return };
        cx.set_timer(RETRY_EVERY, crate::Timer::Replica(Timer::Recover));
        if cx.now.since(incoming.asked_at) < RETRY_EVERY {
            return;
        }
        if incoming.asked < MAX_UNANSWERED {
            self.request_chunk(cx);
            return;
        }
        let others = self.members.others();
        if let Some(&from) = cx.rng.choose(&others) {
            self.want_snapshot(cx, from);
        }
    }

    pub(super) fn receive_chunk(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, chunk: SnapshotChunk<A>) {
        let Some(recovery) = &mut self.recovery else { return };
        let Some(incoming) = recovery.incoming.as_deref_mut() else { return };
        if (incoming.from, incoming.snapshot, &incoming.place) != (from, chunk.snapshot, &chunk.place) {
            return;
        }
        if let Err(why) = incoming.add(chunk.content) {
            cx.indicate(Indication::Misbehaved { peer: from, why });
            return;
        }
        let (held, collected) = (&incoming.head.held, self.log.collected());
        // Raft delivers a forced update only once, so the snapshot must include those truncated from the local log.
        let is_outdated = held.get(Slot::FORCED) < collected.get(Slot::FORCED)
            || recovery.attempts < MAX_REJECTED_SNAPSHOTS && !self.members.ended.covers(held, collected);
        if is_outdated && incoming.place == Place::Head {
            // Another replica may have a newer state. The retry timer picks a new source.
            incoming.asked = MAX_UNANSWERED;
            return;
        }
        if incoming.place == Place::Head {
            incoming.snapshot = body_id(incoming.snapshot, &incoming.head);
        }
        (incoming.place, incoming.asked) = (chunk.next, 0);
        if incoming.place == Place::End {
            self.request_chunk(cx);
            if is_outdated {
                // The snapshot lacks records truncated here during the transfer, so drop it. Gossip triggers any retry.
                self.recovery.take_if(|recovery| !recovery.fenced);
                self.recovery.iter_mut().for_each(|recovery| recovery.incoming = None);
            } else {
                self.install(cx);
            }
        } else {
            self.request_chunk(cx);
        }
    }

    /// Replaces the state with the complete snapshot, then replays the records that only the old log has.
    fn install(&mut self, cx: &mut Context<'_, Store<A>>) {
        let Some(recovery) = &mut self.recovery else { return };
        let Some(incoming) = recovery.incoming.take() else { return };
        (recovery.installed, recovery.caught_up_with) = (true, BTreeSet::new());
        let fenced = recovery.fenced;
        let IncomingSnapshot { head, value, calls, records, .. } = *incoming;
        let old = std::mem::replace(&mut self.log, Log::after(head.executed));
        (self.value, self.calls) = (value, calls);
        self.is_tainted = false;
        self.stop_checkpoint();
        self.history.replace(head.trail);
        self.latest_time = self.latest_time.max(head.time);
        self.low_watermarks.adopt(head.floor);
        self.adopt(head.value, head.ended);
        self.adopt_snapshot_metadata(cx, &head.seal);
        self.disk = self.disk.emptied();
        for waiter in self.waiting.take() {
            if let Waiter::Chain(number) = waiter {
                self.ready.chains.push_back(number);
            }
        }
        self.parked.clear_deferred();
        for record in records.into_iter().chain(old.entries().map(|entry| Arc::clone(&entry.record))) {
            // Skip records that are already in the log, and records after a gap, which only gossip can fill.
            if self.members.ended.get(record.slot).is_none_or(|ended| record.number <= ended.last) {
                let _ = self.take(cx, record);
            }
        }
        self.advance_retired();
        if self.log.held().get(self.own_slot) < old.held().get(self.own_slot) {
            // The new log lacks some of this replica's own updates. Start a new stream to avoid reusing their numbers.
            self.begin_incarnation(cx);
        }
        self.answer_ready(cx);
        self.write_all(cx);
        self.install_raft_snapshot(cx, head.seal);
        if !fenced {
            self.recovery = None;
        }
        self.announce(cx);
    }

    /// Records that this replica has caught up with `peer`. After disk loss, it resumes accepting calls once it has
    /// caught up with at least one other member of every write quorum that may have included it.
    pub(super) fn on_caught_up_with(&mut self, cx: &mut Context<'_, Store<A>>, peer: PeerId) {
        if let Some(recovery) = &mut self.recovery {
            recovery.caught_up_with.insert(peer);
            self.lift_fence(cx);
        }
    }

    /// Accepts calls again if the replica has caught up and the consensus group includes its current incarnation.
    pub(super) fn lift_fence(&mut self, cx: &mut Context<'_, Store<A>>) {
        let is_in_group = self.is_in_consensus_group();
        let is_admitted = is_in_group && self.is_member();
        let Some(recovery) = self.recovery.as_ref().filter(|recovery| !recovery.fenced || is_admitted) else { return };
        let others = self.members.others().len();
        // Any write quorum that includes this replica has `quorum - 1` other members. `needed` is the smallest number
        // of peers that is certain to include one of them.
        let needed = match cx.config.ack.write_quorum() {
            1 => 1,
            quorum => (others + 2).saturating_sub(quorum),
        };
        if recovery.installed && recovery.incoming.is_none() && recovery.caught_up_with.len() >= needed.min(others) {
            self.recovery = None;
            self.write_incarnation(cx);
        }
    }

    /// Begins a new incarnation, with its own update stream.
    pub(super) fn begin_incarnation(&mut self, cx: &mut Context<'_, Store<A>>) {
        let drawn = rumormill_core::rng::mix(cx.rng.next_u64() ^ cx.now.as_nanos()) as u32;
        self.own_slot = Slot { replica: cx.me, incarnation: drawn.max(1) };
    }
}

impl<A: Application> IncomingSnapshot<A> {
    fn add(&mut self, content: Content<A>) -> Result<(), &'static str> {
        match (&self.place, content) {
            (Place::Head, Content::Head(head)) => {
                if !head.held.covers(&head.executed) {
                    return Err("a snapshot that has executed updates that it does not hold");
                }
                self.head = *head;
            }
            (Place::Parts(_), Content::Parts(parts)) => {
                for (key, part) in parts {
                    self.value.restore(&key, &part).map_err(|_| "a malformed part in a snapshot")?;
                }
            }
            (Place::Calls(_), Content::Calls(rows)) => {
                for (id, row) in rows {
                    self.calls.restore(id, &row)?;
                }
            }
            (Place::Records(_), Content::Records(records)) => self.records.extend(records),
            _ => return Err("a snapshot chunk other than the requested one"),
        }
        Ok(())
    }
}
