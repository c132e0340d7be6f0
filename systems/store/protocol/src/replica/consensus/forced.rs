//! Forced updates: totally ordered among themselves, and still causal.
//!
//! Ladin et al. 1992, section 3. The primary proposes the update to the consensus group, and its position among the
//! ordered updates becomes its number in the forced update stream. Its `prev` includes all earlier ordered updates, so
//! the dependency check for causal updates also enforces the total order.

use std::sync::Arc;

use rumormill_core::{Context, Protocol as _};
use smallvec::SmallVec;

use super::super::Replica;
use super::super::call_table::Known;
use super::super::log::AppendError;
use super::super::outbox::Seen;
use super::super::parked_calls::DeferredAnswer;
use crate::{
    Application, CallId, HlcTimestamp, InjectedBug, LogCommand, Order, Ordered, Packed, Record, Refusal, Slot, Store,
    Timestamp,
};
use rumormill_raft_protocol as raft;

/// Maximum number of calls that wait to be ordered. Further ones are refused.
const MAX_UNORDERED: usize = 1 << 14;

impl<A: Application> Replica<A> {
    pub(in crate::replica) fn has_room_to_order(&self) -> bool {
        self.consensus.deferred.len() < MAX_UNORDERED
    }

    /// Defers the reply to a call until consensus has ordered it. Returns whether the call was already pending.
    pub(super) fn defer_until_ordered(&mut self, deferred: DeferredAnswer) -> bool {
        let is_known = self.consensus.deferred.contains_key(&deferred.id);
        let waiting = self.consensus.deferred.entry(deferred.id).or_default();
        if !waiting.contains(&deferred) {
            waiting.push(deferred);
        }
        is_known
    }

    /// Proposes a forced update to the consensus group, unless it is already pending.
    pub(in crate::replica) fn force(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        ordered: Ordered<A>,
        deferred: DeferredAnswer,
    ) {
        if !self.defer_until_ordered(deferred) {
            let command = LogCommand::Forced(Box::new(ordered));
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Propose(command)));
        }
    }

    /// Handles a proposal that Raft refused. The calls in it are refused in turn, and any other work is proposed again
    /// later. Returns a follow-up request for Raft, if any.
    pub(super) fn on_proposal_refused(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        command: LogCommand<A>,
        refusal: Refusal,
    ) -> Option<raft::Request<LogCommand<A>>> {
        match command {
            LogCommand::Forced(ordered) => self.refuse_deferred(cx, ordered.call, refusal),
            LogCommand::Round(result) => return self.on_result_refused(cx, *result, refusal),
            LogCommand::Over(barrier) => self.on_abort_refused(barrier),
            LogCommand::Admit(peer) => self.on_admission_refused(peer),
        }
        None
    }

    /// Sends a refusal to every front end that waits for this update to be ordered.
    pub(super) fn refuse_deferred(&mut self, cx: &mut Context<'_, Store<A>>, call: CallId, refusal: Refusal) {
        for deferred in self.consensus.deferred.remove(&call).unwrap_or_default() {
            self.reply(cx, deferred.front, (deferred.id, true), Seen::Nothing, Err(refusal));
        }
    }

    /// Appends an update that consensus has ordered to the log. For an immediate update, `after` holds the updates that
    /// its barrier collected and an upper bound on their times.
    pub(super) fn order(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        ordered: Ordered<A>,
        order: Order,
        after: Option<(&Timestamp, u64)>,
    ) {
        let Ordered { call, mut prev, time, update } = ordered;
        let cursor = &mut self.consensus.cursor;
        cursor.forced += 1;
        // Timestamps resolve conflicting writes, so they must increase along the total order.
        cursor.time = time.max(cursor.time.saturating_add(1));
        if let Some((held, before)) = after {
            prev.merge(held);
            cursor.time = cursor.time.max(before.saturating_add(1));
        }
        // Injected bug: the timestamp, which resolves conflicts, does not follow the total order.
        let hlc_time = if cx.config.flaw == Some(InjectedBug::CallersTime) { time } else { cursor.time };
        let (slot, number, hlc) = (Slot::FORCED, cursor.forced, HlcTimestamp { time: hlc_time, call });
        prev.set(slot, number - 1);
        let deferred = self.consensus.deferred.remove(&call).unwrap_or_default();
        let record = Arc::new(Packed::new(Record { prev, slot, number, stamp: hlc, order, update }));
        let ts = self.without_lost(record.ts());
        let taken = self.take(cx, record);
        // The record may already have arrived by gossip.
        debug_assert!(!matches!(taken, Err(AppendError::Gap)), "ordered updates come in order");
        self.answer_ordered(cx, (slot, number), &ts, deferred);
    }

    /// Replies to the front ends that wait for an ordered call, either immediately or once it is executed.
    fn answer_ordered(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        at: (Slot, u64),
        ts: &Timestamp,
        deferred: SmallVec<DeferredAnswer, 1>,
    ) {
        for deferred in deferred {
            let is_executed = self.log.get(at.0, at.1).is_none_or(|entry| entry.executed);
            if is_executed {
                let answer = self.answer_of(deferred.id).filter(|_| deferred.wait);
                self.reply(cx, deferred.front, (deferred.id, true), Seen::Exactly(ts), Ok(answer));
            } else {
                self.answer_later(cx, at, ts, deferred);
            }
        }
    }

    fn answer_of(&self, call: CallId) -> Option<A::Answer> {
        match self.calls.find(call) {
            Known::Executed(Some(kept)) => Some(kept.answer.clone()),
            _ => None,
        }
    }
}
