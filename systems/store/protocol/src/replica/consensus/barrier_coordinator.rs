//! The global barrier, coordinator side, which the primary runs.
//!
//! Ladin et al. 1992, section 3. Immediate calls must respect real-time order, so all members stop, the primary
//! collects their updates, and the consensus group commits that set together with the immediate updates. If a member
//! does not respond, the barrier is aborted and its calls are refused until the member recovers or is evicted.
//!
//! Retiring dead incarnations and removing members also need the complete set of updates, and use the same barrier.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::{Context, Instant, PeerId, Protocol as _};
use serde::Serialize;

use super::super::Replica;
use super::super::outbox::Seen;
use super::super::parked_calls::DeferredAnswer;
use super::barrier_participant;
use crate::{
    Application, BarrierId, BarrierResult, Call, CallId, LogCommand, Message, Op, Ordered, Refusal, Slot, Store,
    Timestamp,
};
use rumormill_raft_protocol as raft;

/// Maximum total size of a barrier's updates. A single update may exceed it.
const MAX_BYTES: usize = 1 << 20;

/// Maximum number of updates, and of queries, queued for a barrier. Further ones are refused.
const MAX_CALLS: usize = 1 << 12;

/// Number of election timeouts after which a barrier to retire incarnations is retried.
const RETIRE_RETRY_TIMEOUTS: u32 = 4;

/// The primary's state as barrier coordinator.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Coordinator<A: Application> {
    term: u64,
    /// The time of this primary's election.
    pub(super) since: Instant,
    /// Number of the last barrier started.
    number: u64,
    /// The barrier in progress.
    #[serde(rename = "present")]
    active: Option<ActiveBarrier<A>>,
    #[serde(rename = "agenda")]
    work: BarrierWork<A>,
    /// The peer that is being added.
    pub(super) joining: Option<super::membership::Joining>,
    /// When a barrier last failed, or when one was last requested in order to retire incarnations.
    #[serde(rename = "ended_at")]
    last_attempt_at: Option<Instant>,
    /// A barrier whose abort must be proposed again because Raft refused it.
    #[serde(rename = "over")]
    pending_abort: Option<BarrierId>,
}

/// The work that one barrier performs: immediate calls, a member's removal and the retirement of incarnations.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
struct BarrierWork<A: Application> {
    #[serde(skip)]
    updates: Vec<Ordered<A>>,
    bytes: usize,
    /// Immediate queries, each with its front end.
    #[serde(skip)]
    queries: Vec<(PeerId, Call<A>)>,
    /// The member to remove.
    #[serde(rename = "going")]
    removal: Option<Removal>,
    /// Whether there are dead incarnations to retire.
    #[serde(rename = "lines")]
    has_dead_incarnations: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
struct Removal {
    peer: PeerId,
    /// Whether this is an eviction: the member skips the barrier, and updates that only it holds are lost.
    #[serde(rename = "is_lost")]
    is_eviction: bool,
}

#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
struct ActiveBarrier<A: Application> {
    #[serde(rename = "round")]
    barrier: BarrierId,
    began_at: Instant,
    #[serde(rename = "agenda")]
    work: BarrierWork<A>,
    /// Members that have not acknowledged the barrier yet.
    missing: BTreeSet<PeerId>,
    /// The reports of the members that have stopped.
    #[serde(rename = "standings")]
    stop_reports: BTreeMap<PeerId, StopReport>,
    /// The update streams known when the barrier began. Any other stream is retired only if its member is being
    /// removed. Otherwise the stream could belong to a live member that acknowledged the barrier, restarted from a
    /// rolled-back disk, and forgot that it had paused.
    known: BTreeSet<Slot>,
    /// Whether the result has been proposed to Raft.
    is_proposed: bool,
}

/// The report of a member that has stopped for a barrier.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct StopReport {
    /// The member's incarnation.
    #[serde(rename = "line")]
    pub(crate) slot: Slot,
    /// The member's replica timestamp.
    pub(crate) held: Timestamp,
    /// The greatest HLC time that the member has seen.
    pub(crate) time: u64,
}

