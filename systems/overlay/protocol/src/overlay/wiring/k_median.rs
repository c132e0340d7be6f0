//! Computes a best response: the cost matrix of candidate neighbors, and the search for the cheapest wiring.
//!
//! The problem is an asymmetric k-median and is NP-hard (EGOIST, section 2.2). For few links the search is exhaustive.
//! Otherwise local search swaps one link at a time until no swap improves the cost, using Whitaker's fast interchange
//! (INFOR 1983), which visits each candidate and destination once per round.

use serde::{Deserialize, Serialize};

use super::graph::UNREACHABLE;
use super::view::View;

/// Maximum number of combinations for an exhaustive search. Larger problems use local search.
const COMBINATIONS_MAX: u64 = 50_000;

/// Maximum number of swaps in a local search. Each improves the cost, and searches normally end much earlier.
const SWAPS_MAX: usize = 1_000;

/// The smallest relative cost improvement that counts. Anything smaller may be a rounding error.
pub(super) const GAIN_MIN: f64 = 1e-9;

/// The weight of the total cost as a tie-breaker for the min-max objective. Without it, a node would never link to
/// either of two unreachable nodes, because reaching only one does not lower the maximum.
const TIE: f64 = 1e-6;

/// The quantity that a node minimizes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Objective {
    /// The weighted sum of the costs to all destinations.
    #[default]
    Sum,
    /// Min-max: the highest cost to any destination.
    Worst,
}

impl Objective {
    /// Returns the objective's value for destinations given as (cost, weight).
    pub(super) fn total(self, destinations: impl Iterator<Item = (f64, f64)>) -> f64 {
        let (mut sum, mut worst) = (0.0, f64::NEG_INFINITY);
        for (cost, weight) in destinations {
            sum += cost * weight;
            worst = worst.max(cost);
        }
        self.combine(sum, worst)
    }

    fn combine(self, sum: f64, worst: f64) -> f64 {
        match self {
            Self::Sum => sum,
            Self::Worst => worst + TIE * sum,
        }
    }
}

/// The cost matrix: a node's cost of reaching each destination with each candidate as the first hop.
#[derive(Clone, Debug)]
pub struct Offers {
    objective: Objective,
    candidates: Vec<usize>,
    destinations: Vec<usize>,
    /// The weight of each destination.
    weights: Vec<f64>,
    /// The flattened cost matrix, with one row per candidate and one column per destination.
    costs: Vec<f64>,
}

/// The costs of the best and second-best chosen link to a destination.
#[derive(Clone, Copy)]
struct Best {
    first: f64,
    /// The position of the best link among the chosen ones.
    by: usize,
    second: f64,
}

impl Offers {
    /// Computes the cost matrix for these candidate neighbors.
    #[must_use]
    pub fn of(view: &View<'_>, candidates: Vec<usize>, objective: Objective) -> Self {
        let rows: Vec<Vec<f64>> = candidates
            .iter()
            .map(|&first| {
                let mut row = view.graph.costs(view.metric, first, Some(view.me));
                row.iter_mut().for_each(|cost| *cost = view.metric.extend(view.direct[first], *cost).min(UNREACHABLE));
                row
            })
            .collect();
        // A destination that no candidate reaches costs the same for every choice, so it is left out.
        let counts = |to: &usize| {
            let is_wanted = *to != view.me && view.weights[*to] > 0.0;
            is_wanted && rows.iter().any(|row| row[*to] < UNREACHABLE)
        };
        let destinations: Vec<usize> = (0..view.graph.count()).filter(counts).collect();
        let weights = destinations.iter().map(|&to| view.weights[to]).collect();
        let costs = rows.iter().flat_map(|row| destinations.iter().map(|&to| row[to])).collect();
        Self { objective, candidates, destinations, weights, costs }
    }

    /// Returns the candidate neighbors.
    #[must_use]
    pub fn candidates(&self) -> &[usize] {
        &self.candidates
    }

    /// Returns the reachable nodes that have a positive weight.
    #[must_use]
    pub fn destinations(&self) -> &[usize] {
        &self.destinations
    }

    /// Returns the cost to each destination with this candidate as the first hop.
    pub(super) fn row(&self, nth: usize) -> &[f64] {
        &self.costs[nth * self.weights.len()..][..self.weights.len()]
    }

    /// Returns the cost of linking to the `chosen` candidates, given by index.
    #[must_use]
    pub fn cost(&self, chosen: &[usize]) -> f64 {
        let best = |to: usize| chosen.iter().map(|&nth| self.row(nth)[to]).fold(UNREACHABLE, f64::min);
        self.objective.total((0..self.weights.len()).map(best).zip(self.weights.iter().copied()))
    }

