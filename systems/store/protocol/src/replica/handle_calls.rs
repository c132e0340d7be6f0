//! Handles updates and queries from front ends.

use std::collections::VecDeque;
use std::sync::Arc;

use rumormill_core::{Context, PeerId};

use super::Replica;
use super::call_table::Known;
use super::log::MAX_LOG;
use super::outbox::Seen;
use super::parked_calls::{Chain, DeferredAnswer};
use crate::{
    Application, Call, Calls, HlcTimestamp, Indication, InjectedBug, Op, Order, Ordered, Packed, Record, Refusal,
    RetiredIncarnation, Service, SessionId, Slot, Store, Timestamp,
};

/// The progress of a session's chain of calls.
enum ChainProgress {
    /// The next call in the chain depends on these updates.
    Seen(Timestamp),
    /// An earlier call is blocked, so the next call is queued behind it in the parked chain with this key.
    Parked(u64),
    /// A call was refused, so the remaining calls of the chain are refused too.
    Refused(Refusal),
}

/// A call that the replica is processing.
struct Arrival<A: Application> {
    front: PeerId,
    /// Index of the call's label in its message, or `None` if the call also depends on earlier calls of its session.
    from: Option<u32>,
    /// All of the call's dependencies.
    prev: Timestamp,
    call: Call<A>,
}

impl<A: Application> Replica<A> {
    /// Handles a batch of calls from a front end.
    pub(super) fn take_calls(&mut self, cx: &mut Context<'_, Store<A>>, front: PeerId, calls: Calls<A>) {
        let Calls { labels, calls, finished, knows } = calls;
        if calls.iter().any(|call| call.label as usize >= labels.len()) {
            cx.indicate(Indication::Misbehaved { peer: front, why: "a call with a label that is not in its message" });
            return;
        }
        let Some(calls) = self.unless_stopped(cx, front, Calls { labels, calls, finished, knows }) else { return };
        let Calls { labels, calls, finished, knows } = calls;
        self.outbox.next_calls(front, calls.len());
        self.report_retired(front, &labels);
        if knows < self.members.replicas.version {
            self.outbox.add_membership(front, &self.members.replicas);
        }
        self.calls.finish(&finished, true);
        let mut current: Option<(SessionId, ChainProgress)> = None;
        for call in calls {
            let label = &labels[call.label as usize];
            let session = call.id.session;
            let before = current.take().filter(|(same, _)| *same == session);
            let progress = match before.map(|(_, progress)| progress) {
                None => self.step(cx, front, Timestamp::new(), label, call),
                Some(ChainProgress::Seen(seen)) => self.step(cx, front, seen, label, call),
                Some(ChainProgress::Parked(number)) => {
                    self.parked.follow(number, label.clone(), call);
                    ChainProgress::Parked(number)
                }
                Some(ChainProgress::Refused(refusal)) => self.refuse(cx, front, &call, refusal),
            };
            current = Some((session, progress));
        }
    }

    /// Tells a front end which retired incarnations it can drop from its labels.
    fn report_retired(&mut self, front: PeerId, labels: &[Timestamp]) {
        let (ended, passed) = (&self.members.ended, self.executed_retirements());
        if ended.is_empty() {
            return;
        }
        let named = labels.iter().flat_map(Timestamp::parts).filter_map(|(slot, _)| ended.get(slot));
        for ended in named.filter(|ended| ended.nth <= passed) {
            self.outbox.add_retired(front, ended);
        }
    }

    /// Returns `calls` if they can run now. During a barrier, queues them, or refuses them if the queue is full.
    fn unless_stopped(&mut self, cx: &mut Context<'_, Store<A>>, front: PeerId, calls: Calls<A>) -> Option<Calls<A>> {
        if !self.is_stopped() {
            return Some(calls);
        }
        if let Some(calls) = self.delay(front, calls) {
            for call in &calls.calls {
                self.refuse(cx, front, call, Refusal::Overloaded);
            }
        }
        None
    }

    /// Resumes a parked chain whose dependencies may now be executed.
    pub(super) fn resume(&mut self, cx: &mut Context<'_, Store<A>>, number: u64) {
        let Some(Chain { front, seen, mut calls }) = self.parked.take(number) else { return };
        let mut progress = ChainProgress::Seen(seen);
        while let Some((label, call)) = calls.pop_front() {
            progress = match progress {
                ChainProgress::Seen(seen) => self.step(cx, front, seen, &label, call),
                ChainProgress::Parked(number) => {
                    self.parked.follow(number, label, call);
                    ChainProgress::Parked(number)
                }
                ChainProgress::Refused(refusal) => self.refuse(cx, front, &call, refusal),
            };
        }
    }

