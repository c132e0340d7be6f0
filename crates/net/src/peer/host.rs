//! The host of a real peer: signatures with real keys, and disk reads.

use std::cell::RefCell;
use std::sync::Arc;

use rumormill_core::{Host, PeerId, Signature};

use crate::book::AddressBook;
use crate::disk::{DiskError, StorageEngine};
use crate::members::Members;
use crate::{Identity, PeerKey};

/// What an activation of a real peer may ask for.
pub(crate) struct NodeHost {
    identity: Identity,
    members: Arc<Members>,
    book: AddressBook,
    storage: StorageEngine,
    /// A handler cannot be told that a read failed: the driver looks here after each activation.
    failure: RefCell<Option<DiskError>>,
}

impl NodeHost {
    pub fn new(identity: Identity, members: Arc<Members>, book: AddressBook, storage: StorageEngine) -> Self {
        Self { identity, members, book, storage, failure: RefCell::default() }
    }

    /// What went wrong since the last time.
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
        PeerKey(*key).verify(bytes, signature)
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

    fn peer_id(&self, number: u32) -> Option<PeerId> {
        self.members.id(number)
    }

    fn peer_number(&self, id: PeerId) -> Option<u32> {
        self.members.number(id)
    }
}
