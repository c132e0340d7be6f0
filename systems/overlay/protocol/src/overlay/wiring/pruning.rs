//! Prunes candidates that cannot lower the cost enough, before the best-response search runs.
//!
//! Savings are submodular: a set of links saves at most the sum of what each saves when added alone to the current
//! links. One link's saving is computed by visiting only the nodes that it brings closer, whereas the search traverses
//! the whole graph for each candidate. In a stable overlay most nodes can skip the search.

use super::graph::UNREACHABLE;
use super::k_median::{GAIN_MIN, Objective};
use super::view::View;

/// Returns the candidates that could be part of a wiring that saves more than `epsilon` of the cost. The first
/// `present` candidates are the current links, and the last `free` of those can be replaced. If the result is empty,
/// the search can be skipped.
pub(super) fn promising(
    view: &View<'_>,
    candidates: &[usize],
    present: usize,
    free: usize,
    objective: Objective,
    epsilon: f64,
) -> Vec<usize> {
    let (present, others) = candidates.split_at(present);
    let relaxed = |costs: &[f64], nodes: &[usize]| {
        let mut costs = costs.to_vec();
        view.graph.relax(view.metric, nodes.iter().map(|&to| (to, view.direct[to])), view.me, &mut costs);
        costs
    };
    let now = relaxed(&vec![f64::INFINITY; view.graph.count()], present);
    // Linking to all candidates at once gives a lower bound on the cost.
    let with_all = relaxed(&now, others);
    // An unreachable destination costs the same for every choice, so it is left out.
    let counts = |to: &usize| *to != view.me && with_all[*to] < UNREACHABLE;
    let counted: Vec<usize> = (0..now.len()).filter(counts).collect();
    let total =
        |costs: &[f64]| objective.total(counted.iter().map(|&to| (costs[to].min(UNREACHABLE), view.weights[to])));
    let cost = total(&now);
    let wanted = (epsilon + GAIN_MIN) * cost.abs();
    if cost - total(&with_all) <= wanted {
        return Vec::new();
    }
    if objective == Objective::Worst {
        return others.to_vec(); // lowering the maximum may take several links together
    }
    let gains: Vec<f64> = others.iter().map(|&to| cost - total(&relaxed(&now, &[to]))).collect();
    let mut greatest = gains.clone();
    greatest.sort_by(|one, other| other.total_cmp(one));
    greatest.truncate(free);
    let (all, least) = (greatest.iter().sum::<f64>(), greatest.last().copied().unwrap_or(0.0));
    // A wiring saves at most the sum of the `free` largest gains. If it must include a candidate with a smaller gain,
    // that gain replaces the smallest one in the sum.
    let best_with = |gain: f64| all - (least - gain).max(0.0);
    others.iter().zip(gains).filter(|(_, gain)| best_with(*gain) > wanted).map(|(&to, _)| to).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_core::Rng;

    use super::super::{BestResponse, Graph, Metric, Offers, Policy as _};
    use super::*;

    proptest! {
        #[test]
        fn pruning_never_discards_a_rewiring_that_saves_more_than_epsilon(seed: u64, epsilon in 0.0..0.3, metric in 0..2, worst: bool) {
            let (mut rng, nodes) = (Rng::new(seed), 14);
            let metric = [Metric::Delay, Metric::Bandwidth][metric as usize];
            let mut cost = || metric.heard(1 + rng.below(100_000) as u32);
            let mut graph = Graph::new(nodes);
            (1..nodes).for_each(|node| graph.set(node, [(node * 5 % nodes, cost()), (node * 3 % nodes, cost())]));
            let direct: Vec<f64> = (0..nodes).map(|to| if to == 0 { f64::INFINITY } else { cost() }).collect();
            let (graph, direct, weights, links) = (&graph, &direct, &vec![1.0; nodes], &[3, 9]);
            let view = View { me: 0, graph, direct, weights, links, degree: 2, metric };
            let objective = if worst { Objective::Worst } else { Objective::Sum };

            let candidates: Vec<usize> = [3, 9].into_iter().chain((1..nodes).filter(|to| !links.contains(to))).collect();
            let offers = Offers::of(&view, candidates.clone(), objective);
            let (now, best) = (offers.cost(&[0, 1]), offers.cost(&offers.best(&[], 2)));
            let kept = promising(&view, &candidates, 2, 2, objective, epsilon);
            let policy = BestResponse { objective, epsilon, ..BestResponse::default() };
            let chosen = policy.choose(&view, &mut Rng::new(1));
            if best < now - (epsilon + 1e-6) * now.abs() {
                let indices = chosen.iter().map(|to| candidates.iter().position(|other| other == to).unwrap());
                let cost = offers.cost(&indices.collect::<Vec<_>>());
                prop_assert!((cost - best).abs() <= 1e-6 * best.abs(), "{} where {} was possible", cost, best);
                prop_assert!(chosen.iter().all(|to| links.contains(to) || kept.contains(to)));
            } else if kept.is_empty() {
                prop_assert_eq!(chosen, vec![3, 9]);
            }
        }
    }
}
