//! The gain from announcing inflated link costs: Figure 5 of EGOIST.

use rumormill_overlay_protocol::overlay::game::Game;
use rumormill_overlay_protocol::overlay::wiring::Metric;

use super::networks;
use super::policies::PolicyKind;
use super::{Halt, Session, Table, compared, mean, row};

const CHEATERS: [usize; 5] = [1, 2, 4, 8, 16];

/// The published ratios of the cost without cheating to the cost with it, for the cheaters and for the other nodes.
const PAPER: [[f64; 5]; 2] = [[0.98, 0.99, 1.01, 1.03, 1.01], [0.98, 1.01, 0.99, 1.00, 1.00]];

/// The factor by which cheaters inflate their link costs.
const INFLATION: f64 = 2.0;

/// The largest relative change in a node's cost that counts as negligible.
const TOLERANCE: f64 = 0.15;

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let seeds = if session.quick { 2 } else { 8 };
    let jobs: Vec<(usize, u64)> = CHEATERS.iter().flat_map(|&many| (0..seeds).map(move |nth| (many, nth))).collect();
    let measured = session.each(jobs.clone(), "overlay", |(cheaters, nth)| {
        let seed = session.seed.wrapping_add(nth);
        let costs = |times: f64| {
            let mut game = Game::new(Metric::Delay, networks::planetlab(), &PolicyKind::Best.policy(), 2, seed);
            (0..cheaters).for_each(|node| game.exaggerate((node * 7 + nth as usize) % 50, times));
            game.settle(20);
            let is_one = |node: usize| (0..cheaters).any(|cheater| (cheater * 7 + nth as usize) % 50 == node);
            let all = game.costs();
            let of = |cheats: bool| mean((0..50).filter(|node| is_one(*node) == cheats).map(|node| all[node]));
            [of(true), of(false)]
        };
        let ([one, other], [cheating, others]) = (costs(1.0), costs(INFLATION));
        [one / cheating, other / others]
    })?;
    let mut table = compared(
        "Cheaters announce twice their link costs: cost without cheating relative to cost with it",
        "cheaters",
    );
    let mut holds = true;
    for (column, &many) in CHEATERS.iter().enumerate() {
        for (which, name) in ["cheaters", "others"].into_iter().enumerate() {
            let all = jobs.iter().zip(&measured).filter(|((cheaters, _), _)| *cheaters == many);
            let ratio = mean(all.map(|(_, ratios)| ratios[which]));
            row(&mut table, many as u64, name, ratio, Some(PAPER[which][column]));
            holds &= (ratio - 1.0).abs() < TOLERANCE;
        }
    }
    table.claim("cheating has little effect on cheaters and on other nodes", holds);
    Ok(vec![table])
}
