//! Signed peer records: a peer's addresses, signed by that peer.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;

use rumormill_core::{PeerId, Signature};
use serde::{Deserialize, Serialize};

use crate::{Identity, PeerKey};

/// Maximum number of addresses in a record.
pub const MAX_ADDRESSES: usize = 8;

/// Maximum size of an encoded record: key, sequence number, eight IPv6 addresses and signature.
pub const MAX_RECORD_BYTES: usize = 32 + 10 + 1 + MAX_ADDRESSES * 20 + 64;

/// Maximum number of records that a [`RecordVerifier`] caches. At the limit it clears the cache.
const MAX_CHECKED: usize = 65_536;

/// The domain separation prefix of the signed bytes, so that a record's signature is valid in no other context.
const DOMAIN: &[u8] = b"rumormill peer record 1\0";

/// A peer's addresses, signed by that peer. A record supersedes those with lower sequence numbers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerRecord {
    key: PeerKey,
    sequence: u64,
    addresses: Vec<SocketAddr>,
    signature: Signature,
}

/// Why a record could not be decoded or verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The record is longer than [`MAX_RECORD_BYTES`].
    #[error("peer record of {bytes} bytes exceeds the limit of {MAX_RECORD_BYTES}")]
    TooLong {
        /// The record's length.
        bytes: usize,
    },
    /// The bytes are not an encoded record.
    #[error("malformed peer record")]
    Malformed,
    /// The record has no addresses, or more than [`MAX_ADDRESSES`].
    #[error("peer record with {count} addresses; it must have 1 to {MAX_ADDRESSES}")]
    Addresses {
        /// The number of addresses.
        count: usize,
    },
    /// The signature is invalid.
    #[error("peer record with an invalid signature")]
    Signature,
}

impl PeerRecord {
    /// Signs a record with the first [`MAX_ADDRESSES`] addresses. `sequence` must increase with each boot.
    #[must_use]
    pub fn new(identity: &Identity, sequence: u64, addresses: &[SocketAddr]) -> Self {
        let addresses = addresses[..addresses.len().min(MAX_ADDRESSES)].to_vec();
        let signature = identity.sign(&signed_bytes(&identity.key(), sequence, &addresses));
        Self { key: identity.key(), sequence, addresses, signature }
    }

    /// Decodes and verifies a record.
    ///
    /// # Errors
    /// When the record is malformed, exceeds a limit or has an invalid signature.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        let record = Self::decode_unchecked(bytes)?;
        record.check()?;
        Ok(record)
    }

    fn decode_unchecked(bytes: &[u8]) -> Result<Self, RecordError> {
        if bytes.len() > MAX_RECORD_BYTES {
            return Err(RecordError::TooLong { bytes: bytes.len() });
        }
        let (record, rest): (Self, _) = postcard::take_from_bytes(bytes).map_err(|_| RecordError::Malformed)?;
        if !rest.is_empty() {
            return Err(RecordError::Malformed);
        }
        Ok(record)
    }

    /// Appends the encoded record to `buffer`.
    pub fn encode(&self, buffer: &mut Vec<u8>) {
        if let Err(error) = postcard::serialize_with_flavor(self, buffer) {
            unreachable!("a record is always serializable: {error}")
        }
    }

    /// Checks the number of addresses and the signature.
    ///
    /// # Errors
    /// When either is invalid.
    pub fn check(&self) -> Result<(), RecordError> {
        let count = self.addresses.len();
        if !(1..=MAX_ADDRESSES).contains(&count) {
            return Err(RecordError::Addresses { count });
        }
        let signed = signed_bytes(&self.key, self.sequence, &self.addresses);
        if self.key.verify(&signed, &self.signature) { Ok(()) } else { Err(RecordError::Signature) }
    }

    /// Returns the peer's id.
    #[must_use]
    pub fn id(&self) -> PeerId {
        self.key.id()
    }

    /// Returns the peer's key.
    #[must_use]
    pub fn key(&self) -> PeerKey {
        self.key
    }

    /// Returns the sequence number, which increases with each boot.
    #[must_use]
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Returns the peer's addresses, in order of preference.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }
}

