//! A front end's sessions, each with a label and a queue of calls.

use std::collections::VecDeque;

use rumormill_core::{Instant, PeerId, Rng};
use serde::Serialize;

use super::chain::Chain;
use crate::session_map::BySession;
use crate::{Application, CallId, Failure, MAX_SLOTS, Op, Order, Refusal, Reply, SessionId, Timestamp, Token};

/// Maximum number of sessions at a front end. Beyond it, an idle session is evicted.
pub(super) const MAX_SESSIONS: usize = 1 << 17;

/// Maximum number of pending calls per session. Further ones fail with [`Failure::Full`].
pub(super) const MAX_SESSION_CALLS: usize = 1 << 13;

/// Maximum number of queued acks from closed sessions. Dropping the excess only delays cleanup at the replicas.
const MAX_CLOSED_ACKS: usize = 1 << 12;

#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Session<A: Application> {
    /// The client's id for the session.
    pub handle: SessionId,
    /// The id by which replicas know the session. It changes when the front end restarts, so that call ids are never
    /// reused. Its low 32 bits are the session's index.
    pub id: SessionId,
    /// The session's label: a vector clock of the updates that it has seen.
    pub label: Timestamp,
    /// The HLC time of the session's latest call.
    pub time: u64,
    /// The numbers of updates and of queries that the session has submitted.
    numbers: [u64; 2],
    /// The front end will never resend an update with this or a lower sequence number.
    finished: u64,
    /// Whether the replicas have yet to be told the current value of `finished`.
    #[serde(rename = "owes")]
    has_pending_ack: bool,
    /// Whether the session closes after its last call.
    pub closing: bool,
    /// Reference bit for eviction: whether the session was used since the last sweep.
    pub used: bool,
    /// Pending calls, in order. Those in flight (`chain`) are at the front.
    pub calls: VecDeque<Waiting<A>>,
    /// The calls in flight.
    pub chain: Option<Chain>,
    /// When the in-flight calls are next checked for a timeout or retry. Never later than their actual deadline.
    #[serde(rename = "look_at")]
    pub check_at: Option<Instant>,
}

/// A pending call.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Waiting<A: Application> {
    pub caller: Caller,
    /// The call's sequence number in its session. Updates and queries are numbered separately.
    pub number: u64,
    /// The HLC time at which the call was first sent, or 0 if it has not been sent.
    pub time: u64,
    pub order: Order,
    /// Whether the reply must include the operation's result.
    pub wait: bool,
    pub op: Op<A::Update, A::Query>,
    /// Encoded size of the operation.
    pub bytes: usize,
    /// A session token with dependencies in addition to the session's label. Usually `None`.
    pub seen: Option<Box<Token>>,
    /// The deadline, or `None` to give up after trying every replica once.
    #[serde(rename = "give_up")]
    pub expires_at: Option<Instant>,
    pub outcome: Option<Result<Option<A::Answer>, Failure>>,
    /// The label in the reply, kept for the checkers if a history is recorded.
    #[serde(rename = "said")]
    pub reply_label: Option<Box<Timestamp>>,
}

/// The origin of a call, and the index of its history entry if there is one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Caller {
    #[serde(rename = "who")]
    pub origin: Origin,
    pub entry: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Origin {
    /// A call from the layer above the front end, with its request id.
    Above(u64),
    /// The synthetic client with this number.
    Client(u32),
}

impl Origin {
    /// Returns the id by which the layer above knows the call.
    pub fn ticket(self) -> u64 {
        match self {
            Self::Above(ticket) => ticket,
            Self::Client(_) => 0,
        }
    }
}

impl<A: Application> Waiting<A> {
    pub fn is_update(&self) -> bool {
        matches!(self.op, Op::Update(_))
    }
}

/// The effect of a reply on a session.
pub(super) enum ReplyEffect {
    /// The reply is a duplicate, or matches no pending call.
    Nothing,
    /// An in-flight call has completed or was refused.
    Progress,
    /// The reply violates the protocol.
    Violation(&'static str),
}

impl<A: Application> Session<A> {
    /// Allocates the number of the next update or query.
    pub fn number(&mut self, is_update: bool) -> u64 {
        let number = &mut self.numbers[usize::from(!is_update)];
        *number += 1;
        *number
    }

