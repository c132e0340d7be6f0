//! One member's side of the community protocol.

mod delayed_records;
mod exchange;
mod publish;
mod receive;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rumormill_core::{Context, Duration, Never, PeerId, Protocol, Rng};
use serde::Serialize;

use crate::database::Change;
use crate::record::{ParseError, Parser, take};
use crate::walker::{Category, STEP, Walker};
use crate::{CommunityId, Config, Database, Master, MemberKey, Message, Record};
pub use publish::PublishError;

/// The disk key prefix of records, followed by the record's global time, rank and hash. The value holds the author's
/// key and the encoded record.
const RECORDS: &[u8] = b"record/";
const CLOCK: &[u8] = b"clock";
const CANDIDATES: &[u8] = b"candidates";

/// How far a record's global time may be ahead of the local clock (or the candidates' median) and still be accepted.
const TIME_MARGIN: u64 = 10_000;

/// The maximum number of random-walk steps that a member waits to recover its own records after a disk rollback.
const RECOVERY_STEPS: u64 = 30;
/// The number of steps after which a recovering member that knows no peer stops waiting for one to contact it.
const ALONE_STEPS: u64 = 6;

type Cx<'a> = Context<'a, Community>;

/// One member's protocol state. [`CommunityPeer`](crate::CommunityPeer) combines it with an application.
#[derive(Clone, Default)]
pub struct Community {
    id: CommunityId,
    key: MemberKey,
    database: Database,
    walker: Walker,
    /// The global time (a Lamport clock).
    time: u64,
    /// A persisted upper bound on the global times used so far.
    reserved: u64,
    steps: u64,
    recovers_until: u64,
    /// The number of global times that the next stored record skips, after a [possible restore](Self::suspect_restore).
    skip: u64,
    clock_checks: u64,
    cookie_key: [u8; 32],
    pull: Option<exchange::Pull>,
    delayed: delayed_records::Delayed,
    replay_windows: BTreeMap<MemberKey, receive::ReplayWindow>,
    dropped: BTreeMap<Dropped, u64>,
    /// Hash of the candidate set last written to the trace, for change detection.
    shown: u64,
}

/// An event that a community reports to its application.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Event {
    /// A record became active: it is new, or a late grant reinstated it. Direct (unstored) records are never undone.
    Accepted(Record),
    /// A record is no longer active: it was undone, revoked or superseded, or its author was blacklisted.
    Undone(Record),
    /// Another member asks this member to [countersign](crate::Member::countersign) a record.
    SignatureRequest {
        /// The requesting peer.
        from: PeerId,
        /// The record, with its author's signature.
        record: Record,
    },
}

/// Why a message was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Dropped {
    /// The message cannot be decoded.
    Malformed,
    /// The message belongs to another community, or has an undeclared message type.
    Unknown,
    /// The message is too long.
    Oversized,
    /// The message type's validator rejected the payload.
    Invalid,
    /// A signature is wrong.
    Forged,
    /// The record is a duplicate. Synchronization causes some duplicates.
    Replayed,
    /// The record's global time is too far ahead of the local one.
    FarFuture,
    /// The author is blacklisted.
    Blacklisted,
    /// The record was replaced by newer records, or its sequence number is taken by an older record.
    Superseded,
    /// The message is a response to no outstanding request, or carries the wrong cookie.
    Unsolicited,
    /// A delayed record's dependency did not arrive in time.
    Expired,
    /// A delayed record was evicted to make room for another.
    Evicted,
}

impl Protocol for Community {
    type Config = Config;
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Indication = Event;

    fn on_start(&mut self, cx: &mut Cx<'_>) {
        let mut bootstrap = cx.config.bootstrap.clone();
        let named = |master| (Some(master), CommunityId::of(master, cx.config.name));
        let (master, id) = match cx.config.master {
            Master::Key(master) => named(master),
            Master::None(id) => (None, id),
            Master::Peer(number) => {
                bootstrap.extend(cx.peer_id(number));
                let Some(key) = cx.peer_id(number).and_then(|peer| cx.public_key_of(peer)) else {
                    return cx.halt(format_args!("the key of the master, peer {number}, is unknown"));
                };
                named(MemberKey(key))
            }
        };
        (self.id, self.key) = (id, MemberKey(cx.public_key()));
        self.cookie_key =
            blake3::derive_key("rumormill community cookie 1", &cx.sign(&[b"cookie", &id.0[..]].concat()).0);
        cx.refuse_bug_on_server(cx.config.bug);
        self.database = Database::new(master, cx.config.types, cx.config.bug);
        self.load(cx);
        let known = cx.stored(CANDIDATES).unwrap_or_default();
        bootstrap.extend(known.as_chunks().0.iter().map(|&peer| PeerId::from_bytes(peer)));
        bootstrap.into_iter().filter(|&peer| peer != cx.me).for_each(|peer| self.walker.discover(peer));
        if !cx.config.name.is_empty() {
            cx.join(cx.config.name);
        }
        let first = cx.rng.between(Duration::ZERO, cx.config.step / 4);
        cx.set_timer(first, ());
    }

