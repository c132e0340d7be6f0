//! The global barrier, coordinator side, which the primary runs.
//!
//! Ladin et al. 1992, section 3. An immediate call is ordered after every call that was answered before it and before
//! every call that is made after its answer. All members therefore stop, the primary collects the updates that they
//! hold, and the consensus group commits that set together with the immediate updates. If a member does not respond,
//! the barrier is aborted and its calls are refused: an operator has to evict that member.
//!
//! Other work that needs the complete set of updates uses the same barrier: retiring dead incarnations and removing
//! members.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::{Context, Instant, PeerId, Protocol as _};
use serde::Serialize;

use super::super::Replica;
use super::super::outbox::Seen;
use super::super::parked::Owed;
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
    present: Option<ActiveBarrier<A>>,
    /// The work queued for the next barrier.
    agenda: BarrierWork<A>,
    /// The peer that is being added.
    pub(super) joining: Option<super::membership::Joining>,
    /// The last time that a barrier failed or was requested to retire incarnations.
    ended_at: Option<Instant>,
    /// A barrier whose abort Raft refused, and which must be proposed again.
    over: Option<BarrierId>,
}

/// The work that a barrier carries.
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
    going: Option<Removal>,
    /// Whether there are dead incarnations to retire.
    lines: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
struct Removal {
    peer: PeerId,
    /// Whether this is an eviction: the member takes no part, and the updates that only it holds are lost.
    is_lost: bool,
}

#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
struct ActiveBarrier<A: Application> {
    round: BarrierId,
    began_at: Instant,
    agenda: BarrierWork<A>,
    /// Members that have not stopped yet.
    missing: BTreeSet<PeerId>,
    /// The reports of the members that have stopped.
    standings: BTreeMap<PeerId, StopReport>,
    /// The update streams that the primary knew when the barrier began. Any other stream may belong to a member that
    /// stopped for the barrier, restarted from a rolled-back disk, and so forgot that it had stopped.
    known: BTreeSet<Slot>,
    /// Whether the result has been proposed to Raft.
    is_proposed: bool,
}

/// The report of a member that has stopped for a barrier.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct StopReport {
    /// The member's incarnation.
    pub(crate) line: Slot,
    /// Its replica timestamp.
    pub(crate) held: Timestamp,
    /// The greatest HLC time that it has seen.
    pub(crate) time: u64,
}

impl<A: Application> Default for BarrierWork<A> {
    fn default() -> Self {
        Self { updates: Vec::new(), bytes: 0, queries: Vec::new(), going: None, lines: false }
    }
}

impl<A: Application> BarrierWork<A> {
    fn is_empty(&self) -> bool {
        self.updates.is_empty() && self.queries.is_empty() && self.going.is_none() && !self.lines
    }

    /// Whether the barrier determines the final lengths of update streams.
    fn retires_incarnations(&self) -> bool {
        self.lines || self.going.is_some()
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
        let (agenda, present, joining) = (BarrierWork::default(), None, None);
        Self { term, since, number: 0, present, agenda, joining, ended_at: None, over: None }
    }

    /// Returns whether the primary is still collecting the members' updates for a barrier.
    pub(super) fn is_gathering(&self) -> bool {
        self.present.as_ref().is_some_and(|active| !active.is_proposed)
    }

    pub(super) fn is_barrier_active(&self) -> bool {
        self.present.is_some()
    }

    /// Returns the earliest time of the updates that are queued for a barrier or in the current one.
    pub(super) fn earliest(&self) -> Option<u64> {
        let present = self.present.iter().flat_map(|active| &active.agenda.updates);
        present.chain(&self.agenda.updates).map(|update| update.time).min()
    }

    pub(super) fn record_stop_report(&mut self, from: PeerId, round: BarrierId, report: StopReport) {
        let Some(active) = self.present.as_mut().filter(|active| active.round == round && !active.is_proposed) else {
            return;
        };
        if active.missing.remove(&from) {
            active.standings.insert(from, report);
        }
    }
}

