//! The call table, for deduplication: each session's executed updates and their answers.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use super::range_set::RangeSet;
use crate::session_map::BySession;
use crate::{Application, CallId, HlcTimestamp, SessionId, Slot};

/// The most answers that are kept of one session, until its front end has acknowledged them. Of an older call
/// a copy is answered without what it returned.
const MAX_ANSWERS: usize = 1024;

/// The most sessions in a call table. Then calls of further ones are refused until δ has passed for some.
pub(super) const MAX_SESSIONS: usize = 1 << 20;

/// Finished calls that the next gossip tells of, at most; others tell of later ones.
const MAX_NEWS: usize = 4096;

/// Which updates of each session are executed here. A session's row goes when no update of it can come any
/// more: when all members take only later ones, and have told of all that they took before.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct CallTable<A: Application> {
    sessions: BySession<Session<A>>,
    /// Calls that are in the log and not executed.
    logged: BTreeMap<CallId, (Slot, u64)>,
    /// When to look whether a session's row can go.
    expiry: BTreeSet<(u64, SessionId)>,
    /// Rows that changed, while somebody wants to know.
    changed: BTreeSet<SessionId>,
    is_noted: bool,
    /// Acknowledgements of front ends that other replicas have not been told.
    news: BySession<u64>,
}

/// What is known of one session.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Session<A: Application> {
    /// Its executed updates.
    executed: RangeSet,
    /// No copies of updates up to this are sent any more.
    finished: u64,
    /// The answers of later ones, in the order in which they were executed.
    answers: VecDeque<CachedAnswer<A>>,
    /// The time of its newest executed update.
    newest: u64,
    /// A number, and a time that no later number's update is before: for closing gaps.
    mark: (u64, u64),
}

/// The answer of an executed update.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct CachedAnswer<A: Application> {
    number: u64,
    /// What it returned.
    pub(super) answer: A::Answer,
    /// Where its record is, or was.
    pub(super) at: (Slot, u64),
}

/// What is known of a call.
pub(super) enum Known<'a, A: Application> {
    /// Nothing.
    New,
    /// It is executed; its answer, unless that is forgotten.
    Executed(Option<&'a CachedAnswer<A>>),
    /// It is in the log, here, and not executed.
    Logged(Slot, u64),
    /// The front end said that no copy of it is sent any more: this one is old.
    Finished,
}

impl<A: Application> Default for CallTable<A> {
    fn default() -> Self {
        Self {
            sessions: BySession::default(),
            logged: BTreeMap::new(),
            expiry: BTreeSet::new(),
            changed: BTreeSet::new(),
            is_noted: false,
            news: BySession::default(),
        }
    }
}

impl<A: Application> Default for Session<A> {
    fn default() -> Self {
        let executed = RangeSet::default();
        Self { executed, finished: 0, answers: VecDeque::new(), newest: 0, mark: (0, 0) }
    }
}

impl<A: Application> Session<A> {
    /// Keeps the answer of an executed update, until no copy of it is sent any more.
    pub(super) fn keep(&mut self, number: u64, at: (Slot, u64), answer: A::Answer) {
        if number > self.finished {
            if self.answers.len() == MAX_ANSWERS {
                self.answers.pop_front();
            }
            self.answers.push_back(CachedAnswer { number, answer, at });
        }
    }
}

impl<A: Application> CallTable<A> {
    /// How many sessions there are.
    pub(super) fn len(&self) -> usize {
        self.sessions.len()
    }

