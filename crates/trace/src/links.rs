//! Message counts by sender and receiver.

use rumormill_core::PeerId;
use rumormill_core::trace::Kind;
use serde::Serialize;

use crate::batch::{EventRef, Row};
use crate::hash::FastMap;
use crate::peer_table::PeerTable;

/// The message counts from one peer to another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Link {
    /// The sender's number.
    pub from: u64,
    /// The receiver's number.
    pub to: u64,
    /// The number of messages sent.
    pub sent: u64,
    /// The number of messages delivered.
    pub delivered: u64,
    /// The number of messages dropped.
    pub dropped: u64,
    /// The total size of the sent messages' bodies.
    pub bytes: u64,
}

impl Link {
    /// Returns the number of messages, falling back to deliveries plus drops if sends were not recorded.
    #[must_use]
    pub fn messages(&self) -> u64 {
        self.sent.max(self.delivered + self.dropped)
    }
}

/// Counts messages by link, for a bounded number of links.
pub(crate) struct Links {
    links: Vec<Link>,
    /// Where each link is, by its sender and its receiver.
    places: FastMap<(PeerId, PeerId), u32>,
    links_max: usize,
    /// Whether each peer is the sender on any tracked link. In a very large run most are not, so checking this first
    /// saves a lookup in `places`.
    senders: PeerTable<bool>,
    /// The number of messages sent on links that are not tracked because the limit was reached.
    pub(crate) uncounted: u64,
}

impl Links {
    pub(crate) fn new(links_max: usize) -> Self {
        Self { links: Vec::new(), places: FastMap::default(), links_max, senders: PeerTable::default(), uncounted: 0 }
    }

    pub(crate) fn add(&mut self, event: &EventRef<'_>) {
        let Some((from, to)) = event.link() else { return };
        let Some(link) = self.counts_of(from, to) else {
            self.uncounted += u64::from(event.kind == Kind::Sent);
            return;
        };
        match event.kind {
            Kind::Sent => {
                link.sent += 1;
                link.bytes = link.bytes.saturating_add(event.bytes);
            }
            Kind::Delivered => link.delivered += 1,
            _ => link.dropped += 1,
        }
    }

    fn counts_of(&mut self, from: PeerId, to: PeerId) -> Option<&mut Link> {
        let next = self.links.len();
        let place = if next < self.links_max {
            *self.senders.entry(from) = true;
            *self.places.entry((from, to)).or_insert(next as u32)
        } else {
            self.place_of(from, to)?
        };
        if place as usize == next {
            self.links.push(Link { from: from.0, to: to.0, ..Link::default() });
        }
        self.links.get_mut(place as usize)
    }

    fn place_of(&self, from: PeerId, to: PeerId) -> Option<u32> {
        self.senders.get(from).filter(|is_sender| **is_sender).and_then(|_| self.places.get(&(from, to)).copied())
    }

    /// See [`PeerTable::touch`].
    pub(crate) fn touch(&self, row: &Row) {
        match row.other {
            Some(sender) if row.kind == Kind::Delivered => self.senders.touch(sender),
            Some(_) => self.senders.touch(row.peer),
            None => {}
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.links.len()
    }

    /// Returns all links, sorted by sender and receiver.
    pub(crate) fn in_order(&self) -> Vec<Link> {
        let mut links = self.links.clone();
        links.sort_unstable_by_key(|link| (link.from, link.to));
        links
    }

    /// Returns the links with the most messages.
    pub(crate) fn top(&self, count: usize) -> Vec<Link> {
        let rank = |link: &&Link| (std::cmp::Reverse(link.messages()), link.from, link.to);
        let mut links = Vec::from_iter(&self.links);
        if links.len() > count {
            links.select_nth_unstable_by_key(count, rank);
            links.truncate(count);
        }
        links.sort_unstable_by_key(rank);
        links.into_iter().copied().collect()
    }
}