impl<A: Application> Replica<A> {
    /// Handles a change of leader: this member, another one, or none yet.
    pub(super) fn on_leader_change(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        term: Option<u64>,
    ) -> Option<raft::Request<LogCommand<A>>> {
        let before = self.consensus.chair.take();
        let asked =
            before.map(|coordinator| (coordinator.agenda, coordinator.present.filter(|active| !active.is_proposed)));
        if let Some((next, present)) = asked {
            // Work that was never proposed cannot commit, so it is safe to refuse.
            let present = present.map(|active| active.agenda);
            present.into_iter().chain([next]).for_each(|agenda| self.fail(cx, agenda, Refusal::NotPrimary(None)));
        }
        self.consensus.chair = term.map(|term| Box::new(Coordinator::of(term, cx.now)));
        // Front ends with pending calls retry at the next primary and learn the outcome there.
        self.consensus.owed.clear();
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
        let Some(coordinator) = self.consensus.chair.as_deref_mut() else { return Err(Refusal::NotPrimary(primary)) };
        let is_update = matches!(call.op, Op::Update(_));
        let known = |agenda: &BarrierWork<A>| agenda.has(call.id, is_update);
        if known(&coordinator.agenda) || coordinator.present.as_ref().is_some_and(|active| known(&active.agenda)) {
            return Ok(());
        }
        let agenda = &mut coordinator.agenda;
        match &call.op {
            Op::Update(update) => {
                let (prev, update) = (prev.clone(), update.clone());
                let ordered = Ordered { call: call.id, prev, time: call.time, update };
                let bytes = postcard::experimental::serialized_size(&ordered).unwrap_or(MAX_BYTES);
                let is_full = !agenda.updates.is_empty() && agenda.bytes + bytes > MAX_BYTES;
                if is_full || agenda.updates.len() >= MAX_CALLS {
                    return Err(Refusal::Overloaded);
                }
                agenda.bytes += bytes;
                agenda.updates.push(ordered);
                self.defer_until_ordered(Owed { front, id: call.id, wait: call.wait });
            }
            Op::Query(_) if agenda.queries.len() >= MAX_CALLS => return Err(Refusal::Overloaded),
            Op::Query(_) => agenda.queries.push((front, call.clone())),
        }
        Ok(())
    }

    /// Queues the removal of a member. An eviction loses the updates that only that member holds.
    pub(super) fn enqueue_removal(&mut self, peer: PeerId, is_lost: bool) -> Result<(), Refusal> {
        let primary = self.consensus.primary();
        let Some(coordinator) = self.consensus.chair.as_deref_mut() else { return Err(Refusal::NotPrimary(primary)) };
        let going = Removal { peer, is_lost };
        match coordinator.agenda.going {
            // A repeated request for the removal in progress needs no second barrier.
            None if coordinator.present.as_ref().is_some_and(|active| active.agenda.going == Some(going)) => {}
            Some(other) if other.peer != peer => return Err(Refusal::Overloaded),
            _ => coordinator.agenda.going = Some(going),
        }
        Ok(())
    }

    /// Makes all possible progress: begins a barrier if there is work, and proposes the result of one for which all
    /// members have stopped. Returns whether it did anything.
    pub(in crate::replica) fn advance_barriers(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        let Some(coordinator) = self.consensus.chair.as_deref() else { return false };
        match &coordinator.present {
            None => self.begin_barrier(cx),
            Some(active) if active.missing.is_empty() && !active.is_proposed => self.propose_barrier_result(cx),
            Some(_) => false,
        }
    }

