//! The cost of a newcomer that samples only some of the nodes: Figure 3.7 of Smaragdakis's dissertation.

use std::sync::Arc;

use rumormill_overlay_protocol::overlay::game::Game;
use rumormill_overlay_protocol::overlay::wiring::{BestResponse, Metric, Policy, Sample};

use super::networks;
use super::policies::PolicyKind;
use super::{Halt, Session, Table, compared, mean, row};

const NODES: usize = 295;
const DEGREE: usize = 3;

const SAMPLE_SIZES: [usize; 4] = [6, 10, 15, 20];

/// The published newcomer costs with random and with topology-biased sampling, for each policy of the existing nodes.
const PAPER: [(PolicyKind, [[f64; 4]; 2]); 2] = [
    (PolicyKind::Random, [[1.29, 1.23, 1.19, 1.16], [1.20, 1.14, 1.10, 1.07]]),
    (PolicyKind::Closest, [[1.30, 1.23, 1.20, 1.15], [1.18, 1.15, 1.11, 1.07]]),
];

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let newcomers = if session.quick { 6 } else { 40 };
    let truth = networks::brite(session.seed, NODES);
    let jobs: Vec<(usize, usize)> =
        (0..PAPER.len()).flat_map(|graph| (0..newcomers).map(move |nth| (graph, nth * 7))).collect();
    let measured = session.each(jobs.clone(), "newcomer", |(graph, newcomer)| {
        let mut game = Game::new(Metric::Delay, truth.clone(), &PAPER[graph].0.policy(), DEGREE, session.seed);
        game.turn(newcomer, false);
        game.round();
        game.turn(newcomer, true);
        let cost = |sample: Sample| {
            let mut game = game.clone();
            let policy: Arc<dyn Policy> = Arc::new(BestResponse { sample, ..BestResponse::default() });
            game.follow(newcomer, &policy);
            game.choose(newcomer);
            game.costs()[newcomer]
        };
        let all = cost(Sample::All);
        SAMPLE_SIZES.map(|kept| {
            [Sample::Random(kept), Sample::Biased { drawn: 3 * kept, kept, radius: 2 }].map(|sample| cost(sample) / all)
        })
    })?;
    let mut tables = Vec::new();
    for (graph, (kind, paper)) in PAPER.iter().enumerate() {
        let title = format!("Sampling among {NODES} nodes of {}: cost relative to no sampling", kind.name());
        let mut table = compared(&title, "sample size");
        let of = |column: usize, how: usize| {
            let all = jobs.iter().zip(&measured).filter(|((of, _), _)| *of == graph);
            mean(all.map(|(_, ratios)| ratios[column][how]))
        };
        for (column, &kept) in SAMPLE_SIZES.iter().enumerate() {
            for (how, name) in ["random sample", "topology-biased sample"].into_iter().enumerate() {
                row(&mut table, kept as u64, name, of(column, how), Some(paper[how][column]));
            }
        }
        table.claim("a larger sample lowers a newcomer's cost", of(3, 0) < of(0, 0));
        tables.push(table);
    }
    Ok(tables)
}
