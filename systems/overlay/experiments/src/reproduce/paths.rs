//! The number of link-disjoint paths between nodes: Figure 11 of Smaragdakis et al., ToN 2011.

use std::collections::BTreeSet;

use rumormill_overlay_protocol::overlay::game::Game;
use rumormill_overlay_protocol::overlay::wiring::Metric;

use super::networks;
use super::policies::{PolicyKind, settled};
use super::{Halt, Session, Table, compared, mean, row, selected_columns};

const DEGREES: [usize; 7] = [2, 3, 4, 5, 6, 7, 8];
const PAPER: [f64; 7] = [1.47, 1.87, 2.55, 3.04, 3.49, 3.88, 4.22];

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let columns = selected_columns(session, DEGREES.len());
    let truth = networks::planetlab();
    let counted = session.each(columns.clone(), "overlay", |column| {
        let game = settled(Metric::Delay, &truth, PolicyKind::Best, DEGREES[column], session.seed);
        let pairs = (0..truth.len()).flat_map(|from| (0..truth.len()).map(move |to| (from, to)));
        mean(pairs.filter(|(from, to)| from != to).map(|(from, to)| disjoint(&game, from, to) as f64))
    })?;
    let mut table = compared("Edge-disjoint paths between nodes", "links");
    for (&column, &path_count) in columns.iter().zip(&counted) {
        row(&mut table, DEGREES[column] as u64, PolicyKind::Best.name(), path_count, Some(PAPER[column]));
    }
    table.claim("more links give more disjoint paths", counted.windows(2).all(|pair| pair[0] < pair[1]));
    Ok(vec![table])
}

/// Counts the link-disjoint paths between two nodes, as the maximum flow with unit capacities (Ford, Fulkerson).
fn disjoint(game: &Game, from: usize, to: usize) -> usize {
    let mut free: BTreeSet<(usize, usize)> = BTreeSet::new();
    let nodes = game.graph().count();
    (0..nodes).for_each(|node| free.extend(game.links(node).iter().map(|&other| (node, other))));
    for found in 0.. {
        let (mut before, mut open) = (vec![None; nodes], vec![from]);
        while let Some(node) = open.pop() {
            for &(_, next) in free.range((node, 0)..=(node, usize::MAX)) {
                if next != from && before[next].is_none() {
                    before[next] = Some(node);
                    open.push(next);
                }
            }
        }
        let mut node = to;
        if before[to].is_none() {
            return found;
        }
        while let Some(last) = before[node].filter(|_| node != from) {
            free.remove(&(last, node));
            free.insert((node, last));
            node = last;
        }
    }
    0
}
