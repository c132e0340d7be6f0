//! The synthetic workload: authors act at random, then publish a digest of their records.
//!
//! A peer meets its target once its records match every honest author's latest digest and all cheaters are blacklisted.

use std::collections::BTreeMap;
use std::sync::Arc;

use rumormill_core::PeerId;
use serde::Serialize;

use crate::record::{Draft, PAYLOAD_MAX};
use crate::{
    Application, Authentication, Body, Distribution, Event, Member, MemberKey, Message, MessageType, Permission,
    PublishError, Record, Resolution,
};

pub(super) const POST: MessageType = MessageType::new(1, "post")
    .resolution(Resolution::Dynamic { starts_public: false })
    .distribution(Distribution::Sequenced);
const STATUS: MessageType = MessageType::new(2, "status")
    .authentication(Authentication::MemberId)
    .resolution(Resolution::Linear)
    .distribution(Distribution::Last(2));
const CONTRACT: MessageType =
    MessageType::new(3, "contract").authentication(Authentication::DoubleMember).distribution(Distribution::Last(1));
const COMMENT: MessageType = MessageType::new(4, "comment");
const CHAT: MessageType = MessageType::new(5, "chat").distribution(Distribution::Direct);
const DIGEST: MessageType = MessageType::new(6, "digest").distribution(Distribution::Last(1));

/// Disk keys for the number of actions performed, and for the global time at which a cheater double-signs.
const ACTED: &[u8] = b"app/acted";
const CHEATED: &[u8] = b"app/cheated";

/// One peer's part of the workload in one community.
#[derive(Clone, Serialize)]
pub struct Workload {
    /// The authors' peer numbers, master first. `authors[honest..]` are the cheaters.
    authors: Arc<[u32]>,
    honest: usize,
    actions: u64,
    acted: u64,
    /// XOR of all active record hashes, excluding digest records.
    #[serde(skip)]
    pub(super) view: [u8; 32],
    #[serde(skip)]
    digests: BTreeMap<MemberKey, Record>,
    #[serde(skip)]
    keys: Vec<MemberKey>,
    agreed: Option<usize>,
}

fn stored(member: &Member<'_, '_>, key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(member.cx.stored(key)?.try_into().ok()?))
}

/// Whether a record is included in the convergence check. Digest records and direct (unstored) records are not.
pub(super) fn is_compared(record: &Record) -> bool {
    record.kind().id != DIGEST.id && record.kind().is_stored()
}

impl Application for Workload {
    const TYPES: &'static [MessageType] = &[POST, STATUS, CONTRACT, COMMENT, CHAT, DIGEST];

    fn on_start(&mut self, member: &mut Member<'_, '_>) {
        let key = |&number: &u32| member.cx.public_key_of(member.cx.peer_id(number)?).map(MemberKey);
        self.keys = self.authors.iter().filter_map(key).collect();
        self.acted = stored(member, ACTED).unwrap_or(0);
        self.report(member);
    }

    fn on_step(&mut self, member: &mut Member<'_, '_>) {
        let own = member.community.key();
        let Some(position) = self.keys.iter().position(|&key| key == own) else { return };
        if self.acted < self.actions {
            // Other authors have no permissions until the master's grants arrive.
            if position == 0 || member.community.database().index().count() > 0 {
                // Ignore errors: many actions are refused, because permissions keep changing.
                let _ = if (position, self.acted) == (0, 0) { self.grant_all(member) } else { self.act(member) };
                self.acted += 1;
                member.cx.persist(ACTED, &self.acted.to_be_bytes());
            }
        } else if position >= self.honest {
            cheat(member);
        } else if !self.agrees(own) {
            let _ = member.publish(DIGEST.id, &self.view);
        }
    }

    fn on_event(&mut self, member: &mut Member<'_, '_>, event: &Event) {
        match event {
            Event::SignatureRequest { from, record } if self.acted < self.actions => {
                let _ = member.countersign(*from, record).inspect(|_| member.cx.reach("two members signed"));
            }
            Event::Accepted(record) | Event::Undone(record) if is_compared(record) => {
                self.view.iter_mut().zip(record.key().hash).for_each(|(byte, other)| *byte ^= other);
                if matches!(event, Event::Undone(_)) && record.kind().id == POST.id {
                    member.cx.reach("a post is undone");
                }
            }
            Event::Accepted(record) if record.kind().id == DIGEST.id => {
                self.digests.extend(record.author().map(|author| (author, record.clone())));
            }
            _ => {}
        }
        self.report(member);
    }
}