    /// Like [`Offers::cost`], for the element-wise minimum of two matrix rows. Vectorized because it is the hot loop.
    fn cost_of_both(&self, one: &[f64], other: &[f64]) -> f64 {
        const LANES: usize = 4;
        let (mut sums, mut worst) = ([0.0; LANES], [f64::NEG_INFINITY; LANES]);
        let ((ones, one), (others, other)) = (one.as_chunks::<LANES>(), other.as_chunks::<LANES>());
        let (weights, weight) = self.weights.as_chunks::<LANES>();
        for ((one, other), weights) in ones.iter().zip(others).zip(weights) {
            for lane in 0..LANES {
                let cost = if one[lane] < other[lane] { one[lane] } else { other[lane] };
                sums[lane] += cost * weights[lane];
                worst[lane] = if cost > worst[lane] { cost } else { worst[lane] };
            }
        }
        for ((one, other), weight) in one.iter().zip(other).zip(weight) {
            let cost = one.min(*other);
            sums[0] += cost * weight;
            worst[0] = worst[0].max(cost);
        }
        self.objective.combine(sums.iter().sum(), worst.into_iter().fold(f64::NEG_INFINITY, f64::max))
    }

    /// Chooses `count` candidates of low total cost, keeping the first `fixed` elements of `chosen`. The result is
    /// optimal if there are few combinations, and otherwise comes from local search.
    #[must_use]
    pub fn choose(&self, mut chosen: Vec<usize>, fixed: usize, count: usize) -> Vec<usize> {
        let count = count.min(self.candidates.len()).max(fixed);
        chosen.truncate(count);
        let free = (self.candidates.len() - fixed) as u64;
        if combinations(free, (count - fixed) as u64) <= COMBINATIONS_MAX {
            return self.best(&chosen[..fixed], count);
        }
        self.fill(&mut chosen, count);
        self.improve(&mut chosen, fixed);
        chosen
    }

    /// Returns the optimal choice of `count` candidates that includes `fixed`, by branch and bound.
    #[must_use]
    pub fn best(&self, fixed: &[usize], count: usize) -> Vec<usize> {
        if count <= fixed.len() {
            return fixed.to_vec();
        }
        let mut reached = vec![UNREACHABLE; self.weights.len()];
        for &nth in fixed {
            reached.iter_mut().zip(self.row(nth)).for_each(|(reached, &cost)| *reached = reached.min(cost));
        }
        // Row `i` of `rest` holds the lowest cost to each destination over candidates `i` and later.
        let mut rest = self.costs.clone();
        let to = self.weights.len();
        for at in (0..rest.len().saturating_sub(to)).rev() {
            rest[at] = rest[at].min(rest[at + to]);
        }
        let mut found = (f64::INFINITY, fixed.to_vec());
        self.try_all(0, count, &mut fixed.to_vec(), &reached, &rest, &mut found);
        found.1
    }

    fn try_all(
        &self,
        from: usize,
        count: usize,
        chosen: &mut Vec<usize>,
        reached: &[f64],
        rest: &[f64],
        found: &mut (f64, Vec<usize>),
    ) {
        let to = self.weights.len();
        for nth in from..self.candidates.len() {
            // Prune if even all remaining candidates together would not beat the best choice so far.
            if chosen.len() + 1 < count && self.cost_of_both(reached, &rest[nth * to..][..to]) >= found.0 {
                return;
            }
            if chosen.contains(&nth) {
                continue;
            }
            chosen.push(nth);
            if chosen.len() < count {
                let with = reached.iter().zip(self.row(nth)).map(|(one, other)| one.min(*other));
                self.try_all(nth + 1, count, chosen, &with.collect::<Vec<f64>>(), rest, found);
            } else {
                let cost = self.cost_of_both(reached, self.row(nth));
                if cost < found.0 {
                    *found = (cost, chosen.clone());
                }
            }
            chosen.pop();
        }
    }

    /// Greedily adds candidates until `count` are chosen.
    pub fn fill(&self, chosen: &mut Vec<usize>, count: usize) {
        while chosen.len() < count.min(self.candidates.len()) {
            let others = (0..self.candidates.len()).filter(|nth| !chosen.contains(nth));
            let with = |nth: usize| self.cost(&[chosen.as_slice(), &[nth]].concat());
            let Some((best, _)) = others.map(|nth| (nth, with(nth))).min_by(|one, other| one.1.total_cmp(&other.1))
            else {
                return;
            };
            chosen.push(best);
        }
    }

    /// Local search: applies the best swap until none lowers the cost, keeping the first `fixed` links. Returns the
    /// number of swaps.
    pub fn improve(&self, chosen: &mut [usize], fixed: usize) -> usize {
        for swaps in 0..SWAPS_MAX {
            let before = self.cost(chosen);
            match self.best_swap(chosen, fixed) {
                Some((out, into, cost)) if cost < before - before.abs() * GAIN_MIN => chosen[out] = into,
                _ => return swaps,
            }
        }
        SWAPS_MAX
    }

    /// Returns the best swap, as (position in `chosen`, replacing candidate, resulting cost).
    pub(super) fn best_swap(&self, chosen: &[usize], fixed: usize) -> Option<(usize, usize, f64)> {
        let best: Vec<Best> = (0..self.weights.len()).map(|to| self.two_best(chosen, to)).collect();
        let others = (0..self.candidates.len()).filter(|nth| !chosen.contains(nth));
        let swaps = others.flat_map(|into| {
            let costs = self.costs_with(into, &best, chosen.len());
            (fixed..chosen.len()).map(move |out| (out, into, costs[out])).collect::<Vec<_>>()
        });
        swaps.min_by(|one, other| one.2.total_cmp(&other.2))
    }

