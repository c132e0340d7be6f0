//! Anti-entropy sessions: two nodes reconcile a range until both store the same versions.
//!
//! The initiator drives the session one request at a time and retries unanswered requests. The responder keeps no
//! session state.

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::{Context, PeerId};
use serde::Serialize;

use super::message::ReplicaBatch;
use super::range::Range;
use super::range_digest::{Compared, NAMED_MAX};
use super::{Dht, Indication, Message, Timer, Versions};
use crate::ring::Id;

/// Bytes of copies in one message, about: one copy more may be in it.
const BATCH_BYTES: usize = 64 * 1024;

/// Ranges that wait to be compared in a session, at most: sixteen for each time that a range was split.
const RANGES_MAX: usize = 1024;

/// How often something is asked before the other is given up.
const TRIES: u32 = 4;

/// Sessions that this node leads, by the number of their last question.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Sessions {
    open: BTreeMap<u64, Session>,
    next: u64,
}

/// Going through a range with another node.
#[derive(Clone, Debug, Serialize)]
struct Session {
    with: PeerId,
    purpose: Purpose,
    /// Still to be compared, the next one last.
    ranges: Vec<Range>,
    /// Keys of which the other has more.
    fetch: VecDeque<Id>,
    /// Keys of which this node has more.
    give: VecDeque<Id>,
    /// So many of those are under way.
    given: usize,
    tries: u32,
    /// Did this node learn anything?
    news: bool,
}

/// Why two nodes compare what they hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Purpose {
    /// This node owns the range, and the other keeps copies of it.
    Own,
    /// This node holds something that is the other's: it only gives.
    HandOver,
}

/// How a session ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The other has all that this node has; and did this node learn anything?
    Through { news: bool },
    /// The other does not answer.
    Silent,
}

impl Sessions {
    /// Is there one for this purpose?
    pub(super) fn has(&self, purpose: Purpose) -> bool {
        self.open.values().any(|session| session.purpose == purpose)
    }

    /// Ends those for this purpose.
    pub(super) fn stop(&mut self, purpose: Purpose) {
        self.open.retain(|_, session| session.purpose != purpose);
    }

    /// Numbers of an earlier life are not used again.
    pub(super) fn begin_at(&mut self, number: u64) {
        self.next = number;
    }
}

impl Dht {
    /// Starts an anti-entropy session over a range with another node.
    pub(super) fn start_session(&mut self, cx: &mut Context<'_, Self>, with: PeerId, purpose: Purpose, range: Range) {
        let session = Session {
            with,
            purpose,
            ranges: vec![range],
            fetch: VecDeque::new(),
            give: VecDeque::new(),
            given: 0,
            tries: 0,
            news: false,
        };
        self.ask_next(cx, session);
    }

    /// Asks the next question of a session, or ends it.
    fn ask_next(&mut self, cx: &mut Context<'_, Self>, mut session: Session) {
        self.sessions.next = self.sessions.next.wrapping_add(1);
        let ticket = self.sessions.next;
        let message = if !session.fetch.is_empty() {
            let keys = session.fetch.iter().take(NAMED_MAX).copied().collect();
            Message::Fetch { ticket, keys }
        } else if !session.give.is_empty() {
            let (given, copies) = self.copies(cx, session.give.iter().copied());
            session.given = given;
            Message::Take { ticket, copies }
        } else if let Some(&range) = session.ranges.last() {
            Message::Compare { ticket, range, sum: self.key_store.digest(range) }
        } else {
            return self.session_over(cx, &session, End::Through { news: session.news });
        };
        cx.send(session.with, message);
        cx.set_timer(cx.config.answer_within, Timer::Session(ticket));
        self.sessions.open.insert(ticket, session);
    }

    /// A session is over.
    fn session_over(&mut self, cx: &mut Context<'_, Self>, session: &Session, end: End) {
        match session.purpose {
            Purpose::Own => self.own_session_over(cx, end),
            Purpose::HandOver => self.handoff_session_over(cx, session.with, end),
        }
    }

    /// A question of a session was not answered in time.
    pub(super) fn session_late(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(mut session) = self.sessions.open.remove(&ticket) else { return };
        session.tries += 1;
        if session.tries < TRIES {
            self.ask_next(cx, session);
        } else {
            self.session_over(cx, &session, End::Silent);
        }
    }

    /// The session whose last question this was, if it was asked of this peer.
    fn answered(&mut self, from: PeerId, ticket: u64) -> Option<Session> {
        self.sessions.open.get(&ticket).filter(|session| session.with == from)?;
        let mut session = self.sessions.open.remove(&ticket)?;
        session.tries = 0;
        Some(session)
    }

    /// The other says how much of a range is the same.
    pub(super) fn handle_compared(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, answer: Compared) {
        let Some(mut session) = self.answered(from, ticket) else { return };
        let difference = session.ranges.pop().and_then(|range| self.key_store.differ(range, answer));
        let Some(difference) = difference.filter(|it| session.ranges.len() + it.ranges.len() <= RANGES_MAX) else {
            cx.indicate(Indication::Misbehaved { peer: from, why: "a response that does not match the range digests" });
            return self.session_over(cx, &session, End::Silent);
        };
        session.ranges.extend(difference.ranges.into_iter().rev());
        if session.purpose == Purpose::Own {
            session.fetch.extend(difference.theirs);
        }
        session.give.extend(difference.mine);
        self.ask_next(cx, session);
    }

    /// The other sends copies that were asked for.
    pub(super) fn handle_fetched(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: PeerId,
        ticket: u64,
        keys: u32,
        copies: ReplicaBatch,
    ) {
        let Some(mut session) = self.answered(from, ticket) else { return };
        // At least one, or it would never end.
        let keys = (keys as usize).clamp(1, session.fetch.len().max(1));
        let asked: Vec<Id> = session.fetch.drain(..keys.min(session.fetch.len())).collect();
        let asked_for = copies.received(cx.now).filter(|(key, _)| asked.contains(key));
        for (key, versions) in asked_for.collect::<Vec<_>>() {
            session.news |= self.repair(cx, key, versions);
        }
        self.ask_next(cx, session);
    }

    /// The other has taken copies.
    pub(super) fn handle_taken(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64) {
        let Some(mut session) = self.answered(from, ticket) else { return };
        let given = std::mem::take(&mut session.given).min(session.give.len());
        session.give.drain(..given);
        self.ask_next(cx, session);
    }

    /// Another leads a session, and wants copies.
    pub(super) fn fetch(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, keys: Vec<Id>) {
        let (keys, copies) = self.copies(cx, keys);
        cx.send(from, Message::Fetched { ticket, keys: keys as u32, copies });
    }

    /// Another leads a session, and has copies for this node.
    pub(super) fn take(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, copies: ReplicaBatch) {
        for (key, versions) in copies.received(cx.now) {
            if self.repair(cx, key, versions) {
                self.note_handoff();
            }
        }
        cx.send(from, Message::Taken { ticket });
    }

    /// As many copies of these keys as fit into a message, and how many keys that is. Some may not be held any more.
    fn copies(&self, cx: &mut Context<'_, Self>, keys: impl IntoIterator<Item = Id>) -> (usize, ReplicaBatch) {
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
    /// The copies with times of this clock.
    fn received(self, now: rumormill_core::Instant) -> impl Iterator<Item = (Id, Versions)> {
        let sent = self.now;
        self.copies.into_iter().map(move |(key, versions)| (key, versions.moved(sent, now)))
    }
}
