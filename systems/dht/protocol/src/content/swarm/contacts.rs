//! Peers that may have a content and have not responded yet, with their retry schedule.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Instant, PeerId};
use serde::Serialize;

/// The first pause between two attempts to reach somebody, and the longest.
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);

/// The most peers to be reached. Further ones are left out.
const CONTACTS_MAX: usize = 256;

/// Peers to be reached.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Contacts(BTreeMap<PeerId, Contact>);

/// When the next attempt is due, and the pause after it.
#[derive(Clone, Copy, Debug, Serialize)]
struct Contact {
    next: Instant,
    pause: Duration,
}

impl Contacts {
    /// Somebody may have it. Who is known already is not tried earlier for that.
    pub(super) fn add(&mut self, peer: PeerId, now: Instant) {
        if self.0.len() < CONTACTS_MAX {
            self.0.entry(peer).or_insert(Contact { next: now, pause: RETRY_MIN });
        }
    }

    /// Somebody who had it does not answer any more, or says that it has nothing.
    pub(super) fn put_off(&mut self, peer: PeerId, now: Instant) {
        self.add(peer, now);
        if let Some(contact) = self.0.get_mut(&peer) {
            let pause = contact.pause.max(RETRY_MAX / 4);
            *contact = Contact { next: now + pause, pause };
        }
    }

    /// It answered.
    pub(super) fn remove(&mut self, peer: PeerId) {
        self.0.remove(&peer);
    }

    /// Nobody has to be reached any more.
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    /// Those to be tried now; each the next time after a longer pause.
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
    fn pauses_grow_and_who_is_known_is_not_tried_earlier() {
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
