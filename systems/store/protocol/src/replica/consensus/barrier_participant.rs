//! The global barrier, participant side: a member stops, and resumes when the barrier is over.
//!
//! A stopped member answers no calls and accepts no updates, even from gossip, so its reported replica timestamp stays
//! accurate until the barrier's result is committed. The stop survives a crash. After the decision, the member first
//! executes all collected and ordered updates, so that no later caller sees less. It then accepts calls again, starting
//! with those that arrived meanwhile.

use std::collections::VecDeque;

use rumormill_core::{Context, PeerId, Protocol as _};
use serde::{Deserialize, Serialize};

use super::super::dependencies::shortfall;
use super::super::{Replica, disk};
use super::apply::AppliedState;
use super::barrier_coordinator::StopReport;
use crate::{Application, BarrierId, Calls, Indication, Message, Slot, Store, Timestamp};

/// Maximum number of calls that wait for the end of a barrier. Further ones are refused.
const MAX_DELAYED: usize = 1 << 16;

/// Maximum number of messages queued during a barrier.
const MAX_MESSAGES: usize = 1 << 10;

/// The state of a member that has stopped for a barrier.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(in crate::replica) struct Stop {
    #[serde(rename = "round")]
    barrier: BarrierId,
    /// The updates to execute before resuming, or `None` while the barrier is undecided.
    until: Option<Timestamp>,
}

impl Stop {
    pub(super) fn undecided(&self) -> Option<BarrierId> {
        self.until.is_none().then_some(self.barrier)
    }

    pub(super) fn is_decided(&self) -> bool {
        self.until.is_some()
    }
}

/// The persistent state of the last barrier.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct PersistedBarrier {
    #[serde(rename = "round")]
    barrier: BarrierId,
    /// Whether the member has resumed.
    is_over: bool,
    /// This field and `fenced` are copies of the same fields of [`AppliedState`].
    fence: u64,
    fenced: u64,
}

pub(in crate::replica) fn is_barrier(bytes: &[u8]) -> bool {
    postcard::from_bytes::<PersistedBarrier>(bytes).is_ok()
}

/// Calls that arrived while the member was stopped.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Delayed<A: Application> {
    #[serde(skip)]
    messages: VecDeque<(PeerId, Calls<A>)>,
    /// Total number of calls in `messages`.
    calls: usize,
}

impl<A: Application> Default for Delayed<A> {
    fn default() -> Self {
        Self { messages: VecDeque::new(), calls: 0 }
    }
}

impl<A: Application> Delayed<A> {
    pub(super) fn len(&self) -> usize {
        self.calls
    }
}

impl<A: Application> Replica<A> {
    pub(in crate::replica) fn is_stopped(&self) -> bool {
        self.consensus.stop.is_some()
    }

    /// Returns whether this member accepts gossiped updates. During an undecided barrier, only the primary accepts
    /// them, and only while it is collecting the members' updates.
    pub(in crate::replica) fn takes_records(&self) -> bool {
        let is_open = self.consensus.stop.as_ref().is_none_or(|stop| stop.until.is_some());
        is_open || self.consensus.coordinator.as_ref().is_some_and(|coordinator| coordinator.is_gathering())
    }

    pub(in crate::replica) fn delayed(&self) -> usize {
        self.consensus.delayed.len()
    }

    /// Queues calls until the barrier is over. Returns them if the queue is full.
    pub(in crate::replica) fn delay(&mut self, front: PeerId, calls: Calls<A>) -> Option<Calls<A>> {
        let delayed = &mut self.consensus.delayed;
        if delayed.calls + calls.calls.len() > MAX_DELAYED || delayed.messages.len() >= MAX_MESSAGES {
            return Some(calls);
        }
        delayed.calls += calls.calls.len();
        delayed.messages.push_back((front, calls));
        None
    }

    /// Restores the barrier state at boot: a member that was stopped when it crashed stays stopped.
    pub(super) fn boot_stopped(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.on_barrier_decided();
        let stored = cx.stored(disk::BARRIER).and_then(|bytes| postcard::from_bytes::<PersistedBarrier>(&bytes).ok());
        let Some(persisted) = stored else { return };
        let cursor = &mut self.consensus.cursor;
        cursor.fence = cursor.fence.max(persisted.fence);
        cursor.fenced = cursor.fenced.max(persisted.fenced);
        if !persisted.is_over && persisted.barrier > cursor.round {
            self.consensus.stop = Some(Stop { barrier: persisted.barrier, until: None });
        }
    }