    fn begin_barrier(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        // Until this member has executed the last barrier's updates, it starts another only to retire incarnations,
        // which may establish that some of those updates are lost.
        let is_idle = self.consensus.stop.as_ref().is_none_or(barrier_participant::Stop::is_decided);
        let (is_waiting, is_fenced) = (self.is_stopped(), self.is_fenced());
        let Some(coordinator) = self
            .consensus
            .chair
            .as_deref_mut()
            .filter(|coordinator| !is_waiting || coordinator.agenda.retires_incarnations())
        else {
            return false;
        };
        if !is_idle || is_fenced {
            return false;
        }
        // The primary's state is complete only once it has applied all commands of earlier terms.
        let is_open = self.consensus.cursor.round >= BarrierId { term: coordinator.term, number: 0 };
        let is_free = is_open && coordinator.joining.as_ref().is_none_or(|joining| !joining.is_proposed);
        if !is_free || coordinator.agenda.is_empty() {
            return false;
        }
        let agenda = std::mem::take(&mut coordinator.agenda);
        coordinator.number += 1;
        let round = BarrierId { term: coordinator.term, number: coordinator.number };
        let lost = agenda.going.filter(|going| going.is_lost).map(|going| going.peer);
        let others = self.members.others().into_iter().filter(|&peer| Some(peer) != lost);
        let missing: BTreeSet<PeerId> = others.collect();
        if let Some(&absent) = missing.iter().find(|&&peer| !self.consensus.is_responsive(peer, cx)) {
            // The barrier cannot succeed, so fail it without stopping any member.
            self.fail(cx, agenda, Refusal::Missing(absent));
            return true;
        }
        for &peer in &missing {
            cx.send(peer, Message::Stop(round));
        }
        let (standings, began_at, known) = (BTreeMap::new(), cx.now, self.known_streams());
        if let Some(coordinator) = self.consensus.chair.as_deref_mut() {
            coordinator.present =
                Some(ActiveBarrier { round, began_at, agenda, missing, standings, known, is_proposed: false });
        }
        self.stop(cx, round);
        true
    }