    /// What is known of a call.
    pub(super) fn find(&self, id: CallId) -> Known<'_, A> {
        let session = self.sessions.get(id.session);
        if let Some(session) = session.filter(|session| session.executed.contains(id.number)) {
            return Known::Executed(session.answers.iter().rev().find(|kept| kept.number == id.number));
        }
        if !self.logged.is_empty()
            && let Some(&(slot, number)) = self.logged.get(&id)
        {
            return Known::Logged(slot, number);
        }
        match session {
            Some(session) if id.number <= session.finished => Known::Finished,
            _ => Known::New,
        }
    }

    /// Is there room for another update of this session?
    pub(super) fn has_room(&self, session: SessionId) -> bool {
        match self.sessions.get(session) {
            Some(session) => !session.executed.is_full(),
            None => self.sessions.len() < MAX_SESSIONS,
        }
    }

    /// Notes that a call is in the log and waits for its execution.
    pub(super) fn log(&mut self, id: CallId, at: (Slot, u64)) {
        self.logged.entry(id).or_insert(at);
    }

    /// Notes that a call is executed, for which its answer is to be [kept](Session::keep). None when it was before,
    /// unless it may be `again`.
    pub(super) fn execute(&mut self, stamp: HlcTimestamp, again: bool) -> Option<&mut Session<A>> {
        let CallId { session: id, number } = stamp.call;
        let expiry = &mut self.expiry;
        let session = self.sessions.get_or_insert_with(id, || {
            expiry.insert((stamp.time, id));
            Session::default()
        });
        if !session.executed.insert(number) && !again {
            return None;
        }
        session.newest = session.newest.max(stamp.time);
        if !self.logged.is_empty() {
            self.logged.remove(&stamp.call);
        }
        if self.is_noted {
            self.changed.insert(id);
        }
        Some(session)
    }

    /// A copy's record is executed, which does nothing.
    pub(super) fn unlog(&mut self, id: CallId, at: (Slot, u64)) {
        if self.logged.get(&id) == Some(&at) {
            self.logged.remove(&id);
        }
    }

    /// A front end acknowledges answers: no copies of these calls are sent any more. `first_hand`: it said so
    /// to this replica, which tells the others.
    pub(super) fn finish(&mut self, finished: &[CallId], first_hand: bool) {
        for &CallId { session: id, number } in finished {
            let Some(session) = self.sessions.get_mut(id).filter(|session| session.finished < number) else {
                continue;
            };
            session.finished = number;
            session.answers.retain(|kept| kept.number > number);
            if session.answers.is_empty() {
                session.answers.shrink_to(1);
            }
            if self.is_noted {
                self.changed.insert(id);
            }
            if first_hand && (self.news.len() < MAX_NEWS || self.news.get(id).is_some()) {
                self.news.insert(id, number);
            }
        }
    }

    /// Acknowledgements that the others have not been told of.
    pub(super) fn news(&mut self) -> Vec<CallId> {
        let news = std::mem::take(&mut self.news);
        news.after(None).map(|(session, &number)| CallId { session, number }).collect()
    }

    /// Applies the low watermark `floor`: drops sessions that have no later update, and treats gaps among the other
    /// sessions' earlier call numbers as calls that will never arrive.
    pub(super) fn compact(&mut self, floor: u64) {
        while let Some(&(time, id)) = self.expiry.first().filter(|(time, _)| *time < floor) {
            self.expiry.remove(&(time, id));
            let Some(session) = self.sessions.get_mut(id) else { continue };
            if session.newest < floor {
                self.sessions.remove(id);
                if self.is_noted {
                    self.changed.insert(id);
                }
                continue;
            }
            if session.executed.has_gaps() && session.mark.1 < floor {
                // A session's numbers and times grow together, so all of these would be earlier than the floor.
                session.executed.fill(session.mark.0);
                session.mark = (session.executed.last(), session.newest);
            }
            self.expiry.insert((session.newest, id));
        }
    }

    /// From now on it is noted which rows change, or not.
    pub(super) fn note(&mut self, is_noted: bool) {
        self.is_noted = is_noted;
        if !is_noted {
            self.changed.clear();
        }
    }

    /// A row that has changed, encoded, or none if it is gone. It has not changed any more.
    pub(super) fn pop_changed(&mut self) -> Option<(SessionId, Option<Vec<u8>>)> {
        let id = self.changed.pop_first()?;
        Some((id, self.sessions.get(id).map(super::disk::encode)))
    }

    /// Has a row changed?
    pub(super) fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    /// The rows after a session, in order.
    pub(super) fn rows(&self, after: Option<SessionId>) -> impl Iterator<Item = (SessionId, &Session<A>)> {
        self.sessions.after(after)
    }

    /// Takes a row from a disk or a snapshot.
    ///
    /// # Errors
    /// When it is none.
    pub(super) fn restore(&mut self, id: SessionId, row: &[u8]) -> Result<(), &'static str> {
        let session: Session<A> = postcard::from_bytes(row).map_err(|_| "a row of the call table is malformed")?;
        if !session.executed.is_sound() || session.answers.len() > MAX_ANSWERS {
            return Err("a row of the call table is not a valid set of calls");
        }
        self.expiry.insert((session.newest, id));
        self.sessions.insert(id, session);
        Ok(())
    }
}
