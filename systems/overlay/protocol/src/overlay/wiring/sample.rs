//! Samples candidate neighbors when there are too many nodes to measure (EGOIST, section 5; Smaragdakis's dissertation,
//! section 3.5).

use rumormill_core::Rng;
use serde::{Deserialize, Serialize};

use super::view::View;

/// The candidates that a node considers when it rewires.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sample {
    /// All live nodes.
    #[default]
    All,
    /// A random sample of this size.
    Random(usize),
    /// Topology-biased sampling (BRtp in the papers): draws a random sample, and keeps the nodes whose neighborhoods
    /// are closest to this node.
    Biased {
        /// The size of the random sample.
        drawn: usize,
        /// Number of sampled nodes to keep.
        kept: usize,
        /// The radius of a node's neighborhood, in hops.
        radius: usize,
    },
}

impl Sample {
    /// Draws the candidates.
    #[must_use]
    pub fn of(self, view: &View<'_>, rng: &mut Rng) -> Vec<usize> {
        let up = view.up();
        match self {
            Self::All => up,
            Self::Random(count) => rng.sample(&up, count).into_vec(),
            Self::Biased { drawn, kept, radius } => {
                let rank = |node: usize| {
                    let near = view.within(node, radius);
                    let far: f64 = near.iter().map(|&other| view.direct[other]).filter(|cost| cost.is_finite()).sum();
                    (node, near.len() as f64 / far.max(f64::MIN_POSITIVE))
                };
                let mut ranked: Vec<(usize, f64)> = rng.sample(&up, drawn).into_iter().map(rank).collect();
                ranked.sort_by(|one, other| other.1.total_cmp(&one.1));
                ranked.into_iter().take(kept).map(|(node, _)| node).collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Graph, Metric};
    use super::*;

    #[test]
    fn biased_sampling_prefers_nodes_with_many_near_neighbors() {
        let mut graph = Graph::new(6);
        graph.set(1, [(2, 1.0), (3, 1.0)]);
        let direct = [f64::INFINITY, 10.0, 10.0, 10.0, 11.0, 12.0];
        let weights = [1.0; 6];
        let (links, metric) = (&[][..], Metric::Delay);
        let view = View { me: 0, graph: &graph, direct: &direct, weights: &weights, links, degree: 2, metric };
        assert_eq!(view.within(1, 1), [1, 2, 3]);
        let mut rng = Rng::new(1);
        assert_eq!(Sample::All.of(&view, &mut rng), [1, 2, 3, 4, 5]);
        assert_eq!(Sample::Random(3).of(&view, &mut rng).len(), 3);
        let biased = Sample::Biased { drawn: 5, kept: 3, radius: 1 }.of(&view, &mut rng);
        assert!(biased.contains(&1) && !biased.contains(&5), "{biased:?}");
    }
}