    /// Proposes the result of the barrier, once this member holds every update that the members reported.
    fn propose_barrier_result(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        let (held, lines) = (self.log.held().clone(), self.known_streams());
        let Some(active) = self.consensus.chair.as_deref_mut().and_then(|coordinator| coordinator.present.as_mut())
        else {
            return false;
        };
        let ended = &self.members.ended;
        let behind = |(_, report): &(&PeerId, &StopReport)| !ended.covers(&held, &report.held);
        let ahead: Vec<PeerId> = active.standings.iter().filter(behind).map(|(&peer, _)| peer).collect();
        if !ahead.is_empty() {
            ahead.into_iter().for_each(|peer| self.request_updates(cx, peer));
            return false;
        }
        active.is_proposed = true;
        let time = active.standings.values().map(|report| report.time).fold(self.heard, u64::max);
        let going = active.agenda.going;
        let incarnations: BTreeSet<Slot> = active.standings.values().map(|report| report.line).collect();
        let goes = |slot: Slot| going.is_some_and(|going| going.peer == slot.replica);
        let is_alive = |slot: Slot| (slot == self.line || incarnations.contains(&slot)) && !goes(slot);
        let is_known = |slot: Slot| self.members.ended.get(slot).is_some();
        let may_end = |slot: Slot| active.known.contains(&slot) || goes(slot);
        let ended = lines.into_iter().filter(|&slot| may_end(slot) && !is_known(slot) && !is_alive(slot)).collect();
        let result = BarrierResult {
            round: active.round,
            held,
            time,
            updates: std::mem::take(&mut active.agenda.updates),
            ended,
            dismissed: going.map(|going| going.peer),
        };
        self.write_for_barrier(cx);
        let command = LogCommand::Round(Box::new(result));
        self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Propose(command)));
        true
    }

    /// Answers the queries of this member's barrier, once it is decided and its updates are executed.
    pub(super) fn answer_barrier_queries(&mut self, cx: &mut Context<'_, Store<A>>, round: BarrierId) {
        let Some(coordinator) = self.consensus.chair.as_deref_mut() else { return };
        let Some(active) = coordinator.present.take_if(|active| active.round == round) else { return };
        for (front, call) in active.agenda.queries {
            let Op::Query(query) = &call.op else { continue };
            let answer = self.value.query_at(call.time.max(self.heard), query);
            self.counts.queries += 1;
            self.reply(cx, front, (call.id, false), Seen::Value, Ok(Some(answer)));
        }
    }

    /// Refuses the calls of a barrier that has failed.
    fn fail(&mut self, cx: &mut Context<'_, Store<A>>, agenda: BarrierWork<A>, refusal: Refusal) {
        for update in agenda.updates {
            self.refuse_deferred(cx, update.call, refusal);
        }
        for (front, call) in agenda.queries {
            self.reply(cx, front, (call.id, false), Seen::Nothing, Err(refusal));
        }
        if let Some(coordinator) = self.consensus.chair.as_deref_mut() {
            coordinator.ended_at = Some(cx.now);
        }
    }

    /// Handles Raft refusing a barrier result: the barrier is aborted.
    pub(super) fn on_result_refused(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        result: BarrierResult<A>,
        refusal: Refusal,
    ) -> Option<raft::Request<LogCommand<A>>> {
        let BarrierResult { round, updates, .. } = result;
        let coordinator = self.consensus.chair.as_deref_mut()?;
        let active = coordinator.present.take_if(|active| active.round == round)?;
        self.fail(cx, BarrierWork { updates, ..active.agenda }, refusal);
        Some(raft::Request::Propose(LogCommand::Over(round)))
    }

    /// Handles Raft refusing the abort too. It is proposed again at the next tick, because members stay stopped until
    /// then.
    pub(super) fn on_abort_refused(&mut self, round: BarrierId) {
        if let Some(coordinator) = self.consensus.chair.as_deref_mut() {
            coordinator.over = coordinator.over.max(Some(round));
        }
    }

    /// Requires a new stop report from a member that has lost its barrier state. If the result is already proposed, the
    /// member instead learns the decision before it rejoins the consensus group.
    pub(super) fn require_stop_again(&mut self, peer: PeerId) {
        let active = self.consensus.chair.as_deref_mut().and_then(|coordinator| coordinator.present.as_mut());
        if let Some(active) = active.filter(|active| !active.is_proposed && active.standings.contains_key(&peer)) {
            active.standings.remove(&peer);
            active.missing.insert(peer);
        }
    }

    /// Resends the stop request to members that have not stopped, and aborts a barrier that takes too long.
    pub(super) fn coordinator_tick(&mut self, cx: &mut Context<'_, Store<A>>) {
        let timeout = cx.config.council.timeout * 2;
        let Some(coordinator) = self.consensus.chair.as_deref_mut() else { return };
        let absent = match &coordinator.present {
            Some(active) if !active.is_proposed => {
                for &peer in &active.missing {
                    cx.send(peer, Message::Stop(active.round));
                }
                let is_over = cx.now.since(active.began_at) >= timeout;
                is_over.then(|| active.missing.first().copied().unwrap_or(cx.me))
            }
            _ => None,
        };
        let mut over = coordinator.over.take();
        if let Some(absent) = absent
            && let Some(active) = coordinator.present.take()
        {
            over = over.max(Some(active.round));
            self.fail(cx, active.agenda, Refusal::Missing(absent));
        }
        if let Some(round) = over {
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Propose(LogCommand::Over(round))));
        }
    }

    /// Returns the streams whose updates this member holds or waits for. An awaited stream may be lost at every member.
    fn known_streams(&self) -> BTreeSet<Slot> {
        let waited_for = self.waiting.lacks().into_iter().map(|(slot, _)| slot);
        let lines = self.log.held().parts().map(|(slot, _)| slot).chain(waited_for);
        lines.filter(|&slot| slot != Slot::FORCED && slot != Slot::RETIRED).collect()
    }

    /// Requests a barrier that fixes the length of dead incarnations' update streams, whose lost updates would
    /// otherwise block others.
    pub(super) fn look_for_dead_incarnations(&mut self, cx: &mut Context<'_, Store<A>>) {
        let pause = cx.config.council.timeout * RETIRE_RETRY_TIMEOUTS;
        let is_over = |slot: Slot| match self.members.incarnation(slot.replica) {
            _ if slot == self.line || self.members.ended.get(slot).is_some() => false,
            _ if slot.replica == cx.me || !self.members.replicas.members.contains(&slot.replica) => true,
            Some(incarnation) => incarnation != slot.incarnation,
            None => false,
        };
        let has_ended = self.known_streams().into_iter().any(is_over);
        let Some(coordinator) = self.consensus.chair.as_deref_mut() else { return };
        if has_ended && coordinator.ended_at.is_none_or(|at| cx.now.since(at) >= pause) {
            coordinator.ended_at = Some(cx.now);
            coordinator.agenda.lines = true;
            // The updates of a decided barrier may depend on lost ones, and then wait for the next barrier.
            let decided = self.consensus.cursor.round;
            let is_blocked = |it: &mut ActiveBarrier<A>| it.round <= decided && cx.now.since(it.began_at) >= pause;
            if let Some(blocked) = coordinator.present.take_if(is_blocked) {
                self.fail(cx, blocked.agenda, Refusal::Overloaded);
            }
        }
    }
}
