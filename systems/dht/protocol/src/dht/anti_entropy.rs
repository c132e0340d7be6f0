//! Anti-entropy sessions: two nodes reconcile a range until both store the same versions.
//!
//! The initiator drives the session one request at a time and retries unanswered requests. The responder keeps no
//! session state.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::{Context, PeerId};
use serde::Serialize;

use super::message::{COVERS, ReplicaBatch};
use super::range::Range;
use super::range_digest::{Compared, LISTED_KEYS_MAX};
use super::{Dht, Indication, Message, Timer, Versions};
use crate::ring::Id;

/// Target size in bytes of a batch of key versions. The last key added may push a batch over this size.
const BATCH_BYTES: usize = 64 * 1024;

/// Maximum number of ranges queued in a session. Each split adds up to sixteen.
const RANGES_MAX: usize = 1024;

/// Number of attempts at a request before the session fails.
const ATTEMPTS_MAX: u32 = 4;

/// The sessions that this node initiated, keyed by the ticket (request ID) of their pending request.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Sessions {
    open: BTreeMap<u64, Session>,
    next: u64,
}

/// An anti-entropy session, which reconciles one key range with one peer.
#[derive(Clone, Debug, Serialize)]
struct Session {
    with: PeerId,
    purpose: Purpose,
    /// Stack of ranges still to be compared.
    ranges: Vec<Range>,
    fetch: VecDeque<Id>,
    #[serde(rename = "give")]
    push: VecDeque<Id>,
    /// The number of keys at the front of `push` that are in flight.
    #[serde(rename = "given")]
    in_flight: usize,
    tries: u32,
    #[serde(rename = "news")]
    has_new_versions: bool,
    /// The range whose coverage the peer gets once it has the keys.
    covered: Option<Range>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Purpose {
    /// This node owns the range and the peer replicates it.
    Own,
    /// Handoff: this node only pushes keys that belong to the peer.
    HandOver,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The peer now has all of this node's versions. `has_new_versions` is set if this node received new ones too.
    Through { has_new_versions: bool },
    /// The peer did not respond, or its response was invalid.
    Silent,
}

impl Session {
    fn new(with: PeerId, purpose: Purpose, range: Range) -> Self {
        Self {
            with,
            purpose,
            ranges: vec![range],
            fetch: VecDeque::new(),
            push: VecDeque::new(),
            in_flight: 0,
            tries: 0,
            has_new_versions: false,
            covered: None,
        }
    }
}

impl Sessions {
    pub(super) fn has(&self, purpose: Purpose) -> bool {
        self.open.values().any(|session| session.purpose == purpose)
    }

    /// Aborts all sessions with this purpose.
    pub(super) fn stop(&mut self, purpose: Purpose) {
        self.open.retain(|_, session| session.purpose != purpose);
    }

    /// Sets the first request ID, so that IDs from before a restart are not reused.
    pub(super) fn set_first_ticket(&mut self, number: u64) {
        self.next = number;
    }
}

impl Dht {
    /// Starts an anti-entropy session over a range with another node.
    pub(super) fn start_session(&mut self, cx: &mut Context<'_, Self>, with: PeerId, purpose: Purpose, range: Range) {
        self.send_next_request(cx, Session::new(with, purpose, range));
    }

    /// Starts a session that gives another node the keys of a covered range, and then its coverage.
    pub(super) fn start_coverage_session(&mut self, cx: &mut Context<'_, Self>, with: PeerId, range: Range) {
        self.send_next_request(cx, Session { covered: Some(range), ..Session::new(with, Purpose::HandOver, range) });
    }

    /// Sends the session's next request, or ends the session if nothing is left.
    fn send_next_request(&mut self, cx: &mut Context<'_, Self>, mut session: Session) {
        self.sessions.next = self.sessions.next.wrapping_add(1);
        let ticket = self.sessions.next;
        let message = if !session.fetch.is_empty() {
            let keys = session.fetch.iter().take(LISTED_KEYS_MAX).copied().collect();
            Message::Pull { ticket, keys }
        } else if !session.push.is_empty() {
            let (in_flight, copies) = self.build_batch(cx, session.push.iter().copied());
            session.in_flight = in_flight;
            Message::Push { ticket, copies }
        } else if let Some(&range) = session.ranges.last() {
            Message::Compare { ticket, range, sum: self.key_store.digest(range) }
        } else if let Some(range) = session.covered {
            Message::Compare { ticket: ticket | COVERS, range, sum: self.key_store.digest(range) }
        } else {
            return self.end_session(cx, &session, End::Through { has_new_versions: session.has_new_versions });
        };
        cx.send(session.with, message);
        cx.set_timer(cx.config.replica_timeout, Timer::Session(ticket));
        self.sessions.open.insert(ticket, session);
    }