impl<A: Application> Default for BarrierWork<A> {
    fn default() -> Self {
        Self { updates: Vec::new(), bytes: 0, queries: Vec::new(), removal: None, has_dead_incarnations: false }
    }
}

impl<A: Application> BarrierWork<A> {
    fn is_empty(&self) -> bool {
        self.updates.is_empty() && self.queries.is_empty() && self.removal.is_none() && !self.has_dead_incarnations
    }

    /// Whether the barrier retires incarnations, which fixes the final lengths of their update streams.
    fn retires_incarnations(&self) -> bool {
        self.has_dead_incarnations || self.removal.is_some()
    }

    fn has(&self, id: CallId, is_update: bool) -> bool {
        if is_update {
            return self.updates.iter().any(|update| update.call == id);
        }
        self.queries.iter().any(|(_, query)| query.id == id)
    }
}

impl<A: Application> Coordinator<A> {
    fn of(term: u64, since: Instant) -> Self {
        let (work, active, joining) = (BarrierWork::default(), None, None);
        Self { term, since, number: 0, active, work, joining, last_attempt_at: None, pending_abort: None }
    }

    /// Returns whether the primary is still collecting the members' updates for a barrier.
    pub(super) fn is_gathering(&self) -> bool {
        self.active.as_ref().is_some_and(|active| !active.is_proposed)
    }

    pub(super) fn is_barrier_active(&self) -> bool {
        self.active.is_some()
    }

    /// Returns the earliest time among the immediate updates of the current barrier and those queued for the next.
    pub(super) fn earliest(&self) -> Option<u64> {
        let active = self.active.iter().flat_map(|active| &active.work.updates);
        active.chain(&self.work.updates).map(|update| update.time).min()
    }

    pub(super) fn record_stop_report(&mut self, from: PeerId, barrier: BarrierId, report: StopReport) {
        let Some(active) = self.active.as_mut().filter(|active| active.barrier == barrier && !active.is_proposed)
        else {
            return;
        };
        if active.missing.remove(&from) {
            active.stop_reports.insert(from, report);
        }
    }
}

impl<A: Application> Replica<A> {
    /// Handles a leader change. `term` is `Some` only if this member is the new leader.
    pub(super) fn on_leader_change(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        term: Option<u64>,
    ) -> Option<raft::Request<LogCommand<A>>> {
        let before = self.consensus.coordinator.take();
        let asked =
            before.map(|coordinator| (coordinator.work, coordinator.active.filter(|active| !active.is_proposed)));
        if let Some((next, active)) = asked {
            // Calls that were never proposed to Raft cannot commit, so it is safe to refuse them.
            let active = active.map(|active| active.work);
            active.into_iter().chain([next]).for_each(|work| self.fail(cx, work, Refusal::NotPrimary(None)));
        }
        self.consensus.coordinator = term.map(|term| Box::new(Coordinator::of(term, cx.now)));
        // Front ends with pending calls retry at the next primary and learn the outcome there.
        self.consensus.deferred.clear();
        // Abort the barriers of earlier terms, whose primaries can no longer decide them.
        term.map(|term| raft::Request::Propose(LogCommand::Over(BarrierId { term, number: 0 })))
    }