    /// Refuses the blocked calls that were made before `before`, because their front ends have stopped waiting.
    pub(super) fn expire(&mut self, cx: &mut Context<'_, Store<A>>, before: u64) {
        for number in self.parked.older_than(before) {
            let Some(Chain { front, calls, .. }) = self.parked.take(number) else { continue };
            let is_unknown = |&(slot, count): &(Slot, u64)| {
                let is_held = self.members.ended.covers_entry(self.log.held(), slot, count);
                slot != Slot::RETIRED && !is_held && self.members.max_held(slot) < count
            };
            let unknown = calls.front().is_some_and(|(label, _)| label.parts().any(|part| is_unknown(&part)));
            let refusal = if unknown { Refusal::Unknown } else { Refusal::Late };
            for (_, call) in calls {
                self.refuse(cx, front, &call, refusal);
            }
        }
    }

    fn step(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        front: PeerId,
        seen: Timestamp,
        label: &Timestamp,
        call: Call<A>,
    ) -> ChainProgress {
        if let Some(refusal) = self.unavailability(cx) {
            return self.refuse(cx, front, &call, refusal);
        }
        let from = seen.is_empty().then_some(call.label);
        let mut prev = seen;
        prev.merge(label);
        if let Some(refusal) = self.dependency_refusal(&prev) {
            return self.refuse(cx, front, &call, refusal);
        }
        self.members.ended.shorten_dependency(&mut prev, self.executed_retirements());
        let arrival = Arrival { front, from, prev, call };
        match (arrival.call.order, &arrival.call.op) {
            (Order::Causal | Order::Forced, Op::Query(_)) => self.query(cx, arrival),
            (Order::Causal, Op::Update(_)) => self.update(cx, arrival),
            (Order::Forced | Order::Immediate, _) => self.ordered(cx, arrival),
        }
    }

    /// Returns a refusal if this replica is not currently accepting calls.
    fn unavailability(&self, cx: &mut Context<'_, Store<A>>) -> Option<Refusal> {
        match self.service {
            _ if self.is_fenced() || self.is_tainted || self.is_lease_expired(cx) => Some(Refusal::Fenced),
            _ if !self.unconfirmed.is_empty() => Some(Refusal::Fenced),
            Service::Offline => Some(Refusal::Offline),
            Service::Overloaded => Some(Refusal::Overloaded),
            Service::Online | Service::Isolated => {
                let overload = cx.config.overload;
                (overload > 0.0 && cx.rng.chance(overload)).then_some(Refusal::Overloaded)
            }
        }
    }

    /// Returns a refusal if a label includes updates that will never be executed here.
    fn dependency_refusal(&self, prev: &Timestamp) -> Option<Refusal> {
        let ended = &self.members.ended;
        if !ended.is_empty() {
            let is_lost = |(slot, count)| ended.get(slot).filter(|ended| count > ended.last);
            if let Some(RetiredIncarnation { slot, last, .. }) = prev.parts().find_map(is_lost) {
                return Some(Refusal::Lost(slot, last));
            }
        }
        // Only this replica appends to its own stream, so an update beyond its end has not been accepted anywhere.
        (prev.get(self.own_slot) > self.log.held().get(self.own_slot)).then_some(Refusal::Unknown)
    }

    fn query(&mut self, cx: &mut Context<'_, Store<A>>, arrival: Arrival<A>) -> ChainProgress {
        let Arrival { front, prev, call, .. } = arrival;
        // Injected bug: the query does not wait for its dependencies.
        let lacking = self.lacks(&prev).filter(|_| cx.config.flaw != Some(InjectedBug::NoPrev));
        if let Some(lacking) = lacking {
            if self.parked.is_full() {
                return self.refuse(cx, front, &call, Refusal::Overloaded);
            }
            let calls = VecDeque::from([(prev, call)]);
            let number = self.parked.park(Chain { front, seen: Timestamp::new(), calls });
            self.waiting.wait(lacking, super::dependencies::Waiter::Chain(number));
            return ChainProgress::Parked(number);
        }
        let Op::Query(query) = &call.op else { return ChainProgress::Seen(prev) };
        let answer = self.value.query_at(call.time, query);
        self.counts.queries += 1;
        self.reply(cx, front, (call.id, false), Seen::Value, Ok(Some(answer)));
        // The result may reflect any executed update, so the session's later calls depend on all of them.
        ChainProgress::Seen(self.value_timestamp.clone())
    }