    fn on_message(&mut self, cx: &mut Cx<'_>, from: PeerId, message: Message) {
        match message {
            Message::IntroductionRequest(request) => self.introduce(cx, from, request),
            Message::IntroductionResponse(response) => self.introduced(cx, from, response),
            Message::PunctureRequest { id, walker } if walker != cx.me && self.walker.knows(from) => {
                cx.send(walker, Message::Puncture { id })
            }
            Message::Puncture { id } => self.walker.punctured(from, id),
            Message::Records(records) => self.receive(cx, from, &records, None),
            Message::SyncRequest { cookie, id, query } if cookie == self.cookie(from) => {
                self.answer(cx, from, id, &query)
            }
            Message::SyncResponse { id, parts } => self.answered(cx, from, id, &parts),
            Message::Missing { cookie, what } if cookie == self.cookie(from) => self.supply(cx, from, &what),
            Message::Member(member) => {
                let records = self.delayed.identify(member);
                self.receive(cx, from, &records, Some(member));
            }
            Message::SignatureRequest(bytes) => self.signature_requested(cx, from, &bytes),
            _ => self.count(Dropped::Unsolicited),
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_>, (): ()) {
        self.steps += 1;
        let tenths = self.walker.advance();
        cx.set_timer(cx.config.step.mul_f64(tenths as f64 / STEP as f64), ());
        (0..self.delayed.expire(self.steps)).for_each(|_| self.count(Dropped::Expired));
        self.step(cx);
        let has_waited = self.steps + RECOVERY_STEPS >= self.recovers_until + ALONE_STEPS;
        if self.skip > 0 && has_waited && self.walker.candidates().next().is_none() {
            self.recovers_until = 0;
        }
        if self.steps % 64 == 8 {
            let known: Vec<u8> = self.walker.active().take(8).flat_map(|(peer, _)| peer.to_bytes()).collect();
            if !known.is_empty() {
                cx.write_behind(CANDIDATES.into(), Some(known));
            }
        }
        self.show(cx);
    }

    fn on_request(&mut self, _: &mut Cx<'_>, request: Never) {
        match request {}
    }
}

fn disk_key(record: &Record) -> Vec<u8> {
    let key = record.key();
    [RECORDS, &key.time.to_be_bytes(), &[key.rank], &key.hash].concat()
}

impl Community {
    /// Returns the community's id.
    #[must_use]
    pub fn id(&self) -> CommunityId {
        self.id
    }

    /// Returns the local member's key.
    #[must_use]
    pub fn key(&self) -> MemberKey {
        self.key
    }

    /// Returns how many introduction responses confirmed that the local global time is not behind the sender's.
    ///
    /// A revocation undoes records with a later global time, so let this count grow before revoking a permission.
    #[must_use]
    pub fn clock_checks(&self) -> u64 {
        self.clock_checks
    }

    /// Returns the global time.
    #[must_use]
    pub fn time(&self) -> u64 {
        self.time
    }

    /// Returns the record database.
    #[must_use]
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Returns the random-walk state, which includes the candidates (known peers).
    #[must_use]
    pub fn walker(&self) -> &Walker {
        &self.walker
    }

    /// Returns the number of records that are waiting for an author's key, an earlier record or a proof of permission.
    #[must_use]
    pub fn delayed(&self) -> usize {
        self.delayed.count()
    }

    /// Returns how many messages were dropped since the start, by reason.
    #[must_use]
    pub fn dropped(&self) -> &BTreeMap<Dropped, u64> {
        &self.dropped
    }

    /// Assumes that this member's state is an earlier copy, whose original has published more.
    ///
    /// Until it has synchronized, the member creates no stored record, which could reuse a sequence number. Its peers
    /// may lack the lost records too, so its next one also skips ahead. The distance is random, since a fixed one would
    /// repeat the global times of an earlier start from the same copy, and is small enough for peers to accept.
    pub fn suspect_restore(&mut self, rng: &mut Rng) {
        self.recovers_until = self.steps + RECOVERY_STEPS;
        self.skip = TIME_MARGIN / 4 + rng.below(TIME_MARGIN / 2);
    }

