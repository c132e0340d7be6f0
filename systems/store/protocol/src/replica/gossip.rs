//! Gossip: sends updates to the other replicas and merges theirs.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;
use smallvec::SmallVec;

use super::log::AppendError;
use super::timestamp_table::{Members, Row};
use super::{Replica, Timer};
use crate::{Application, CallId, Gossip, Indication, Message, Packed, Slot, Store, Timestamp};

/// Approximate maximum size of the records in one message.
const BATCH_BYTES: usize = 1 << 20;

/// Maximum number of records in one message.
const BATCH_RECORDS: usize = 8192;

/// An acknowledgement is requested after this many bytes of gossiped records. Frequent acknowledgements allow early
/// truncation, which keeps the log small enough for the CPU cache.
const ACK_AFTER_BYTES: usize = 8 << 10;

/// Maximum number of unanswered acknowledgement requests per member.
const WINDOW: u32 = 4;

/// Unacknowledged records are resent after this time, or after two gossip rounds if that is longer.
const RESEND_AFTER: Duration = Duration::from_millis(250);

/// Maximum number of consecutive gossip rounds that are skipped because there is nothing new.
const SILENT_ROUNDS: u32 = 10;

/// Minimum silence after which a member is considered unresponsive and is sent no updates until it responds.
const UNRESPONSIVE_AFTER: Duration = Duration::from_secs(2);

