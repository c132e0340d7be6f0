//! Creates and publishes the local member's records.

use rumormill_core::PeerId;

use super::{CLOCK, Community, Cx, Dropped};
use crate::database::Refusal;
use crate::policy::{self, Authentication, Destination, MessageType};
use crate::record::{self, Draft, PAYLOAD_MAX, ParseError, TIME_MAX};
use crate::{Body, Member, MemberKey, Message, Permission, Record};

/// Number of clock values reserved per disk write, so that direct (unstored) records do not each need a write.
const RESERVED_TIMES: u64 = 1024;

/// Why a record was not created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PublishError {
    /// The message type is not declared.
    #[error("the community has no message type with the id {0}")]
    UnknownType(u8),
    /// Records of this message type must be created with a different `Member` method.
    #[error("the policies of this message type require Member::{0}")]
    WrongMethod(&'static str),
    /// The payload is too long.
    #[error("the payload has {0} bytes, and the limit is {PAYLOAD_MAX}; split it")]
    TooLarge(usize),
    /// The payload fails validation, or the operation does not apply to the message type.
    #[error("the message is not valid for its type")]
    Invalid,
    /// A signer lacks the required permission.
    #[error("this member lacks the permission; ask a member that may authorize, or wait for the grant to arrive")]
    NotPermitted,
    /// The author signed two records with the same global time.
    #[error("this member is blacklisted for signing two messages with one global time; it needs a new key")]
    Blacklisted,
    /// The record would have no effect, because another record supersedes it.
    #[error("another message has already had this effect")]
    Superseded,
    /// The member may have lost records of its own, so it must synchronize before it publishes again.
    #[error("this member may lack some of its own messages; try again when it has synchronized, or after 30 steps")]
    Recovering,
    /// The global time has reached its maximum.
    #[error("the community's global time is exhausted")]
    TimeExhausted,
}

type Published = Result<Record, PublishError>;

impl Member<'_, '_> {
    /// Creates a record, stores it unless its distribution is direct, and pushes it to candidates (known peers).
    ///
    /// # Errors
    /// When the type or payload is invalid, or the member lacks permission. The methods below fail likewise.
    pub fn publish(&mut self, kind: u8, payload: &[u8]) -> Published {
        let kind = self.declared(kind, "publish")?;
        self.issue(kind, payload)
    }

    /// Creates a record and sends it to `peers`. Its message type must use [`Destination::Candidate`].
    pub fn send(&mut self, kind: u8, payload: &[u8], peers: &[PeerId]) -> Published {
        let kind = self.declared(kind, "send")?;
        let record = self.issue(kind, payload)?;
        self.cx.send_all(peers.iter().copied(), &Message::Records(vec![record.bytes().into()]));
        Ok(record)
    }

    /// Signs a double-member record and asks member `second`, at `peer`, to countersign it. The request may be lost.
    pub fn request_signature(&mut self, kind: u8, payload: &[u8], peer: PeerId, second: MemberKey) -> Published {
        let kind = self.declared(kind, "request_signature")?;
        let record = self.community.create(self.cx, kind, &[self.community.key, second], payload)?;
        self.cx.send(peer, Message::SignatureRequest(record.bytes().into()));
        Ok(record)
    }

    /// Signs the record of an [`Event::SignatureRequest`](crate::Event::SignatureRequest), publishes it, and sends it back.
    pub fn countersign(&mut self, from: PeerId, request: &Record) -> Published {
        let mut bytes = request.bytes().to_vec();
        let second = bytes.last_chunk_mut().filter(|_| request.cosigner() == Some(self.community.key));
        *second.ok_or(PublishError::Invalid)? = self.cx.sign(request.signed_bytes()).0;
        let record = self.community.parse(self.cx, &bytes, None).map_err(|_| PublishError::Invalid)?;
        self.community.spread(self.cx, &record)?;
        self.cx.send(from, Message::Records(vec![bytes.into()]));
        Ok(record)
    }

    /// Grants `member` permissions for the message type `kind`. Requires [`Permission::Authorize`].
    pub fn authorize(&mut self, member: MemberKey, kind: u8, permissions: &[Permission]) -> Published {
        self.issue(&record::AUTHORIZE, &grant(member, kind, permissions))
    }

    /// Revokes `member`'s permissions for the message type `kind`. Requires [`Permission::Revoke`].
    pub fn revoke(&mut self, member: MemberKey, kind: u8, permissions: &[Permission]) -> Published {
        self.issue(&record::REVOKE, &grant(member, kind, permissions))
    }

