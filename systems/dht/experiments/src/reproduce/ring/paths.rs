//! Path length as a function of the number of nodes.

use super::{Run, Setting, lookups, mean, percentile, standard_error};
use rumormill_cli::reproduce::{Cell, Table, Unit, deviation};

/// The tolerated deviation from ½·log2 N hops, in percent. It is doubled for rings with fewer than `SMALL` nodes, where
/// a bias of 0.2 hops dominates the error.
const TOLERANCE: f64 = 5.0;
const SMALL: u32 = 256;

/// The number of runs for each ring size, and their total number of lookups.
const RUNS: u64 = 4;
const LOOKUPS: u32 = 16_384;

/// Returns several runs for each size from 2^6 to 2^14 nodes.
pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let powers = if quick { 6..=10 } else { 6..=14 };
    let of = |power: u32, run| {
        let peers = 1 << power;
        let each = (LOOKUPS / RUNS as u32).div_ceil(peers);
        Setting::new(peers, run).with("successors", 1).with("lookups", each).with("think", "100ms")
    };
    powers.flat_map(|power| (0..RUNS).map(move |run| of(power, run))).collect()
}

pub(super) fn table(measured: &[Run]) -> Table {
    let columns = [
        ("nodes", Unit::Plain),
        ("lookups", Unit::Plain),
        ("ours", Unit::Number),
        ("± error", Unit::Number),
        ("½·log2 N", Unit::Number),
        ("deviation", Unit::Deviation),
        ("1st percentile", Unit::Number),
        ("99th percentile", Unit::Number),
    ];
    let mut table = Table::new("Path length against the number of nodes", &columns);
    let (mut near, mut right, mut means) = (true, true, Vec::new());
    for runs in measured.chunk_by(|one, other| one.0.peers == other.0.peers) {
        let (peers, all) = (runs[0].0.peers, lookups(runs));
        let (length, expected) = (mean(&all, |lookup| lookup.hops as f64), f64::from(peers).log2() / 2.0);
        let mut hops: Vec<f64> = all.iter().map(|lookup| lookup.hops as f64).collect();
        let off = deviation(length, expected);
        near &= off.abs() <= if peers < SMALL { 2.0 * TOLERANCE } else { TOLERANCE };
        right &= all.iter().all(|lookup| lookup.is_right);
        means.push(length);
        table.row([
            Cell::from(u64::from(peers)),
            (all.len() as u64).into(),
            length.into(),
            standard_error(runs, |lookup| lookup.hops as f64).into(),
            expected.into(),
            off.into(),
            percentile(&mut hops, 0.01).into(),
            percentile(&mut hops, 0.99).into(),
        ]);
    }
    let steps = (means.len().max(2) - 1) as f64;
    let growth = means.last().zip(means.first()).map_or(0.0, |(last, first)| (last - first) / steps);
    table.claim(
        &format!(
            "within {TOLERANCE} % of ½·log2 N for at least {SMALL} nodes, and within {} % for fewer",
            2.0 * TOLERANCE
        ),
        near,
    );
    table.claim(
        &format!("each doubling adds half a hop, within {} %", 2.0 * TOLERANCE),
        deviation(growth, 0.5).abs() <= 2.0 * TOLERANCE,
    );
    table.claim("every lookup finds the key's successor", right);
    table
}
