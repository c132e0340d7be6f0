//! Session and call IDs for deduplication, and the ordering and acknowledgement modes of calls.

use std::fmt;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A session id: 128 random bits, so that ids are unique across front ends and their restarts.
///
/// It is aligned like a `u64`, so that the updates, results and records that contain it need no padding.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(Rust, packed(8))]
pub struct SessionId(pub u128);

/// Serializes as a number in human-readable formats, and otherwise as raw bytes, because a varint of a random id would
/// be slower and no shorter.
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

/// A call id. It is the same in every retry, so that the call is executed only once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId {
    /// The call's session.
    pub session: SessionId,
    /// 1-based sequence number. A session numbers its updates and its queries separately.
    pub number: u64,
}

impl fmt::Debug for CallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}#{}", self.session, self.number)
    }
}

/// The ordering guarantee of a call (Ladin et al. 1992, section 1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Order {
    /// The call is ordered after every update that its caller has seen.
    #[default]
    Causal,
    /// Causal, and totally ordered with all other forced updates.
    Forced,
    /// The call is totally ordered with respect to all other calls, and so is linearizable.
    Immediate,
}

/// The acknowledgement level: how durable an update must be before it is acknowledged or visible to queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ack {
    /// One replica holds the update in memory, and writes it to disk within a second.
    Memory,
    /// One replica has it on disk.
    Fsync,
    /// This many other replicas also have the update on disk, so it survives the permanent loss of that many replicas.
    Replicas(u32),
}

impl Ack {
    /// Returns the default level of a new store: two disks, unless that would stop all writes when one replica is down.
    #[must_use]
    pub fn for_replicas(replicas: u32) -> Self {
        if replicas >= 3 { Self::Replicas(1) } else { Self::Fsync }
    }

    /// Returns the number of members that must hold an update before it is executed.
    #[must_use]
    pub fn write_quorum(self) -> usize {
        match self {
            Self::Memory | Self::Fsync => 1,
            Self::Replicas(others) => others as usize + 1,
        }
    }
}
