//! Routing efficiency under churn: Figure 4 of EGOIST.

use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_overlay_protocol::overlay::game::Game;
use rumormill_overlay_protocol::overlay::wiring::{BestResponse, Metric, Policy};

use super::networks;
use super::policies::PolicyKind;
use super::{Halt, Session, Table, compared, mean, row};

/// Churn rates: the fraction of all nodes that join or leave per second.
const CHURN: [f64; 6] = [2e-5, 2e-4, 2e-3, 0.01, 0.013, 0.02];

/// The published efficiency of each policy at each churn rate, relative to best response.
const PAPER: [(&str, [Option<f64>; 6]); 4] = [
    ("HybridBR", [Some(0.94), Some(0.94), Some(0.94), Some(1.12), Some(1.31), Some(1.70)]),
    ("k-Closest", [Some(0.80), None, Some(0.80), Some(0.80), Some(0.78), Some(0.78)]),
    ("k-Random", [Some(0.49), Some(0.48), Some(0.48), Some(0.15), Some(0.15), Some(0.19)]),
    ("k-Regular", [Some(0.51), Some(0.47), Some(0.47), Some(0.18), Some(0.18), Some(0.18)]),
];

/// The lowest churn rate at which the papers report HybridBR as more efficient than best response.
const HIGH_CHURN: f64 = 0.01;

const DEGREE: usize = 5;

/// The epoch length in seconds. Each node rewires once per epoch, at staggered times.
const EPOCH_S: f64 = 60.0;

/// Maximum fraction of nodes that are down.
const DOWN_MAX: f64 = 0.2;

/// Returns the wiring policies to compare, starting with best response.
fn policies() -> [Arc<dyn Policy>; 5] {
    let hybrid = BestResponse { donated: 2, ..BestResponse::default() };
    [
        PolicyKind::Best.policy(),
        Arc::new(hybrid),
        PolicyKind::Closest.policy(),
        PolicyKind::Random.policy(),
        PolicyKind::Regular.policy(),
    ]
}

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let (epochs, churn) = if session.quick { (6, &CHURN[3..5]) } else { (30, &CHURN[..]) };
    let jobs: Vec<(usize, f64)> = churn.iter().flat_map(|&churn| (0..5).map(move |policy| (policy, churn))).collect();
    let measured = session
        .each(jobs, "overlay", |(policy, churn)| efficiency(&policies()[policy], churn, epochs, session.seed))?;
    let mut table = compared("Churn: efficiency relative to best response, five links", "churn /s");
    let (mut holds, mut overtakes, skipped) = (true, true, CHURN.len() - churn.len() - usize::from(session.quick));
    for (column, (&churn, of)) in churn.iter().zip(measured.chunks(5)).enumerate() {
        for ((name, paper), ours) in PAPER.iter().zip(&of[1..]) {
            row(&mut table, churn.to_string().as_str(), name, ours / of[0], paper[column + skipped]);
        }
        holds &= of[1] > of[3] && of[1] > of[4];
        overtakes &= churn < HIGH_CHURN || of[1] > of[0];
    }
    table.claim("HybridBR is more efficient than k-Random and k-Regular", holds);
    table.claim(&format!("HybridBR overtakes best response at a churn of {HIGH_CHURN} and above"), overtakes);
    Ok(vec![table])
}

/// Returns the mean efficiency of the live nodes over the second half of the run.
fn efficiency(policy: &Arc<dyn Policy>, churn: f64, epochs: usize, seed: u64) -> f64 {
    let truth = networks::planetlab();
    let nodes = truth.len();
    let (mut rng, mut away) = (Rng::new(seed ^ 0xc4), Vec::new());
    let mut game = Game::new(Metric::Delay, truth, policy, DEGREE, seed);
    game.settle(5);
    let mut shares = Vec::new();
    for turn in 0..epochs * nodes {
        if rng.chance(churn * EPOCH_S) {
            let node = rng.below(nodes as u64) as usize;
            if away.len() as f64 >= DOWN_MAX * nodes as f64 || away.contains(&node) {
                let back = away.remove(0);
                game.turn(back, true);
            } else {
                away.push(node);
                game.turn(node, false);
            }
        }
        game.choose(turn % nodes);
        if turn % 10 == 0 && turn >= epochs * nodes / 2 {
            shares.push(mean(game.efficiency()));
        }
    }
    mean(shares)
}
