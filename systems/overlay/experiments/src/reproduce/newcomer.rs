//! The cost of a joining node for each combination of its own policy and that of the existing nodes: Figure 3 of
//! Smaragdakis et al., ToN 2011.

use rumormill_overlay_protocol::overlay::wiring::Metric;

use super::networks;
use super::policies::{BASELINES, PolicyKind, settled};
use super::social_cost::DEGREES;
use super::{Halt, Session, Table, compared, median, row, selected_columns};

/// The published costs of a newcomer, indexed by the existing nodes' policy, then by its own policy in [`BASELINES`].
const PAPER: [(PolicyKind, [[f64; 5]; 3]); 4] = [
    (
        PolicyKind::Random,
        [[1.55, 1.58, 1.27, 1.11, 1.03], [1.86, 1.43, 1.37, 1.13, 1.04], [1.22, 1.28, 1.11, 1.03, 1.01]],
    ),
    (
        PolicyKind::Regular,
        [[1.74, 1.72, 1.36, 1.13, 1.03], [2.46, 2.15, 1.67, 1.19, 1.04], [1.50, 1.29, 1.06, 1.02, 1.01]],
    ),
    (
        PolicyKind::Closest,
        [[1.39, 1.34, 1.29, 1.18, 1.05], [1.36, 1.21, 1.18, 1.18, 1.06], [1.24, 1.23, 1.28, 1.32, 1.04]],
    ),
    (
        PolicyKind::Best,
        [[1.32, 1.21, 1.18, 1.08, 1.03], [1.16, 1.27, 1.18, 1.10, 1.03], [1.06, 1.05, 1.03, 1.02, 1.01]],
    ),
];

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let (columns, newcomers) = (selected_columns(session, DEGREES.len()), if session.quick { 10 } else { 50 });
    let jobs: Vec<(usize, usize)> =
        (0..PAPER.len()).flat_map(|graph| columns.iter().map(move |&column| (graph, column))).collect();
    let delays = networks::planetlab();
    let medians = session.each(jobs.clone(), "overlay", |(graph, column)| {
        let there = settled(Metric::Delay, &delays, PAPER[graph].0, DEGREES[column], session.seed);
        let cost = |newcomer: usize, kind: PolicyKind| {
            let mut game = there.clone();
            game.turn(newcomer, false);
            // Let the other nodes replace their links to the removed node before it rejoins as a newcomer.
            game.round();
            game.turn(newcomer, true);
            game.follow(newcomer, &kind.policy());
            game.choose(newcomer);
            game.costs()[newcomer]
        };
        let ratio = |kind: PolicyKind| {
            median((0..newcomers).map(|newcomer| cost(newcomer, kind) / cost(newcomer, PolicyKind::Best)))
        };
        BASELINES.map(ratio)
    })?;
    let mut tables = Vec::new();
    for (graph, (kind, paper)) in PAPER.iter().enumerate() {
        let title = format!("A newcomer among nodes of {}: cost relative to best response", kind.name());
        let mut table = compared(&title, "links");
        let mut all_pay = true;
        for ((_, column), ratios) in jobs.iter().zip(&medians).filter(|((of, _), _)| *of == graph) {
            for ((other, ratio), paper) in BASELINES.iter().zip(ratios).zip(paper) {
                row(&mut table, DEGREES[*column] as u64, other.name(), *ratio, Some(paper[*column]));
                all_pay &= *ratio >= 1.0 - 1e-9;
            }
        }
        table.claim("every other policy costs at least as much as best response", all_pay);
        tables.push(table);
    }
    Ok(tables)
}
