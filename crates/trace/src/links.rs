//! Message counts by sender and receiver.

use rumormill_core::PeerId;
use rumormill_core::trace::Kind;
use serde::{Deserialize, Serialize};

use crate::batch::EventRef;
use crate::hash::FastMap;
use crate::peer_table::PeerTable;

/// The message counts from one peer to another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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

/// The most links of one sender that are found by their position alone.
const ADJACENT_MAX: usize = 16;

/// Counts messages by link, for a bounded number of links.
///
/// In a large run, a lookup in a hash table misses the processor's cache twice. But a peer usually begins by sending to
/// all its neighbors at once, so its links follow each other, and need no entry in that table.
pub(crate) struct Links {
    pub(crate) links: Vec<Link>,
    /// Where each sender's first link is.
    firsts: PeerTable<Option<u32>>,
    /// Where each link is that does not follow its sender's first one, by its sender and its receiver.
    places: FastMap<(PeerId, PeerId), u32>,
    links_max: usize,
    /// The number of messages sent on links that are not tracked because the limit was reached.
    pub(crate) uncounted: u64,
}

impl Links {
    pub(crate) fn new(links_max: usize) -> Self {
        Self { links: Vec::new(), firsts: PeerTable::default(), places: FastMap::default(), links_max, uncounted: 0 }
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
        let place = self.place_of(from, to).or_else(|| self.insert(from, to))?;
        Some(&mut self.links[place])
    }

    /// Returns a sender's links that follow each other from the place `first` on.
    fn adjacent(&self, from: PeerId, first: usize) -> impl Iterator<Item = &Link> {
        self.links[first..].iter().take(ADJACENT_MAX).take_while(move |link| link.from == from.0)
    }

    fn place_of(&self, from: PeerId, to: PeerId) -> Option<usize> {
        let first = (*self.firsts.get(from)?)? as usize;
        match self.adjacent(from, first).position(|link| link.to == to.0) {
            Some(offset) => Some(first + offset),
            None => self.places.get(&(from, to)).map(|&place| place as usize),
        }
    }

    /// Adds a link, and returns its place, unless the limit is reached.
    fn insert(&mut self, from: PeerId, to: PeerId) -> Option<usize> {
        let place = self.links.len();
        if place == self.links_max {
            return None;
        }
        self.links.push(Link { from: from.0, to: to.0, ..Link::default() });
        let first = *self.firsts.entry(from).get_or_insert(place as u32) as usize;
        if first + self.adjacent(from, first).count() <= place {
            self.places.insert((from, to), place as u32);
        }
        Some(place)
    }

    /// See [`PeerTable::touch`].
    pub(crate) fn touch(&self, event: &EventRef<'_>) {
        if let Some((from, _)) = event.link()
            && let Some(&Some(first)) = self.firsts.get(from)
        {
            std::hint::black_box(self.links[first as usize].to);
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_link_has_one_place(bursts in prop::collection::vec((1..5_u64, 0..40_u64, 1..30_u64), 0..12)) {
            let (mut links, mut expected) = (Links::new(usize::MAX), BTreeMap::new());
            for (from, first, count) in bursts {
                for to in first..first + count {
                    links.counts_of(PeerId(from), PeerId(to)).unwrap().sent += 1;
                    *expected.entry((from, to)).or_insert(0) += 1;
                }
            }
            let found = links.in_order().into_iter().map(|link| ((link.from, link.to), link.sent));
            prop_assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
        }
    }
}
