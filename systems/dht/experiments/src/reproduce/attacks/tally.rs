//! Collects the responses that honest nodes receive, and the data that they store.

use std::collections::BTreeMap;

use rumormill_core::PeerId;
use rumormill_core::trace::{Event, Kind, Sink, related_peers};
use rumormill_dht_protocol::ring::Node;

#[derive(Clone, Debug)]
pub(super) struct Tally {
    /// The highest honest peer number. Higher-numbered peers are attackers.
    honest: u32,
    peers: u32,
    /// The number of reads that returned a result, whether correct or not.
    answered: u64,
    right: u64,
    failed: u64,
    /// The bytes that each node last reported as stored.
    kept: BTreeMap<u64, u64>,
    /// The successor list that each node last reported.
    successors: BTreeMap<PeerId, Vec<PeerId>>,
}

impl Tally {
    pub(super) const fn new(peers: u32, honest: u32) -> Self {
        let successors = BTreeMap::new();
        Self { honest, peers, answered: 0, right: 0, failed: 0, kept: BTreeMap::new(), successors }
    }

    /// Returns the fraction of correct entries in the honest nodes' successor lists.
    pub(super) fn correct_successors(&self) -> f64 {
        let mut circle: Vec<Node> = (1..=self.peers).map(|number| Node::new(PeerId(number.into()), 0)).collect();
        circle.sort_unstable();
        let (mut known, mut right) = (0, 0);
        for (me, reported) in &self.successors {
            let place = circle.partition_point(|node| node.id() < Node::new(*me, 0).id());
            let after = (1..).map(|further| circle[(place + further) % circle.len()].peer());
            known += reported.len();
            right += reported.iter().zip(after).filter(|(reported, right)| *reported == right).count();
        }
        right as f64 / known.max(1) as f64
    }

    pub(super) fn right(&self) -> f64 {
        self.right as f64 / (self.answered + self.failed).max(1) as f64
    }

    /// Returns the mean data stored at an honest node, in MiB.
    pub(super) fn kept_mib(&self) -> f64 {
        self.kept.values().sum::<u64>() as f64 / f64::from(self.honest) / f64::from(1 << 20)
    }
}

impl Sink for Tally {
    fn event(&mut self, event: &Event) {
        if event.peer.0 > self.honest.into() {
            return;
        }
        match (event.kind, &*event.name) {
            (Kind::Measured, "correct") => {
                self.answered += 1;
                self.right += event.value;
            }
            (Kind::Measured, "stored_bytes") => _ = self.kept.insert(event.peer.0, event.value),
            (Kind::Related, "successor") => {
                self.successors.insert(event.peer, related_peers(&event.text).collect());
            }
            (Kind::Indicated, "Got") if event.text.contains("result: Err") => self.failed += 1,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::trace::EventId;
    use rumormill_core::{Instant, PeerId};

    use super::*;

    #[test]
    fn measurements_exclude_attacker_nodes() {
        let mut tally = Tally::new(3, 2);
        let tell = |tally: &mut Tally, peer: u32, kind, name: &'static str, value, text: &str| {
            let mut event = Event::new(EventId::new(peer, 1), Instant::ZERO, PeerId(peer.into()), kind);
            (event.name, event.value, event.text) = (name.into(), value, text.into());
            tally.event(&event);
        };
        for peer in 1..=3 {
            tell(&mut tally, peer, Kind::Measured, "correct", u64::from(peer == 1), "");
            tell(&mut tally, peer, Kind::Measured, "stored_bytes", 7, "");
            tell(&mut tally, peer, Kind::Measured, "stored_bytes", 3 << 20, "");
        }
        tell(&mut tally, 2, Kind::Indicated, "Got", 0, "Got { call: 3, result: Err(NotLocated) }");
        tell(&mut tally, 2, Kind::Indicated, "Got", 0, "Got { call: 4, result: Ok(Missing) }");
        assert_eq!((tally.right(), tally.kept_mib()), (1.0 / 3.0, 3.0));
        let mut circle = [1, 2, 3].map(|number| Node::new(PeerId(number), 0));
        circle.sort();
        let place = circle.iter().position(|node| node.peer() == PeerId(1)).unwrap();
        let [next, last] = [1, 2].map(|further| circle[(place + further) % 3].peer().0);
        tell(&mut tally, 1, Kind::Related, "successor", 0, &format!("{next} {last}"));
        assert_eq!(tally.correct_successors(), 1.0);
        tell(&mut tally, 1, Kind::Related, "successor", 0, &format!("{last} {next}"));
        assert_eq!(tally.correct_successors(), 0.0);
    }
}
