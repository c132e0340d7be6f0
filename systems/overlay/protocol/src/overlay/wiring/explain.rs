//! Explains a node's wiring: each link's cost, its utility, and the effect of an alternative.

use serde::Serialize;

use super::k_median::{Objective, Offers};
use super::view::View;

/// A node's total path cost, and the utility of each of its links.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Explanation {
    /// The total cost of the node's paths to all other nodes.
    pub cost: f64,
    /// The utility of each link, in the order of the links.
    pub links: Vec<Reason>,
}

/// Link utility: the effect of one link on its node's cost.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Reason {
    /// The link's target.
    pub to: usize,
    /// The link's own cost.
    pub direct: f64,
    /// Number of destinations whose best path starts with this link.
    pub carries: usize,
    /// The node's cost without this link.
    pub without: f64,
    /// The best alternative neighbor and the node's cost with it instead, or `None` if there is no other candidate.
    pub instead: Option<(usize, f64)>,
}

/// Explains a node's current links by comparing each with all candidates.
#[must_use]
pub fn explain(view: &View<'_>, objective: Objective) -> Explanation {
    let mut candidates: Vec<usize> = view.links.iter().copied().filter(|&link| view.is_up(link)).collect();
    let links = candidates.len();
    candidates.extend(view.up().into_iter().filter(|node| !view.links.contains(node)));
    let offers = Offers::of(view, candidates, objective);
    let chosen: Vec<usize> = (0..links).collect();
    let best = |to: usize| {
        let costs = chosen.iter().map(|&nth| (nth, offers.row(nth)[to]));
        costs.min_by(|one, other| one.1.total_cmp(&other.1)).map(|(nth, _)| nth)
    };
    let first_hops: Vec<Option<usize>> = (0..offers.destinations().len()).map(best).collect();
    let reason = |nth: usize| {
        let others: Vec<usize> = chosen.iter().copied().filter(|other| *other != nth).collect();
        let replaced = (links..offers.candidates().len())
            .map(|other| (offers.candidates()[other], offers.cost(&[others.as_slice(), &[other]].concat())));
        let to = offers.candidates()[nth];
        Reason {
            to,
            direct: view.direct[to],
            carries: first_hops.iter().filter(|first| **first == Some(nth)).count(),
            without: offers.cost(&others),
            instead: replaced.min_by(|one, other| one.1.total_cmp(&other.1)),
        }
    };
    Explanation { cost: offers.cost(&chosen), links: chosen.iter().map(|&nth| reason(nth)).collect() }
}

#[cfg(test)]
mod tests {
    use super::super::{Graph, Metric};
    use super::*;

    #[test]
    fn link_utility_equals_the_extra_cost_of_the_detour() {
        // Node 0 links to 1 and 2, which link to each other. Only 2 links to 3.
        let mut graph = Graph::new(4);
        graph.set(1, [(2, 5.0)]);
        graph.set(2, [(1, 5.0), (3, 1.0)]);
        let direct = [f64::INFINITY, 10.0, 4.0, 50.0];
        let view = View {
            me: 0,
            graph: &graph,
            direct: &direct,
            weights: &[1.0; 4],
            links: &[1, 2],
            degree: 2,
            metric: Metric::Delay,
        };
        let Explanation { cost, links } = explain(&view, Objective::Sum);
        // Reaching 2 costs 4, reaching 3 costs 5, and reaching 1 through 2 costs 9.
        assert_eq!(cost, 18.0);
        let [to_one, to_two] = &links[..] else { panic!("{links:?}") };
        assert_eq!((to_one.to, to_one.carries, to_one.without), (1, 0, 18.0));
        assert_eq!(to_one.instead, Some((3, 18.0)));
        assert_eq!((to_two.to, to_two.direct, to_two.carries, to_two.without), (2, 4.0, 3, 41.0));
        assert_eq!(to_two.instead, Some((3, 41.0)));
    }
}
