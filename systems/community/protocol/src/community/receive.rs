//! Validates incoming records, checking format, replay, global time, signatures and database rules, in that order.

use rumormill_core::{Bytes, PeerId};

use super::delayed_records::{Wait, Waiting};
use super::{Community, Cx, Dropped, Event, TIME_MARGIN};
use crate::database::Refusal;
use crate::record::{self, ParseError, TIME_MAX};
use crate::{MemberKey, Message, Missing, Record};

/// Maximum number of authors with an anti-replay window. At the limit, the least recently active author is evicted.
const WINDOWS_MAX: usize = 4096;

/// An IPsec-style anti-replay window over the global times of one member's direct (unstored) records.
#[derive(Clone, Copy, Default)]
pub(super) struct ReplayWindow {
    highest: u64,
    seen: u128,
}

impl ReplayWindow {
    fn is_fresh(self, time: u64) -> bool {
        self.highest.checked_sub(time).is_none_or(|age| age < 128 && self.seen >> age & 1 == 0)
    }

    fn mark(&mut self, time: u64) {
        let ahead = time.saturating_sub(self.highest);
        self.highest += ahead;
        self.seen = self.seen.unbounded_shl(ahead.min(128) as u32) | 1 << (self.highest - time);
    }
}

impl Community {
    /// Handles a batch of encoded records. `member`, if given, is an author's key that is not in the database yet.
    pub(super) fn receive(&mut self, cx: &mut Cx<'_>, from: PeerId, records: &[Bytes], member: Option<MemberKey>) {
        let mut may_release = false;
        for bytes in records {
            match self.parse(cx, bytes, member).and_then(|record| self.authenticate(cx, record, 2)) {
                Ok(record) => {
                    may_release |= record.kind().is_stored();
                    self.delayed.remove(record.key());
                    self.admit(cx, Waiting { record, from, since: self.steps }, true);
                }
                Err(ParseError::Drop(why)) => self.count(why),
                Err(ParseError::UnknownMember(id)) => {
                    if self.delayed.add_unidentified(id, bytes, self.steps) {
                        self.count(Dropped::Evicted);
                    }
                    self.request(cx, from, Wait::Member(id), Missing::Member(id));
                }
            }
        }
        // Dependencies always sort before their dependents, so one pass in key order is enough.
        for key in if may_release { self.delayed.keys() } else { Vec::new() } {
            self.delayed.remove(key).into_iter().for_each(|waiting| self.admit(cx, waiting, false));
        }
        self.commit(cx);
    }

    /// Checks for replays and far-future global times, then verifies the first `signatures` signatures.
    fn authenticate(&self, cx: &Cx<'_>, record: Record, signatures: usize) -> Result<Record, ParseError> {
        let is_acceptable = |now: u64| record.time() <= now.saturating_add(TIME_MARGIN).min(TIME_MAX);
        Err(ParseError::Drop(if self.is_replayed(&record) {
            Dropped::Replayed
        } else if !is_acceptable(self.time) && !self.walker.median_time().is_some_and(is_acceptable) {
            Dropped::FarFuture
        } else if !record.verify(signatures, &|key, bytes, signature| cx.verify_key(key, bytes, signature)) {
            Dropped::Forged
        } else {
            return Ok(record);
        }))
    }

    fn is_replayed(&self, record: &Record) -> bool {
        if record.kind().is_stored() {
            return self.database.get(&record.key()).is_some();
        }
        let window = record.author().and_then(|author| self.replay_windows.get(&author));
        window.is_some_and(|window| !window.is_fresh(record.time()))
    }

    /// Passes an authenticated record to the database, and delays it if a dependency is missing.
    fn admit(&mut self, cx: &mut Cx<'_>, waiting: Waiting, is_new: bool) {
        let record = &waiting.record;
        let (author, kind) = (record.author().unwrap_or_default(), record.kind().id);
        let (wait, missing) = match self.database.admit(record, || self.delayed.awaits(record)) {
            Ok(()) => return self.admitted(cx, record),
            Err(Refusal::Drop(why)) => return self.count(why),
            Err(Refusal::DoubleSigned(other)) => {
                cx.reach("a member signed twice");
                if let Ok(proof) = self.parse(cx, &record::proof(self.id, author, [record, &other]), None) {
                    self.database.insert(&proof);
                    self.commit(cx);
                    self.push(cx, &proof);
                }
                return;
            }
            Err(Refusal::NotPermitted) => (Wait::Proof(author, kind), Missing::Proof(record.key())),
            Err(Refusal::Gap(first)) => {
                let last = record.sequence().unwrap_or(1) - 1;
                (Wait::Sequence(author, kind), Missing::Sequence(author, kind, [first, last]))
            }
        };
        if is_new || matches!(wait, Wait::Sequence(..)) {
            self.request(cx, waiting.from, wait, missing);
        }
        if self.delayed.add(wait, waiting) {
            self.count(Dropped::Evicted);
        }
    }

    fn admitted(&mut self, cx: &mut Cx<'_>, record: &Record) {
        let Some(author) = record.author() else { return cx.indicate(Event::Accepted(record.clone())) };
        self.time = self.time.max(record.time());
        if record.kind().is_stored() {
            return;
        }
        if self.is_replayed(record) {
            return self.count(Dropped::Replayed);
        }
        self.replay_windows.entry(author).or_default().mark(record.time());
        if self.replay_windows.len() > WINDOWS_MAX {
            let others = self.replay_windows.iter().filter(|(member, _)| **member != author);
            let silent = others.min_by_key(|(_, window)| window.highest).map(|(&member, _)| member);
            silent.and_then(|member| self.replay_windows.remove(&member));
        }
        cx.indicate(Event::Accepted(record.clone()));
    }

    /// Requests a missing dependency from `peer` if it is a known candidate. Otherwise a later sync fetches it.
    fn request(&mut self, cx: &mut Cx<'_>, peer: PeerId, wait: Wait, what: Missing) {
        if let Some(summary) = self.walker.summary(peer).filter(|_| self.delayed.may_request(wait)) {
            cx.reach(match wait {
                Wait::Member(_) => "a member is missing",
                Wait::Sequence(..) => "a sequence number is missing",
                Wait::Proof(..) => "a proof is missing",
            });
            cx.send(peer, Message::Missing { cookie: summary.cookie, what });
        }
    }

    pub(super) fn signature_requested(&mut self, cx: &mut Cx<'_>, from: PeerId, bytes: &[u8]) {
        match self.parse(cx, bytes, None).and_then(|record| self.authenticate(cx, record, 1)) {
            Ok(record) if record.cosigner() == Some(self.key) => cx.indicate(Event::SignatureRequest { from, record }),
            Err(ParseError::Drop(why)) => self.count(why),
            _ => self.count(Dropped::Unsolicited),
        }
    }
}
