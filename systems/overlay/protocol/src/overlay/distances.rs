//! Measured link costs: the delay to each node, and which nodes are unresponsive.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::rng::mix;
use rumormill_core::{Instant, PeerId};
use serde::Serialize;

use super::peer_map::ByPeer;

/// The delay estimate is the minimum of this many recent samples, which filters out queuing delays.
const SAMPLES: usize = 3;

/// Consecutive missed pings after which a node counts as down.
const MISSES_MAX: u32 = 2;

/// Consecutive missed pings after which a discovered node is forgotten.
const GONE_AFTER: u32 = 20;

/// The measured delays to other nodes.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Distances {
    of: ByPeer<Distance>,
    /// The ping rounds in flight, as (send time, nodes that have not responded).
    open: BTreeMap<u32, (Instant, Vec<PeerId>)>,
    round: u32,
    /// Number of nodes that are down.
    down: u32,
    /// A digest of all delays.
    sum: u64,
}

#[derive(Clone, Debug, Default, Serialize)]
struct Distance {
    /// Recent one-way delays in microseconds.
    samples: [u32; SAMPLES],
    taken: u32,
    misses: u32,
}

impl Distances {
    /// Starts a round of pings to these peers, and returns its number.
    pub fn begin(&mut self, now: Instant, peers: Vec<PeerId>) -> u32 {
        self.round = self.round.wrapping_add(1);
        self.open.insert(self.round, (now, peers));
        self.round
    }

    /// Records a ping response. Returns the one-way delay, or `None` if the response was not expected.
    pub fn hear(&mut self, from: PeerId, round: u32, now: Instant) -> Option<Duration> {
        let (sent, waiting) = self.open.get_mut(&round)?;
        let index = waiting.iter().position(|peer| *peer == from)?;
        waiting.swap_remove(index);
        let delay = now.since(*sent) / 2;
        let micros = u32::try_from(delay.as_micros()).unwrap_or(u32::MAX);
        self.change(from, |distance| {
            distance.samples[distance.taken as usize % SAMPLES] = micros;
            distance.taken += 1;
            distance.misses = 0;
        });
        Some(delay)
    }

    /// Ends a round and counts a miss for each node that has not responded. Returns the nodes that are newly down.
    pub fn close(&mut self, round: u32) -> Vec<PeerId> {
        let Some((_, silent)) = self.open.remove(&round) else { return Vec::new() };
        let mut down = Vec::new();
        for peer in silent {
            self.change(peer, |distance| {
                distance.misses = distance.misses.saturating_add(1);
                if distance.misses == MISSES_MAX {
                    distance.taken = 0;
                    down.push(peer);
                }
            });
        }
        down
    }

    fn change(&mut self, peer: PeerId, change: impl FnOnce(&mut Distance)) {
        let distance = self.of.entry(peer);
        let part = |distance: &Distance| distance.micros().map_or(0, |micros| mix(mix(peer.0) ^ u64::from(micros)));
        let (before, was_down) = (part(distance), distance.is_down());
        change(distance);
        self.down = self.down + u32::from(distance.is_down()) - u32::from(was_down);
        self.sum = self.sum.wrapping_sub(before).wrapping_add(part(distance));
    }

    /// Returns a digest of all delays, which changes whenever one does.
    #[must_use]
    pub const fn sum(&self) -> u64 {
        self.sum
    }

    /// Returns the one-way delay to a node in microseconds, or `None` if it is unmeasured or down.
    #[must_use]
    pub fn micros(&self, peer: PeerId) -> Option<u32> {
        self.of.get(peer)?.micros()
    }

    /// Returns `(peer, delay)` for every node ever pinged, ordered by ID.
    pub(super) fn iter(&self) -> impl Iterator<Item = (PeerId, Option<u32>)> {
        self.of.iter().map(|(peer, distance)| (peer, distance.micros()))
    }

    /// Returns whether a node has been unresponsive for so long that it is unlikely to return.
    #[must_use]
    pub fn is_gone(&self, peer: PeerId) -> bool {
        self.of.get(peer).is_some_and(|distance| distance.misses >= GONE_AFTER)
    }

    /// Returns whether a node has missed enough pings to count as down.
    #[must_use]
    pub fn is_down(&self, peer: PeerId) -> bool {
        self.down > 0 && self.of.get(peer).is_some_and(Distance::is_down)
    }
}

impl Distance {
    const fn is_down(&self) -> bool {
        self.misses >= MISSES_MAX
    }

    fn micros(&self) -> Option<u32> {
        let taken = (self.taken as usize).min(SAMPLES);
        self.samples[..taken].iter().copied().min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Instant {
        Instant::from_nanos(ms * 1_000_000)
    }

    #[test]
    fn ping_rounds_record_the_minimum_delay_and_detect_down_nodes() {
        let (near, gone) = (PeerId(1), PeerId(2));
        let mut distances = Distances::default();
        for (turn, round_trip) in [100, 20, 40, 60].into_iter().enumerate() {
            let begun = turn as u64 * 1_000;
            let round = distances.begin(at(begun), vec![near, gone]);
            assert!(distances.hear(near, round, at(begun + round_trip)).is_some());
            assert!(distances.hear(near, round, at(begun + 500)).is_none(), "a second answer");
            assert!(distances.hear(PeerId(3), round, at(begun + 1)).is_none(), "it was not asked");
            assert_eq!(distances.close(round), if turn == 1 { vec![gone] } else { vec![] });
            assert!(distances.hear(gone, round, at(begun + 999)).is_none(), "too late");
        }
        assert_eq!((distances.micros(near), distances.micros(gone)), (Some(10_000), None));
        assert!(distances.is_down(gone) && !distances.is_down(near));
        let round = distances.begin(at(9_000), vec![gone]);
        distances.hear(gone, round, at(9_010));
        assert_eq!((distances.micros(gone), distances.is_down(gone)), (Some(5_000), false));
    }
}
