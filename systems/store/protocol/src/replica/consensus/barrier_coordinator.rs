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
const AGAIN: u32 = 4;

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

/// The removal of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
struct Removal {
    peer: PeerId,
    /// Whether this is an eviction: the member takes no part, and the updates that only it holds are lost.
    is_lost: bool,
}

/// A barrier in progress.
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
    /// The update streams that the primary knew of at the beginning. Any other may belong to a member that has
    /// restarted since it stopped and, after a rollback, does not know that it has.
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
        self.present.as_ref().is_some_and(|sitting| !sitting.is_proposed)
    }

    /// Whether a barrier is in progress.
    pub(super) fn is_barrier_active(&self) -> bool {
        self.present.is_some()
    }

    /// Returns the earliest time of the updates that are queued for a barrier or in the current one.
    pub(super) fn earliest(&self) -> Option<u64> {
        let present = self.present.iter().flat_map(|sitting| &sitting.agenda.updates);
        present.chain(&self.agenda.updates).map(|update| update.time).min()
    }

    /// Records that a member has stopped.
    pub(super) fn hear_stopped(&mut self, from: PeerId, round: BarrierId, standing: StopReport) {
        let Some(sitting) = self.present.as_mut().filter(|sitting| sitting.round == round && !sitting.is_proposed)
        else {
            return;
        };
        if sitting.missing.remove(&from) {
            sitting.standings.insert(from, standing);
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
        let before = self.council.chair.take();
        let asked = before.map(|chair| (chair.agenda, chair.present.filter(|sitting| !sitting.is_proposed)));
        if let Some((next, present)) = asked {
            // Work that was never proposed cannot commit, so it is safe to refuse.
            let present = present.map(|sitting| sitting.agenda);
            present.into_iter().chain([next]).for_each(|agenda| self.fail(cx, agenda, Refusal::NotPrimary(None)));
        }
        self.council.chair = term.map(|term| Box::new(Coordinator::of(term, cx.now)));
        // Front ends with pending calls retry at the next primary and learn the outcome there.
        self.council.owed.clear();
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
        let primary = self.council.primary();
        let Some(chair) = self.council.chair.as_deref_mut() else { return Err(Refusal::NotPrimary(primary)) };
        let is_update = matches!(call.op, Op::Update(_));
        let known = |agenda: &BarrierWork<A>| agenda.has(call.id, is_update);
        if known(&chair.agenda) || chair.present.as_ref().is_some_and(|sitting| known(&sitting.agenda)) {
            return Ok(());
        }
        let agenda = &mut chair.agenda;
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
                self.owe_ordered(Owed { front, id: call.id, wait: call.wait });
            }
            Op::Query(_) if agenda.queries.len() >= MAX_CALLS => return Err(Refusal::Overloaded),
            Op::Query(_) => agenda.queries.push((front, call.clone())),
        }
        Ok(())
    }

    /// Queues the removal of a member: either with all that it holds, or without the updates that only it holds.
    pub(super) fn enqueue_removal(&mut self, peer: PeerId, is_lost: bool) -> Result<(), Refusal> {
        let primary = self.council.primary();
        let Some(chair) = self.council.chair.as_deref_mut() else { return Err(Refusal::NotPrimary(primary)) };
        let going = Removal { peer, is_lost };
        match chair.agenda.going {
            // A repeated request for the removal in progress needs no second barrier.
            None if chair.present.as_ref().is_some_and(|sitting| sitting.agenda.going == Some(going)) => {}
            Some(other) if other.peer != peer => return Err(Refusal::Overloaded),
            _ => chair.agenda.going = Some(going),
        }
        Ok(())
    }

    /// Makes all possible progress: begins a barrier if there is work, and proposes the result of one for which all
    /// members have stopped. Returns whether it did anything.
    pub(in crate::replica) fn advance_barriers(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        let Some(chair) = self.council.chair.as_deref() else { return false };
        match &chair.present {
            None => self.begin_barrier(cx),
            Some(sitting) if sitting.missing.is_empty() && !sitting.is_proposed => self.propose_barrier_result(cx),
            Some(_) => false,
        }
    }

    /// Begins a barrier.
    fn begin_barrier(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        // Until this member has executed the last barrier's updates, it starts another only to retire incarnations,
        // which may establish that some of those updates are lost.
        let goes_on = self.council.stop.as_ref().is_none_or(barrier_participant::Stop::is_decided);
        let (is_waiting, is_fenced) = (self.is_stopped(), self.is_fenced());
        let Some(chair) =
            self.council.chair.as_deref_mut().filter(|chair| !is_waiting || chair.agenda.retires_incarnations())
        else {
            return false;
        };
        if !goes_on || is_fenced {
            return false;
        }
        // The primary's state is complete only once it has applied all commands of earlier terms.
        let is_open = self.council.cursor.round >= BarrierId { term: chair.term, number: 0 };
        let is_free = is_open && chair.joining.as_ref().is_none_or(|joining| !joining.is_proposed);
        if !is_free || chair.agenda.is_empty() {
            return false;
        }
        let agenda = std::mem::take(&mut chair.agenda);
        chair.number += 1;
        let round = BarrierId { term: chair.term, number: chair.number };
        let lost = agenda.going.filter(|going| going.is_lost).map(|going| going.peer);
        let others = self.members.others().into_iter().filter(|&peer| Some(peer) != lost);
        let missing: BTreeSet<PeerId> = others.collect();
        if let Some(&absent) = missing.iter().find(|&&peer| !self.council.hears(peer, cx)) {
            // The barrier cannot succeed, so fail it without stopping any member.
            self.fail(cx, agenda, Refusal::Missing(absent));
            return true;
        }
        for &peer in &missing {
            cx.send(peer, Message::Stop(round));
        }
        let (standings, began_at, known) = (BTreeMap::new(), cx.now, self.lines());
        if let Some(chair) = self.council.chair.as_deref_mut() {
            chair.present =
                Some(ActiveBarrier { round, began_at, agenda, missing, standings, known, is_proposed: false });
        }
        self.stop(cx, round);
        true
    }

    /// Proposes the result of the barrier, once this member holds every update that the members reported.
    fn propose_barrier_result(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        let (held, lines) = (self.log.held().clone(), self.lines());
        let Some(sitting) = self.council.chair.as_deref_mut().and_then(|chair| chair.present.as_mut()) else {
            return false;
        };
        let ended = &self.members.ended;
        let behind = |(_, standing): &(&PeerId, &StopReport)| !ended.covers(&held, &standing.held);
        let ahead: Vec<PeerId> = sitting.standings.iter().filter(behind).map(|(&peer, _)| peer).collect();
        if !ahead.is_empty() {
            ahead.into_iter().for_each(|peer| self.ask(cx, peer));
            return false;
        }
        sitting.is_proposed = true;
        let time = sitting.standings.values().map(|standing| standing.time).fold(self.heard, u64::max);
        let going = sitting.agenda.going;
        let lives: BTreeSet<Slot> = sitting.standings.values().map(|standing| standing.line).collect();
        let goes = |slot: Slot| going.is_some_and(|going| going.peer == slot.replica);
        let is_living = |slot: Slot| (slot == self.line || lives.contains(&slot)) && !goes(slot);
        let is_known = |slot: Slot| self.members.ended.get(slot).is_some();
        let may_end = |slot: Slot| sitting.known.contains(&slot) || goes(slot);
        let ended = lines.into_iter().filter(|&slot| may_end(slot) && !is_known(slot) && !is_living(slot)).collect();
        let minutes = BarrierResult {
            round: sitting.round,
            held,
            time,
            updates: std::mem::take(&mut sitting.agenda.updates),
            ended,
            dismissed: going.map(|going| going.peer),
        };
        let decree = LogCommand::Round(Box::new(minutes));
        self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Propose(decree)));
        true
    }

    /// Answers the queries of this member's barrier, once it is decided and its updates are executed.
    pub(super) fn answer_barrier_queries(&mut self, cx: &mut Context<'_, Store<A>>, round: BarrierId) {
        let Some(chair) = self.council.chair.as_deref_mut() else { return };
        let Some(sitting) = chair.present.take_if(|sitting| sitting.round == round) else { return };
        for (front, call) in sitting.agenda.queries {
            let Op::Query(query) = &call.op else { continue };
            let answer = self.value.query_at(call.time.max(self.heard), query);
            self.counts.queries += 1;
            self.reply(cx, front, (call.id, false), Seen::Value, Ok(Some(answer)));
        }
    }

    /// Refuses the calls of a barrier that has failed.
    fn fail(&mut self, cx: &mut Context<'_, Store<A>>, agenda: BarrierWork<A>, refusal: Refusal) {
        for update in agenda.updates {
            self.refuse_owed(cx, update.call, refusal);
        }
        for (front, call) in agenda.queries {
            self.reply(cx, front, (call.id, false), Seen::Nothing, Err(refusal));
        }
        if let Some(chair) = self.council.chair.as_deref_mut() {
            chair.ended_at = Some(cx.now);
        }
    }

    /// Handles Raft refusing a barrier result: the barrier is aborted.
    pub(super) fn on_result_refused(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        minutes: BarrierResult<A>,
        refusal: Refusal,
    ) -> Option<raft::Request<LogCommand<A>>> {
        let BarrierResult { round, updates, .. } = minutes;
        let chair = self.council.chair.as_deref_mut()?;
        let sitting = chair.present.take_if(|sitting| sitting.round == round)?;
        self.fail(cx, BarrierWork { updates, ..sitting.agenda }, refusal);
        Some(raft::Request::Propose(LogCommand::Over(round)))
    }

    /// Handles Raft refusing the abort too. It is proposed again at the next tick, because members stay stopped until
    /// then.
    pub(super) fn on_abort_refused(&mut self, round: BarrierId) {
        if let Some(chair) = self.council.chair.as_deref_mut() {
            chair.over = chair.over.max(Some(round));
        }
    }

    /// Makes a member that has forgotten that it stopped stop again. If the result is already proposed, the member
    /// instead learns the decision before it rejoins the consensus group.
    pub(super) fn require_stop_again(&mut self, peer: PeerId) {
        let sitting = self.council.chair.as_deref_mut().and_then(|chair| chair.present.as_mut());
        if let Some(sitting) = sitting.filter(|sitting| !sitting.is_proposed && sitting.standings.contains_key(&peer)) {
            sitting.standings.remove(&peer);
            sitting.missing.insert(peer);
        }
    }

    /// Resends the stop request to members that have not stopped, and aborts a barrier that takes too long.
    pub(super) fn coordinator_tick(&mut self, cx: &mut Context<'_, Store<A>>) {
        let patience = cx.config.council.timeout * 2;
        let Some(chair) = self.council.chair.as_deref_mut() else { return };
        let absent = match &chair.present {
            Some(sitting) if !sitting.is_proposed => {
                for &peer in &sitting.missing {
                    cx.send(peer, Message::Stop(sitting.round));
                }
                let is_over = cx.now.since(sitting.began_at) >= patience;
                is_over.then(|| sitting.missing.first().copied().unwrap_or(cx.me))
            }
            _ => None,
        };
        let mut over = chair.over.take();
        if let Some(absent) = absent
            && let Some(sitting) = chair.present.take()
        {
            over = over.max(Some(sitting.round));
            self.fail(cx, sitting.agenda, Refusal::Missing(absent));
        }
        if let Some(round) = over {
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Propose(LogCommand::Over(round))));
        }
    }

    /// Returns the update streams that this member holds updates of or waits for. No member may hold any of the latter.
    fn lines(&self) -> BTreeSet<Slot> {
        let waited_for = self.waiting.lacks().into_iter().map(|(slot, _)| slot);
        let lines = self.log.held().parts().map(|(slot, _)| slot).chain(waited_for);
        lines.filter(|&slot| slot != Slot::FORCED && slot != Slot::RETIRED).collect()
    }

    /// Requests a barrier that fixes the length of dead incarnations' update streams, whose lost updates would
    /// otherwise block others.
    pub(super) fn look_for_dead_incarnations(&mut self, cx: &mut Context<'_, Store<A>>) {
        let pause = cx.config.council.timeout * AGAIN;
        let is_over = |slot: Slot| match self.members.incarnation(slot.replica) {
            _ if slot == self.line || self.members.ended.get(slot).is_some() => false,
            _ if slot.replica == cx.me || !self.members.replicas.members.contains(&slot.replica) => true,
            Some(life) => life != slot.incarnation,
            None => false,
        };
        let has_ended = self.lines().into_iter().any(is_over);
        let Some(chair) = self.council.chair.as_deref_mut() else { return };
        if has_ended && chair.ended_at.is_none_or(|at| cx.now.since(at) >= pause) {
            chair.ended_at = Some(cx.now);
            chair.agenda.lines = true;
        }
    }
}
