//! Collects the results and costs of lookups.

use std::collections::BTreeMap;

use rumormill_core::PeerId;
use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_dht_protocol::ring::{BITS, Id, Node};

#[derive(Clone, Debug)]
pub(super) struct Tally {
    is_kademlia: bool,
    /// Whether a result counts as correct if it lists the owner anywhere, since a malicious node may be listed first.
    is_any: bool,
    /// The highest honest peer number. Only the lookups of honest peers are counted.
    honest: u32,
    /// The honest members, in ring order.
    members: BTreeMap<Id, u64>,
    /// The lookups that returned a result, in order of completion.
    pub(super) lookups: Vec<Lookup>,
    /// The number of failed lookups.
    pub(super) missed: u64,
    pub(super) sent: u64,
    /// The fraction of the ring that each peer last reported owning, in parts per billion.
    pub(super) shares: BTreeMap<u64, u64>,
}

/// A finished lookup.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Lookup {
    pub(super) hops: u64,
    pub(super) timeouts: u64,
    /// The time taken to find the owner, in milliseconds.
    pub(super) took: f64,
    /// Whether the lookup found the key's true owner. With Kademlia or malicious nodes, it suffices that the result
    /// includes the nearest honest node.
    pub(super) is_right: bool,
}

impl Tally {
    pub(super) fn new(is_kademlia: bool, honest: u32, has_liars: bool) -> Self {
        let (members, lookups, shares) = (BTreeMap::new(), Vec::new(), BTreeMap::new());
        let is_any = is_kademlia || has_liars;
        Self { is_kademlia, is_any, honest, members, lookups, missed: 0, sent: 0, shares }
    }

    /// Returns the number of finished lookups, including failed ones.
    pub(super) fn over(&self) -> u64 {
        self.lookups.len() as u64 + self.missed
    }

    fn member(peer: u64) -> Id {
        Node::new(PeerId(peer), 0).id()
    }

    /// Returns a key's possible owners. The trace records only the key's first 32 bits, so a node with the same prefix
    /// may lie on either side of the key.
    fn owners(&self, key: u32) -> Vec<u64> {
        let mut bytes = [0; 32];
        bytes[..4].copy_from_slice(&key.to_be_bytes());
        let key = Id::from_bytes(bytes);
        if self.is_kademlia {
            return self.members.iter().min_by_key(|(id, _)| id.xor(key)).map(|(_, peer)| *peer).into_iter().collect();
        }
        let after = || self.members.range(key..).chain(&self.members);
        let same = after().take_while(|(id, _)| id.xor(key).power() < Some(BITS - 32)).count();
        after().take(same + 1).map(|(_, peer)| *peer).collect()
    }

    /// Returns whether the text of a `Found` indication names the correct owner.
    fn is_right(&self, text: &str) -> bool {
        let after = |words| text.split_once(words).map(|(_, rest)| rest);
        let key = after("key: ").and_then(|rest| u32::from_str_radix(rest.get(..8)?, 16).ok());
        let owners = after("owners: [").and_then(|rest| rest.split(']').next()).unwrap_or_default();
        let number = |owner: &str| owner.split(|char: char| !char.is_ascii_digit()).next()?.parse::<u64>().ok();
        let found = owners.split('#').skip(1).filter_map(number);
        let right = key.map(|key| self.owners(key)).unwrap_or_default();
        let considered = if self.is_any { usize::MAX } else { 1 };
        found.take(considered).any(|peer| right.contains(&peer))
    }
}

impl Sink for Tally {
    fn event(&mut self, event: &Event) {
        let peer = event.peer.0;
        let is_honest = peer <= self.honest.into();
        match (event.kind, &*event.name) {
            (Kind::Sent, _) => self.sent += 1,
            (Kind::Crashed, _) | (Kind::Indicated, "Left") => _ = self.members.remove(&Self::member(peer)),
            (Kind::Indicated, "Joined") if is_honest => _ = self.members.insert(Self::member(peer), peer),
            (Kind::Measured, "share_ppb") => _ = self.shares.insert(peer, event.value),
            (Kind::Indicated, "NotFound") if is_honest => self.missed += 1,
            // Each lookup reports `hops` before its other events, so this event starts a new record.
            (Kind::Measured, "hops") if is_honest => {
                self.lookups.push(Lookup { hops: event.value, ..Lookup::default() });
            }
            (Kind::Measured | Kind::Indicated, name) if is_honest => {
                let is_right = name == "Found" && self.is_right(&event.text);
                let Some(lookup) = self.lookups.last_mut() else { return };
                match name {
                    "timeouts" => lookup.timeouts = event.value,
                    "lookup_us" => lookup.took = event.value as f64 / 1_000.0,
                    "Found" => lookup.is_right = is_right,
                    _ => {}
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::Instant;
    use rumormill_core::trace::EventId;

    use super::*;

    fn record(tally: &mut Tally, peer: u64, kind: Kind, name: &'static str, value: u64, text: &str) {
        let mut event = Event::new(EventId::new(peer as u32, 1), Instant::ZERO, PeerId(peer), kind);
        (event.name, event.value, event.text) = (name.into(), value, text.into());
        tally.event(&event);
    }

    #[test]
    fn a_lookup_counts_as_correct_if_it_finds_the_first_live_successor() {
        let mut tally = Tally::new(false, 9, false);
        (1..=9).for_each(|peer| record(&mut tally, peer, Kind::Indicated, "Joined", 0, ""));
        let mut order: Vec<Node> = (1..=9).map(|peer| Node::new(PeerId(peer), 0)).collect();
        order.sort();
        let is_of_fourth = |key: &Id| key.is_between(order[2].id(), order[3].id());
        let key = (0..=u8::MAX).map(|byte| Id::of(&[byte])).find(is_of_fourth).unwrap();
        let found = |owner: Node| format!("Found {{ key: {key:?}, owners: [{owner:?}], hops: 2 }}");
        let look = |tally: &mut Tally, owner| {
            record(tally, 1, Kind::Measured, "hops", 2, "");
            record(tally, 1, Kind::Measured, "timeouts", 1, "");
            record(tally, 1, Kind::Measured, "lookup_us", 1_500, "");
            record(tally, 1, Kind::Indicated, "Found", 0, &found(owner));
            *tally.lookups.last().unwrap()
        };
        assert_eq!(look(&mut tally, order[3]), Lookup { hops: 2, timeouts: 1, took: 1.5, is_right: true });
        assert!(!look(&mut tally, order[4]).is_right);
        record(&mut tally, order[3].peer().0, Kind::Crashed, "", 0, "");
        assert!(look(&mut tally, order[4]).is_right, "the next one has taken over");
        record(&mut tally, 2, Kind::Indicated, "NotFound", 0, "");
        assert_eq!((tally.over(), tally.missed), (4, 1));
    }
}