/// Caches verified records, because all peers of a process receive the same ones from the tracker.
#[derive(Debug, Default)]
pub(crate) struct RecordVerifier {
    checked: RefCell<BTreeMap<PeerId, PeerRecord>>,
}

impl RecordVerifier {
    /// Decodes a record, and verifies it unless it is cached.
    pub fn decode(&self, bytes: &[u8]) -> Result<PeerRecord, RecordError> {
        let record = PeerRecord::decode_unchecked(bytes)?;
        let mut checked = self.checked.borrow_mut();
        if checked.get(&record.id()) != Some(&record) {
            record.check()?;
            if checked.len() >= MAX_CHECKED {
                checked.clear();
            }
            checked.insert(record.id(), record.clone());
        }
        Ok(record)
    }
}

fn signed_bytes(key: &PeerKey, sequence: u64, addresses: &[SocketAddr]) -> Vec<u8> {
    let content = postcard::to_vec(&(key, sequence, addresses));
    match content {
        Ok(content) => [DOMAIN, &content].concat(),
        Err(error) => unreachable!("a record is always serializable: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn encoded(record: &PeerRecord) -> Vec<u8> {
        let mut bytes = Vec::new();
        record.encode(&mut bytes);
        bytes
    }

    fn addresses() -> impl Strategy<Value = Vec<SocketAddr>> {
        proptest::collection::vec(any::<SocketAddr>(), 1..=MAX_ADDRESSES).prop_map(|mut addresses| {
            // Clear the IPv6 flow label and scope ID, which are local to a host and are not encoded.
            for address in &mut addresses {
                address.set_ip(address.ip());
                if let SocketAddr::V6(v6) = address {
                    v6.set_flowinfo(0);
                    v6.set_scope_id(0);
                }
            }
            addresses
        })
    }

    proptest! {
        #[test]
        fn a_record_round_trips(seed: [u8; 32], sequence: u64, addresses in addresses()) {
            let record = PeerRecord::new(&Identity::from_seed(&seed), sequence, &addresses);
            let bytes = encoded(&record);
            prop_assert!(bytes.len() <= MAX_RECORD_BYTES);
            prop_assert_eq!(PeerRecord::decode(&bytes), Ok(record));
        }

        #[test]
        fn a_record_with_any_changed_byte_is_rejected(at: prop::sample::Index, flip in 1_u8..) {
            let record = PeerRecord::new(&Identity::from_seed(&[5; 32]), 9, &["127.0.0.1:7000".parse().unwrap()]);
            let mut bytes = encoded(&record);
            let at = at.index(bytes.len());
            bytes[at] ^= flip;
            prop_assert!(PeerRecord::decode(&bytes).is_err());
        }

        #[test]
        fn the_caching_verifier_rejects_a_changed_record(at: prop::sample::Index, flip in 1_u8..) {
            let verifier = RecordVerifier::default();
            let record = PeerRecord::new(&Identity::from_seed(&[5; 32]), 9, &["127.0.0.1:7000".parse().unwrap()]);
            let mut bytes = encoded(&record);
            prop_assert_eq!(verifier.decode(&bytes), Ok(record.clone()));
            prop_assert_eq!(verifier.decode(&bytes), Ok(record));
            let at = at.index(bytes.len());
            bytes[at] ^= flip;
            prop_assert!(verifier.decode(&bytes).is_err());
        }

        #[test]
        fn decoding_arbitrary_bytes_does_not_panic(bytes: Vec<u8>) {
            let _ = PeerRecord::decode(&bytes);
        }
    }

    #[test]
    fn a_peer_record_has_a_bounded_nonzero_number_of_addresses() {
        let identity = Identity::from_seed(&[5; 32]);
        assert_eq!(PeerRecord::new(&identity, 1, &[]).check(), Err(RecordError::Addresses { count: 0 }));
        let many = vec!["127.0.0.1:7000".parse().unwrap(); 30];
        assert_eq!(PeerRecord::new(&identity, 1, &many).addresses().len(), MAX_ADDRESSES);
    }
}
