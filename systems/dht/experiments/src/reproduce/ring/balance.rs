//! Load balance: the distribution of keys over nodes, with and without virtual nodes.

use super::{Run, Setting, percentile};
use rumormill_cli::reproduce::{Cell, Table, Unit};

/// The virtual node counts to test. Where known, each comes with the published ratio of the 99th percentile to the mean
/// of keys per peer (Stoica et al., SIGCOMM 2001), and the source of that figure.
const PAPER: [(u64, Option<(f64, &str)>); 5] =
    [(1, Some((4.6, "Figure 8"))), (2, None), (5, None), (10, None), (20, Some((1.6, "remembered")))];

/// The tolerated deviation from the paper's value.
const TOLERANCE: f64 = 0.3;

pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let peers = if quick { 2_000 } else { 10_000 };
    let of = |virtual_nodes| Setting::new(peers, 0).with("virtual_nodes", virtual_nodes).with("lookups", 0).lasting(1);
    PAPER.iter().map(|&(virtual_nodes, _)| of(virtual_nodes)).collect()
}

pub(super) fn table(measured: &[Run]) -> Table {
    let columns = [
        ("virtual nodes", Unit::Plain),
        ("nodes", Unit::Plain),
        ("1st percentile", Unit::Number),
        ("99th percentile", Unit::Number),
        ("paper", Unit::Number),
        ("source", Unit::Plain),
        ("maximum", Unit::Number),
    ];
    let mut table = Table::new("Keys per node, relative to the mean", &columns);
    let (mut near, mut tops) = (true, Vec::new());
    for ((setting, tally), (virtual_nodes, paper)) in measured.iter().zip(PAPER) {
        let mean = 1e9 / f64::from(setting.peers);
        let mut shares: Vec<f64> = tally.shares.values().map(|&share| share as f64 / mean).collect();
        let top = percentile(&mut shares, 0.99);
        near &= paper.is_none_or(|(paper, _)| (top - paper).abs() <= TOLERANCE);
        tops.push(top);
        table.row([
            Cell::from(virtual_nodes),
            (shares.len() as u64).into(),
            percentile(&mut shares, 0.01).into(),
            top.into(),
            paper.map_or(Cell::Nothing, |(value, _)| value.into()),
            paper.map_or(Cell::Nothing, |(_, source)| source.into()),
            percentile(&mut shares, 1.0).into(),
        ]);
    }
    table.claim(&format!("the 99th percentile is within {TOLERANCE} of the paper's"), near);
    table.claim("more virtual nodes balance the load better", tops.is_sorted_by(|one, other| one > other));
    table
}
