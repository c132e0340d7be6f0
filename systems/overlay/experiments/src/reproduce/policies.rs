//! The wiring policies under comparison, and a helper that plays a game to convergence.

use std::sync::Arc;

use rumormill_overlay_protocol::overlay::game::Game;
use rumormill_overlay_protocol::overlay::wiring::{BestResponse, Closest, FullMesh, Metric, Policy, Random, Regular};

/// Maximum number of rounds of the wiring game, which does not always converge.
const ROUNDS: usize = 20;

/// A policy from the papers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PolicyKind {
    Best,
    Random,
    Regular,
    Closest,
    Mesh,
}

/// The baseline policies, in the order in which the papers' tables list them.
pub(super) const BASELINES: [PolicyKind; 3] = [PolicyKind::Random, PolicyKind::Regular, PolicyKind::Closest];

impl PolicyKind {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Best => "best response",
            Self::Random => "k-Random",
            Self::Regular => "k-Regular",
            Self::Closest => "k-Closest",
            Self::Mesh => "full mesh",
        }
    }

    pub(super) fn policy(self) -> Arc<dyn Policy> {
        match self {
            Self::Best => Arc::new(BestResponse::default()),
            Self::Random => Arc::new(Random),
            Self::Regular => Arc::new(Regular),
            Self::Closest => Arc::new(Closest),
            Self::Mesh => Arc::new(FullMesh),
        }
    }
}

/// Runs the wiring game until it converges or reaches the round limit.
pub(super) fn settled(metric: Metric, truth: &[Vec<f64>], kind: PolicyKind, degree: usize, seed: u64) -> Game {
    let mut game = Game::new(metric, truth.to_vec(), &kind.policy(), degree, seed);
    game.settle(ROUNDS);
    game
}
