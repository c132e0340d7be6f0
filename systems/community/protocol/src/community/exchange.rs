//! Peer discovery by random walk, and the synchronization that follows an introduction.

use rumormill_core::{Bytes, PeerId};

use super::{Community, Cx, Dropped, TIME_MARGIN};
use crate::record::TIME_MAX;
use crate::sync::{ANSWER_BYTES, Parts, Query, Session};
use crate::{Introduction, Message, Missing, Record, Summary, SyncMethod};

/// Maximum total size of the records in one message. A single record may exceed it.
const DATAGRAM_BYTES: usize = 1400;

/// Limits in random-walk steps: a sync session can be preempted after `SESSION_STEPS`, and times out after
/// `SILENT_STEPS` without a reply.
const SESSION_STEPS: u64 = 60;
const SILENT_STEPS: u64 = 3;

/// A session that pulls records from one peer. Only one runs at a time, so that no record is fetched twice.
#[derive(Clone)]
pub(super) struct Pull {
    session: Session,
    peer: PeerId,
    cookie: u64,
    started: u64,
    answered: Option<u64>,
}

impl Community {
    pub(super) fn cookie(&self, peer: PeerId) -> u64 {
        u64::from_le_bytes(blake3::keyed_hash(&self.cookie_key, &peer.to_bytes()).as_bytes().as_chunks().0[0])
    }

    fn introduction(&self, cx: &Cx<'_>, to: PeerId, id: u16, introduced: Option<[PeerId; 2]>) -> Box<Introduction> {
        let summary =
            Summary { time: self.time, fingerprint: self.database.index().fingerprint(), cookie: self.cookie(to) };
        let is_symmetric = self.walker.external_address().is_some_and(|(_, is_symmetric)| is_symmetric);
        let (member, summary) = (self.key, Some(summary));
        Box::new(Introduction { id, member, destination: to, lan: cx.me, is_symmetric, introduced, summary })
    }

    pub(super) fn step(&mut self, cx: &mut Cx<'_>) {
        if let Some((peer, id)) = self.walker.walk(&mut cx.rng) {
            cx.send(peer, Message::IntroductionRequest(self.introduction(cx, peer, id, None)));
        }
        self.pull.take_if(|pull| self.steps > pull.answered.unwrap_or(pull.started) + SILENT_STEPS);
        self.pull.iter_mut().for_each(|pull| pull.session.retry());
        self.send_queries(cx);
    }

    pub(super) fn introduce(&mut self, cx: &mut Cx<'_>, from: PeerId, request: Box<Introduction>) {
        if request.member == self.key {
            return;
        }
        let (id, summary) = (request.id, request.summary);
        self.clock_checks += u64::from(summary.is_some_and(|summary| summary.time <= self.time));
        let introduced = self.walker.stumbled(from, request, &mut cx.rng);
        cx.send(from, Message::IntroductionResponse(self.introduction(cx, from, id, introduced)));
        if let Some([_, peer]) = introduced.filter(|_| cx.config.has_puncturing) {
            cx.send(peer, Message::PunctureRequest { id, walker: from });
        }
        if let Some(summary) = summary.filter(|_| self.pull.is_none() && cx.config.sync == SyncMethod::Ranges) {
            self.synchronize(cx, from, summary);
        }
    }

    pub(super) fn introduced(&mut self, cx: &mut Cx<'_>, from: PeerId, response: Box<Introduction>) {
        let summary = response.summary;
        if !self.walker.replied(cx.me, from, response) {
            return self.count(Dropped::Unsolicited);
        }
        let Some(summary) = summary else { return };
        // Advance the global time toward the peer's, so that a member more than `TIME_MARGIN` behind can catch up.
        self.time = summary.time.clamp(self.time, self.time + TIME_MARGIN).min(TIME_MAX);
        self.clock_checks += u64::from(summary.time <= self.time);
        if summary.fingerprint == self.database.index().fingerprint() {
            self.recovers_until = 0;
        } else if self
            .pull
            .as_ref()
            .is_none_or(|pull| pull.answered.is_none() || self.steps > pull.started + SESSION_STEPS)
        {
            self.synchronize(cx, from, summary);
        }
    }

    fn synchronize(&mut self, cx: &mut Cx<'_>, peer: PeerId, Summary { fingerprint, cookie, .. }: Summary) {
        let index = self.database.index();
        match cx.config.sync {
            _ if fingerprint == index.fingerprint() => {}
            SyncMethod::Bloom => {
                let query = Query::bloom(index, self.time, &mut cx.rng).into();
                cx.send(peer, Message::SyncRequest { cookie, id: 0, query });
            }
            SyncMethod::Ranges => {
                let session = Session::new(cx.rng.below(1 << 31) as u32);
                self.pull = Some(Pull { session, peer, cookie, started: self.steps, answered: None });
                self.send_queries(cx);
            }
        }
    }

    fn send_queries(&mut self, cx: &mut Cx<'_>) {
        self.pull.take_if(|pull| pull.session.is_complete());
        let Some(Pull { session, peer, cookie, .. }) = &mut self.pull else { return };
        while let Some((id, query)) = session.next_query(self.database.index()) {
            cx.send(*peer, Message::SyncRequest { cookie: *cookie, id, query: query.into() });
        }
    }

    pub(super) fn answer(&self, cx: &mut Cx<'_>, to: PeerId, id: u32, query: &Query) {
        let size = |key| self.database.get(&key).map_or(0, |record| record.bytes().len());
        let (keys, parts) = query.answer(self.database.index(), size);
        send_records(cx, to, keys.iter().filter_map(|key| self.database.get(key)));
        if id != 0 {
            cx.send(to, Message::SyncResponse { id, parts });
        }
    }

    pub(super) fn answered(&mut self, cx: &mut Cx<'_>, from: PeerId, id: u32, parts: &Parts) {
        let Some(pull) = self.pull.as_mut().filter(|pull| pull.peer == from) else { return };
        if pull.session.answered(self.database.index(), id, parts) {
            pull.answered = Some(self.steps);
            self.send_queries(cx);
        }
    }

    /// Answers another member's request for a missing dependency.
    pub(super) fn supply(&self, cx: &mut Cx<'_>, to: PeerId, what: &Missing) {
        match *what {
            Missing::Member(id) => {
                let member = self.database.member(&id).or(Some(self.key).filter(|own| own.id() == id));
                member.into_iter().for_each(|member| cx.send(to, Message::Member(member)));
            }
            Missing::Sequence(member, kind, numbers) => {
                send_records(cx, to, self.database.sequence(member, kind, numbers))
            }
            Missing::Proof(key) => {
                send_records(
                    cx,
                    to,
                    self.database.get(&key).into_iter().flat_map(|record| self.database.proof(record)),
                );
            }
        }
    }
}

/// Sends up to `ANSWER_BYTES` of records, in as few messages as possible.
fn send_records<'a>(cx: &mut Cx<'_>, to: PeerId, records: impl Iterator<Item = &'a Record>) {
    let (mut batch, mut batch_bytes, mut total) = (Vec::<Bytes>::new(), 0, 0);
    for bytes in records.map(Record::bytes) {
        total += bytes.len();
        if total > ANSWER_BYTES {
            break;
        }
        if batch_bytes + bytes.len() > DATAGRAM_BYTES && !batch.is_empty() {
            cx.send(to, Message::Records(std::mem::take(&mut batch)));
            batch_bytes = 0;
        }
        batch_bytes += bytes.len();
        batch.push(bytes.into());
    }
    if !batch.is_empty() {
        cx.send(to, Message::Records(batch));
    }
}