    fn update(&mut self, cx: &mut Context<'_, Store<A>>, arrival: Arrival<A>) -> ChainProgress {
        let Arrival { front, from, mut prev, call } = arrival;
        if let Some(seen) = self.answer_duplicate(cx, front, &prev, &call) {
            return ChainProgress::Seen(seen);
        }
        let refusal = self.time_refusal(cx, call.time).or_else(|| self.capacity_refusal(call.id.session));
        if let Some(refusal) = refusal.or_else(|| self.fence_refusal(call.time)) {
            return self.refuse(cx, front, &call, refusal);
        }
        // An update that is accepted after a barrier must follow that barrier's immediate updates at every replica.
        prev.raise(Slot::FORCED, self.consensus.cursor.fenced);
        let Call { id, time, order, wait, op: Op::Update(update), .. } = call else { return ChainProgress::Seen(prev) };
        let (slot, number) = (self.own_slot, self.log.held().get(self.own_slot) + 1);
        debug_assert!(prev.get(slot) < number, "an update does not depend on itself or its successors");
        debug_assert!(
            time >= self.low_watermarks.store() || cx.config.flaw == Some(InjectedBug::DeltaTooShort),
            "no update is accepted below the store's low watermark"
        );
        let hlc = HlcTimestamp { time, call: id };
        let record = Record { prev: prev.clone(), slot, number, stamp: hlc, order, update };
        let executed = self.take(cx, Arc::new(Packed::new(record))).unwrap_or_default();
        self.counts.taken += 1;
        prev.raise(slot, number);
        match executed {
            Some(answer) => {
                let seen = match from {
                    Some(from) => Seen::Shared { from, ts: &prev },
                    None => Seen::Exactly(&prev),
                };
                self.reply(cx, front, (id, true), seen, Ok(wait.then_some(answer)));
            }
            None => self.answer_later(cx, (slot, number), &prev, DeferredAnswer { front, id, wait }),
        }
        ChainProgress::Seen(prev)
    }

    /// Handles a forced update or an immediate call, which only the primary can order.
    fn ordered(&mut self, cx: &mut Context<'_, Store<A>>, arrival: Arrival<A>) -> ChainProgress {
        let Arrival { front, prev, call, .. } = arrival;
        if let Some(seen) = self.answer_duplicate(cx, front, &prev, &call) {
            return ChainProgress::Seen(seen);
        }
        let is_update = matches!(call.op, Op::Update(_));
        let capacity_refusal =
            || self.capacity_refusal(call.id.session).or((!self.has_room_to_order()).then_some(Refusal::Overloaded));
        let refusal = match self.consensus.check_primary() {
            Err(primary) => Some(Refusal::NotPrimary(primary)),
            Ok(()) if is_update => self.time_refusal(cx, call.time).or_else(capacity_refusal),
            Ok(()) => None,
        };
        let refusal = refusal.or_else(|| match call.order {
            Order::Immediate => self.enqueue_immediate(front, &call, &prev).err(),
            _ => None,
        });
        if let Some(refusal) = refusal {
            return self.refuse(cx, front, &call, refusal);
        }
        if let (Order::Forced, Op::Update(update)) = (call.order, call.op) {
            let deferred = DeferredAnswer { front, id: call.id, wait: call.wait };
            self.force(cx, Ordered { call: call.id, prev, time: call.time, update }, deferred);
        }
        // Refuse any further calls in this chain. A front end sends none until this call is answered.
        ChainProgress::Refused(Refusal::Overloaded)
    }

    /// Replies to a duplicate of a known update and returns the caller's new label, or `None` if the update is new.
    fn answer_duplicate(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        front: PeerId,
        prev: &Timestamp,
        call: &Call<A>,
    ) -> Option<Timestamp> {
        if matches!(call.op, Op::Query(_)) {
            return None;
        }
        // Injected bug: duplicates are not recognized.
        let known =
            if cx.config.flaw == Some(InjectedBug::NoCallTable) { Known::New } else { self.calls.find(call.id) };
        if matches!(known, Known::New) {
            return None;
        }
        let mut prev = prev.clone();
        match known {
            Known::New | Known::Finished => {}
            Known::Executed(kept) => {
                let entry = kept.and_then(|kept| self.log.get(kept.at.0, kept.at.1));
                let answer = kept.filter(|_| call.wait).map(|kept| kept.answer.clone());
                let ts = match entry {
                    Some(entry) => self.without_lost(entry.record.ts()),
                    None if cx.config.flaw == Some(InjectedBug::AnswersReplicaTimestamp) => self.overstated_timestamp(),
                    None => self.value_timestamp.clone(),
                };
                prev.merge(&ts);
                self.reply(cx, front, (call.id, true), Seen::Exactly(&ts), Ok(answer));
            }
            Known::Logged(slot, number) => {
                if let Some(entry) = self.log.get(slot, number) {
                    let ts = self.without_lost(entry.record.ts());
                    prev.merge(&ts);
                    self.answer_later(cx, (slot, number), &ts, DeferredAnswer { front, id: call.id, wait: call.wait });
                }
            }
        }
        Some(prev)
    }

