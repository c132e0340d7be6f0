//! The life cycle of a call at a front end: submission, sending, refusal or timeout, retry and completion.

use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};

use super::chain::Chain;
use super::outbox::Outbox;
use super::session::{Caller, MAX_SESSION_CALLS, Origin, Session, Waiting, merge_bounded};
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
        origin: Origin,
    ) -> Option<u32> {
        let admitted = self.admit(cx, &client_call);
        let ClientCall { session: handle, seen, order, wait, op, timeout, .. } = client_call;
        let order = if let Op::Update(update) = &op { order.max(A::least_order(update)) } else { order };
        match admitted {
            Ok((index, bytes)) => {
                let session = self.sessions.at(index)?;
                session.used = true;
                let number = session.number(matches!(op, Op::Update(_)));
                let name = CallId { session: session.id, number };
                let entry = self.record(cx, origin, name, order, &op);
                let expires_at = (!timeout.is_zero()).then(|| cx.now + timeout);
                let caller = Caller { origin, entry };
                let (time, outcome, reply_label) = (0, None, None);
                let call =
                    Waiting { caller, number, time, order, wait, op, bytes, seen, expires_at, outcome, reply_label };
                self.waiting += 1;
                self.sessions.at(index)?.calls.push_back(call);
                Some(index)
            }
            Err(failure) => {
                let index = self.sessions.index(handle);
                let session = index.and_then(|index| self.sessions.at(index));
                let label = session.map(|session| session.label.clone()).unwrap_or_default();
                let token = Token { label, time: self.latest_time };
                let ticket = origin.ticket();
                self.deliver(cx, out, Answered { ticket, session: handle, token, result: Err(failure) }, origin);
                None
            }
        }
    }

    /// Admits a call, and returns its session's index and the operation's encoded size.
    fn admit(&mut self, cx: &mut Context<'_, Store<A>>, client_call: &ClientCall<A>) -> Result<(u32, usize), Failure> {
        let bytes = postcard::serialized_size(&client_call.op).unwrap_or(usize::MAX);
        if bytes > MAX_OPERATION_BYTES {
            return Err(Failure::Large);
        }
        // No genuine session token is this far in the future, because replicas refuse times more than δ ahead of their
        // clocks. A forged time must not advance other sessions' clocks.
        if client_call.seen.as_ref().is_some_and(|seen| seen.time > (cx.now + cx.config.delta * 2).as_nanos()) {
            return Err(Failure::Refused(Refusal::Early));
        }
        if self.waiting >= MAX_CALLS {
            return Err(Failure::Full);
        }
        let index = self.sessions.open(client_call.session, &mut cx.rng).ok_or(Failure::Full)?;
        match self.sessions.at(index) {
            Some(session) if !session.closing && session.calls.len() < MAX_SESSION_CALLS => Ok((index, bytes)),
            _ => Err(Failure::Full),
        }
    }

    /// Advances a session after a change to its calls: delivers the completed ones and sends the next.
    pub(super) fn advance_session(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, index: u32) {
        loop {
            self.deliver_completed(cx, out, index);
            let Some(session) = self.sessions.at(index) else { return };
            match &mut session.chain {
                Some(chain) => match chain.refused.take() {
                    Some(refusal) => self.on_refusal(cx, out, index, refusal),
                    None => return,
                },
                None if !session.calls.is_empty() => self.begin(cx, out, index),
                None if session.closing => {
                    if let Some(at) = session.check_at {
                        self.deadlines.remove(&(at, index));
                    }
                    return self.sessions.close(index);
                }
                None => return,
            }
            if !self.sessions.has_outcome(index) {
                return;
            }
        }
    }

    /// Delivers the completed calls at the head of the queue, in order.
    fn deliver_completed(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, index: u32) {
        let mut finished = 0;
        while let Some(session) = self.sessions.at(index) {
            let Some(call) = session.calls.pop_front_if(|call| call.outcome.is_some()) else { break };
            if let Some(chain) = &mut session.chain {
                chain.shorten(1);
            }
            let token = Token { label: session.label.clone(), time: self.latest_time.max(call.time) };
            let is_update = call.is_update();
            if is_update {
                finished = call.number;
            }
            let Some(result) = call.outcome else { continue };
            let answered = Answered { ticket: call.caller.origin.ticket(), session: session.handle, token, result };
            self.waiting -= 1;
            self.answered[usize::from(!is_update)] += u64::from(answered.result.is_ok());
            if let Some(entry) = call.caller.entry {
                self.record_outcome(
                    cx,
                    entry,
                    call.reply_label.map_or_else(Timestamp::new, |label| *label),
                    answered.result.clone(),
                );
            }
            self.deliver(cx, out, answered, call.caller.origin);
        }
        if finished > 0 {
            self.sessions.finish(index, finished);
        }
        let Some(session) = self.sessions.at(index) else { return };
        session.chain.take_if(|chain| chain.len == 0);
        if session.calls.is_empty() {
            // Reset the ring buffer, so that the next call reuses the first slot, which is still in the CPU cache.
            session.calls.clear();
        }
    }

    #[inline]
    fn deliver(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, answered: Answered<A>, origin: Origin) {
        match origin {
            Origin::Above(_) => out.answers.push(answered),
            Origin::Client(client) => self.client_answered(cx, client, answered.token),
        }
    }

    /// Builds and sends the next chain (batch of in-flight calls) of a session.
    fn begin(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, index: u32) {
        let Some(session) = self.sessions.at(index) else { return };
        let Some(first) = session.calls.front() else { return };
        let (order, has_timeout) = (first.order, first.expires_at.is_some());
        let to = Self::first_target(&mut self.routes, cx.now, order, has_timeout);
        session.chain = Some(Chain::of(&session.calls, to, cx.now));
        self.send(cx, out, index);
    }

    /// Returns the replica to try first.
    fn first_target(routes: &mut super::Routes, now: Instant, order: Order, has_timeout: bool) -> PeerId {
        let to = match order {
            Order::Causal if has_timeout => routes.nearest(now),
            Order::Causal => routes.first(),
            Order::Forced | Order::Immediate => routes.ordering(),
        };
        // The initial members are always known, so the fallback (an invalid peer ID) is never used.
        to.unwrap_or_default()
    }

    /// Sends the unanswered calls of a session's in-flight batch (chain) to its current target replica.
    fn send(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, index: u32) {
        let latest_time = self.latest_time;
        let Some(session) = self.sessions.at(index) else { return };
        let Some(mut chain) = session.chain.take() else { return };
        if !merge_dependencies(session, &mut chain, &self.ended) {
            session.end_chain(chain, Failure::Refused(Refusal::Unknown));
            return;
        }
        chain.tried += 1;
        chain.is_backing_off = false;
        let detection_time = cx.config.consensus.timeout * 3;
        // The primary may need this long to detect that a barrier has failed, because it checks only at gossip rounds.
        // Trying other replicas meanwhile would not help.
        let least = match session.calls.front().map(|first| first.order) {
            Some(Order::Immediate) => detection_time + cx.config.gossip_every * 2,
            Some(Order::Forced) => detection_time,
            Some(Order::Causal) | None => Duration::ZERO,
        };
        chain.retry_at = cx.now + cx.config.retry_after.max(least);
        let parts = chain.label(&session.label).len();
        let message = out.make_room(cx, &mut self.sessions, &chain, parts);
        if let Some(session) = self.sessions.at(index) {
            let label = out.label(message, chain.label(&session.label));
            out.add(message, session.unanswered_calls(&chain, cx.now.as_nanos(), latest_time, label));
            // Advance the front end's HLC, so that later calls of other sessions reach replicas in timestamp order.
            self.latest_time = latest_time.max(session.time);
        }
        self.schedule_deadline(index, chain);
    }

    /// Stores a session's in-flight calls and schedules their next timeout or retry.
    fn schedule_deadline(&mut self, index: u32, chain: Chain) {
        let Some(session) = self.sessions.at(index) else { return };
        let open = session.calls.iter().take(chain.len).filter(|call| call.outcome.is_none());
        let expiry = open.filter_map(|call| call.expires_at).min();
        let deadline = expiry.map_or(chain.retry_at, |expiry| expiry.min(chain.retry_at));
        session.chain = Some(chain);
        // Leave an earlier check in place: it reschedules itself if needed, and most calls complete before it fires.
        if session.check_at.is_none_or(|at| deadline < at) {
            if let Some(at) = session.check_at.replace(deadline) {
                self.deadlines.remove(&(at, index));
            }
            self.deadlines.insert((deadline, index));
        }
    }

    /// Handles a refusal from the replica to which a session's in-flight calls were sent.
    fn on_refusal(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, index: u32, refusal: Refusal) {
        let members = self.routes.members().len();
        let Some(mut chain) = self.sessions.at(index).and_then(|session| session.chain.take()) else { return };
        let mut next = self.routes.after(chain.to);
        match refusal {
            Refusal::NotPrimary(Some(primary)) if primary != chain.to && self.routes.members().contains(&primary) => {
                self.routes.set_primary(primary);
                next = Some(primary);
            }
            // These refusals are transient, so later calls still prefer this replica.
            Refusal::Overloaded | Refusal::NotPrimary(_) | Refusal::Missing(_) => {}
            // The call's timestamp was stale. Retry at the same replica, with a timestamp later than the refusal's.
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
        let Some(session) = self.sessions.at(index) else { return };
        if let Refusal::Past(fence) = refusal {
            session.forget_times(&chain, fence);
        }
        if is_round_over {
            self.back_off(cx, index, chain);
        } else {
            session.chain = Some(chain);
            self.send(cx, out, index);
        }
    }

    /// Schedules a retry with backoff after no replica accepted the calls. Calls without a timeout fail instead.
    fn back_off(&mut self, cx: &mut Context<'_, Store<A>>, index: u32, mut chain: Chain) {
        let Some(session) = self.sessions.at(index) else { return };
        let Some(first) = session.calls.front() else { return };
        let (order, has_timeout, is_update) = (first.order, first.expires_at.is_some(), first.is_update());
        if chain.is_late {
            // The updates are too old to retry. A replica may have accepted an earlier attempt.
            session.end_updates(&chain, Failure::Unknown);
        }
        if !has_timeout {
            let failure = chain.failure(is_update, true);
            session.end_chain(chain, failure);
            return;
        }
        let most = cx.config.retry_after.max(INITIAL_BACKOFF);
        let pause = INITIAL_BACKOFF.saturating_mul(1 << chain.rounds.min(20)).min(most);
        // On every other retry round, try a peer outside the known membership, unless a member is unresponsive.
        let non_member =
            if chain.missing.is_none() && chain.rounds % 2 == 1 { self.routes.next_non_member() } else { None };
        chain.to = non_member.unwrap_or_else(|| Self::first_target(&mut self.routes, cx.now, order, has_timeout));
        (chain.tried, chain.rounds, chain.is_backing_off) = (0, chain.rounds + 1, true);
        chain.retry_at = cx.now + cx.rng.between(pause / 2, pause);
        self.schedule_deadline(index, chain);
    }

    /// Handles an expired deadline of in-flight calls: a call timeout, the end of a backoff, or a replica timeout.
    pub(super) fn on_deadline(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        out: &mut Outbox<A>,
        index: u32,
        now: Instant,
    ) {
        let Some(session) = self.sessions.at(index) else { return };
        let Some(chain) = session.chain.take() else { return };
        for call in session.calls.iter_mut().take(chain.len) {
            if call.outcome.is_none() && call.expires_at.is_some_and(|expires_at| expires_at <= now) {
                call.outcome = Some(Err(chain.failure(call.is_update(), chain.is_backing_off)));
            }
        }
        let is_due = chain.retry_at <= now && session.calls.iter().take(chain.len).any(|call| call.outcome.is_none());
        if !is_due {
            self.schedule_deadline(index, chain);
        } else if chain.is_backing_off {
            session.chain = Some(chain);
            self.send(cx, out, index);
        } else {
            self.on_replica_timeout(cx, out, index, chain);
        }
        self.advance_session(cx, out, index);
    }

    /// Handles a replica's failure to respond to a session's in-flight calls in time.
    fn on_replica_timeout(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        out: &mut Outbox<A>,
        index: u32,
        mut chain: Chain,
    ) {
        let members = self.routes.members().len();
        self.routes.avoid(chain.to, cx.now);
        let Some(session) = self.sessions.at(index) else { return };
        chain.may_be_accepted = true;
        chain.to = self.routes.after(chain.to).unwrap_or(chain.to);
        let has_timeout = session.calls.front().is_some_and(|call| call.expires_at.is_some());
        if chain.tried >= members && !has_timeout {
            session.end_chain(chain, Failure::Unknown);
            return;
        }
        chain.tried %= members.max(1);
        if chain.tried == 0 {
            chain.to = self.routes.next_non_member().unwrap_or(chain.to);
        }
        session.chain = Some(chain);
        self.send(cx, out, index);
    }

    /// Fails over all calls in flight to a replica whose link went down.
    pub(super) fn fail_over(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, peer: PeerId) {
        let places: Vec<u32> = self.deadlines.iter().map(|&(_, index)| index).collect();
        for index in places {
            let Some(session) = self.sessions.at(index) else { continue };
            if let Some(chain) = session.chain.take_if(|chain| chain.to == peer && !chain.is_backing_off) {
                self.on_replica_timeout(cx, out, index, chain);
                self.advance_session(cx, out, index);
            }
        }
    }
}