    /// Handles the primary's request to stop for a barrier.
    pub(crate) fn on_stop(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, barrier: BarrierId) {
        let is_over = barrier <= self.consensus.cursor.round || barrier.term < self.consensus.raft.term();
        if is_over || !self.members.replicas.members.contains(&from) || !self.is_member() {
            return;
        }
        self.stop(cx, barrier);
        if self.consensus.stop.as_ref().is_some_and(|stop| stop.barrier == barrier && stop.until.is_none()) {
            self.send_all_to_primary(cx, from);
            let (held, time) = (self.log.held().clone(), self.latest_time);
            cx.send(from, Message::BarrierAck { barrier, incarnation: self.own_slot, held, time });
        }
        self.finish(cx);
    }

    /// Stops accepting calls until the barrier is over.
    pub(super) fn stop(&mut self, cx: &mut Context<'_, Store<A>>, barrier: BarrierId) {
        if self.consensus.stop.as_ref().is_none_or(|stop| stop.barrier < barrier) {
            self.write_for_barrier(cx);
            self.persist_barrier(cx, barrier, false);
            self.consensus.stop = Some(Stop { barrier, until: None });
        }
    }

    /// Persists the barrier state separately, because the last checkpoint may predate it.
    fn persist_barrier(&self, cx: &mut Context<'_, Store<A>>, barrier: BarrierId, is_over: bool) {
        let AppliedState { fence, fenced, .. } = self.consensus.cursor;
        cx.persist(disk::BARRIER, &disk::encode(&PersistedBarrier { barrier, is_over, fence, fenced }));
    }

    /// Handles a member's barrier acknowledgement.
    pub(crate) fn on_stopped(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        from: PeerId,
        barrier: BarrierId,
        report: StopReport,
    ) {
        if report.slot.replica != from {
            return cx.indicate(Indication::Misbehaved {
                peer: from,
                why: "a barrier acknowledgement on behalf of another replica",
            });
        }
        if let Some(coordinator) = self.consensus.coordinator.as_deref_mut() {
            coordinator.record_stop_report(from, barrier, report);
        }
        self.finish(cx);
    }

    /// Handles a decided barrier. A member resumes once it has executed all of the barrier's updates, even if it did
    /// not know of the barrier.
    pub(super) fn on_barrier_decided(&mut self) {
        let AppliedState { round: barrier, found, .. } = &self.consensus.cursor;
        if self.consensus.stop.as_ref().is_none_or(|stop| stop.barrier <= *barrier) {
            self.consensus.stop = Some(Stop { barrier: *barrier, until: Some(found.clone()) });
        }
    }

    /// Ends this member's pause if it is for `barrier` or an earlier one. The member resumes once it has executed the
    /// updates of the last decided barrier.
    pub(super) fn release_barriers(&mut self, barrier: BarrierId) {
        if let Some(stop) = self.consensus.stop.as_mut().filter(|stop| stop.barrier <= barrier) {
            stop.until.get_or_insert_with(|| self.consensus.cursor.found.clone());
        }
    }

    /// Returns the first missing dependency that keeps a stopped member from resuming.
    pub(in crate::replica) fn needed_to_resume(&self) -> Option<(Slot, u64)> {
        let until = self.consensus.stop.as_ref()?.until.as_ref()?;
        shortfall(until, &self.value_timestamp)?;
        self.lacks(until)
    }

    /// Resumes accepting calls if the barrier is over and its updates are executed. Returns whether it did.
    pub(in crate::replica) fn try_resume(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        let is_decided = self.consensus.stop.as_ref().is_some_and(|stop| stop.until.is_some());
        if !is_decided || self.needed_to_resume().is_some() {
            return false;
        }
        let Some(stop) = self.consensus.stop.take() else { return false };
        self.persist_barrier(cx, stop.barrier, true);
        self.answer_barrier_queries(cx, stop.barrier);
        let delayed = std::mem::take(&mut self.consensus.delayed);
        for (front, calls) in delayed.messages {
            self.take_calls(cx, front, calls);
        }
        true
    }

    /// Handles a notice that this replica has been removed.
    pub(crate) fn on_dismissed(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, version: u64) {
        let known = &self.members.replicas;
        self.consensus.leaving |= self.is_member() && known.members.contains(&from) && version > known.version;
        self.finish(cx);
    }

    /// Discards all state and becomes a spare if this replica has been removed. Returns whether it did.
    pub(in crate::replica) fn leave(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        if !self.consensus.leaving {
            return false;
        }
        cx.note("is no longer a member, and discards its data");
        cx.persist(disk::DISMISSED, &[]);
        let raft = std::mem::take(&mut self.consensus.raft);
        self.members = super::super::timestamp_table::Members::default();
        self.start_over(cx);
        self.consensus.raft = raft;
        self.drive_raft(cx, |raft, cx| raft.on_request(cx, rumormill_raft_protocol::Request::StartOver));
        true
    }
}
