//! Traffic per sender and receiver.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use rumormill_core::Instant;
use rumormill_core::rng::mix;

/// Maximum number of links tracked individually. Traffic on further links is added to a single total.
pub const LINKS_MAX: usize = 2_000_000;

/// A directed link for one message kind and community, packed as 24 bits of sender, 24 bits of receiver, 8 bits of
/// kind and 8 bits of community. A group of peers is represented by its first peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(u64);

impl LinkId {
    /// Packs a link ID. Peer numbers never exceed 24 bits ([`rumormill_core::MAX_PEERS`]).
    #[must_use]
    pub const fn new(from: u32, to: u32, kind: u8, community: u8) -> Self {
        let mask = rumormill_core::MAX_PEERS;
        Self(((from & mask) as u64) << 40 | ((to & mask) as u64) << 16 | (kind as u64) << 8 | community as u64)
    }

    /// Returns the sender, receiver, kind index and community index.
    #[must_use]
    pub const fn parts(self) -> (u32, u32, u8, u8) {
        let Self(id) = self;
        ((id >> 40) as u32, (id >> 16) as u32 & rumormill_core::MAX_PEERS, (id >> 8) as u8, id as u8)
    }
}

/// The traffic counters of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Messages sent.
    pub sent: u64,
    /// Payload bytes sent.
    pub bytes: u64,
    /// Messages lost.
    pub lost: u64,
    /// The time of the latest send or loss.
    pub last: Instant,
}

impl std::ops::AddAssign for Traffic {
    fn add_assign(&mut self, more: Self) {
        self.sent = self.sent.saturating_add(more.sent);
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.lost = self.lost.saturating_add(more.lost);
        self.last = self.last.max(more.last);
    }
}

/// A bounded map from links to their traffic.
#[derive(Clone, Debug)]
pub struct Links {
    map: HashMap<LinkId, Traffic, BuildHasherDefault<Mix>>,
    limit: usize,
    /// The combined traffic of the links that exceeded the limit and are not tracked individually.
    pub hidden: Traffic,
}

impl Links {
    /// Creates an empty map for at most `limit` links.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self { map: HashMap::default(), limit, hidden: Traffic::default() }
    }

    /// Adds traffic to a link.
    pub fn add(&mut self, link: LinkId, traffic: Traffic) {
        if let Some(known) = self.map.get_mut(&link) {
            *known += traffic;
        } else if self.map.len() < self.limit {
            self.map.insert(link, traffic);
        } else {
            self.hidden += traffic;
        }
    }

    /// Returns a link's traffic.
    #[must_use]
    pub fn get(&self, link: LinkId) -> Option<Traffic> {
        self.map.get(&link).copied()
    }

    /// Returns the number of links.
    #[must_use]
    pub fn len(&self) -> usize {
        self.map.len()
    }

    /// Whether there are no links.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.map.is_empty()
    }

    /// Returns the approximate memory use.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.map.capacity() * (size_of::<(LinkId, Traffic)>() + 1)
    }

    /// Iterates over the links in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = (LinkId, Traffic)> {
        self.map.iter().map(|(&link, &traffic)| (link, traffic))
    }

    /// Moves all traffic to `other`.
    pub fn drain_into(&mut self, other: &mut Self) {
        for (link, traffic) in self.map.drain() {
            other.add(link, traffic);
        }
        other.hidden += std::mem::take(&mut self.hidden);
    }

    /// Returns the `count` busiest links, busiest first. Ties are broken by ID, so the order is deterministic.
    #[must_use]
    pub fn busiest(&self, count: usize) -> Vec<(LinkId, Traffic)> {
        let links = busiest(self.iter(), count).into_iter();
        links.filter_map(|link| Some((link, self.get(link)?))).collect()
    }

    /// Removes a link.
    pub fn remove(&mut self, link: LinkId) {
        self.map.remove(&link);
    }

    /// Keeps only the `count` busiest links.
    pub fn keep_busiest(&mut self, count: usize) {
        if self.map.len() > count {
            let busiest = self.busiest(count);
            self.map.clear();
            self.map.extend(busiest);
        }
    }
}

/// Returns the IDs of the `count` busiest links, busiest first, with ties broken by ID.
pub(super) fn busiest(links: impl Iterator<Item = (LinkId, Traffic)>, count: usize) -> Vec<LinkId> {
    // There may be a million links, so collect only the sort keys.
    let weight = |(link, traffic): (LinkId, Traffic)| (Reverse(traffic.sent + traffic.lost), link);
    let mut links: Vec<_> = links.map(weight).collect();
    if links.len() > count {
        links.select_nth_unstable(count);
        links.truncate(count);
    }
    links.sort_unstable();
    links.into_iter().map(|(_, link)| link).collect()
}

/// A hasher with one round of mixing, which suffices because link IDs are not chosen by an attacker.
#[derive(Clone, Copy, Debug, Default)]
pub struct Mix(u64);

impl Hasher for Mix {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.write_u64(u64::from(byte));
        }
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = mix(self.0 ^ number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_id_unpacks_to_its_fields() {
        for parts in [(1, 2, 3, 4), (rumormill_core::MAX_PEERS, 1, 255, 255), (1, rumormill_core::MAX_PEERS, 0, 0)] {
            let (from, to, kind, community) = parts;
            assert_eq!(LinkId::new(from, to, kind, community).parts(), parts);
        }
    }

    #[test]
    fn links_over_the_limit_are_merged_into_one_total() {
        let mut links = Links::new(2);
        let one = Traffic { sent: 1, bytes: 10, ..Traffic::default() };
        for to in 1..=5 {
            for _ in 0..to {
                links.add(LinkId::new(9, to, 0, 0), one);
            }
        }
        let ids: Vec<u32> = links.busiest(9).iter().map(|(link, _)| link.parts().1).collect();
        assert_eq!(ids, [2, 1]);
        assert_eq!(links.hidden, Traffic { sent: 3 + 4 + 5, bytes: 120, ..one });
        links.keep_busiest(1);
        assert_eq!(links.busiest(9), [(LinkId::new(9, 2, 0, 0), Traffic { sent: 2, bytes: 20, ..one })]);
    }
}
