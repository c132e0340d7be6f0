//! The `Host` services of a real peer: signing, signature verification and disk reads.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use ed25519_dalek::VerifyingKey;
use rumormill_core::{Host, PeerId, Signature};

use crate::book::AddressBook;
use crate::disk::{DiskError, StorageEngine};
use crate::members::Members;
use crate::{Identity, PeerKey};

/// The `Host` implementation of a real peer.
pub(crate) struct NodeHost {
    identity: Identity,
    members: Arc<Members>,
    book: AddressBook,
    storage: StorageEngine,
    /// A deferred read error. Handlers cannot receive I/O errors, so the driver checks this after each activation.
    failure: RefCell<Option<DiskError>>,
    /// The signatures from the last batch verification, if all of them were valid.
    verified: Vec<(PeerKey, Vec<u8>, Signature)>,
    is_server: bool,
}

impl NodeHost {
    pub fn new(
        identity: Identity,
        members: Arc<Members>,
        book: AddressBook,
        storage: StorageEngine,
        is_server: bool,
    ) -> Self {
        Self { identity, members, book, storage, failure: RefCell::default(), verified: Vec::new(), is_server }
    }

    /// Verifies signatures as a batch, which is over twice as fast, and caches the result until the next batch.
    pub fn verify_batch(&mut self, batch: &[(PeerKey, &[u8], Signature)]) {
        self.verified.clear();
        if batch.len() < 4 {
            return;
        }
        let mut keys = BTreeMap::new();
        let parse = |key: PeerKey| VerifyingKey::from_bytes(&key.0).ok().filter(|key| !key.is_weak());
        let keys: Option<Vec<_>> =
            batch.iter().map(|(key, ..)| *keys.entry(key).or_insert_with(|| parse(*key))).collect();
        let messages: Vec<&[u8]> = batch.iter().map(|(_, bytes, _)| *bytes).collect();
        let signatures: Vec<_> = batch.iter().map(|(.., it)| ed25519_dalek::Signature::from_bytes(&it.0)).collect();
        if keys.is_some_and(|keys| ed25519_dalek::verify_batch(&messages, &signatures, &keys).is_ok()) {
            self.verified.extend(batch.iter().map(|&(key, bytes, signature)| (key, bytes.into(), signature)));
        }
    }

    /// Takes the pending read error, if any.
    pub fn failure(&self) -> Option<DiskError> {
        self.failure.borrow_mut().take()
    }

    fn key(&self, peer: PeerId) -> Option<PeerKey> {
        self.members.key(peer).or_else(|| self.book.record(peer).map(|record| record.key()))
    }
}

impl Host for NodeHost {
    fn sign(&self, _me: PeerId, bytes: &[u8]) -> Signature {
        self.identity.sign(bytes)
    }

    fn verify(&self, author: PeerId, bytes: &[u8], signature: &Signature) -> bool {
        self.key(author).is_some_and(|key| key.verify(bytes, signature))
    }

    fn public_key(&self, _me: PeerId) -> [u8; 32] {
        self.identity.key().0
    }

    fn public_key_of(&self, peer: PeerId) -> Option<[u8; 32]> {
        self.key(peer).map(|key| key.0)
    }

    fn verify_key(&self, key: &[u8; 32], bytes: &[u8], signature: &Signature) -> bool {
        self.verified.iter().any(|it| it.2 == *signature && it.0.0 == *key && it.1 == bytes)
            || PeerKey(*key).verify(bytes, signature)
    }

    fn stored(&self, _me: PeerId, key: &[u8]) -> Option<Vec<u8>> {
        self.storage.get(key).unwrap_or_else(|error| {
            *self.failure.borrow_mut() = Some(error);
            None
        })
    }

    fn scan(&self, _me: PeerId, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) {
        if let Err(error) = self.storage.scan(prefix, visit) {
            *self.failure.borrow_mut() = Some(error);
        }
    }

    fn is_rolled_back(&self, _me: PeerId) -> bool {
        self.storage.is_rolled_back
    }

    fn is_server(&self) -> bool {
        self.is_server
    }

    fn peer_id(&self, number: u32) -> Option<PeerId> {
        self.members.id(number)
    }

    fn peer_number(&self, id: PeerId) -> Option<u32> {
        self.members.number(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{CACHE_BYTES, Disk};

    #[test]
    fn batch_verification_rejects_a_forged_signature() {
        let (folder, identity) = (tempfile::tempdir().unwrap(), Identity::from_seed(&[1; 32]));
        let storage = Disk::open(folder.path(), CACHE_BYTES).unwrap().storage().clone();
        let mut host = NodeHost::new(identity.clone(), Arc::default(), AddressBook::default(), storage, false);
        let (key, signature) = (identity.key(), identity.sign(b"signed"));
        for (last, remembered) in [(&b"signed"[..], 5), (b"forged", 0)] {
            host.verify_batch(&[&b"signed"[..], b"signed", b"signed", b"signed", last].map(|it| (key, it, signature)));
            assert_eq!(host.verified.len(), remembered);
            assert!(host.verify_key(&key.0, b"signed", &signature) && !host.verify_key(&key.0, b"forged", &signature));
        }
    }
}
