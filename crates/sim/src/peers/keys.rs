//! The keys of simulated peers: real Ed25519 keys, derived from the run's seed.

use std::sync::{Mutex, OnceLock, PoisonError};

use ed25519_dalek::{Signer, SigningKey, VerifyingKey};
use rumormill_core::{PeerId, Signature};

/// The number of slots (512 KiB) in the cache of valid signatures. A new entry evicts the one in its slot.
const CACHE_SLOTS: usize = 1 << 14;

/// The keys of all peers, derived lazily. A run without signatures derives none.
pub struct Keys {
    seed: u64,
    peers: u32,
    made: OnceLock<Box<[OnceLock<SigningKey>]>>,
    /// A direct-mapped cache of the BLAKE3 hashes of verified (public key, signature, bytes). Many peers verify the
    /// same message, and the cache lets them share one verification.
    verified: Mutex<Box<[[u8; 32]]>>,
}

impl Keys {
    /// Creates the keys of peers 1 to `peers`. Each is derived from `seed` on first use.
    pub fn new(seed: u64, peers: u32) -> Self {
        Self { seed, peers, made: OnceLock::new(), verified: Mutex::default() }
    }

    pub(crate) fn sign(&self, me: PeerId, bytes: &[u8]) -> Signature {
        // A peer outside the run has no key and gets an invalid signature.
        self.key(me).map_or(Signature([0; 64]), |key| Signature(key.sign(bytes).to_bytes()))
    }

    pub(crate) fn public(&self, peer: PeerId) -> Option<[u8; 32]> {
        self.key(peer).map(|key| key.verifying_key().to_bytes())
    }

    pub(crate) fn verify(&self, author: PeerId, bytes: &[u8], signature: &Signature) -> bool {
        self.public(author).is_some_and(|key| self.verify_key(&key, bytes, signature))
    }

    pub(crate) fn verify_key(&self, key: &[u8; 32], bytes: &[u8], signature: &Signature) -> bool {
        let mut hasher = blake3::Hasher::new();
        hasher.update(key).update(&signature.0).update(bytes);
        let hash = *hasher.finalize().as_bytes();
        let place = usize::from(u16::from_le_bytes([hash[0], hash[1]])) % CACHE_SLOTS;
        if self.verified.lock().unwrap_or_else(PoisonError::into_inner).get(place) == Some(&hash) {
            return true;
        }
        let parsed = ed25519_dalek::Signature::from_bytes(&signature.0);
        let verified = VerifyingKey::from_bytes(key).is_ok_and(|key| key.verify_strict(bytes, &parsed).is_ok());
        if verified {
            let mut cache = self.verified.lock().unwrap_or_else(PoisonError::into_inner);
            if cache.is_empty() {
                *cache = vec![[0; 32]; CACHE_SLOTS].into();
            }
            cache[place] = hash;
        }
        verified
    }

    fn key(&self, peer: PeerId) -> Option<&SigningKey> {
        let index = usize::try_from(peer.0.checked_sub(1)?).ok()?;
        let made = self.made.get_or_init(|| (0..self.peers).map(|_| OnceLock::new()).collect());
        Some(made.get(index)?.get_or_init(|| {
            let secret = [self.seed.to_le_bytes(), peer.to_bytes()].concat();
            SigningKey::from_bytes(&blake3::derive_key("rumormill simulated peer key 1", &secret))
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_verifies_only_for_its_author_and_message() {
        let keys = Keys::new(1, 3);
        let signature = keys.sign(PeerId(2), b"hello");
        assert!(keys.verify(PeerId(2), b"hello", &signature));
        assert!(keys.verify(PeerId(2), b"hello", &signature), "also from the cache");
        assert!(!keys.verify(PeerId(2), b"hullo", &signature));
        assert!(!keys.verify(PeerId(3), b"hello", &signature));
        assert!(!keys.verify(PeerId(4), b"hello", &signature));
        assert!(!keys.verify(PeerId(0), b"hello", &signature));
        assert!(!Keys::new(2, 3).verify(PeerId(2), b"hello", &signature));
        let public = keys.public(PeerId(2)).unwrap();
        assert!(Keys::new(2, 3).verify_key(&public, b"hello", &signature), "the public key suffices to verify");
        assert_eq!(keys.public(PeerId(4)), None);
    }
}
