//! The initial neighbor graph. It is a pure function of (seed, number of peers, peer), so it need not be stored and
//! every runtime builds the same graph.

use serde::{Deserialize, Serialize};

use crate::rng::mix;

/// The neighbor graph. Every topology is undirected and connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Topology {
    /// The complete graph. Suitable for up to a few tens of thousands of peers.
    Full,
    /// A nearly regular random graph: the union of random Hamiltonian cycles, plus a random matching if the degree is
    /// odd. A peer has fewer neighbors where two edges coincide.
    Random {
        /// The number of neighbors of each peer, at least 2.
        degree: u32,
    },
    /// A ring in which each peer is linked to the next `reach` peers on either side.
    Ring {
        /// The number of neighbors on one side, at least 1.
        reach: u32,
    },
    /// A grid, as square as the number of peers allows, with neighbors to the left, right, above and below.
    Grid,
    /// A random graph in which every peer has `min(degree, peers - 1)` neighbors. If both the degree and the number of
    /// peers are odd, no such graph exists, so one peer has one fewer.
    Regular {
        /// The number of neighbors of each peer, at least 2.
        degree: u32,
    },
}

impl Topology {
    /// Fills `neighbors` with the sorted, distinct neighbors of `peerid`, excluding the peer itself.
    ///
    /// # Panics
    /// When `peerid` is not in 1 to `peers`.
    pub fn neighbors(self, seed: u64, peers: u32, peerid: u32, neighbors: &mut Vec<u32>) {
        assert!((1..=peers).contains(&peerid), "peer {peerid} of {peers}");
        neighbors.clear();
        let me = peerid - 1;
        match self {
            Self::Full => neighbors.extend(0..peers),
            Self::Random { degree } if degree.saturating_add(1) >= peers => neighbors.extend(0..peers),
            Self::Regular { degree } if degree.max(2).saturating_add(1) >= peers => neighbors.extend(0..peers),
            Self::Regular { degree } => regular(seed, peers, me, degree.max(2), neighbors),
            Self::Random { degree } => random(seed, peers, me, degree.max(2), neighbors),
            Self::Ring { reach } => {
                for step in 1..=reach.max(1).min(peers / 2) {
                    neighbors.extend([(me + step) % peers, (me + peers - step) % peers]);
                }
            }
            Self::Grid => grid(peers, me, neighbors),
        }
        neighbors.sort_unstable();
        neighbors.dedup();
        neighbors.retain(|&neighbor| neighbor != me);
        neighbors.iter_mut().for_each(|neighbor| *neighbor += 1);
    }
}

fn random(seed: u64, peers: u32, me: u32, degree: u32, neighbors: &mut Vec<u32>) {
    for cycle in 0..degree / 2 {
        let order = Permutation::new(mix(seed ^ u64::from(cycle + 1)), peers);
        let place = order.place_of(me);
        neighbors.extend([order.at((place + 1) % peers), order.at((place + peers - 1) % peers)]);
    }
    if !degree.is_multiple_of(2) {
        let order = Permutation::new(mix(seed), peers);
        let partner = order.place_of(me) ^ 1;
        if partner < peers {
            neighbors.push(order.at(partner));
        }
    }
}

/// Arranges the peers on a ring in random order. Each further pair of neighbors comes from a permutation that shuffles
/// positions within blocks and then shifts them. Each permutation produces a disjoint band of ring distances, so no
/// two links coincide.
fn regular(seed: u64, peers: u32, me: u32, degree: u32, neighbors: &mut Vec<u32>) {
    let order = Permutation::new(mix(seed), peers);
    let (place, half, is_odd) = (order.place_of(me), peers / 2, !degree.is_multiple_of(2));
    neighbors.extend([(place + 1) % peers, (place + peers - 1) % peers]);
    if is_odd && place < 2 * half {
        neighbors.push((place + half) % (2 * half));
    }
    let (bands, farthest) = (degree / 2 - 1, if is_odd { half - 1 } else { (peers - 1) / 2 });
    for band in 0..bands {
        let width = (farthest - 1) / bands;
        let block = width.div_ceil(2);
        let shift = 1 + band * width + block;
        let shuffle = |place: u32, apply: fn(&Permutation, u32) -> u32| {
            let start = place - place % block;
            let key = mix(seed ^ mix(u64::from(band) << 32 | u64::from(start)));
            start + apply(&Permutation::new(key, block.min(peers - start)), place - start)
        };
        neighbors.push((shuffle(place, Permutation::at) + shift) % peers);
        neighbors.push(shuffle((place + peers - shift) % peers, Permutation::place_of));
    }
    neighbors.iter_mut().for_each(|place| *place = order.at(*place));
}

fn grid(peers: u32, me: u32, neighbors: &mut Vec<u32>) {
    let width = (1..).find(|width: &u32| u64::from(*width).pow(2) >= u64::from(peers)).unwrap_or(1);
    if !me.is_multiple_of(width) {
        neighbors.push(me - 1);
    }
    if me % width + 1 < width && me + 1 < peers {
        neighbors.push(me + 1);
    }
    neighbors.extend(me.checked_sub(width));
    neighbors.extend(Some(me + width).filter(|&below| below < peers));
}