    /// Handles a replica's reply. A successful reply's label is merged even if the call has already completed, because
    /// a retried update may have several timestamps.
    pub fn handle_reply(&mut self, from: PeerId, reply: Reply<A>, label: Option<&Timestamp>) -> ReplyEffect {
        if reply.result.is_ok() {
            let Some(label) = label else { return ReplyEffect::Violation("a reply without its label") };
            if !merge_bounded(&mut self.label, label) {
                return ReplyEffect::Violation("a label with too many parts");
            }
        }
        let Some(chain) = &mut self.chain else { return ReplyEffect::Nothing };
        let Some(index) = chain.find(&self.calls, &reply) else { return ReplyEffect::Nothing };
        let call = &mut self.calls[index];
        match reply.result {
            Ok(None) if !reply.update => return ReplyEffect::Violation("a query reply without a result"),
            Ok(answer) => {
                // Also merge the call's dependencies, which the reply to an already executed duplicate may omit.
                if let Some(prev) = &chain.prev {
                    let _ = merge_bounded(&mut self.label, prev);
                }
                call.outcome = Some(Ok(answer));
                call.reply_label = label.filter(|_| call.caller.entry.is_some()).cloned().map(Box::new);
            }
            // The refusal is for an earlier attempt, which had an older timestamp.
            Err(Refusal::Past(fence)) if call.time > fence => return ReplyEffect::Nothing,
            Err(_) if from != chain.to || chain.is_backing_off => return ReplyEffect::Nothing,
            Err(refusal @ (Refusal::Lost(..) | Refusal::Unknown | Refusal::Large)) => {
                call.outcome = Some(Err(Failure::Refused(refusal)));
            }
            Err(refusal) => chain.refused = chain.refused.or(Some(refusal)),
        }
        ReplyEffect::Progress
    }
}

/// Merges `other` into `label`. Returns false if the resulting vector clock would be too large to send.
pub(super) fn merge_bounded(label: &mut Timestamp, other: &Timestamp) -> bool {
    // Fast path: most labels are short.
    if label.len() + other.len() <= MAX_SLOTS {
        label.merge(other);
        return true;
    }
    let mut merged = label.clone();
    merged.merge(other);
    let fits = merged.len() <= MAX_SLOTS;
    if fits {
        *label = merged;
    }
    fits
}

/// The session table.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Sessions<A: Application> {
    slots: Vec<Option<Box<Session<A>>>>,
    free: Vec<u32>,
    by_handle: BySession<u32>,
    #[serde(rename = "line")]
    eviction_queue: VecDeque<u32>,
    /// The merged labels of evicted sessions. New sessions inherit them, in case a client returns without its token.
    forgotten: Timestamp,
    /// Sessions with an acknowledgement to send.
    #[serde(rename = "owing")]
    pending_acks: Vec<u32>,
    /// Pending acknowledgements of closed sessions.
    #[serde(rename = "farewells")]
    closed_acks: Vec<CallId>,
}

impl<A: Application> Sessions<A> {
    pub fn new() -> Self {
        Self {
            slots: Vec::new(),
            free: Vec::new(),
            by_handle: BySession::default(),
            eviction_queue: VecDeque::new(),
            forgotten: Timestamp::new(),
            pending_acks: Vec::new(),
            closed_acks: Vec::new(),
        }
    }

    pub fn len(&self) -> usize {
        self.by_handle.len()
    }