    /// Counts a dropped message.
    pub fn count(&mut self, why: Dropped) {
        *self.dropped.entry(why).or_default() += 1;
    }

    /// Parses a record. If it identifies its author by hash, the key is taken from the database, or else from `member`.
    fn parse(&self, cx: &Cx<'_>, bytes: &[u8], member: Option<MemberKey>) -> Result<Record, ParseError> {
        let members = &|id: &_| self.database.member(id).or(member.filter(|member| member.id() == *id));
        Parser { community: self.id, types: cx.config.types, members }.parse(bytes)
    }

    fn load(&mut self, cx: &mut Cx<'_>) {
        let (mut damaged, mut unknown) = (Vec::new(), 0);
        cx.scan(RECORDS, |key, mut value| {
            let author = take(&mut value).map(MemberKey);
            match self.parse(cx, value, author) {
                Ok(record) if disk_key(&record) == key => {
                    self.time = self.time.max(record.time());
                    self.database.restore(&record);
                }
                Err(ParseError::Drop(Dropped::Unknown)) => unknown += 1,
                _ => damaged.push(key.to_vec()),
            }
        });
        self.commit(cx);
        damaged.iter().for_each(|key| cx.set_aside(key));
        if damaged.len() + unknown > 0 {
            let damaged = damaged.len();
            cx.warn(format_args!(
                "{damaged} stored records are damaged, and {unknown} have an unknown type; all are kept"
            ));
        }
        let reserved = cx.stored(CLOCK).map_or(Some(0), |value| take(&mut &value[..]).map(u64::from_be_bytes));
        self.reserved = reserved.unwrap_or(0);
        self.time = self.time.max(self.reserved);
        if cx.is_rolled_back() || reserved.is_none() || !damaged.is_empty() {
            // Publishing now could reuse a global time, which would get this member blacklisted for double signing.
            cx.warn("the disk has lost data: this member publishes again once it has synchronized");
            (self.time, self.recovers_until) = (self.time + TIME_MARGIN / 2, RECOVERY_STEPS);
            self.claim_time(cx, 0);
        }
        if cx.config.may_be_restored {
            self.suspect_restore(&mut cx.rng);
        }
    }

    /// Persists the database's changes and reports them as events.
    fn commit(&mut self, cx: &mut Cx<'_>) {
        for (change, record) in std::mem::take(&mut self.database.changes) {
            match change {
                Change::Stored => {
                    let value = [&record.author().unwrap_or_default().0, record.bytes()].concat();
                    cx.write(disk_key(&record), Some(value));
                }
                Change::Deleted => cx.write(disk_key(&record), None),
                Change::Activated => cx.indicate(Event::Accepted(record)),
                Change::Deactivated => cx.indicate(Event::Undone(record)),
            }
        }
    }

    /// Reports the candidate list to the trace for display in the web UI, if it has changed.
    fn show(&mut self, cx: &mut Cx<'_>) {
        let all: Vec<_> = self.walker.candidates().map(|(peer, category, _)| (peer, category)).collect();
        let hash = rumormill_core::coverage::hash(&all);
        if std::mem::replace(&mut self.shown, hash) == hash || !cx.is_recording() {
            return;
        }
        let name = cx.config.name;
        let of = if name.is_empty() { String::new() } else { format!(" in {name}") };
        for category in Category::ALL {
            let peers = all.iter().filter(|it| it.1 == category).map(|it| it.0);
            cx.show_cell(&format!("Candidates{of}"), category.name(), peers.clone().count());
            // Report links only for the default community, because the web UI cannot draw links per community.
            if name.is_empty() && category != Category::Discovered {
                cx.relate(category.name(), peers);
            }
        }
    }
}

/// Serializes the state for display in the lab. It cannot be deserialized.
impl Serialize for Community {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Community<'a> {
            member: String,
            global_time: u64,
            candidates: BTreeMap<&'static str, Vec<PeerId>>,
            records: Vec<String>,
            delayed: usize,
            dropped: &'a BTreeMap<Dropped, u64>,
        }
        let mut candidates = BTreeMap::<_, Vec<_>>::new();
        self.walker
            .candidates()
            .for_each(|(peer, category, _)| candidates.entry(category.name()).or_default().push(peer));
        let describe =
            |(record, is_active): &(Record, bool)| format!("{record:?}{}", if *is_active { "" } else { ", undone" });
        let (member, records) = (format!("{:?}", self.key), self.database.stored().map(describe).collect());
        Community {
            member,
            global_time: self.time,
            candidates,
            records,
            delayed: self.delayed(),
            dropped: &self.dropped,
        }
        .serialize(serializer)
    }
}
