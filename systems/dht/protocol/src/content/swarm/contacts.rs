//! The retry schedule for potential providers that have not responded yet.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Instant, PeerId};
use serde::Serialize;

/// The initial and the maximum backoff between attempts to reach a peer.
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);

/// Maximum number of contacts. Further ones are ignored.
const CONTACTS_MAX: usize = 256;

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Contacts(BTreeMap<PeerId, Contact>);

/// A contact's retry state: the time of the next handshake attempt, and the backoff that follows it.
#[derive(Clone, Copy, Debug, Serialize)]
struct Contact {
    next: Instant,
    pause: Duration,
}

impl Contacts {
    /// Adds a peer that may have the content. If the peer is already a contact, its backoff is not reset.
    pub(super) fn add(&mut self, peer: PeerId, now: Instant) {
        if self.0.len() < CONTACTS_MAX {
            self.0.entry(peer).or_insert(Contact { next: now, pause: RETRY_MIN });
        }
    }

    /// Schedules a delayed retry for a former neighbor that stopped responding or no longer has the content.
    pub(super) fn back_off(&mut self, peer: PeerId, now: Instant) {
        self.add(peer, now);
        if let Some(contact) = self.0.get_mut(&peer) {
            let pause = contact.pause.max(RETRY_MAX / 4);
            *contact = Contact { next: now + pause, pause };
        }
    }

    pub(super) fn remove(&mut self, peer: PeerId) {
        self.0.remove(&peer);
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    /// Returns the contacts that are due for a handshake attempt, and doubles their backoff.
    pub(super) fn due(&mut self, now: Instant) -> Vec<PeerId> {
        let due = self.0.iter_mut().filter(|(_, contact)| contact.next <= now);
        let due = due.map(|(&peer, contact)| {
            *contact = Contact { next: now + contact.pause, pause: (contact.pause * 2).min(RETRY_MAX) };
            peer
        });
        due.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn re_adding_a_contact_preserves_exponential_backoff() {
        let mut contacts = Contacts::default();
        contacts.add(PeerId(1), Instant::ZERO);
        let mut tried = Vec::new();
        for second in 0..100 {
            let now = Instant::ZERO + Duration::from_secs(second);
            contacts.add(PeerId(1), now);
            tried.extend(contacts.due(now).iter().map(|_| second));
        }
        assert_eq!(tried, [0, 1, 3, 7, 15, 31, 61, 91]);
    }
}
