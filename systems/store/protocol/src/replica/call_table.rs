//! The call table, for deduplication: each session's executed updates and their cached results.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use super::range_set::RangeSet;
use crate::session_map::BySession;
use crate::{Application, CallId, HlcTimestamp, SessionId, Slot};

/// Maximum number of unacknowledged results cached per session. A retry of an older call gets a reply without a result.
const MAX_ANSWERS: usize = 1024;

/// Maximum number of sessions in the table. New sessions are refused until old ones expire, which takes δ.
pub(super) const MAX_SESSIONS: usize = 1 << 20;

/// Maximum number of acknowledgements queued for gossip. Dropping the excess is safe, since acks are cumulative.
const MAX_PENDING_ACKS: usize = 4096;

/// The executed updates of each session. A session's row is dropped once no duplicate can arrive, that is, when every
/// member's low watermark has passed the row's newest update and all earlier updates have been gossiped.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct CallTable<A: Application> {
    sessions: BySession<Session<A>>,
    /// Calls that are in the log but not yet executed.
    logged: BTreeMap<CallId, (Slot, u64)>,
    /// The time at which to check whether each session's row can be dropped.
    expiry: BTreeSet<(u64, SessionId)>,
    /// The sessions whose rows were modified after the current checkpoint wrote them.
    changed: BTreeSet<SessionId>,
    #[serde(rename = "is_noted")]
    tracks_changes: bool,
    /// Acknowledgements from front ends that have not been gossiped yet.
    #[serde(rename = "news")]
    pending_acks: BySession<u64>,
}

/// A session's row in the call table.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Session<A: Application> {
    /// Call numbers of the executed updates.
    executed: RangeSet,
    /// Cumulative acknowledgement: the front end will not resend updates up to this call number.
    finished: u64,
    /// The cached results of unacknowledged updates, in execution order.
    answers: VecDeque<CachedAnswer<A>>,
    /// The time of the newest executed update.
    newest: u64,
    /// A (call number, time) pair used to close gaps in `executed`: once the low watermark passes the time, all calls
    /// up to that number count as executed.
    mark: (u64, u64),
}

/// The cached result of an executed update.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct CachedAnswer<A: Application> {
    number: u64,
    pub(super) answer: A::Answer,
    /// The log position of the update's record. The record may since have been truncated.
    pub(super) at: (Slot, u64),
}

/// The state of a call in the call table.
pub(super) enum Known<'a, A: Application> {
    New,
    /// The call was executed. Contains its result, if that is still cached.
    Executed(Option<&'a CachedAnswer<A>>),
    /// The call is in the log at this position, but has not been executed.
    Logged(Slot, u64),
    /// The front end has already acknowledged the call, so this is a stale duplicate.
    Finished,
}