    /// Returns the index of the client's session, opening it if necessary, or `None` if the table is full.
    pub fn open(&mut self, handle: SessionId, rng: &mut Rng) -> Option<u32> {
        if let Some(&index) = self.by_handle.get(handle) {
            return Some(index);
        }
        if self.by_handle.len() >= MAX_SESSIONS && !self.make_room() {
            return None;
        }
        let index = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() as u32 - 1
        });
        debug_assert!(self.slots[index as usize].is_none(), "a free index belongs to no open session");
        let random = u128::from(rng.next_u64()) << 64 | u128::from(rng.next_u64());
        let id = SessionId(random & !u128::from(u32::MAX) | u128::from(index));
        self.slots[index as usize] = Some(Box::new(Session {
            handle,
            id,
            label: self.forgotten.clone(),
            time: 0,
            numbers: [0; 2],
            finished: 0,
            has_pending_ack: false,
            closing: false,
            used: true,
            calls: VecDeque::new(),
            chain: None,
            check_at: None,
        }));
        self.by_handle.insert(handle, index);
        self.eviction_queue.push_back(index);
        Some(index)
    }

    pub fn index(&self, handle: SessionId) -> Option<u32> {
        self.by_handle.get(handle).copied()
    }

    pub fn at(&mut self, index: u32) -> Option<&mut Session<A>> {
        self.slots.get_mut(index as usize)?.as_deref_mut()
    }

    /// Looks up a session and its index by the ID that replicas use.
    pub fn known_as(&mut self, id: SessionId) -> Option<(u32, &mut Session<A>)> {
        let index = id.0 as u32;
        self.at(index).filter(|session| session.id == id).map(|session| (index, session))
    }

    /// Returns whether the call at the head of the session's queue has completed.
    pub fn has_outcome(&mut self, index: u32) -> bool {
        let first = self.at(index).and_then(|session| session.calls.front());
        first.is_some_and(|call| call.outcome.is_some())
    }

    /// Closes a session that has no pending calls.
    pub fn close(&mut self, index: u32) {
        let Some(session) = self.slots.get_mut(index as usize).and_then(Option::take) else { return };
        debug_assert!(session.calls.is_empty(), "a session is closed only after its last call");
        if session.has_pending_ack && self.closed_acks.len() < MAX_CLOSED_ACKS {
            self.closed_acks.push(CallId { session: session.id, number: session.finished });
        }
        self.by_handle.remove(session.handle);
        self.free.push(index);
        // Stale eviction queue entries are normally skipped when popped. Purge them here to bound the queue's length.
        if self.eviction_queue.len() > 2 * MAX_SESSIONS.min(self.by_handle.len() + 1_024) {
            let mut seen = vec![false; self.slots.len()];
            let slots = &self.slots;
            self.eviction_queue.retain(|&index| {
                slots[index as usize].is_some() && !std::mem::replace(&mut seen[index as usize], true)
            });
        }
    }

    /// Records that updates up to this number will not be resent.
    pub fn finish(&mut self, index: u32, number: u64) {
        let Some(session) = self.slots.get_mut(index as usize).and_then(Option::as_mut) else { return };
        debug_assert!(number <= session.numbers[0], "only an update that was issued is acknowledged");
        session.finished = session.finished.max(number);
        if !std::mem::replace(&mut session.has_pending_ack, true) {
            self.pending_acks.push(index);
        }
    }

    /// Removes and returns up to `most` pending acknowledgements.
    pub fn acknowledge(&mut self, most: usize) -> Vec<CallId> {
        let from = self.closed_acks.len().saturating_sub(most);
        let mut finished = self.closed_acks.split_off(from);
        finished.reserve_exact(self.pending_acks.len().min(most - finished.len()));
        while finished.len() < most {
            let Some(index) = self.pending_acks.pop() else { break };
            let session = self.slots[index as usize].as_mut().filter(|session| session.has_pending_ack);
            if let Some(session) = session {
                session.has_pending_ack = false;
                finished.push(CallId { session: session.id, number: session.finished });
            }
        }
        finished
    }

    /// Evicts an idle session ("second chance", Corbató 1968). New sessions inherit its label, which preserves the
    /// session guarantees for its client.
    fn make_room(&mut self) -> bool {
        for _ in 0..2 * self.eviction_queue.len() {
            let Some(index) = self.eviction_queue.pop_front() else { return false };
            let Some(session) = self.slots[index as usize].as_mut() else { continue };
            if session.calls.is_empty() && !session.used && merge_bounded(&mut self.forgotten, &session.label) {
                self.close(index);
                return true;
            }
            session.used = false;
            self.eviction_queue.push_back(index);
        }
        false
    }
}