    /// Queues an immediate call for the next barrier.
    pub(in crate::replica) fn enqueue_immediate(
        &mut self,
        front: PeerId,
        call: &Call<A>,
        prev: &Timestamp,
    ) -> Result<(), Refusal> {
        let primary = self.consensus.primary();
        let Some(coordinator) = self.consensus.coordinator.as_deref_mut() else {
            return Err(Refusal::NotPrimary(primary));
        };
        let is_update = matches!(call.op, Op::Update(_));
        let known = |work: &BarrierWork<A>| work.has(call.id, is_update);
        if known(&coordinator.work) || coordinator.active.as_ref().is_some_and(|active| known(&active.work)) {
            return Ok(());
        }
        let work = &mut coordinator.work;
        match &call.op {
            Op::Update(update) => {
                let (prev, update) = (prev.clone(), update.clone());
                let ordered = Ordered { call: call.id, prev, time: call.time, update };
                let bytes = postcard::serialized_size(&ordered).unwrap_or(MAX_BYTES);
                let is_full = !work.updates.is_empty() && work.bytes + bytes > MAX_BYTES;
                if is_full || work.updates.len() >= MAX_CALLS {
                    return Err(Refusal::Overloaded);
                }
                work.bytes += bytes;
                work.updates.push(ordered);
                self.defer_until_ordered(DeferredAnswer { front, id: call.id, wait: call.wait });
            }
            Op::Query(_) if work.queries.len() >= MAX_CALLS => return Err(Refusal::Overloaded),
            Op::Query(_) => work.queries.push((front, call.clone())),
        }
        Ok(())
    }

    /// Queues the removal of a member. An eviction loses the updates that only that member holds.
    pub(super) fn enqueue_removal(&mut self, peer: PeerId, is_eviction: bool) -> Result<(), Refusal> {
        let primary = self.consensus.primary();
        let Some(coordinator) = self.consensus.coordinator.as_deref_mut() else {
            return Err(Refusal::NotPrimary(primary));
        };
        let removal = Removal { peer, is_eviction };
        match coordinator.work.removal {
            // A repeated request for the removal in progress needs no second barrier.
            None if coordinator.active.as_ref().is_some_and(|active| active.work.removal == Some(removal)) => {}
            Some(other) if other.peer != peer => return Err(Refusal::Overloaded),
            _ => coordinator.work.removal = Some(removal),
        }
        Ok(())
    }

    /// Starts a barrier for queued work, or proposes its result once all members have stopped. Returns whether it did.
    pub(in crate::replica) fn advance_barriers(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        let Some(coordinator) = self.consensus.coordinator.as_deref() else { return false };
        match &coordinator.active {
            None => self.begin_barrier(cx),
            Some(active) if active.missing.is_empty() && !active.is_proposed => self.propose_barrier_result(cx),
            Some(_) => false,
        }
    }

    fn begin_barrier(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        // Until the last barrier's updates are executed, start a new barrier only to retire incarnations, because that
        // may reveal that some of those updates are permanently lost.
        let is_idle = self.consensus.stop.as_ref().is_none_or(barrier_participant::Stop::is_decided);
        let (is_waiting, is_fenced) = (self.is_stopped(), self.is_fenced());
        let Some(coordinator) = self
            .consensus
            .coordinator
            .as_deref_mut()
            .filter(|coordinator| !is_waiting || coordinator.work.retires_incarnations())
        else {
            return false;
        };
        if !is_idle || is_fenced {
            return false;
        }
        // Wait until the abort command that opens this term is applied, and hence all commands of earlier terms.
        let is_open = self.consensus.cursor.round >= BarrierId { term: coordinator.term, number: 0 };
        let is_free = is_open && coordinator.joining.as_ref().is_none_or(|joining| !joining.is_proposed);
        if !is_free || coordinator.work.is_empty() {
            return false;
        }
        let work = std::mem::take(&mut coordinator.work);
        coordinator.number += 1;
        let barrier = BarrierId { term: coordinator.term, number: coordinator.number };
        let lost = work.removal.filter(|removal| removal.is_eviction).map(|removal| removal.peer);
        let others = self.members.others().into_iter().filter(|&peer| Some(peer) != lost);
        let missing: BTreeSet<PeerId> = others.collect();
        if let Some(&absent) = missing.iter().find(|&&peer| !self.consensus.is_responsive(peer, cx)) {
            // The barrier cannot succeed, so fail it without stopping any member.
            self.fail(cx, work, Refusal::Missing(absent));
            return true;
        }
        for &peer in &missing {
            cx.send(peer, Message::BeginBarrier(barrier));
        }
        let (stop_reports, began_at, known) = (BTreeMap::new(), cx.now, self.known_streams());
        if let Some(coordinator) = self.consensus.coordinator.as_deref_mut() {
            coordinator.active =
                Some(ActiveBarrier { barrier, began_at, work, missing, stop_reports, known, is_proposed: false });
        }
        self.stop(cx, barrier);
        true
    }

