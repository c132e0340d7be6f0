//! The life cycle of a call at a front end: submission, sending, refusal or timeout, retry and completion.

use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};

use super::chain::Chain;
use super::outbox::Outbox;
use super::session::{Caller, MAX_SESSION_CALLS, Session, Waiting, Who, merge_bounded};
use super::{FrontEnd, MAX_CALLS};
use crate::retired_incarnations::RetiredIncarnations;
use crate::{
    Answered, Application, Call, CallId, ClientCall, Failure, MAX_OPERATION_BYTES, Op, Order, Refusal, Store,
    Timestamp, Token,
};

/// Initial backoff after all replicas have refused. It doubles each time, up to `retry_after`.
const INITIAL_BACKOFF: Duration = Duration::from_millis(4);

impl<A: Application> FrontEnd<A> {
    /// Queues a call behind its session's earlier ones. Returns the session's index, or `None` if the call failed.
    pub(super) fn submit(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        out: &mut Outbox<A>,
        client_call: ClientCall<A>,
        who: Who,
    ) -> Option<u32> {
        let admitted = self.admit(cx, &client_call);
        let ClientCall { session: handle, seen, order, wait, op, patience, .. } = client_call;
        let order = if let Op::Update(update) = &op { order.max(A::least_order(update)) } else { order };
        match admitted {
            Ok((place, bytes)) => {
                let session = self.sessions.at(place)?;
                session.used = true;
                let number = session.number(matches!(op, Op::Update(_)));
                let name = CallId { session: session.id, number };
                let entry = self.record(cx, who, name, order, &op);
                let give_up = (!patience.is_zero()).then(|| cx.now + patience);
                let caller = Caller { who, entry };
                let (time, outcome, said) = (0, None, None);
                let call = Waiting { caller, number, time, order, wait, op, bytes, seen, give_up, outcome, said };
                self.waiting += 1;
                self.sessions.at(place)?.calls.push_back(call);
                Some(place)
            }
            Err(failure) => {
                let place = self.sessions.place(handle);
                let session = place.and_then(|place| self.sessions.at(place));
                let label = session.map(|session| session.label.clone()).unwrap_or_default();
                let token = Token { label, time: self.heard };
                let ticket = who.ticket();
                self.deliver(cx, out, Answered { ticket, session: handle, token, result: Err(failure) }, who);
                None
            }
        }
    }

    /// Checks that a call can be accepted, and returns its session's index and the size of its operation.
    fn admit(&mut self, cx: &mut Context<'_, Store<A>>, client_call: &ClientCall<A>) -> Result<(u32, usize), Failure> {
        let bytes = postcard::experimental::serialized_size(&client_call.op).unwrap_or(usize::MAX);
        if bytes > MAX_OPERATION_BYTES {
            return Err(Failure::Large);
        }
        // No genuine token is this far ahead, because replicas refuse times more than δ ahead of their clocks. A forged
        // time must not advance other sessions' clocks.
        if client_call.seen.as_ref().is_some_and(|seen| seen.time > (cx.now + cx.config.delta * 2).as_nanos()) {
            return Err(Failure::Refused(Refusal::Early));
        }
        if self.waiting >= MAX_CALLS {
            return Err(Failure::Full);
        }
        let place = self.sessions.open(client_call.session, &mut cx.rng).ok_or(Failure::Full)?;
        match self.sessions.at(place) {
            Some(session) if !session.closing && session.calls.len() < MAX_SESSION_CALLS => Ok((place, bytes)),
            _ => Err(Failure::Full),
        }
    }

    /// Advances a session after a change to its calls: delivers the completed ones and sends the next.
    pub(super) fn advance_session(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, place: u32) {
        loop {
            self.deliver_completed(cx, out, place);
            let Some(session) = self.sessions.at(place) else { return };
            match &mut session.chain {
                Some(chain) => match chain.refused.take() {
                    Some(refusal) => self.on_refusal(cx, out, place, refusal),
                    None => return,
                },
                None if !session.calls.is_empty() => self.begin(cx, out, place),
                None if session.closing => {
                    if let Some(at) = session.look_at {
                        self.deadlines.remove(&(at, place));
                    }
                    return self.sessions.close(place);
                }
                None => return,
            }
            if !self.sessions.has_outcome(place) {
                return;
            }
        }
    }

