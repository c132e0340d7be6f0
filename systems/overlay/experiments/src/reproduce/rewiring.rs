//! The rewiring rate under varying delays, and the cost of lazy rewiring: Figure 2 of EGOIST.

use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_overlay_protocol::overlay::game::Game;
use rumormill_overlay_protocol::overlay::wiring::{BestResponse, Metric, Policy};

use super::networks::{self, Costs, normal};
use super::policies::{PolicyKind, settled};
use super::{Halt, Session, Table, compared, mean, row, selected_columns};

const DEGREES: [usize; 7] = [2, 3, 4, 5, 6, 7, 8];

/// The rewiring thresholds to compare: plain best response, and a lazy variant that rewires only to save over 10 %.
const EPSILONS: [(f64, &str); 2] = [(0.0, "best response"), (0.1, "BR(0.1)")];

/// For each of [`EPSILONS`], two published series by degree: cost relative to a full mesh, and links rewired per epoch.
const PAPER: [[[f64; 7]; 2]; 2] = [
    [[1.32, 1.08, 1.03, 1.02, 1.02, 1.02, 1.01], [1.6, 4.6, 8.2, 20.0, 27.0, 35.0, 46.0]],
    [[1.42, 1.17, 1.11, 1.10, 1.10, 1.09, 1.08], [0.13, 0.36, 0.81, 2.0, 3.6, 5.2, 6.8]],
];

/// The median relative variation in the delay between two nodes. As in the measured data, a few pairs vary much more.
const SPREAD: f64 = 0.016;

/// The autocorrelation of a delay between epochs. It is high because an epoch is much shorter than the hours between
/// the samples of the measured data.
const AUTOCORRELATION: f64 = 0.99;

/// Delays that vary slowly around their means.
struct DelayDrift {
    spreads: Costs,
    /// Each delay's current deviation from its mean, in units of that delay's entry in `spreads`.
    off: Costs,
}

impl DelayDrift {
    fn new(nodes: usize, rng: &mut Rng) -> Self {
        let square = |of: &mut dyn FnMut() -> f64| (0..nodes).map(|_| (0..nodes).map(|_| of()).collect()).collect();
        let spreads = square(&mut || (SPREAD * (1.6 * normal(rng)).exp()).min(0.7));
        Self { spreads, off: square(&mut || normal(rng)) }
    }

    /// Returns the delays of the next epoch.
    fn next(&mut self, truth: &Costs, rng: &mut Rng) -> Costs {
        let fresh = (1.0 - AUTOCORRELATION * AUTOCORRELATION).sqrt();
        self.off.iter_mut().flatten().for_each(|off| *off = AUTOCORRELATION * *off + fresh * normal(rng));
        let delay = |one: usize, other: usize| {
            truth[one][other] * (1.0 + self.spreads[one][other] * self.off[one][other]).max(0.1)
        };
        (0..truth.len()).map(|one| (0..truth.len()).map(|other| delay(one, other)).collect()).collect()
    }
}

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let (epochs, columns) = (if session.quick { 12 } else { 60 }, selected_columns(session, DEGREES.len()));
    let jobs: Vec<(usize, usize)> =
        (0..EPSILONS.len()).flat_map(|which| columns.iter().map(move |&column| (which, DEGREES[column]))).collect();
    let truth = networks::planetlab();
    let measured = session.each(jobs.clone(), "overlay", |(which, degree)| {
        let mut rng = Rng::new(session.seed ^ degree as u64);
        let mut drift = DelayDrift::new(truth.len(), &mut rng);
        let policy: Arc<dyn Policy> = Arc::new(BestResponse { epsilon: EPSILONS[which].0, ..BestResponse::default() });
        let mut game = Game::new(Metric::Delay, truth.clone(), &policy, degree, session.seed);
        let (mut costs, mut changes) = (Vec::new(), Vec::new());
        for epoch in 0..epochs {
            let delays = drift.next(&truth, &mut rng);
            let mesh = mean(settled(Metric::Delay, &delays, PolicyKind::Mesh, 1, session.seed).costs());
            game.change(delays.clone(), delays);
            let changed = game.round();
            if epoch >= epochs / 2 {
                costs.push(mean(game.costs()) / mesh);
                changes.push(changed as f64);
            }
        }
        (mean(costs), mean(changes))
    })?;
    let mut cost = compared("Varying delays: cost relative to a full mesh", "links");
    let mut change = compared("Varying delays: links rewired per epoch, over all 50 nodes", "links");
    for ((which, degree), (ratio, changes)) in jobs.iter().zip(&measured) {
        let (name, paper) = (EPSILONS[*which].1, PAPER[*which].map(|values| Some(values[degree - DEGREES[0]])));
        row(&mut cost, *degree as u64, name, *ratio, paper[0]);
        row(&mut change, *degree as u64, name, *changes, paper[1]);
    }
    let (eager, lazy) = measured.split_at(columns.len());
    let pairs = || eager.iter().zip(lazy);
    // Skip degree 2, where a node's cost depends too much on which links the other nodes happened to keep.
    let some = || pairs().zip(&columns).filter(|(_, column)| DEGREES[**column] > 2);
    cost.claim(
        "with three or more links, lazy rewiring costs at most 20 % more",
        some().all(|((eager, lazy), _)| lazy.0 < 1.2 * eager.0),
    );
    change
        .claim("BR(0.1) rewires less than a third as many links", pairs().all(|(eager, lazy)| lazy.1 * 3.0 < eager.1));
    Ok(vec![cost, change])
}