    /// Undoes a stored application record. Undoing another member's record requires [`Permission::Undo`].
    pub fn undo(&mut self, target: &Record) -> Published {
        let author = target.author().ok_or(PublishError::Invalid)?;
        self.issue(&record::UNDO, &[&[target.kind().id][..], &author.0, &target.time().to_be_bytes()].concat())
    }

    /// Switches a message type with dynamic resolution between public and linear. Requires [`Permission::Authorize`].
    pub fn set_public(&mut self, kind: u8, is_public: bool) -> Published {
        self.issue(&record::SETTINGS, &[kind, is_public.into()])
    }

    fn declared(&self, id: u8, method: &str) -> Result<&'static MessageType, PublishError> {
        let kind = policy::find(self.cx.config.types, id).ok_or(PublishError::UnknownType(id))?;
        let needed = match (kind.authentication, kind.destination) {
            (Authentication::DoubleMember, _) => "request_signature",
            (_, Destination::Candidate) => "send",
            _ => "publish",
        };
        if needed == method { Ok(kind) } else { Err(PublishError::WrongMethod(needed)) }
    }

    fn issue(&mut self, kind: &MessageType, payload: &[u8]) -> Published {
        let own = [self.community.key];
        let members = if kind.authentication == Authentication::None { &[][..] } else { &own };
        let record = self.community.create(self.cx, kind, members, payload)?;
        self.community.spread(self.cx, &record).map(|()| record)
    }
}

fn grant(member: MemberKey, kind: u8, permissions: &[Permission]) -> Vec<u8> {
    [&[kind][..], &member.0, &[permissions.iter().fold(0, |bits, permission| bits | permission.bit())]].concat()
}

impl Community {
    /// Increments the global time, persisting an upper bound before any message can carry the new value.
    pub(super) fn claim_time(&mut self, cx: &mut Cx<'_>, reserve: u64) {
        self.time += 1;
        if self.time > self.reserved {
            self.reserved = self.time + reserve;
            cx.persist(CLOCK, &self.reserved.to_be_bytes());
        }
    }

    fn create(&mut self, cx: &mut Cx<'_>, kind: &MessageType, members: &[MemberKey], payload: &[u8]) -> Published {
        if payload.len() > PAYLOAD_MAX {
            return Err(PublishError::TooLarge(payload.len()));
        } else if self.steps < self.recovers_until && kind.is_stored() {
            return Err(PublishError::Recovering);
        } else if self.time >= TIME_MAX {
            return Err(PublishError::TimeExhausted);
        }
        let sequence = self.database.last_sequence(self.key, kind.id, u32::MAX).saturating_add(1);
        let skip = if kind.is_stored() { self.skip } else { 0 };
        let time = (self.time + 1 + skip).min(TIME_MAX);
        let bytes = Draft { kind, members, time, sequence, payload }.sign(self.id, |it| cx.sign(it));
        let record = self.parse(cx, &bytes, Some(self.key)).map_err(|_: ParseError| PublishError::Invalid)?;
        if self.database.is_blacklisted(self.key) {
            return Err(PublishError::Blacklisted);
        } else if !self.database.is_permitted(&record) {
            return Err(PublishError::NotPermitted);
        }
        self.skip -= skip;
        self.time = time - 1;
        self.claim_time(cx, if kind.is_stored() { 0 } else { RESERVED_TIMES });
        Ok(record)
    }

    fn spread(&mut self, cx: &mut Cx<'_>, record: &Record) -> Result<(), PublishError> {
        self.database.admit(record, || false).map_err(|refusal| match refusal {
            Refusal::NotPermitted => PublishError::NotPermitted,
            Refusal::Drop(Dropped::Blacklisted) => PublishError::Blacklisted,
            _ => PublishError::Superseded,
        })?;
        self.time = self.time.max(record.time());
        self.commit(cx);
        self.push(cx, record);
        Ok(())
    }

    pub(super) fn push(&self, cx: &mut Cx<'_>, record: &Record) {
        let Destination::Community { push } = record.kind().destination else { return };
        // Push only application records to plain IPv8 peers, which do not support permission records.
        let is_for_all = matches!(record.body(), Body::Application);
        let peers = self.walker.active().filter(|(_, it)| is_for_all || it.summary().is_some()).map(|(peer, _)| peer);
        let peers = cx.rng.sample(&peers.collect::<Vec<_>>(), push.into());
        cx.send_all(peers, &Message::Records(vec![record.bytes().into()]));
    }
}