    /// Delivers the completed calls at the head of the queue, in order.
    fn deliver_completed(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, place: u32) {
        let mut finished = 0;
        while let Some(session) = self.sessions.at(place) {
            let Some(call) = session.calls.pop_front_if(|call| call.outcome.is_some()) else { break };
            if let Some(chain) = &mut session.chain {
                chain.shorten(1);
            }
            let token = Token { label: session.label.clone(), time: self.heard.max(call.time) };
            let is_update = call.is_update();
            if is_update {
                finished = call.number;
            }
            let Some(result) = call.outcome else { continue };
            let answered = Answered { ticket: call.caller.who.ticket(), session: session.handle, token, result };
            self.waiting -= 1;
            self.answered[usize::from(!is_update)] += u64::from(answered.result.is_ok());
            if let Some(entry) = call.caller.entry {
                self.note_outcome(
                    cx,
                    entry,
                    call.said.map_or_else(Timestamp::new, |label| *label),
                    answered.result.clone(),
                );
            }
            self.deliver(cx, out, answered, call.caller.who);
        }
        if finished > 0 {
            self.sessions.finish(place, finished);
        }
        let Some(session) = self.sessions.at(place) else { return };
        session.chain.take_if(|chain| chain.len == 0);
        if session.calls.is_empty() {
            // Reset the ring buffer, so that the next call reuses the first slot, which is still in the CPU cache.
            session.calls.clear();
        }
    }

    #[inline]
    fn deliver(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, answered: Answered<A>, who: Who) {
        match who {
            Who::Above(_) => out.answers.push(answered),
            Who::Client(client) => self.client_answered(cx, client, answered.token),
        }
    }

    /// Builds and sends a session's next chain.
    fn begin(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, place: u32) {
        let Some(session) = self.sessions.at(place) else { return };
        let Some(first) = session.calls.front() else { return };
        let (order, has_timeout) = (first.order, first.give_up.is_some());
        let to = Self::first_target(&mut self.routes, cx.now, order, has_timeout);
        session.chain = Some(Chain::of(&session.calls, to, cx.now));
        self.send(cx, out, place);
    }

    /// The replica to try first.
    fn first_target(routes: &mut super::Routes, now: Instant, order: Order, has_timeout: bool) -> PeerId {
        let to = match order {
            Order::Causal if has_timeout => routes.nearest(now),
            Order::Causal => routes.first(),
            Order::Forced | Order::Immediate => routes.ordering(),
        };
        // The initial members are always known, so the default, which is no peer's id, is never used.
        to.unwrap_or_default()
    }

    /// Sends a chain's unanswered calls to its current target.
    fn send(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, place: u32) {
        let heard = self.heard;
        let Some(session) = self.sessions.at(place) else { return };
        let Some(mut chain) = session.chain.take() else { return };
        if !merge_dependencies(session, &mut chain, &self.ended) {
            session.end_chain(chain, Failure::Refused(Refusal::Unknown));
            return;
        }
        chain.tried += 1;
        chain.is_resting = false;
        let finds_out = cx.config.council.timeout * 3;
        // The primary may need this long to detect that a barrier has failed, because it checks only at gossip rounds.
        // Trying other replicas meanwhile would not help.
        let least = match session.calls.front().map(|first| first.order) {
            Some(Order::Immediate) => finds_out + cx.config.gossip_every * 2,
            Some(Order::Forced) => finds_out,
            Some(Order::Causal) | None => Duration::ZERO,
        };
        chain.retry_at = cx.now + cx.config.retry_after.max(least);
        let parts = chain.label(&session.label).len();
        let message = out.make_room(cx, &mut self.sessions, &chain, parts);
        if let Some(session) = self.sessions.at(place) {
            let label = out.label(message, chain.label(&session.label));
            out.add(message, session.unanswered_calls(&chain, cx.now.as_nanos(), heard, label));
            // Other sessions' calls in this activation get later timestamps, so replicas need not reorder them.
            self.heard = heard.max(session.time);
        }
        self.schedule_deadline(place, chain);
    }

    /// Stores a session's chain and schedules its next deadline.
    fn schedule_deadline(&mut self, place: u32, chain: Chain) {
        let Some(session) = self.sessions.at(place) else { return };
        let open = session.calls.iter().take(chain.len).filter(|call| call.outcome.is_none());
        let patience = open.filter_map(|call| call.give_up).min();
        let deadline = patience.map_or(chain.retry_at, |patience| patience.min(chain.retry_at));
        session.chain = Some(chain);
        // An earlier deadline can stay, because its handler schedules the next one. Most chains complete before then.
        if session.look_at.is_none_or(|at| deadline < at) {
            if let Some(at) = session.look_at.replace(deadline) {
                self.deadlines.remove(&(at, place));
            }
            self.deadlines.insert((deadline, place));
        }
    }