/// Returns the timeout after which a silent member counts as unresponsive, given the gossip interval.
pub(super) fn unresponsive_after(every: Duration) -> Duration {
    UNRESPONSIVE_AFTER.max(every * SILENT_ROUNDS)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GossipReason {
    /// A periodic gossip round. A message is sent even without updates, to keep the timestamp tables current.
    Round,
    /// The receiver requested gossip.
    Asked,
    /// Eager gossip of new updates. Nothing is sent if there are none.
    Updates,
    /// This replica has just booted and requests gossip in return.
    Hello,
}

impl<A: Application> Replica<A> {
    /// Schedules the next gossip round, with jitter so that the replicas do not all send at once.
    pub(super) fn schedule_gossip(&mut self, cx: &mut Context<'_, Store<A>>) {
        let every = cx.config.gossip_every;
        let after = cx.rng.between(every / 2, every + every / 2);
        cx.set_timer(after, crate::Timer::Replica(Timer::Gossip));
    }

    /// Gossips to every member that is out of date or due for a keepalive.
    pub(super) fn gossip_round(&mut self, cx: &mut Context<'_, Store<A>>) {
        let (now, every, low_watermark) = (cx.now, cx.config.gossip_every, self.low_watermarks.own());
        self.relay.sample(now, every * 2, self.log.held());
        let acks = self.calls.take_pending_acks();
        for peer in self.members.others() {
            let Members { rows, ended, .. } = &mut self.members;
            let Some(row) = rows.get_mut(&peer) else { continue };
            // Presume the unacknowledged records lost, and resend from the member's last reported timestamp.
            if !row.holds.covers(&row.sent) && now.since(row.sent_at) > RESEND_AFTER.max(every * 2) {
                row.sent.clone_from(&row.holds);
                (row.in_flight, row.bytes_since_ack_request) = (0, 0);
            }
            let held = self.log.held();
            let has_all = ended.covers(&row.holds, held);
            let is_current =
                row.gossiped == *held && row.gossiped_low_watermark == low_watermark && has_all && acks.is_empty();
            if !is_current || now.since(row.gossiped_at) >= every * SILENT_ROUNDS {
                self.send_gossip(cx, peer, None, GossipReason::Round, acks.clone());
            }
        }
        self.accepted_at_last_gossip = self.counts.taken;
    }

    pub(super) fn gossip_now(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.gossip_to_all(cx, GossipReason::Round);
    }

    /// Announces this replica to all other members.
    pub(super) fn announce(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.gossip_to_all(cx, GossipReason::Hello);
    }

    fn gossip_to_all(&mut self, cx: &mut Context<'_, Store<A>>, why: GossipReason) {
        let acks = self.calls.take_pending_acks();
        for peer in self.members.others() {
            self.send_gossip(cx, peer, None, why, acks.clone());
        }
        self.accepted_at_last_gossip = self.counts.taken;
    }

    /// Gossips new updates before the next round if there are many, or if calls wait for them to be replicated.
    pub(super) fn gossip_eagerly(&mut self, cx: &mut Context<'_, Store<A>>) {
        let unsent = self.counts.taken - self.accepted_at_last_gossip;
        if unsent == 0 || (unsent < cx.config.gossip_after as u64 && cx.config.ack.write_quorum() == 1) {
            return;
        }
        for peer in self.members.others() {
            self.send_gossip(cx, peer, None, GossipReason::Updates, Vec::new());
        }
        self.accepted_at_last_gossip = self.counts.taken;
    }

    /// Handles a replica's request for the updates that it lacks.
    pub(super) fn handle_pull(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, have: &Timestamp) {
        self.send_gossip(cx, from, Some(have), GossipReason::Asked, Vec::new());
    }

    /// Requests missing dependencies from the member that originated them, or from all members if there is none.
    pub(super) fn pull(&mut self, cx: &mut Context<'_, Store<A>>) {
        let to_resume = self.needed_to_resume();
        if self.waiting.is_empty() && to_resume.is_none() {
            return;
        }
        let held = self.log.held();
        let lacks = self.waiting.lacks().into_iter().chain(to_resume);
        // Retirements arrive through the consensus log, not by gossip.
        let short = lacks.filter(|&(slot, count)| slot != Slot::RETIRED && held.get(slot) < count);
        let owners: SmallVec<Slot, 4> = short.map(|(slot, _)| slot).collect();
        for slot in owners {
            let others = self.members.others();
            let owner_is_member = others.contains(&slot.replica);
            for peer in others {
                if !owner_is_member || peer == slot.replica {
                    self.request_updates(cx, peer);
                }
            }
        }
    }

    /// Requests missing updates from a replica, unless it was asked recently.
    pub(super) fn request_updates(&mut self, cx: &mut Context<'_, Store<A>>, peer: PeerId) {
        let pause = cx.config.gossip_every / 2;
        let Some(row) = self.members.row(peer) else { return };
        if row.pulled_at.is_none_or(|at| cx.now.since(at) >= pause) {
            row.pulled_at = Some(cx.now);
            cx.send(peer, Message::Pull { have: self.log.held().clone() });
        }
    }

    /// Sends the primary all updates that it lacks, subject to the in-flight window.
    pub(super) fn send_all_to_primary(&mut self, cx: &mut Context<'_, Store<A>>, primary: PeerId) {
        self.send_gossip(cx, primary, None, GossipReason::Updates, Vec::new());
    }

    /// Sends a replica the updates that it lacks, in as many messages as the window allows. `since` is the replica
    /// timestamp from its pull request, if any.
    fn send_gossip(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        peer: PeerId,
        since: Option<&Timestamp>,
        why: GossipReason,
        mut finished: Vec<CallId>,
    ) {
        if self.service == crate::Service::Isolated {
            return;
        }
        let is_waited_for = cx.config.ack.write_quorum() > 1;
        let Some(row) = self.members.row(peer) else { return };
        let mut since = since.cloned().unwrap_or_else(|| row.expected());
        let is_paused = why != GossipReason::Asked
            && (row.in_flight >= WINDOW || row.is_unresponsive(cx.now, cx.config.gossip_every));
        loop {
            let batch = if is_paused { self.empty_batch(&since) } else { self.batch(&since, why) };
            let Batch { records, bytes, upto, complete } = batch;
            debug_assert!(self.log.held().covers(&upto), "gossip promises only updates that this replica holds");
            if why == GossipReason::Updates && records.is_empty() {
                return;
            }
            let Some(row) = self.members.row(peer) else { return };
            row.bytes_since_ack_request += bytes;
            let is_asked = !records.is_empty() && (is_waited_for || row.bytes_since_ack_request >= ACK_AFTER_BYTES);
            if is_asked {
                (row.in_flight, row.bytes_since_ack_request) = (row.in_flight + 1, 0);
            }
            let is_last = complete || records.is_empty() || row.in_flight >= WINDOW;
            let answer = is_asked || why == GossipReason::Hello || !complete && is_last;
            row.record_sent(
                cx.now,
                (&upto, self.log.held()),
                (!records.is_empty(), complete),
                self.low_watermarks.own(),
            );
            let gossip = Gossip {
                from: self.own_slot,
                upto: upto.clone(),
                since: since.clone(),
                held: self.log.held().clone(),
                value: self.value_timestamp.clone(),
                low_watermark: self.low_watermarks.own(),
                time: self.latest_time,
                answer,
                records,
                finished: std::mem::take(&mut finished),
            };
            self.counts.gossip_sent += 1;
            cx.send(peer, Message::Gossip(Box::new(gossip)));
            if is_last {
                return;
            }
            since.merge(&upto);
        }
    }

    /// Returns the next batch of records that `since` does not cover. Ordered updates reach all members through Raft,
    /// so they are included only on request.
    fn batch(&self, since: &Timestamp, why: GossipReason) -> Batch<A> {
        let (mut records, mut upto, mut bytes) = (Vec::new(), self.log.held().meet(since), 0);
        let is_gossiped = |slot: Slot| why == GossipReason::Asked || slot != Slot::FORCED;
        let mut since = since.clone();
        self.members.ended.expand(&mut since, self.log.slots());
        let all = self.updates_to_send(&since, why);
        for entry in self.log.between(&since, &all).filter(|entry| is_gossiped(entry.record.slot)) {
            if bytes >= BATCH_BYTES || records.len() >= BATCH_RECORDS {
                return Batch { records, bytes, upto, complete: false };
            }
            bytes += entry.record.encoded_len();
            upto.raise(entry.record.slot, entry.record.number);
            records.push(Arc::clone(&entry.record));
        }
        Batch { records, bytes, upto: all, complete: true }
    }

    /// Returns the updates to send to a replica that holds `since`. Updates that other replicas accepted recently are
    /// left out, because those replicas gossip them themselves.
    fn updates_to_send(&self, since: &Timestamp, why: GossipReason) -> Timestamp {
        let held = self.log.held();
        let mut all = held.clone();
        if self.is_stopped() || matches!(why, GossipReason::Asked | GossipReason::Hello) {
            return all;
        }
        let is_own = |slot: Slot| slot == self.own_slot || slot == Slot::FORCED || slot == Slot::RETIRED;
        for (slot, count) in held.parts().filter(|&(slot, _)| !is_own(slot) && self.members.ended.get(slot).is_none()) {
            all.set(slot, count.min(self.relay.held.get(slot).max(since.get(slot))));
        }
        all
    }

    /// Returns a batch without records, for a message that carries only timestamps.
    fn empty_batch(&self, since: &Timestamp) -> Batch<A> {
        let complete = self.members.ended.covers(since, self.log.held());
        Batch { records: Vec::new(), bytes: 0, upto: self.log.held().meet(since), complete }
    }

    pub(super) fn handle_gossip(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, gossip: Gossip<A>) {
        if gossip.from.replica != from {
            cx.indicate(Indication::Misbehaved { peer: from, why: "gossip on behalf of another replica" });
            return;
        }
        let Some(row) = self.members.row(from) else {
            // The sender is no longer a member, so tell it about its removal.
            let version = self.members.replicas.version;
            return cx.send(from, Message::Dismissed { version });
        };
        if !row.observe_incarnation(gossip.from.incarnation, cx.now, unresponsive_after(cx.config.gossip_every) * 2) {
            return;
        }
        row.record_report(&gossip.held, &gossip.value);
        self.check_incarnation(cx, &gossip.held);
        self.counts.gossip_received += 1;
        self.latest_time = self.latest_time.max(gossip.time);
        self.calls.finish(&gossip.finished, false);
        if self.has_no_state() || !self.takes_records() {
            return;
        }
        for record in gossip.records {
            self.accept_gossiped_record(cx, from, record);
        }
        self.on_low_watermark(from, gossip.low_watermark, &gossip.held);
        self.stabilize(cx);
        self.confirm_restored(cx);
        self.answer_ready(cx);
        self.collect();
        self.check_for_gaps(cx, from, &gossip.since, &gossip.upto);
        if self.members.ended.covers(self.log.held(), &gossip.held) {
            self.on_caught_up_with(cx, from);
        }
        let sends_more = self.members.row(from).is_some_and(|row| row.more) || cx.config.ack.write_quorum() > 1;
        if gossip.answer {
            self.send_gossip(cx, from, None, GossipReason::Asked, Vec::new());
        } else if sends_more {
            self.send_gossip(cx, from, None, GossipReason::Updates, Vec::new());
        }
    }

    fn accept_gossiped_record(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, record: Arc<Packed<A>>) {
        if record.prev.get(record.slot) >= record.number {
            cx.indicate(Indication::Misbehaved { peer: from, why: "a record that depends on itself" });
            return;
        }
        // Ignore records of this replica's own stream, and records beyond the end of a retired stream.
        let has_ended = self.members.ended.get(record.slot).is_some_and(|ended| record.number > ended.last);
        if record.slot == self.own_slot || has_ended {
            return;
        }
        if self.take(cx, record) == Err(AppendError::TooManyStreams) {
            cx.indicate(Indication::Misbehaved {
                peer: from,
                why: "a record that exceeds the limit of update streams",
            });
        }
    }

    /// Checks whether this replica now holds everything in `upto`. If a message was lost, pulls the missing updates. If
    /// the sender has truncated them because an earlier incarnation of this replica held them, requests a snapshot.
    fn check_for_gaps(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, since: &Timestamp, upto: &Timestamp) {
        let (held, ended) = (self.log.held(), &self.members.ended);
        let mut upto = upto.clone();
        ended.expand(&mut upto, ended.after(self.executed_retirements()));
        // Ordered updates and retirements arrive through the consensus log.
        let is_gossiped = |slot: Slot| slot != self.own_slot && slot != Slot::FORCED && slot != Slot::RETIRED;
        let is_lacking = |&(slot, count): &(Slot, u64)| is_gossiped(slot) && !ended.covers_entry(held, slot, count);
        let mut short = upto.parts().filter(is_lacking).peekable();
        if short.peek().is_none() {
            return;
        }
        if short.all(|(slot, _)| since.get(slot) <= held.get(slot)) {
            self.fall_behind(cx, from);
        } else {
            self.request_updates(cx, from);
        }
    }
}

/// Delays the relaying of other replicas' updates, which gives their origin time to deliver them first.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Relay {
    held: Timestamp,
    next: Timestamp,
    next_at: Instant,
}