    /// Injected bug: returns the replica timestamp as Ladin et al. define it, which also counts acknowledgements. A
    /// label built from it depends on updates not yet executed here, and on an acknowledgement that never executes.
    fn overstated_timestamp(&self) -> Timestamp {
        let mut held = self.log.held().clone();
        held.raise(self.own_slot, held.get(self.own_slot) + 1);
        held
    }

    /// Replaces each dependency on a permanently lost update with one on the retirement of its stream. Such
    /// dependencies exist because an immediate update depends on all earlier updates, even unacknowledged ones that no
    /// replica kept.
    pub(super) fn without_lost(&self, mut ts: Timestamp) -> Timestamp {
        self.members.ended.without_lost(&mut ts);
        ts
    }

    /// Defers the reply to an unexecuted update, unless its record is on enough disks and the caller needs no result.
    pub(super) fn answer_later(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        at: (Slot, u64),
        ts: &Timestamp,
        deferred: DeferredAnswer,
    ) {
        if !deferred.wait && self.is_stable(cx, at.0, at.1) {
            self.reply(cx, deferred.front, (deferred.id, true), Seen::Exactly(ts), Ok(None));
        } else {
            self.parked.defer_answer(at, deferred);
        }
    }

    /// Sends the replies that were waiting for a record to be executed.
    pub(super) fn send_deferred_answers(&mut self, cx: &mut Context<'_, Store<A>>, record: &Record<A>) {
        for DeferredAnswer { front, id, wait } in self.parked.due((record.slot, record.number), |_| true) {
            let answer = match self.calls.find(id) {
                Known::Executed(Some(kept)) if wait => Some(kept.answer.clone()),
                _ => None,
            };
            let ts = self.without_lost(record.ts());
            self.reply(cx, front, (id, true), Seen::Exactly(&ts), Ok(answer));
        }
    }

    /// Returns a refusal if a call's time is more than δ from the clock, or below this replica's low watermark.
    fn time_refusal(&self, cx: &Context<'_, Store<A>>, time: u64) -> Option<Refusal> {
        let (now, delta) = (cx.now.as_nanos(), rumormill_core::time::nanos(cx.config.delta));
        if time > now.saturating_add(delta) {
            return Some(Refusal::Early);
        }
        // Injected bug: late calls are accepted.
        let late = time.saturating_add(delta) < now || time < self.low_watermarks.own();
        (late && cx.config.flaw != Some(InjectedBug::DeltaTooShort)).then_some(Refusal::Late)
    }

    /// Refuses an update timestamped at or before the last barrier: it would sort before earlier immediate calls.
    fn fence_refusal(&self, time: u64) -> Option<Refusal> {
        let fence = self.consensus.cursor.fence;
        (time <= fence).then_some(Refusal::Past(fence))
    }

    fn capacity_refusal(&self, session: SessionId) -> Option<Refusal> {
        let full = self.log.len() >= MAX_LOG
            || !self.log.has_room(self.own_slot)
            || self.parked.is_full()
            || !self.calls.has_room(session);
        full.then_some(Refusal::Overloaded)
    }

    fn refuse(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        front: PeerId,
        call: &Call<A>,
        refusal: Refusal,
    ) -> ChainProgress {
        let update = matches!(call.op, Op::Update(_));
        self.reply(cx, front, (call.id, update), Seen::Nothing, Err(refusal));
        ChainProgress::Refused(refusal)
    }

    /// Adds a reply to the outbox, and flushes the outbox if it is full.
    pub(super) fn reply(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        front: PeerId,
        call: (crate::CallId, bool),
        seen: Seen<'_>,
        result: Result<Option<A::Answer>, Refusal>,
    ) {
        if self.outbox.answer(front, call, seen, result) {
            self.outbox.send(cx, &self.value_timestamp, self.latest_time);
        }
    }
}
