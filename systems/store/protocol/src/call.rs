//! Session ids and call ids, which identify duplicates of an update, and the ordering and acknowledgement modes of
//! calls.

use std::fmt;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A client's session: 128 random bits, so that no two front ends, or lives of one, share any.
///
/// Of the alignment of the numbers that it stands beside: every update, answer and record has some, without gaps.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(Rust, packed(8))]
pub struct SessionId(pub u128);

/// People are shown a number. Peers get its bytes: random ones are no shorter as a number of variable length, and that
/// takes longer.
impl Serialize for SessionId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            { self.0 }.serialize(serializer)
        } else {
            serializer.serialize_bytes(&self.0.to_le_bytes())
        }
    }
}

impl<'de> Deserialize<'de> for SessionId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            u128::deserialize(deserializer).map(Self)
        } else {
            deserializer.deserialize_bytes(SessionVisitor)
        }
    }
}

struct SessionVisitor;

impl Visitor<'_> for SessionVisitor {
    type Value = SessionId;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the 16 bytes of a session's name")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<SessionId, E> {
        let bytes = bytes.try_into().map_err(|_| E::invalid_length(bytes.len(), &self))?;
        Ok(SessionId(u128::from_le_bytes(bytes)))
    }
}

impl fmt::Debug for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{:08x}", (self.0 >> 96) as u32)
    }
}

/// The name of a call: the same on every try, so that it is executed once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId {
    /// Whose call it is.
    pub session: SessionId,
    /// The how manieth of the session's updates, or of its queries, from 1.
    pub number: u64,
}

impl fmt::Debug for CallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}#{}", self.session, self.number)
    }
}

/// How an update is ordered (Ladin et al. 1992, section 1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Order {
    /// After all that its caller had seen.
    #[default]
    Causal,
    /// Causal, and in one order with all other forced ones.
    Forced,
    /// In one order with everything: linearizable.
    Immediate,
}

/// When an update is answered; a query shows no update before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ack {
    /// One replica holds it in memory, and writes it to its disk within a second.
    Memory,
    /// One replica has it on its disk.
    #[default]
    Fsync,
    /// So many replicas besides that one have it on their disks: as many may be lost for ever.
    Replicas(u32),
}
