//! The address book: the newest signed record of each known peer, and manually configured addresses.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;

use rumormill_core::PeerId;

use crate::{PeerKey, PeerRecord};

/// Maximum number of records in an address book. At the limit, records of unknown peers are refused.
pub const MAX_RECORDS: usize = 65_536;

/// The source of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Received from the tracker, which sends each record to all peers, so it need not be piggybacked on messages.
    Tracker,
    /// Piggybacked on a message from another peer. Other peers may not have this record yet.
    Peer,
}

type Entries = BTreeMap<PeerId, (Rc<PeerRecord>, Origin)>;

/// A peer's addresses, and the key with which it must authenticate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    /// The peer's public key.
    pub key: PeerKey,
    /// Addresses, to be tried in this order.
    pub addresses: Vec<SocketAddr>,
}

/// The newest signed record of each known peer. Clones share their contents.
#[derive(Clone, Debug, Default)]
pub struct AddressBook {
    entries: Rc<RefCell<Entries>>,
    /// Manually configured, unsigned addresses. Unlike records, they have no size limit.
    configured: Rc<RefCell<BTreeMap<PeerId, Contact>>>,
}

impl AddressBook {
    /// Stores a verified record if it is newer than the known one. Returns whether it was stored.
    pub fn learn(&self, record: PeerRecord, origin: Origin) -> bool {
        let mut entries = self.entries.borrow_mut();
        let (id, full) = (record.id(), entries.len() >= MAX_RECORDS);
        match entries.get_mut(&id) {
            Some((known, by)) if record.sequence() > known.sequence() => {
                (*known, *by) = (Rc::new(record), origin);
                true
            }
            Some((known, by)) => {
                // The tracker distributes this record too, so it no longer needs to be piggybacked.
                if record.sequence() == known.sequence() && origin == Origin::Tracker {
                    *by = origin;
                }
                false
            }
            None if full => false,
            None => entries.insert(id, (Rc::new(record), origin)).is_none(),
        }
    }

    /// Sets a peer's manually configured addresses, replacing any earlier ones.
    pub fn place(&self, contact: Contact) {
        self.configured.borrow_mut().insert(contact.key.id(), contact);
    }

    /// Removes the record and the configured addresses of `id`.
    pub fn forget(&self, id: PeerId) {
        self.entries.borrow_mut().remove(&id);
        self.configured.borrow_mut().remove(&id);
    }

    /// Returns the addresses at which to dial `id`: those of its newest record, then the configured ones.
    #[must_use]
    pub fn contact(&self, id: PeerId) -> Option<Contact> {
        let (record, configured) = (self.record(id), self.configured.borrow());
        let place = configured.get(&id);
        let key = record.as_ref().map(|record| record.key()).or_else(|| place.map(|place| place.key))?;
        let mut addresses = record.map_or_else(Vec::new, |record| record.addresses().to_vec());
        let more = place.into_iter().flat_map(|place| &place.addresses);
        more.for_each(|address| {
            if !addresses.contains(address) {
                addresses.push(*address);
            }
        });
        (!addresses.is_empty()).then_some(Contact { key, addresses })
    }

    /// Returns the newest record of `id`.
    #[must_use]
    pub fn record(&self, id: PeerId) -> Option<Rc<PeerRecord>> {
        self.entries.borrow().get(&id).map(|(record, _)| Rc::clone(record))
    }

    /// Returns the newest record of `id` if it should be gossiped, that is, if it did not come from the tracker.
    #[must_use]
    pub fn gossip(&self, id: PeerId) -> Option<Rc<PeerRecord>> {
        let entries = self.entries.borrow();
        entries.get(&id).filter(|(_, origin)| *origin == Origin::Peer).map(|(record, _)| Rc::clone(record))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Identity;

    fn record(sequence: u64, port: u16) -> PeerRecord {
        PeerRecord::new(&Identity::from_seed(&[1; 32]), sequence, &[([127, 0, 0, 1], port).into()])
    }

    #[test]
    fn address_book_keeps_record_with_highest_sequence() {
        let book = AddressBook::default();
        let id = record(1, 1).id();
        assert!(book.learn(record(2, 20), Origin::Peer));
        assert!(!book.learn(record(1, 10), Origin::Peer), "an older record replaced a newer one");
        assert!(!book.learn(record(2, 21), Origin::Peer), "a record with the same sequence number replaced the first");
        assert_eq!(book.record(id).unwrap().addresses()[0].port(), 20);
        assert!(book.learn(record(3, 30), Origin::Peer));
        assert_eq!(book.record(id).unwrap().addresses()[0].port(), 30);
    }

    #[test]
    fn records_from_the_tracker_are_not_gossiped() {
        let book = AddressBook::default();
        let id = record(1, 1).id();
        book.learn(record(1, 1), Origin::Peer);
        assert!(book.gossip(id).is_some());
        book.learn(record(1, 1), Origin::Tracker);
        assert!(book.gossip(id).is_none());
    }

    #[test]
    fn signed_addresses_precede_configured_addresses() {
        let book = AddressBook::default();
        let (key, id) = (record(1, 1).key(), record(1, 1).id());
        assert_eq!(book.contact(id), None);
        let configured_at = |port: u16| Contact { key, addresses: vec![([127, 0, 0, 1], port).into()] };
        book.place(configured_at(9));
        assert_eq!(book.contact(id), Some(configured_at(9)));
        book.learn(record(2, 20), Origin::Peer);
        let ports = |book: &AddressBook| -> Vec<u16> {
            book.contact(id).unwrap().addresses.iter().map(SocketAddr::port).collect()
        };
        assert_eq!(ports(&book), [20, 9]);
        book.place(configured_at(20));
        assert_eq!(ports(&book), [20]);
        book.forget(id);
        assert_eq!((book.contact(id), book.record(id)), (None, None));
    }
}