    fn end_session(&mut self, cx: &mut Context<'_, Self>, session: &Session, end: End) {
        match session.purpose {
            Purpose::Own => self.handle_owned_session_end(cx, end),
            Purpose::HandOver => self.handle_handoff_session_end(cx, session.with, end),
        }
    }

    /// Retries a request that timed out, or fails the session after the last attempt.
    pub(super) fn handle_session_timeout(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(mut session) = self.sessions.open.remove(&ticket) else { return };
        session.tries += 1;
        if session.tries < ATTEMPTS_MAX {
            self.send_next_request(cx, session);
        } else {
            self.end_session(cx, &session, End::Silent);
        }
    }

    /// Removes and returns the session that is waiting for a response from `from` to the request `ticket`.
    fn answered(&mut self, from: PeerId, ticket: u64) -> Option<Session> {
        self.sessions.open.get(&ticket).filter(|session| session.with == from)?;
        let mut session = self.sessions.open.remove(&ticket)?;
        session.tries = 0;
        Some(session)
    }

    /// Queues the subranges and keys that differ according to the peer's response.
    pub(super) fn handle_compared(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, answer: Compared) {
        let Some(mut session) = self.answered(from, ticket & !COVERS) else { return };
        if ticket & COVERS != 0 {
            session.covered = None;
            return self.send_next_request(cx, session);
        }
        let difference = session.ranges.pop().and_then(|range| self.key_store.differ(range, answer));
        let Some(difference) = difference.filter(|it| session.ranges.len() + it.ranges.len() <= RANGES_MAX) else {
            cx.indicate(Indication::Misbehaved { peer: from, why: "a response that does not match the range digests" });
            return self.end_session(cx, &session, End::Silent);
        };
        session.ranges.extend(difference.ranges.into_iter().rev());
        if session.purpose == Purpose::Own {
            session.fetch.extend(difference.theirs);
        }
        session.push.extend(difference.mine);
        self.send_next_request(cx, session);
    }

    /// Merges the versions that this node pulled.
    pub(super) fn handle_fetched(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        ticket: u64,
        keys: u32,
        copies: ReplicaBatch,
    ) {
        let Some(mut session) = self.answered(from, ticket) else { return };
        // Always advance by at least one key, so that the session terminates.
        let keys = (keys as usize).clamp(1, session.fetch.len().max(1));
        let asked: Vec<Id> = session.fetch.drain(..keys.min(session.fetch.len())).collect();
        let asked_for = copies.received(cx.now).filter(|(key, _)| asked.contains(key));
        for (key, versions) in asked_for.collect::<Vec<_>>() {
            session.has_new_versions |= self.repair(cx, key, versions);
        }
        self.send_next_request(cx, session);
    }

    pub(super) fn handle_taken(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64) {
        let Some(mut session) = self.answered(from, ticket) else { return };
        let in_flight = std::mem::take(&mut session.in_flight).min(session.push.len());
        session.push.drain(..in_flight);
        self.send_next_request(cx, session);
    }

    /// Responds to an anti-entropy pull request with the versions of `keys`.
    pub(super) fn fetch(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, keys: Vec<Id>) {
        let (keys, copies) = self.build_batch(cx, keys);
        cx.send(from, Message::PullResponse { ticket, keys: keys as u32, copies });
    }

    /// Merges the versions that an anti-entropy initiator pushed, and acknowledges them.
    pub(super) fn take(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, copies: ReplicaBatch) {
        for (key, versions) in copies.received(cx.now) {
            self.repair(cx, key, versions);
        }
        cx.send(from, Message::PushAck { ticket });
    }

    /// Batches the versions of as many keys as fit in a message. Returns the number of keys consumed, and the batch.
    /// Keys that are no longer stored are counted, but omitted from the batch.
    fn build_batch(&self, cx: &mut Context<'_, Self>, keys: impl IntoIterator<Item = Id>) -> (usize, ReplicaBatch) {
        let (mut copies, mut bytes, mut count) = (Vec::new(), 0, 0);
        for key in keys {
            count += 1;
            if let Some(versions) = self.key_store.read(cx, key) {
                bytes += versions.size();
                copies.push((key, versions));
            }
            if bytes >= BATCH_BYTES {
                break;
            }
        }
        (count, ReplicaBatch { copies, now: cx.now })
    }
}

impl ReplicaBatch {
    /// Returns the versions with their timestamps converted to the local clock.
    pub(super) fn received(self, now: rumormill_core::Instant) -> impl Iterator<Item = (Id, Versions)> {
        let sent = self.now;
        self.copies.into_iter().map(move |(key, versions)| (key, versions.moved(sent, now)))
    }
}
