//! Overlay cost by wiring policy and degree, relative to best response: Figure 1 of EGOIST.

use rumormill_overlay_protocol::overlay::wiring::Metric;

use super::networks::{self, Costs};
use super::policies::{BASELINES, PolicyKind, settled};
use super::{Halt, Session, Table, compared, mean, row, selected_columns};

const DEGREES: [usize; 7] = [2, 3, 4, 5, 6, 7, 8];

/// One plot of the paper's figure: its metric, and the published values for [`BASELINES`] and the full mesh.
struct Figure {
    title: &'static str,
    metric: Metric,
    paper: [[f64; 7]; 3],
    mesh: Option<[f64; 7]>,
}

const FIGURES: [Figure; 4] = [
    Figure {
        title: "Delay, measured by ping",
        metric: Metric::Delay,
        paper: [
            [2.92, 2.72, 1.59, 1.58, 1.48, 1.43, 1.41],
            [3.95, 3.01, 2.65, 1.90, 1.80, 1.70, 1.60],
            [2.20, 1.89, 1.72, 1.73, 1.56, 1.56, 1.54],
        ],
        mesh: Some([0.76, 0.92, 0.97, 0.98, 0.99, 1.0, 1.0]),
    },
    Figure {
        title: "Delay, estimated from coordinates",
        metric: Metric::Delay,
        paper: [
            [2.36, 2.11, 1.74, 1.48, 1.38, 1.34, 1.32],
            [4.17, 2.09, 2.02, 1.70, 1.68, 1.64, 1.61],
            [2.04, 1.92, 1.75, 1.45, 1.34, 1.31, 1.25],
        ],
        mesh: None,
    },
    Figure {
        title: "Node load",
        metric: Metric::Load,
        paper: [
            [1.49, 1.25, 1.24, 1.17, 1.16, 1.13, 1.12],
            [3.48, 2.09, 1.86, 1.79, 1.64, 1.61, 1.59],
            [3.48, 3.54, 3.21, 2.94, 3.13, 3.03, 2.93],
        ],
        mesh: None,
    },
    Figure {
        title: "Available bandwidth (more is better)",
        metric: Metric::Bandwidth,
        paper: [
            [0.35, 0.38, 0.45, 0.51, 0.54, 0.56, 0.58],
            [0.37, 0.39, 0.46, 0.48, 0.46, 0.48, 0.50],
            [0.64, 0.76, 0.72, 0.80, 0.77, 0.80, 0.81],
        ],
        mesh: None,
    },
];

/// Returns the true and the measured link costs for the plot with index `figure`.
fn network(figure: usize, seed: u64) -> (Costs, Costs) {
    let delays = networks::planetlab();
    match figure {
        1 => (delays.clone(), networks::from_coordinates(&delays, seed)),
        2 => (networks::loads(delays.len(), seed), networks::loads(delays.len(), seed)),
        3 => (networks::bandwidths(&delays, seed), networks::bandwidths(&delays, seed)),
        _ => (delays.clone(), delays),
    }
}

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let (seeds, columns) = (if session.quick { 1 } else { 3 }, selected_columns(session, DEGREES.len()));
    let policies = [PolicyKind::Best, BASELINES[0], BASELINES[1], BASELINES[2], PolicyKind::Mesh];
    let mut jobs = Vec::new();
    for (figure, about) in FIGURES.iter().enumerate() {
        for degree in columns.iter().map(|&column| DEGREES[column]) {
            let kind = policies.into_iter().filter(|kind| *kind != PolicyKind::Mesh || about.mesh.is_some());
            jobs.extend(kind.flat_map(|kind| (0..seeds).map(move |nth| (figure, degree, kind, nth))));
        }
    }
    let costs = session.each(jobs.clone(), "overlay", |(figure, degree, kind, nth)| {
        let seed = session.seed.wrapping_add(nth);
        let (truth, measured) = network(figure, seed);
        let mut game = settled(FIGURES[figure].metric, &measured, kind, degree, seed);
        game.change(truth, measured);
        mean(game.costs())
    })?;
    let cost = |figure: usize, degree: usize, kind: PolicyKind| {
        let all = jobs.iter().zip(&costs);
        mean(all.filter(|(job, _)| (job.0, job.1, job.2) == (figure, degree, kind)).map(|(_, cost)| *cost))
    };
    Ok((0..FIGURES.len()).map(|figure| table(figure, &columns, &|degree, kind| cost(figure, degree, kind))).collect())
}

fn table(number: usize, columns: &[usize], cost: &dyn Fn(usize, PolicyKind) -> f64) -> Table {
    let figure = &FIGURES[number];
    let mut table = compared(&format!("{}: cost relative to best response", figure.title), "links");
    let ratio = |degree: usize, kind: PolicyKind| cost(degree, kind) / cost(degree, PolicyKind::Best);
    let degrees: Vec<usize> = columns.iter().map(|&column| DEGREES[column]).collect();
    for (&column, &degree) in columns.iter().zip(&degrees) {
        for (kind, paper) in BASELINES.into_iter().zip(&figure.paper) {
            row(&mut table, degree as u64, kind.name(), ratio(degree, kind), Some(paper[column]));
        }
        if let Some(mesh) = &figure.mesh {
            row(
                &mut table,
                degree as u64,
                PolicyKind::Mesh.name(),
                ratio(degree, PolicyKind::Mesh),
                Some(mesh[column]),
            );
        }
    }
    let is_worse = |ratio: f64| if figure.metric == Metric::Bandwidth { ratio < 1.0 } else { ratio > 1.0 };
    let best = degrees.iter().all(|&degree| BASELINES.iter().all(|&kind| is_worse(ratio(degree, kind))));
    table.claim("best response beats every other policy with the same number of links", best);
    if number == 0 {
        let few = degrees.iter().filter(|degree| **degree <= 5);
        let ordered = few.clone().all(|&degree| {
            let [random, regular, closest] = BASELINES.map(|kind| ratio(degree, kind));
            closest < random && random < regular
        });
        table.claim("with up to five links, k-Closest beats k-Random, which beats k-Regular", ordered);
        let mesh = degrees.iter().all(|&degree| ratio(degree, PolicyKind::Mesh) <= 1.0);
        table.claim("a full mesh is better still", mesh);
    }
    table
}