/// A random permutation of `0..len` that is invertible without a table: a Feistel network over the next power of four,
/// with cycle walking until the value is in range (Black and Rogaway, CT-RSA 2002).
struct Permutation {
    keys: [u64; 4],
    half_bits: u32,
    len: u32,
}

impl Permutation {
    fn new(seed: u64, len: u32) -> Self {
        let bits = u32::BITS - len.saturating_sub(1).leading_zeros();
        let keys = [1, 2, 3, 4].map(|round: u64| mix(seed.wrapping_add(round.wrapping_mul(0x9e37_79b9_7f4a_7c15))));
        Self { keys, half_bits: bits.div_ceil(2).max(1), len }
    }

    /// Returns the item at this position.
    fn at(&self, place: u32) -> u32 {
        let mut value = u64::from(place);
        loop {
            value = self.keys.iter().fold(value, |value, &key| self.round(value, key));
            if value < u64::from(self.len) {
                return value as u32;
            }
        }
    }

    /// Returns the position of `item`: the inverse of [`Permutation::at`].
    fn place_of(&self, item: u32) -> u32 {
        let mut value = u64::from(item);
        loop {
            value = self.keys.iter().rev().fold(value, |value, &key| self.unround(value, key));
            if value < u64::from(self.len) {
                return value as u32;
            }
        }
    }

    fn round(&self, value: u64, key: u64) -> u64 {
        let mask = (1 << self.half_bits) - 1;
        let (left, right) = (value >> self.half_bits, value & mask);
        (right << self.half_bits) | (left ^ (mix(right ^ key) & mask))
    }

    fn unround(&self, value: u64, key: u64) -> u64 {
        let mask = (1 << self.half_bits) - 1;
        let (left, right) = (value >> self.half_bits, value & mask);
        ((right ^ (mix(left ^ key) & mask)) << self.half_bits) | left
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn graph(topology: Topology, seed: u64, peers: u32) -> Vec<Vec<u32>> {
        let mut all = Vec::new();
        for peerid in 1..=peers {
            let mut neighbors = Vec::new();
            topology.neighbors(seed, peers, peerid, &mut neighbors);
            all.push(neighbors);
        }
        all
    }

    fn reached(graph: &[Vec<u32>]) -> usize {
        let (mut seen, mut open) = (vec![false; graph.len()], vec![1_u32]);
        seen[0] = true;
        while let Some(peer) = open.pop() {
            for &next in &graph[peer as usize - 1] {
                if !std::mem::replace(&mut seen[next as usize - 1], true) {
                    open.push(next);
                }
            }
        }
        seen.iter().filter(|&&seen| seen).count()
    }

    proptest! {
        #[test]
        fn every_topology_is_symmetric_and_connected(seed: u64, peers in 1_u32..200, degree in 2_u32..9) {
            let all = [Topology::Full, Topology::Random { degree }, Topology::Ring { reach: degree }, Topology::Grid, Topology::Regular { degree }];
            for topology in all {
                let graph = graph(topology, seed, peers);
                prop_assert_eq!(reached(&graph), peers as usize);
                for (index, neighbors) in graph.iter().enumerate() {
                    let me = index as u32 + 1;
                    prop_assert!(neighbors.windows(2).all(|pair| pair[0] < pair[1]));
                    prop_assert!(!neighbors.contains(&me));
                    for &neighbor in neighbors {
                        prop_assert!(graph[neighbor as usize - 1].contains(&me), "{topology:?} {me} {neighbor}");
                    }
                }
            }
        }

        #[test]
        fn permutation_is_invertible(seed: u64, len in 1_u32..500) {
            let order = Permutation::new(seed, len);
            let mut met: Vec<u32> = (0..len).map(|place| order.at(place)).collect();
            prop_assert!((0..len).all(|place| order.place_of(order.at(place)) == place));
            met.sort_unstable();
            prop_assert!(met.into_iter().eq(0..len));
        }
    }

    #[test]
    fn regular_graph_has_requested_degree_and_small_diameter() {
        for (peers, degree) in (1..70).flat_map(|peers| (2..20).map(move |degree| (peers, degree))) {
            let graph = graph(Topology::Regular { degree }, 3, peers);
            let expected = degree.min(peers - 1) as usize;
            let short: Vec<usize> = graph.iter().map(Vec::len).filter(|&len| len != expected).collect();
            let is_impossible = peers as usize * expected % 2 == 1;
            assert_eq!(short, Vec::from_iter(is_impossible.then(|| expected - 1)), "{peers} peers, degree {degree}");
        }
        let graph = graph(Topology::Regular { degree: 8 }, 5, 20_000);
        let mut reached = std::collections::BTreeSet::from([1]);
        for _ in 0..8 {
            reached = reached.iter().flat_map(|&peer| &graph[peer as usize - 1]).chain(&reached).copied().collect();
        }
        assert_eq!(reached.len(), 20_000);
    }

    #[test]
    fn a_random_graph_has_nearly_the_requested_degree() {
        let graph = graph(Topology::Random { degree: 8 }, 5, 10_000);
        let mean = graph.iter().map(Vec::len).sum::<usize>() as f64 / 10_000.0;
        assert!((7.98..=8.0).contains(&mean), "{mean}");
    }
}