impl<A: Application> Default for CallTable<A> {
    fn default() -> Self {
        Self {
            sessions: BySession::default(),
            logged: BTreeMap::new(),
            expiry: BTreeSet::new(),
            changed: BTreeSet::new(),
            tracks_changes: false,
            pending_acks: BySession::default(),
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
    /// Caches the result of an executed update until the front end acknowledges it.
    pub(super) fn keep(&mut self, number: u64, at: (Slot, u64), answer: A::Answer) {
        debug_assert!(self.executed.contains(number), "only an executed call has an answer");
        debug_assert!(self.answers.len() <= MAX_ANSWERS, "the answer cache is bounded");
        if number > self.finished {
            if self.answers.len() == MAX_ANSWERS {
                self.answers.pop_front();
            }
            self.answers.push_back(CachedAnswer { number, answer, at });
        }
    }
}

impl<A: Application> CallTable<A> {
    pub(super) fn len(&self) -> usize {
        self.sessions.len()
    }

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

    /// Returns whether the table has room for another update of this session.
    pub(super) fn has_room(&self, session: SessionId) -> bool {
        match self.sessions.get(session) {
            Some(session) => !session.executed.is_full(),
            None => self.sessions.len() < MAX_SESSIONS,
        }
    }

    /// Records that a call is in the log and awaits execution.
    pub(super) fn log(&mut self, id: CallId, at: (Slot, u64)) {
        self.logged.entry(id).or_insert(at);
    }

    /// Marks a call as executed and returns its session, in which the caller must [cache](Session::keep) the result.
    /// Returns `None` for a duplicate, unless `again` is set.
    pub(super) fn execute(&mut self, hlc: HlcTimestamp, again: bool) -> Option<&mut Session<A>> {
        let CallId { session: id, number } = hlc.call;
        let expiry = &mut self.expiry;
        let session = self.sessions.get_or_insert_with(id, || {
            expiry.insert((hlc.time, id));
            Session::default()
        });
        if !session.executed.insert(number) && !again {
            return None;
        }
        session.newest = session.newest.max(hlc.time);
        if !self.logged.is_empty() {
            self.logged.remove(&hlc.call);
        }
        if self.tracks_changes {
            self.changed.insert(id);
        }
        Some(session)
    }

    /// Removes a call from `logged` after its record turned out to be a duplicate.
    pub(super) fn unlog(&mut self, id: CallId, at: (Slot, u64)) {
        if self.logged.get(&id) == Some(&at) {
            self.logged.remove(&id);
        }
    }

    /// Records that these calls will not be resent. If `from_front_end` is set, also queues the acks for gossip.
    pub(super) fn finish(&mut self, finished: &[CallId], from_front_end: bool) {
        for &CallId { session: id, number } in finished {
            let Some(session) = self.sessions.get_mut(id).filter(|session| session.finished < number) else {
                continue;
            };
            session.finished = number;
            session.answers.retain(|kept| kept.number > number);
            if session.answers.is_empty() {
                session.answers.shrink_to(1);
            }
            if self.tracks_changes {
                self.changed.insert(id);
            }
            if from_front_end && (self.pending_acks.len() < MAX_PENDING_ACKS || self.pending_acks.get(id).is_some()) {
                self.pending_acks.insert(id, number);
            }
        }
    }

    /// Removes and returns the acknowledgements that are queued for gossip.
    pub(super) fn take_pending_acks(&mut self) -> Vec<CallId> {
        let pending_acks = std::mem::take(&mut self.pending_acks);
        pending_acks.after(None).map(|(session, &number)| CallId { session, number }).collect()
    }

    /// Drops sessions with no update since `low_watermark`, and closes older gaps in the other sessions' call numbers.
    pub(super) fn compact(&mut self, low_watermark: u64) {
        debug_assert!(self.expiry.len() >= self.sessions.len(), "every row has an expiry time");
        while let Some(&(time, id)) = self.expiry.first().filter(|(time, _)| *time < low_watermark) {
            self.expiry.remove(&(time, id));
            let Some(session) = self.sessions.get_mut(id) else { continue };
            if session.newest < low_watermark {
                self.sessions.remove(id);
                if self.tracks_changes {
                    self.changed.insert(id);
                }
                continue;
            }
            if session.executed.has_gaps() && session.mark.1 < low_watermark {
                // Call numbers increase with time, so the missing calls predate the low watermark and can never arrive.
                session.executed.fill(session.mark.0);
                session.mark = (session.executed.last(), session.newest);
            }
            self.expiry.insert((session.newest, id));
        }
    }

    pub(super) fn track_changes(&mut self, tracks_changes: bool) {
        self.tracks_changes = tracks_changes;
        if !tracks_changes {
            self.changed.clear();
        }
    }

    /// Removes a session from the changed set and returns its encoded row, or `None` for a deleted row.
    pub(super) fn pop_changed(&mut self) -> Option<(SessionId, Option<Vec<u8>>)> {
        let id = self.changed.pop_first()?;
        Some((id, self.sessions.get(id).map(super::disk::encode)))
    }

    pub(super) fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Returns the rows after this session, in order.
    pub(super) fn rows(&self, after: Option<SessionId>) -> impl Iterator<Item = (SessionId, &Session<A>)> {
        self.sessions.after(after)
    }

    /// Restores a row from disk or from a snapshot.
    ///
    /// # Errors
    /// If the bytes are not a valid row.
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
