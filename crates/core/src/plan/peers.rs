//! Which peers a fault is for.

use serde::{Deserialize, Serialize};

/// A selection of peers that applies to a run of any size.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Peers {
    /// All peers.
    All,
    /// The peers with these numbers, 1 to N. Other numbers are ignored.
    Numbers(Vec<u32>),
    /// A contiguous range of peers, given as fractions of all peers. For example, 0 to 0.5 selects the first half.
    Share {
        /// The start, 0 to 1.
        from: f64,
        /// The end, 0 to 1.
        to: f64,
    },
    /// A random sample, determined by the run's seed and `draw`, so that two faults can select the same peers.
    Random {
        /// The sample size. All peers are selected if there are fewer.
        count: u32,
        /// Identifies the sample: selections with the same `draw` and `count` pick the same peers.
        draw: u32,
    },
    /// The peers that are up and in this [state](crate::Context::enter) at the fault's time, such as `leader`.
    /// Simulator only.
    Role(String),
    /// Within [`Fault::When`](super::Fault::When): the peer at which the trigger occurred.
    Triggering,
}

impl Peers {
    /// Returns the selected peer numbers in a run of `peers` peers, ascending and without duplicates. The result is
    /// empty for selections that depend on the run's state.
    #[must_use]
    pub fn resolve(&self, seed: u64, peers: u32) -> Vec<u32> {
        let mut numbers: Vec<u32> = match self {
            Self::All => (1..=peers).collect(),
            Self::Numbers(numbers) => numbers.iter().copied().filter(|number| (1..=peers).contains(number)).collect(),
            Self::Share { from, to } => {
                let place = |share: f64| (share.clamp(0.0, 1.0) * f64::from(peers)).round() as u32;
                (place(*from) + 1..=place(*to)).collect()
            }
            Self::Random { count, draw } => {
                let all: Vec<u32> = (1..=peers).collect();
                let stream = crate::rng::mix(seed ^ 0x7065_6572_7300) ^ u64::from(*draw);
                sample_peers(crate::Rng::new(stream), all, *count as usize)
            }
            Self::Role(_) | Self::Triggering => Vec::new(),
        };
        numbers.sort_unstable();
        numbers.dedup();
        numbers
    }
}

/// Samples `count` items. Large samples use a shuffle, because `Rng::sample` takes quadratic time.
fn sample_peers(mut rng: crate::Rng, mut all: Vec<u32>, count: usize) -> Vec<u32> {
    const FEW: usize = 64;
    if count <= FEW {
        return rng.sample(&all, count).into_vec();
    }
    rng.shuffle(&mut all);
    all.truncate(count);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_selections_partition_the_peers() {
        for peers in 1..50 {
            let low = Peers::Share { from: 0.0, to: 0.5 }.resolve(1, peers);
            let high = Peers::Share { from: 0.5, to: 1.0 }.resolve(1, peers);
            assert!(low.iter().chain(&high).copied().eq(1..=peers), "{peers}: {low:?} {high:?}");
        }
    }

    #[test]
    fn random_peer_selection_is_deterministic() {
        let draw = |seed, draw| Peers::Random { count: 3, draw }.resolve(seed, 100);
        assert_eq!(draw(1, 0), draw(1, 0));
        assert_ne!(draw(1, 0), draw(1, 1));
        assert_ne!(draw(1, 0), draw(2, 0));
        assert_eq!(Peers::Random { count: 9, draw: 0 }.resolve(1, 4), [1, 2, 3, 4]);
        assert_eq!(Peers::Random { count: 300_000, draw: 0 }.resolve(1, 1_000_000).len(), 300_000);
    }
}