impl Workload {
    pub(super) fn new(authors: Arc<[u32]>, honest: usize, actions: u64) -> Self {
        Self {
            authors,
            honest,
            actions,
            acted: 0,
            view: [0; 32],
            digests: BTreeMap::new(),
            keys: Vec::new(),
            agreed: None,
        }
    }

    /// The keys of the honest authors, and those of the cheaters.
    pub(super) fn authors(&self) -> (&[MemberKey], &[MemberKey]) {
        self.keys.split_at(self.honest.min(self.keys.len()))
    }

    pub(super) fn is_agreed(&self) -> bool {
        self.agreed == Some(self.authors.len())
    }

    fn agrees(&self, author: MemberKey) -> bool {
        self.digests.get(&author).is_some_and(|digest| digest.payload() == self.view)
    }

    fn report(&mut self, member: &mut Member<'_, '_>) {
        let ((honest, cheaters), database) = (self.authors(), member.community.database());
        let agreed = honest.iter().filter(|&&author| self.agrees(author)).count()
            + cheaters.iter().filter(|&&cheater| database.is_blacklisted(cheater)).count();
        if self.agreed.replace(agreed) != Some(agreed) {
            let target = Some(member.cx.config.name).filter(|name| !name.is_empty()).unwrap_or("agreed");
            member.cx.progress(target, agreed as u64, self.authors.len() as u64);
        }
    }

    /// Grants every permission to every author. This is the master's first action.
    fn grant_all(&self, member: &mut Member<'_, '_>) -> Result<(), PublishError> {
        let mut grants = self.keys.iter().skip(1).flat_map(|&key| [(key, POST.id), (key, STATUS.id)]);
        grants.try_for_each(|(key, kind)| member.authorize(key, kind, &Permission::ALL).map(drop))
    }

    fn act(&self, member: &mut Member<'_, '_>) -> Result<(), PublishError> {
        let rng = &mut member.cx.rng;
        // Make one member the subject of half of the grants, to provoke conflicts.
        let other = if rng.chance(0.5) { 1 % self.keys.len() } else { rng.below(self.keys.len() as u64) as usize };
        let (subject, kind) = (self.keys[other], if rng.chance(0.8) { POST.id } else { STATUS.id });
        let permissions = if rng.chance(0.7) { &[Permission::Permit][..] } else { &Permission::ALL };
        let (text, coin) = (format!("message {}", self.acted), rng.chance(0.5));
        match rng.below(16) {
            0..4 => member.publish(POST.id, text.as_bytes()),
            4..6 => member.publish(STATUS.id, text.as_bytes()),
            6..9 => member.authorize(subject, kind, permissions),
            9..12 => member.revoke(subject, kind, permissions),
            12 => member.set_public(POST.id, coin),
            13 => {
                let peer = member.cx.peer_id(self.authors[other]).unwrap_or_default();
                member.request_signature(CONTRACT.id, text.as_bytes(), peer, subject)
            }
            14 => member.publish(if coin { CHAT.id } else { COMMENT.id }, text.as_bytes()),
            _ => {
                let records = member.community.database().records();
                let targets: Vec<_> =
                    records.filter(|it| is_compared(it) && matches!(it.body(), Body::Application)).collect();
                let target = member.cx.rng.choose(&targets).map(|&target| target.clone());
                member.undo(&target.ok_or(PublishError::Invalid)?)
            }
        }
        .map(drop)
    }
}

/// Equivocates by sending up to four peers one of two conflicting records each, along with an invalid record.
fn cheat(member: &mut Member<'_, '_>) {
    let (own, id) = (member.community.key(), member.community.id());
    if member.community.database().is_blacklisted(own) {
        return;
    }
    let time = stored(member, CHEATED).unwrap_or(member.community.time() + 1);
    member.cx.persist(CHEATED, &time.to_be_bytes());
    let peers: Vec<PeerId> = member.community.walker().active().map(|(peer, _)| peer).take(4).collect();
    for peer in peers {
        let draft = Draft { kind: &COMMENT, members: &[own], time, sequence: 0, payload: b"heads" };
        let twin = if member.cx.rng.chance(0.5) { draft } else { Draft { payload: b"tails", ..draft } };
        let bad = match member.cx.rng.below(3) {
            0 => Draft { members: &[MemberKey([7; 32])], ..draft },
            1 => Draft { time: u64::MAX / 4, ..draft },
            _ => Draft { payload: &[0; PAYLOAD_MAX + 1], ..draft },
        };
        let records = [twin, bad].map(|draft| draft.sign(id, |bytes| member.cx.sign(bytes)).into());
        member.cx.send(peer, Message::Records(records.into()));
    }
}
