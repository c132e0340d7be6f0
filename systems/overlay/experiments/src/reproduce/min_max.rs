//! Overlays in which each node minimizes its maximum distance: Table 2.2 of Smaragdakis's dissertation.

use std::sync::Arc;

use rumormill_overlay_protocol::overlay::game::Game;
use rumormill_overlay_protocol::overlay::wiring::{BestResponse, Metric, Objective, Policy};

use super::networks;
use super::policies::{BASELINES, settled};
use super::social_cost::DEGREES;
use super::{Halt, Session, Table, compared, mean, row, selected_columns};

const PAPER: [[f64; 5]; 3] =
    [[2.89, 2.37, 1.64, 1.84, 1.94], [3.09, 1.79, 1.82, 1.86, 1.94], [1.91, 1.60, 1.90, 1.88, 1.96]];

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let columns = selected_columns(session, DEGREES.len());
    let jobs: Vec<(usize, usize)> =
        columns.iter().flat_map(|&column| (0..4).map(move |kind| (DEGREES[column], kind))).collect();
    let truth = networks::planetlab();
    let worst = session.each(jobs, "overlay", |(degree, kind)| match BASELINES.get(kind) {
        Some(&other) => mean(settled(Metric::Delay, &truth, other, degree, session.seed).worst()),
        None => {
            let best = BestResponse { objective: Objective::Worst, ..BestResponse::default() };
            let policy: Arc<dyn Policy> = Arc::new(best);
            let mut game = Game::new(Metric::Delay, truth.clone(), &policy, degree, session.seed);
            game.settle(20);
            mean(game.worst())
        }
    })?;
    let mut table = compared("Delay to the farthest node, relative to min-max best response", "links");
    let mut holds = true;
    for (&column, of) in columns.iter().zip(worst.chunks(4)) {
        for ((kind, paper), cost) in BASELINES.iter().zip(&PAPER).zip(of) {
            row(&mut table, DEGREES[column] as u64, kind.name(), cost / of[3], Some(paper[column]));
            holds &= *cost > of[3];
        }
    }
    table.claim("min-max best response has the lowest maximum delay", holds);
    Ok(vec![table])
}
