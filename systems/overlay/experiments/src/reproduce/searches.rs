//! The number of nodes that a newcomer reaches by Gnutella-style scoped flooding. Smaragdakis's dissertation gives the
//! maximum gain from choosing links for that purpose.

use std::sync::Arc;

use rumormill_overlay_protocol::overlay::wiring::{Coverage, Metric, Policy, Random};

use super::policies::{PolicyKind, settled};
use super::{Halt, Session, Table, compared, mean, networks, row};

const NODES: usize = 200;

/// The hop limit of a flooding search.
const HOPS: usize = 4;

/// For each degree, the maximum published gain in search coverage relative to random links.
const PAPER: [(usize, f64); 2] = [(2, 1.9), (3, 1.5)];

/// The neighbor selection policies of the nodes that are already in the overlay.
const EXISTING_POLICIES: [PolicyKind; 2] = [PolicyKind::Random, PolicyKind::Closest];

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let newcomers = if session.quick { 10 } else { 60 };
    let truth = networks::brite(session.seed, NODES);
    let jobs: Vec<(usize, PolicyKind)> =
        PAPER.iter().flat_map(|&(degree, _)| EXISTING_POLICIES.map(|kind| (degree, kind))).collect();
    let ratios = session.each(jobs.clone(), "overlay", |(degree, kind)| {
        let there = settled(Metric::Delay, &truth, kind, degree, session.seed);
        let policies: [Arc<dyn Policy>; 2] = [Arc::new(Coverage { hops: HOPS, epsilon: 0.0 }), Arc::new(Random)];
        let [chosen, drawn] = policies.map(|policy| {
            mean((0..newcomers).map(|nth| {
                let (newcomer, mut game) = (nth * 3, there.clone());
                game.turn(newcomer, false);
                game.turn(newcomer, true);
                game.follow(newcomer, &policy);
                game.choose(newcomer);
                game.found(newcomer, HOPS) as f64
            }))
        });
        chosen / drawn
    })?;
    let mut table = compared(
        &format!("Nodes that a newcomer among {NODES} reaches within {HOPS} hops, relative to random links"),
        "links",
    );
    for (&(degree, kind), &ratio) in jobs.iter().zip(&ratios) {
        let paper = PAPER.iter().find(|of| of.0 == degree).map(|of| of.1);
        row(&mut table, degree as u64, &format!("among {}", kind.name()), ratio, paper);
    }
    // Check only k-Closest overlays: in a random overlay, a search already reaches many nodes, so little can be gained.
    let mut among_closest = jobs.iter().zip(&ratios).filter(|((_, kind), _)| *kind == PolicyKind::Closest);
    let holds = among_closest.all(|(_, ratio)| *ratio > 1.0);
    table.claim("among k-Closest nodes, links chosen for coverage reach more nodes", holds);
    Ok(vec![table])
}
