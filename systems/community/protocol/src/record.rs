//! A record: a member's message in the form in which it is signed, sent and stored.
//!
//! It is an IPv8 packet, with big-endian numbers:
//! `00 02 | community id | type id | members | global time (8) | sequence number (4, if any) | payload | signatures`.

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use rumormill_core::Signature;

use crate::member::MemberId;
use crate::policy::{self, Authentication, Distribution, MessageType, Resolution};
use crate::sync::Key;
use crate::{CommunityId, Dropped, MemberKey};

/// Maximum size of a payload, chosen so that a record fits in one Ethernet frame.
pub const PAYLOAD_MAX: usize = 1024;

/// The highest global time.
pub(crate) const TIME_MAX: u64 = i64::MAX as u64;

/// The prefix of a Curve25519 key in IPv8: its length and tag. An encryption key and the Ed25519 key follow.
const KEY_HEADER: &[u8] = b"\0\x4aLibNaCLPK:";

pub(crate) const AUTHORIZE: MessageType = MessageType::new(201, "authorize");
pub(crate) const REVOKE: MessageType = MessageType::new(202, "revoke");
pub(crate) const UNDO: MessageType = MessageType::new(203, "undo");
pub(crate) const SETTINGS: MessageType = MessageType::new(204, "settings");
pub(crate) const PROOF: MessageType = MessageType::new(205, "proof").authentication(Authentication::None);
const BUILT_IN: &[MessageType] = &[AUTHORIZE, REVOKE, UNDO, SETTINGS, PROOF];

/// A parsed record. Clones share the bytes.
#[derive(Clone)]
pub struct Record(Arc<Parsed>);

struct Parsed {
    bytes: Box<[u8]>,
    kind: &'static MessageType,
    key: Key,
    author: Option<MemberKey>,
    cosigner: Option<MemberKey>,
    sequence: Option<u32>,
    payload: Range<usize>,
    body: Body,
}

/// The content of a record, as the community interprets it.
#[derive(Clone, Debug)]
pub enum Body {
    /// A message of one of the application's types.
    Application,
    /// Grants or revokes permissions, effective from this record's global time.
    Grant {
        /// The affected member.
        member: MemberKey,
        /// The id of the message type.
        kind: u8,
        /// The [bits](crate::Permission::bit) of the permissions.
        permissions: u8,
        /// True to grant the permissions, false to revoke them.
        is_granted: bool,
    },
    /// Undoes an earlier record, which need not have arrived.
    Undo {
        /// The undone record's author.
        member: MemberKey,
        /// The id of the undone record's type.
        kind: u8,
        /// The undone record's global time.
        time: u64,
    },
    /// Switches a type with dynamic resolution between public and linear, effective after this record's global time.
    Settings {
        /// The id of the message type.
        kind: u8,
        /// Whether the type becomes public.
        is_public: bool,
    },
    /// Proof that a member signed two records with the same global time. That member counts as the proof's author.
    Proof([Record; 2]),
}

/// Why bytes cannot be parsed as a record.
pub(crate) enum ParseError {
    Drop(Dropped),
    UnknownMember(MemberId),
}

const MALFORMED: ParseError = ParseError::Drop(Dropped::Malformed);

/// Splits the first `N` bytes off `bytes` and returns them.
pub fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

/// Parses a member's key in IPv8's encoding from the start of `bytes`, and advances past it.
pub fn take_key(bytes: &mut &[u8]) -> Option<MemberKey> {
    *bytes = bytes.strip_prefix(KEY_HEADER)?.get(32..)?;
    take(bytes).map(MemberKey)
}

/// Appends a member's key in IPv8's encoding. Members have no encryption key, so the signing key fills both fields.
pub fn put_key(bytes: &mut Vec<u8>, key: MemberKey) {
    bytes.extend([KEY_HEADER, &key.0, &key.0].concat());
}

/// Returns the 23-byte packet header: the version, the community id and the message type id.
#[must_use]
pub fn header(community: CommunityId, id: u8) -> Vec<u8> {
    [&[0, 2], &community.0[..], &[id]].concat()
}

/// The contents of a record that is yet to be signed.
#[derive(Clone, Copy)]
pub struct Draft<'a> {
    /// The message type.
    pub kind: &'a MessageType,
    /// The signers, as many as the type's authentication policy requires.
    pub members: &'a [MemberKey],
    /// The record's global time.
    pub time: u64,
    /// The sequence number, if the message type uses them.
    pub sequence: u32,
    /// The payload.
    pub payload: &'a [u8],
}

