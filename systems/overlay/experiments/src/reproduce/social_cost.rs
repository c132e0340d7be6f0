//! The social cost of overlays on three networks, relative to best response: Table I of Smaragdakis et al., ToN 2011.

use rumormill_overlay_protocol::overlay::wiring::Metric;

use super::networks;
use super::policies::{BASELINES, PolicyKind, settled};
use super::{Halt, Session, Table, compared, mean, row, selected_columns};

/// The node degrees to test: n^0.1, n^0.2, n^0.4, n^0.6 and n^0.8 for n = 50 nodes, rounded up.
pub(super) const DEGREES: [usize; 5] = [2, 3, 5, 11, 23];

/// Each network's name, and the published costs of the baseline policies on it.
const PAPER: [(&str, [[f64; 5]; 3]); 3] = [
    ("BRITE", [[1.44, 1.52, 1.38, 1.28, 1.09], [3.61, 2.31, 1.50, 1.11, 1.03], [1.53, 1.84, 2.07, 1.46, 1.16]]),
    ("PlanetLab", [[2.23, 1.75, 1.37, 1.09, 1.04], [3.84, 2.74, 2.10, 1.41, 1.18], [1.48, 1.23, 1.13, 1.16, 1.06]]),
    ("AS level", [[2.04, 1.83, 1.58, 1.24, 1.12], [4.78, 2.86, 2.37, 1.10, 1.12], [1.90, 1.61, 1.39, 1.23, 1.16]]),
];

pub(super) fn tables(session: &Session<'_>) -> Result<Vec<Table>, Halt> {
    let (seeds, columns) = (if session.quick { 1 } else { 3 }, selected_columns(session, DEGREES.len()));
    let degrees: Vec<usize> = columns.iter().map(|&column| DEGREES[column]).collect();
    let policies = [PolicyKind::Best, BASELINES[0], BASELINES[1], BASELINES[2]];
    let mut jobs = Vec::new();
    for network in 0..PAPER.len() {
        for &degree in &degrees {
            jobs.extend(policies.iter().flat_map(|&kind| (0..seeds).map(move |nth| (network, degree, kind, nth))));
        }
    }
    let costs = session.each(jobs.clone(), "overlay", |(network, degree, kind, nth)| {
        let seed = session.seed.wrapping_add(nth);
        let truth = match network {
            0 => networks::brite(seed, 50),
            1 => networks::planetlab(),
            _ => networks::internet(seed),
        };
        mean(settled(Metric::Delay, &truth, kind, degree, seed).costs())
    })?;
    let cost = |network: usize, degree: usize, kind: PolicyKind| {
        let all = jobs.iter().zip(&costs);
        mean(all.filter(|(job, _)| (job.0, job.1, job.2) == (network, degree, kind)).map(|(_, cost)| *cost))
    };
    let mut tables = Vec::new();
    for (number, (network, paper)) in PAPER.iter().enumerate() {
        let mut table = compared(&format!("{network}: social cost relative to best response"), "links");
        let ratio =
            |degree: usize, kind: PolicyKind| cost(number, degree, kind) / cost(number, degree, PolicyKind::Best);
        for (&column, &degree) in columns.iter().zip(&degrees) {
            for (kind, paper) in BASELINES.into_iter().zip(paper) {
                row(&mut table, degree as u64, kind.name(), ratio(degree, kind), Some(paper[column]));
            }
        }
        let best = degrees.iter().all(|&degree| BASELINES.iter().all(|&kind| ratio(degree, kind) > 1.0));
        table.claim("best response has the lowest social cost", best);
        tables.push(table);
    }
    Ok(tables)
}
