//! Orders the rows of a diagram so that peers that exchange many messages are close, which keeps arrows short.
//!
//! Minimum linear arrangement is NP-hard (Garey, Johnson, Stockmeyer 1976). The heuristic is greedy insertion followed
//! by swaps of adjacent rows; it is deterministic and runs in bounded time.

use std::collections::BTreeMap;

/// Maximum number of passes of adjacent swaps.
const ROUNDS_MAX: usize = 20;

/// Maximum number of peers whose rows are reordered. With more peers, rows stay in numerical order.
pub(super) const ARRANGED_MAX: usize = 512;

/// The number of messages between two peers in both directions, keyed by (lower, higher) peer number.
pub(super) type Weights = BTreeMap<(u32, u32), u64>;

/// Orders the peers' rows so that the message arrows between them are short.
pub(super) fn arrange(peers: &[u32], weights: &Weights) -> Vec<u32> {
    let mut sorted = peers.to_vec();
    sorted.sort_unstable();
    sorted.dedup();
    if sorted.len() > ARRANGED_MAX || sorted.len() < 3 {
        return sorted;
    }
    let links = links(&sorted, weights);
    let order = exchange(insert(&links), &links);
    order.into_iter().map(|index| sorted[index]).collect()
}

/// Weighted adjacency lists, indexed by position in the peer list.
type Links = Vec<Vec<(usize, u64)>>;

fn links(peers: &[u32], weights: &Weights) -> Links {
    let mut links = vec![Vec::new(); peers.len()];
    for (&(low, high), &weight) in weights {
        if let (Ok(low), Ok(high)) = (peers.binary_search(&low), peers.binary_search(&high))
            && low != high
        {
            links[low].push((high, weight));
            links[high].push((low, weight));
        }
    }
    links
}

/// Greedy insertion: starts with the busiest peer, then repeatedly adds the peer most strongly linked to those already
/// placed, at whichever end makes its arrows shorter.
fn insert(links: &Links) -> Vec<usize> {
    let strength = |peer: usize| links[peer].iter().map(|&(_, weight)| weight).sum::<u64>();
    let mut waiting: Vec<usize> = (0..links.len()).collect();
    let mut pull = vec![0; links.len()];
    let mut order: std::collections::VecDeque<usize> = std::collections::VecDeque::new();
    while !waiting.is_empty() {
        let best = (0..waiting.len()).max_by_key(|&at| {
            let peer = waiting[at];
            (pull[peer], strength(peer), std::cmp::Reverse(peer))
        });
        let peer = waiting.swap_remove(best.unwrap_or(0));
        links[peer].iter().for_each(|&(other, weight)| pull[other] += weight);
        let positions: BTreeMap<usize, usize> = order.iter().enumerate().map(|(at, &peer)| (peer, at)).collect();
        let known = links[peer].iter().filter_map(|&(other, weight)| Some((*positions.get(&other)? as u64, weight)));
        let (first, last) = known.fold((0, 0), |(first, last), (at, weight)| {
            (first + weight * (at + 1), last + weight * (order.len() as u64 - at))
        });
        if first < last { order.push_front(peer) } else { order.push_back(peer) }
    }
    order.into()
}

/// Swaps adjacent rows while that shortens the arrows.
fn exchange(mut order: Vec<usize>, links: &Links) -> Vec<usize> {
    let mut positions = vec![0; order.len()];
    order.iter().enumerate().for_each(|(at, &peer)| positions[peer] = at);
    for _ in 0..ROUNDS_MAX {
        let mut is_better = false;
        for at in 0..order.len() - 1 {
            let (left, right) = (order[at], order[at + 1]);
            // Returns how much shorter the arrows of `peer` become if it swaps rows with `other`. Arrows between these
            // two peers keep their length, so they are ignored.
            let gain = |peer: usize, other: usize, is_right: bool| -> i64 {
                let pulls = links[peer].iter().filter(|&&(linked, _)| linked != other);
                let pulls =
                    pulls.map(
                        |&(linked, weight)| {
                            if positions[linked] > positions[peer] { weight as i64 } else { -(weight as i64) }
                        },
                    );
                pulls.sum::<i64>() * if is_right { 1 } else { -1 }
            };
            if gain(left, right, true) + gain(right, left, false) > 0 {
                order.swap(at, at + 1);
                (positions[left], positions[right]) = (at + 1, at);
                is_better = true;
            }
        }
        if !is_better {
            break;
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn length(order: &[u32], weights: &Weights) -> u64 {
        let index = |peer| order.iter().position(|&other| other == peer).unwrap() as u64;
        weights.iter().map(|(&(low, high), &weight)| weight * index(low).abs_diff(index(high))).sum()
    }

    #[test]
    fn neighbors_in_a_chain_get_adjacent_rows() {
        // The chain is 1-5-2-6-3-7-4, so neighbors are far apart in numerical order.
        let weights: Weights =
            [(1, 5), (2, 5), (2, 6), (3, 6), (3, 7), (4, 7)].into_iter().map(|link| (link, 10)).collect();
        let peers: Vec<u32> = (1..=7).collect();
        let order = arrange(&peers, &weights);
        assert_eq!(length(&order, &weights), 60, "each link is one step: {order:?}");
    }

    proptest! {
        #[test]
        fn row_swaps_never_increase_total_arrow_length(
            links in prop::collection::btree_map((1_u32..30, 1_u32..30), 1_u64..100, 0..60)
        ) {
            let weights: Weights =
                links.into_iter().filter(|((low, high), _)| low < high).collect();
            let peers: Vec<u32> = (1..30).collect();
            let order = arrange(&peers, &weights);
            let mut sorted = order.clone();
            sorted.sort_unstable();
            prop_assert_eq!(&sorted, &peers);
            prop_assert_eq!(arrange(&peers, &weights), order.clone(), "the order is deterministic");
            let linked = super::links(&peers, &weights);
            let inserted: Vec<u32> = insert(&linked).into_iter().map(|index| peers[index]).collect();
            prop_assert!(length(&order, &weights) <= length(&inserted, &weights));
        }
    }
}