impl Draft<'_> {
    /// Encodes the record and signs it as the first member. A cosigner's signature is left zeroed.
    pub fn sign(self, community: CommunityId, sign: impl FnOnce(&[u8]) -> Signature) -> Vec<u8> {
        let mut bytes = header(community, self.kind.id);
        for &member in self.members {
            match self.kind.authentication {
                Authentication::MemberId => bytes.extend(member.id()),
                _ => put_key(&mut bytes, member),
            }
        }
        bytes.extend(self.time.to_be_bytes());
        if self.kind.distribution == Distribution::Sequenced {
            bytes.extend(self.sequence.to_be_bytes());
        }
        bytes.extend(self.payload);
        let length = bytes.len() + 64 * self.members.len();
        if !self.members.is_empty() {
            bytes.extend(sign(&bytes).0);
        }
        bytes.resize(length, 0);
        bytes
    }
}

/// Encodes a proof of double signing from the two conflicting records.
pub(crate) fn proof(community: CommunityId, member: MemberKey, [one, other]: [&Record; 2]) -> Vec<u8> {
    let length = (one.bytes().len() as u16).to_be_bytes();
    [&header(community, PROOF.id), &member.0[..], &length, one.bytes(), other.bytes()].concat()
}

/// The community parameters needed to parse a record.
#[derive(Clone, Copy)]
pub(crate) struct Parser<'a> {
    pub community: CommunityId,
    pub types: &'static [MessageType],
    pub members: &'a dyn Fn(&MemberId) -> Option<MemberKey>,
}

impl Parser<'_> {
    /// Parses a record and checks its payload, but not its signatures.
    pub fn parse(self, bytes: &[u8]) -> Result<Record, ParseError> {
        let mut rest = bytes;
        let [0, 2, community @ .., id] = take::<23>(&mut rest).ok_or(MALFORMED)? else { return Err(MALFORMED) };
        let kind = policy::find(self.types, id).or_else(|| policy::find(BUILT_IN, id));
        let kind = kind.filter(|_| community == self.community.0).ok_or(ParseError::Drop(Dropped::Unknown))?;
        if id == PROOF.id {
            return self.parse_proof(bytes, kind, rest).ok_or(MALFORMED);
        }
        let author = match kind.authentication {
            Authentication::None => None,
            Authentication::MemberId => {
                let id = take(&mut rest).ok_or(MALFORMED)?;
                Some((self.members)(&id).ok_or(ParseError::UnknownMember(id))?)
            }
            _ => Some(take_key(&mut rest).ok_or(MALFORMED)?),
        };
        let cosigner = (kind.authentication == Authentication::DoubleMember)
            .then(|| take_key(&mut rest).filter(|&key| Some(key) != author).ok_or(MALFORMED))
            .transpose()?;
        let time = take(&mut rest).map(u64::from_be_bytes).filter(|&time| time > 0).ok_or(MALFORMED)?;
        let sequence = (kind.distribution == Distribution::Sequenced)
            .then(|| take(&mut rest).map(u32::from_be_bytes).filter(|&number| number > 0).ok_or(MALFORMED))
            .transpose()?;
        let length = rest.len().checked_sub(64 * author.iter().chain(&cosigner).count()).ok_or(MALFORMED)?;
        if length > PAYLOAD_MAX {
            return Err(ParseError::Drop(Dropped::Oversized));
        }
        let body = self.body(kind, time, &rest[..length]).ok_or(ParseError::Drop(Dropped::Invalid))?;
        let payload = bytes.len() - rest.len()..bytes.len() - rest.len() + length;
        // At equal global times, grants sort first so that they apply to the other records, and settings sort last.
        let rank = match body {
            Body::Grant { .. } => 0,
            Body::Settings { .. } => 2,
            _ => Key::RANK,
        };
        // Exclude signatures from the hash: a member can produce many valid signatures for the same content.
        let key = Key { time, rank, hash: *blake3::hash(&bytes[..payload.end]).as_bytes() };
        Ok(Record(Arc::new(Parsed { bytes: bytes.into(), kind, key, author, cosigner, sequence, payload, body })))
    }

    fn body(self, own: &MessageType, own_time: u64, payload: &[u8]) -> Option<Body> {
        if own.id <= policy::ID_MAX {
            return (own.check)(payload).then_some(Body::Application);
        }
        let (&kind, mut rest) = payload.split_first()?;
        let about = policy::find(self.types, kind)?;
        if own.id == SETTINGS.id {
            let is_valid = matches!((about.resolution, rest), (Resolution::Dynamic { .. }, [0 | 1]));
            return is_valid.then(|| Body::Settings { kind, is_public: rest == [1] });
        }
        let member = MemberKey(take(&mut rest)?);
        if own.id == UNDO.id {
            let time = u64::from_be_bytes(rest.try_into().ok()?);
            return (time < own_time && about.is_stored()).then_some(Body::Undo { member, kind, time });
        }
        let &[permissions @ 1..16] = rest else { return None };
        Some(Body::Grant { member, kind, permissions, is_granted: own.id == AUTHORIZE.id })
    }

    fn parse_proof(self, bytes: &[u8], kind: &'static MessageType, mut rest: &[u8]) -> Option<Record> {
        let (member, length) = (MemberKey(take(&mut rest)?), u16::from_be_bytes(take(&mut rest)?));
        let parser = Parser { members: &|id| (*id == member.id()).then_some(member), ..self };
        let parse = |bytes: &[u8]| {
            let record = bytes.get(22).filter(|&&id| id != PROOF.id).and_then(|_| parser.parse(bytes).ok());
            record.filter(|record| record.author() == Some(member) && record.kind().is_stored())
        };
        let (one, other) = rest.split_at_checked(length.into())?;
        let (one, other) = (parse(one)?, parse(other)?);
        // All double-signing proofs against one member get the same key, so only the first is stored.
        let key = Key { time: 0, rank: 0, hash: *blake3::hash(&member.0).as_bytes() };
        (one.time() == other.time() && one.key() != other.key()).then(|| {
            let (bytes, author, body) = (bytes.into(), Some(member), Body::Proof([one, other]));
            Record(Arc::new(Parsed { bytes, kind, key, author, cosigner: None, sequence: None, payload: 0..0, body }))
        })
    }
}