impl Relay {
    /// Samples the replica timestamp. Updates that have been held for longer than `pause` become eligible for relay.
    fn sample(&mut self, now: Instant, pause: Duration, held: &Timestamp) {
        if now.since(self.next_at) >= pause {
            self.held = std::mem::replace(&mut self.next, held.clone());
            self.next_at = now;
        }
    }
}

/// The records for one gossip message.
struct Batch<A: Application> {
    records: Vec<Arc<Packed<A>>>,
    /// Approximate size of the records.
    bytes: usize,
    /// The updates that the receiver will have after accepting this batch.
    upto: Timestamp,
    /// Whether no further records remain to be sent.
    complete: bool,
}

impl Row {
    /// Returns the updates that the member will have once all gossip sent to it has arrived.
    fn expected(&self) -> Timestamp {
        let mut expected = self.holds.clone();
        expected.merge(&self.sent);
        expected
    }

    /// Whether the member has been silent for so long that sending it updates is pointless.
    fn is_unresponsive(&self, now: Instant, every: Duration) -> bool {
        now.since(self.heard_at) > unresponsive_after(every)
    }

    /// Records that a gossip message with the updates up to `upto` and the replica timestamp `held` was sent.
    fn record_sent(
        &mut self,
        now: Instant,
        (upto, held): (&Timestamp, &Timestamp),
        (updates, complete): (bool, bool),
        low_watermark: u64,
    ) {
        if updates {
            self.sent.merge(upto);
            // Only the member itself can report how many retired incarnations it has fully executed.
            self.sent.set(Slot::RETIRED, 0);
            self.sent_at = now;
        }
        self.more = !complete;
        self.gossiped.clone_from(held);
        (self.gossiped_at, self.gossiped_low_watermark) = (now, low_watermark);
    }

    /// Merges the replica and value timestamps that the member reported.
    fn record_report(&mut self, held: &Timestamp, value: &Timestamp) {
        self.holds.merge(held);
        self.value.merge(value);
        self.in_flight = if self.holds.covers(&self.sent) { 0 } else { self.in_flight.saturating_sub(1) };
    }
}
