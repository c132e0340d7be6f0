//! Peer identifiers.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The 8-byte identifier of a peer. It has the same meaning on every peer, so messages may carry it.
///
/// In a simulation it is the peer's number, 1 to N. On a real node it is the first 8 bytes of the BLAKE3 hash of the
/// node's Ed25519 public key, read as big-endian.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PeerId(pub u64);

impl PeerId {
    /// Encodes the id as 8 big-endian bytes, so that byte order equals id order.
    #[must_use]
    pub const fn to_bytes(self) -> [u8; 8] {
        self.0.to_be_bytes()
    }

    /// Decodes an id written by [`PeerId::to_bytes`].
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 8]) -> Self {
        Self(u64::from_be_bytes(bytes))
    }
}

/// Ids below 2^32 are peer numbers and are shown in decimal. Larger ids are key hashes and are shown in hexadecimal.
impl fmt::Display for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 <= u64::from(u32::MAX) { write!(f, "{}", self.0) } else { write!(f, "{:016x}", self.0) }
    }
}

impl fmt::Debug for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{self}")
    }
}