    fn two_best(&self, chosen: &[usize], to: usize) -> Best {
        let mut best = Best { first: UNREACHABLE, by: usize::MAX, second: UNREACHABLE };
        for (index, &nth) in chosen.iter().enumerate() {
            let cost = self.row(nth)[to];
            if cost < best.first {
                best = Best { first: cost, by: index, second: best.first };
            } else if cost < best.second {
                best.second = cost;
            }
        }
        best
    }

    /// Returns, for each chosen link, the total cost after replacing that link with candidate `into`.
    fn costs_with(&self, into: usize, best: &[Best], links: usize) -> Vec<f64> {
        // Removing a link affects only the destinations whose best path starts with that link.
        let (mut kept, mut lost) = (vec![f64::NEG_INFINITY; links], vec![f64::NEG_INFINITY; links]);
        let (mut sum, mut more, mut free) = (0.0, vec![0.0; links], f64::NEG_INFINITY);
        for ((best, &cost), &weight) in best.iter().zip(self.row(into)).zip(&self.weights) {
            let (with, without) = (best.first.min(cost), best.second.min(cost));
            sum += with * weight;
            match more.get_mut(best.by) {
                Some(more) => {
                    *more += (without - with) * weight;
                    kept[best.by] = kept[best.by].max(with);
                    lost[best.by] = lost[best.by].max(without);
                }
                None => free = free.max(with),
            }
        }
        let worst = |out: usize| {
            let others = kept.iter().enumerate().filter(|(by, _)| *by != out).map(|(_, cost)| *cost);
            others.fold(free.max(lost[out]), f64::max)
        };
        more.iter().enumerate().map(|(out, more)| self.objective.combine(sum + more, worst(out))).collect()
    }
}

/// Returns the binomial coefficient "`of` choose `count`". On overflow, the result is large but inexact.
fn combinations(of: u64, count: u64) -> u64 {
    (0..count.min(of)).fold(1_u64, |ways, nth| ways.saturating_mul(of - nth) / (nth + 1))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_core::Rng;

    use super::*;

    fn random_matrix(seed: u64, candidates: usize, objective: Objective) -> Offers {
        let mut rng = Rng::new(seed);
        let (destinations, weights) = ((0..12).collect(), (0..12).map(|_| rng.unit()).collect());
        let costs = (0..12 * candidates).map(|_| rng.unit() * 100.0).collect();
        Offers { objective, candidates: (0..candidates).collect(), destinations, weights, costs }
    }

    proptest! {
        #[test]
        fn best_swap_matches_brute_force_search(seed: u64, links in 1_usize..6, worst: bool) {
            let offers = random_matrix(seed, 9, if worst { Objective::Worst } else { Objective::Sum });
            let chosen: Vec<usize> = (0..links).collect();
            let (out, into, cost) = offers.best_swap(&chosen, 0).unwrap();
            let mut after = chosen.clone();
            after[out] = into;
            prop_assert!((offers.cost(&after) - cost).abs() < 1e-9);
            for out in 0..links {
                for into in links..9 {
                    let mut other = chosen.clone();
                    other[out] = into;
                    prop_assert!(offers.cost(&other) >= cost - 1e-9);
                }
            }
        }
    }

    #[test]
    fn local_search_comes_close_to_the_optimum() {
        let ratios = (0..300).map(|seed| {
            let offers = random_matrix(seed, 14, Objective::Sum);
            let best = offers.cost(&offers.best(&[], 3));
            let mut chosen = vec![0, 1, 2];
            offers.improve(&mut chosen, 0);
            offers.cost(&chosen) / best
        });
        let ratios: Vec<f64> = ratios.collect();
        assert!(ratios.iter().all(|&ratio| ratio >= 1.0 - 1e-9));
        // Random costs violate the triangle inequality, so a single result may be far from the optimum.
        let mean = ratios.iter().sum::<f64>() / ratios.len() as f64;
        assert!(mean < 1.05, "{mean} times the best");
    }

    #[test]
    fn local_search_never_replaces_fixed_links() {
        for seed in 0..50 {
            let offers = random_matrix(seed, 14, Objective::Sum);
            assert_eq!(offers.choose(vec![13, 2], 1, 4)[0], 13);
            let mut chosen = vec![13, 2, 5];
            offers.improve(&mut chosen, 2);
            assert_eq!(chosen[..2], [13, 2]);
        }
    }

    #[test]
    fn combinations_are_counted_without_overflow() {
        assert_eq!(
            [combinations(49, 3), combinations(5, 0), combinations(5, 5), combinations(5, 1)],
            [18_424, 1, 1, 5]
        );
        assert!(combinations(5_000, 2_500) > COMBINATIONS_MAX);
    }
}