    /// Proposes the result of the barrier, once this member holds every update that the members reported.
    fn propose_barrier_result(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        let (held, streams) = (self.log.held().clone(), self.known_streams());
        let Some(active) =
            self.consensus.coordinator.as_deref_mut().and_then(|coordinator| coordinator.active.as_mut())
        else {
            return false;
        };
        let ended = &self.members.ended;
        let behind = |(_, report): &(&PeerId, &StopReport)| !ended.covers(&held, &report.held);
        let ahead: Vec<PeerId> = active.stop_reports.iter().filter(behind).map(|(&peer, _)| peer).collect();
        if !ahead.is_empty() {
            ahead.into_iter().for_each(|peer| self.request_updates(cx, peer));
            return false;
        }
        active.is_proposed = true;
        let time = active.stop_reports.values().map(|report| report.time).fold(self.latest_time, u64::max);
        let removal = active.work.removal;
        let incarnations: BTreeSet<Slot> = active.stop_reports.values().map(|report| report.slot).collect();
        let is_removed = |slot: Slot| removal.is_some_and(|removal| removal.peer == slot.replica);
        let is_alive = |slot: Slot| (slot == self.own_slot || incarnations.contains(&slot)) && !is_removed(slot);
        let is_known = |slot: Slot| self.members.ended.get(slot).is_some();
        let may_end = |slot: Slot| active.known.contains(&slot) || is_removed(slot);
        let ended = streams.into_iter().filter(|&slot| may_end(slot) && !is_known(slot) && !is_alive(slot)).collect();
        let result = BarrierResult {
            round: active.barrier,
            held,
            time,
            updates: std::mem::take(&mut active.work.updates),
            ended,
            dismissed: removal.map(|removal| removal.peer),
        };
        self.write_for_barrier(cx);
        let command = LogCommand::Round(Box::new(result));
        self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Propose(command)));
        true
    }

    /// Answers the immediate queries of a barrier that this member coordinated, once it is decided and executed.
    pub(super) fn answer_barrier_queries(&mut self, cx: &mut Context<'_, Store<A>>, barrier: BarrierId) {
        let Some(coordinator) = self.consensus.coordinator.as_deref_mut() else { return };
        let Some(active) = coordinator.active.take_if(|active| active.barrier == barrier) else { return };
        for (front, call) in active.work.queries {
            let Op::Query(query) = &call.op else { continue };
            let answer = self.value.query_at(call.time.max(self.latest_time), query);
            self.counts.queries += 1;
            self.reply(cx, front, (call.id, false), Seen::Value, Ok(Some(answer)));
        }
    }

    /// Refuses the calls of a barrier that has failed.
    fn fail(&mut self, cx: &mut Context<'_, Store<A>>, work: BarrierWork<A>, refusal: Refusal) {
        for update in work.updates {
            self.refuse_deferred(cx, update.call, refusal);
        }
        for (front, call) in work.queries {
            self.reply(cx, front, (call.id, false), Seen::Nothing, Err(refusal));
        }
        if let Some(coordinator) = self.consensus.coordinator.as_deref_mut() {
            coordinator.last_attempt_at = Some(cx.now);
        }
    }

    /// Handles Raft refusing a barrier result: the barrier is aborted.
    pub(super) fn on_result_refused(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        result: BarrierResult<A>,
        refusal: Refusal,
    ) -> Option<raft::Request<LogCommand<A>>> {
        let BarrierResult { round: barrier, updates, .. } = result;
        let coordinator = self.consensus.coordinator.as_deref_mut()?;
        let active = coordinator.active.take_if(|active| active.barrier == barrier)?;
        self.fail(cx, BarrierWork { updates, ..active.work }, refusal);
        Some(raft::Request::Propose(LogCommand::Over(barrier)))
    }

    /// Handles Raft refusing a barrier abort. It is retried on the next tick, as members stay stopped until it commits.
    pub(super) fn on_abort_refused(&mut self, barrier: BarrierId) {
        if let Some(coordinator) = self.consensus.coordinator.as_deref_mut() {
            coordinator.pending_abort = coordinator.pending_abort.max(Some(barrier));
        }
    }

    /// Requires a new stop report from a member that has lost its barrier state. If the result is already proposed, the
    /// member instead learns the decision before it rejoins the consensus group.
    pub(super) fn require_stop_again(&mut self, peer: PeerId) {
        let active = self.consensus.coordinator.as_deref_mut().and_then(|coordinator| coordinator.active.as_mut());
        if let Some(active) = active.filter(|active| !active.is_proposed && active.stop_reports.contains_key(&peer)) {
            active.stop_reports.remove(&peer);
            active.missing.insert(peer);
        }
    }

    /// Resends the stop request to members that have not stopped, and aborts a barrier that takes too long.
    pub(super) fn coordinator_tick(&mut self, cx: &mut Context<'_, Store<A>>) {
        let timeout = cx.config.consensus.timeout * 2;
        let Some(coordinator) = self.consensus.coordinator.as_deref_mut() else { return };
        let absent = match &coordinator.active {
            Some(active) if !active.is_proposed => {
                for &peer in &active.missing {
                    cx.send(peer, Message::BeginBarrier(active.barrier));
                }
                let is_over = cx.now.since(active.began_at) >= timeout;
                is_over.then(|| active.missing.first().copied().unwrap_or(cx.me))
            }
            _ => None,
        };
        let mut pending_abort = coordinator.pending_abort.take();
        if let Some(absent) = absent
            && let Some(active) = coordinator.active.take()
        {
            pending_abort = pending_abort.max(Some(active.barrier));
            self.fail(cx, active.work, Refusal::Missing(absent));
        }
        if let Some(barrier) = pending_abort {
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Propose(LogCommand::Over(barrier))));
        }
    }

    /// Returns the streams of the updates that this member holds or waits for. The latter may no longer exist anywhere.
    fn known_streams(&self) -> BTreeSet<Slot> {
        let waited_for = self.waiting.lacks().into_iter().map(|(slot, _)| slot);
        let streams = self.log.held().parts().map(|(slot, _)| slot).chain(waited_for);
        streams.filter(|&slot| slot != Slot::FORCED && slot != Slot::RETIRED).collect()
    }

    /// Requests a barrier to retire dead incarnations. Until the lengths of their streams are final, any update that
    /// depends on their lost updates stays blocked.
    pub(super) fn look_for_dead_incarnations(&mut self, cx: &mut Context<'_, Store<A>>) {
        let pause = cx.config.consensus.timeout * RETIRE_RETRY_TIMEOUTS;
        let is_over = |slot: Slot| match self.members.incarnation(slot.replica) {
            _ if slot == self.own_slot || self.members.ended.get(slot).is_some() => false,
            _ if slot.replica == cx.me || !self.members.replicas.members.contains(&slot.replica) => true,
            Some(incarnation) => incarnation != slot.incarnation,
            None => false,
        };
        let has_ended = self.known_streams().into_iter().any(is_over);
        let Some(coordinator) = self.consensus.coordinator.as_deref_mut() else { return };
        if has_ended && coordinator.last_attempt_at.is_none_or(|at| cx.now.since(at) >= pause) {
            coordinator.last_attempt_at = Some(cx.now);
            coordinator.work.has_dead_incarnations = true;
            // A decided barrier may be blocked on permanently lost updates, which only the next barrier can resolve.
            let decided = self.consensus.cursor.round;
            let is_blocked = |it: &mut ActiveBarrier<A>| it.barrier <= decided && cx.now.since(it.began_at) >= pause;
            if let Some(blocked) = coordinator.active.take_if(is_blocked) {
                self.fail(cx, blocked.work, Refusal::Overloaded);
            }
        }
    }
}