impl<A: Application> Session<A> {
    /// Timestamps the unanswered calls and returns them for sending. `label` is an index into the message's labels.
    fn unanswered_calls(
        &mut self,
        chain: &Chain,
        now: u64,
        latest_time: u64,
        label: u32,
    ) -> impl Iterator<Item = Call<A>> {
        let (id, time, mut is_behind_query) = (self.id, &mut self.time, false);
        self.calls.iter_mut().take(chain.len).filter_map(move |call| {
            let is_update = call.is_update();
            // To keep reads monotonic, resend an answered query if an earlier query is being resent.
            if is_behind_query && !is_update && matches!(call.outcome, Some(Ok(_))) {
                call.outcome = None;
            }
            if call.outcome.is_some() {
                return None;
            }
            is_behind_query |= !is_update;
            // An update keeps its time across retries, because its time and call id form its HLC timestamp.
            if call.time == 0 || !is_update {
                let after = latest_time.max(*time).max(call.seen.as_ref().map_or(0, |seen| seen.time));
                call.time = now.max(after.saturating_add(1));
                *time = call.time;
            }
            let id = CallId { session: id, number: call.number };
            let (time, order, wait, op) = (call.time, call.order, call.wait, call.op.clone());
            Some(Call { id, label, time, order, wait, op })
        })
    }