    /// Handles a refusal from the chain's current target.
    fn on_refusal(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, place: u32, refusal: Refusal) {
        let members = self.routes.members().len();
        let Some(mut chain) = self.sessions.at(place).and_then(|session| session.chain.take()) else { return };
        let mut next = self.routes.after(chain.to);
        match refusal {
            Refusal::NotPrimary(Some(primary)) if primary != chain.to && self.routes.members().contains(&primary) => {
                self.routes.set_primary(primary);
                next = Some(primary);
            }
            // These refusals are transient, so later calls still prefer this replica.
            Refusal::Overloaded | Refusal::NotPrimary(_) | Refusal::Missing(_) => {}
            // The call's timestamp was stale. The retry gets a timestamp after the time in the refusal.
            Refusal::Past(_) => next = Some(chain.to),
            _ => self.routes.avoid(chain.to, cx.now),
        }
        chain.is_late |= refusal == Refusal::Late;
        chain.missing = match refusal {
            Refusal::Missing(replica) => Some(replica),
            _ => None,
        };
        let is_round_over = chain.tried >= members.max(2) || chain.missing.is_some();
        chain.to = next.unwrap_or(chain.to);
        let Some(session) = self.sessions.at(place) else { return };
        if let Refusal::Past(fence) = refusal {
            session.forget_times(&chain, fence);
        }
        if is_round_over {
            self.back_off(cx, place, chain);
        } else {
            session.chain = Some(chain);
            self.send(cx, out, place);
        }
    }

    /// Handles a chain that no replica accepts: schedules a retry, or fails calls that have no timeout.
    fn back_off(&mut self, cx: &mut Context<'_, Store<A>>, place: u32, mut chain: Chain) {
        let Some(session) = self.sessions.at(place) else { return };
        let Some(first) = session.calls.front() else { return };
        let (order, has_timeout, is_update) = (first.order, first.give_up.is_some(), first.is_update());
        if chain.is_late {
            // Too old for every replica, but one may have accepted an earlier attempt.
            session.end_updates(&chain, Failure::Unknown);
        }
        if !has_timeout {
            let failure = chain.failure(is_update, true);
            session.end_chain(chain, failure);
            return;
        }
        let most = cx.config.retry_after.max(INITIAL_BACKOFF);
        let pause = INITIAL_BACKOFF.saturating_mul(1 << chain.rounds.min(20)).min(most);
        // Every other round tries a peer outside the known membership, unless an unresponsive member caused the
        // refusal.
        let non_member =
            if chain.missing.is_none() && chain.rounds % 2 == 1 { self.routes.next_non_member() } else { None };
        chain.to = non_member.unwrap_or_else(|| Self::first_target(&mut self.routes, cx.now, order, has_timeout));
        (chain.tried, chain.rounds, chain.is_resting) = (0, chain.rounds + 1, true);
        chain.retry_at = cx.now + cx.rng.between(pause / 2, pause);
        self.schedule_deadline(place, chain);
    }

    /// Handles a deadline of a session's chain: the call timed out, a backoff ended, or the replica did not respond.
    pub(super) fn on_deadline(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        out: &mut Outbox<A>,
        place: u32,
        now: Instant,
    ) {
        let Some(session) = self.sessions.at(place) else { return };
        let Some(chain) = session.chain.take() else { return };
        for call in session.calls.iter_mut().take(chain.len) {
            if call.outcome.is_none() && call.give_up.is_some_and(|give_up| give_up <= now) {
                call.outcome = Some(Err(chain.failure(call.is_update(), chain.is_resting)));
            }
        }
        let is_due = chain.retry_at <= now && session.calls.iter().take(chain.len).any(|call| call.outcome.is_none());
        if !is_due {
            self.schedule_deadline(place, chain);
        } else if chain.is_resting {
            session.chain = Some(chain);
            self.send(cx, out, place);
        } else {
            self.on_replica_timeout(cx, out, place, chain);
        }
        self.advance_session(cx, out, place);
    }