impl Record {
    /// Returns the record's message type.
    #[must_use]
    pub fn kind(&self) -> &'static MessageType {
        self.0.kind
    }

    /// Returns the record's author, or `None` if its message type is unsigned.
    #[must_use]
    pub fn author(&self) -> Option<MemberKey> {
        self.0.author
    }

    /// Returns the second signer of a double-member record.
    #[must_use]
    pub fn cosigner(&self) -> Option<MemberKey> {
        self.0.cosigner
    }

    /// Returns the record's global time.
    #[must_use]
    pub fn time(&self) -> u64 {
        self.0.key.time
    }

    /// Returns the record's sequence number, if its message type uses them.
    #[must_use]
    pub fn sequence(&self) -> Option<u32> {
        self.0.sequence
    }

    /// Returns the record's payload.
    #[must_use]
    pub fn payload(&self) -> &[u8] {
        &self.0.bytes[self.0.payload.clone()]
    }

    /// Returns the record's parsed body.
    #[must_use]
    pub fn body(&self) -> &Body {
        &self.0.body
    }

    /// Returns the record's key in the total order of records.
    #[must_use]
    pub fn key(&self) -> Key {
        self.0.key
    }

    /// Returns the encoded record.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.0.bytes
    }

    pub(crate) fn signed_bytes(&self) -> &[u8] {
        &self.0.bytes[..self.0.payload.end]
    }

    pub(crate) fn signers(&self) -> impl Iterator<Item = MemberKey> {
        self.0.author.into_iter().chain(self.0.cosigner)
    }

    /// Whether the first `count` signatures of the record are valid.
    pub(crate) fn verify(&self, count: usize, verify: &impl Fn(&[u8; 32], &[u8], &Signature) -> bool) -> bool {
        if let Body::Proof(records) = self.body() {
            return records.iter().all(|record| record.verify(1, verify));
        }
        let signatures = self.0.bytes[self.0.payload.end..].as_chunks().0;
        self.signers().zip(signatures).take(count).all(|(key, &it)| verify(&key.0, self.signed_bytes(), &Signature(it)))
    }
}

impl fmt::Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.kind().name, self.time())?;
        self.author().map_or(Ok(()), |author| write!(f, " by {author:?}"))
    }
}