    /// Resets the timestamps at or before `fence` (the last barrier's time) of unanswered calls, so that retries get
    /// new ones. This is safe because no replica has accepted or will accept the old ones: all paused for the barrier.
    fn forget_times(&mut self, chain: &Chain, fence: u64) {
        let open = self.calls.iter_mut().take(chain.len).filter(|call| call.outcome.is_none());
        open.filter(|call| call.time <= fence).for_each(|call| call.time = 0);
    }

    fn end_chain(&mut self, chain: Chain, failure: Failure) {
        for call in self.calls.iter_mut().take(chain.len) {
            call.outcome.get_or_insert(Err(failure));
        }
        // The chain's deadline has been removed, but keep the chain until the outcomes of its calls are delivered.
        self.chain = Some(chain);
    }

    fn end_updates(&mut self, chain: &Chain, failure: Failure) {
        for call in self.calls.iter_mut().take(chain.len).filter(|call| call.is_update()) {
            call.outcome.get_or_insert(Err(failure));
        }
    }
}

/// Merges the session's label and the calls' tokens into the chain's dependencies. Returns false if the resulting
/// vector clock is too large to send, which means that a token was forged.
fn merge_dependencies<A: Application>(
    session: &mut Session<A>,
    chain: &mut Chain,
    ended: &RetiredIncarnations,
) -> bool {
    ended.shorten_dependency(&mut session.label, u64::MAX);
    if !chain.has_token {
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