    /// Handles a timeout of the chain's current target.
    fn on_replica_timeout(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        out: &mut Outbox<A>,
        place: u32,
        mut chain: Chain,
    ) {
        let members = self.routes.members().len();
        self.routes.avoid(chain.to, cx.now);
        let Some(session) = self.sessions.at(place) else { return };
        chain.is_unsure = true;
        chain.to = self.routes.after(chain.to).unwrap_or(chain.to);
        let has_timeout = session.calls.front().is_some_and(|call| call.give_up.is_some());
        if chain.tried >= members && !has_timeout {
            session.end_chain(chain, Failure::Unknown);
            return;
        }
        chain.tried %= members.max(1);
        if chain.tried == 0 {
            chain.to = self.routes.next_non_member().unwrap_or(chain.to);
        }
        session.chain = Some(chain);
        self.send(cx, out, place);
    }

    /// Fails over all chains in flight to a replica whose link went down.
    pub(super) fn fail_over(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, peer: PeerId) {
        let places: Vec<u32> = self.deadlines.iter().map(|&(_, place)| place).collect();
        for place in places {
            let Some(session) = self.sessions.at(place) else { continue };
            if let Some(chain) = session.chain.take_if(|chain| chain.to == peer && !chain.is_resting) {
                self.on_replica_timeout(cx, out, place, chain);
                self.advance_session(cx, out, place);
            }
        }
    }
}

impl<A: Application> Session<A> {
    /// Returns a chain's unanswered calls for sending, with this label index.
    fn unanswered_calls(&mut self, chain: &Chain, now: u64, heard: u64, label: u32) -> impl Iterator<Item = Call<A>> {
        let (id, time, mut is_behind_query) = (self.id, &mut self.time, false);
        self.calls.iter_mut().take(chain.len).filter_map(move |call| {
            let is_update = call.is_update();
            // For monotonic reads, an answered query is repeated whenever an earlier one is.
            if is_behind_query && !is_update && matches!(call.outcome, Some(Ok(_))) {
                call.outcome = None;
            }
            if call.outcome.is_some() {
                return None;
            }
            is_behind_query |= !is_update;
            // An update keeps its time across retries, because time and call id form its HLC timestamp.
            if call.time == 0 || !is_update {
                let after = heard.max(*time).max(call.seen.as_ref().map_or(0, |seen| seen.time));
                call.time = now.max(after.saturating_add(1));
                *time = call.time;
            }
            let id = CallId { session: id, number: call.number };
            let (time, order, wait, op) = (call.time, call.order, call.wait, call.op.clone());
            Some(Call { id, label, time, order, wait, op })
        })
    }

    /// Clears the times up to `fence` of a chain's unanswered calls, so that they get new ones when resent. This is
    /// safe: all replicas had stopped, so none has accepted or will accept them with the old times.
    fn forget_times(&mut self, chain: &Chain, fence: u64) {
        let open = self.calls.iter_mut().take(chain.len).filter(|call| call.outcome.is_none());
        open.filter(|call| call.time <= fence).for_each(|call| call.time = 0);
    }

    /// Fails a chain's unanswered calls.
    fn end_chain(&mut self, chain: Chain, failure: Failure) {
        for call in self.calls.iter_mut().take(chain.len) {
            call.outcome.get_or_insert(Err(failure));
        }
        // The chain's deadline is already removed, but the chain is kept until its outcomes are delivered.
        self.chain = Some(chain);
    }

    /// Fails a chain's unanswered updates.
    fn end_updates(&mut self, chain: &Chain, failure: Failure) {
        for call in self.calls.iter_mut().take(chain.len).filter(|call| call.is_update()) {
            call.outcome.get_or_insert(Err(failure));
        }
    }
}

/// Merges the session's label and the calls' tokens into the chain's dependencies. Returns false if the result has too
/// many entries to be sent, which means that a token was forged.
fn merge_dependencies<A: Application>(
    session: &mut Session<A>,
    chain: &mut Chain,
    ended: &RetiredIncarnations,
) -> bool {
    ended.shorten_dependency(&mut session.label, u64::MAX);
    if !chain.is_told {
        return true;
    }
    let mut prev = session.label.clone();
    let mut seen = session.calls.iter_mut().take(chain.len).filter_map(|call| call.seen.as_mut());
    let fits = seen.all(|seen| {
        ended.shorten_dependency(&mut seen.label, u64::MAX);
        merge_bounded(&mut prev, &seen.label)
    });
    chain.prev = Some(Box::new(prev));
    fits
}
