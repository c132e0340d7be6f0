//! Lookups after many simultaneous node failures.

use super::{Run, Setting, failure_rate, lookups, mean, percentile, standard_error};
use rumormill_cli::reproduce::{Cell, Table, Unit, deviation};

/// Table II of Stoica et al., ToN 2003, from memory: the fraction of failed nodes, the mean path length and the mean
/// number of timeouts. No lookup failed in the paper.
const PAPER: [(f64, f64, f64); 6] =
    [(0.0, 3.84, 0.0), (0.1, 4.03, 0.60), (0.2, 4.22, 1.17), (0.3, 4.44, 2.02), (0.4, 4.69, 3.23), (0.5, 5.09, 5.10)];

/// The tolerated deviation from the paper's mean path length, in percent.
const TOLERANCE: f64 = 5.0;

/// Returns one run per failure fraction and random seed.
pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let seeds = if quick { 2 } else { 10 };
    let of =
        |fail: f64, run| Setting::new(1_000, run).with("successors", 20).with("fail", fail).with("load_after", "3s");
    PAPER.iter().flat_map(|&(fail, ..)| (0..seeds).map(move |run| of(fail, run))).collect()
}

pub(super) fn table(measured: &[Run]) -> Table {
    let columns = [
        ("failed", Unit::Number),
        ("lookups", Unit::Plain),
        ("path", Unit::Number),
        ("± error", Unit::Number),
        ("paper's path (remembered)", Unit::Number),
        ("deviation", Unit::Deviation),
        ("timeouts", Unit::Number),
        ("99th percentile", Unit::Number),
        ("paper's timeouts (remembered)", Unit::Number),
        ("failed lookups", Unit::Plain),
    ];
    let mut table = Table::new("Lookups after simultaneous failures: 1,000 nodes, 20 successors", &columns);
    let (mut near, mut found, mut waits) = (true, true, Vec::new());
    for (runs, (fail, path, timeouts)) in measured.chunks(measured.len() / PAPER.len()).zip(PAPER) {
        let all = lookups(runs);
        let (ours, wait) = (mean(&all, |lookup| lookup.hops as f64), mean(&all, |lookup| lookup.timeouts as f64));
        let mut each: Vec<f64> = all.iter().map(|lookup| lookup.timeouts as f64).collect();
        let over: u64 = runs.iter().map(|(_, tally)| tally.over()).sum();
        let off = deviation(ours, path);
        near &= off.abs() <= TOLERANCE;
        found &= failure_rate(runs) == 0.0;
        waits.push(wait);
        table.row([
            Cell::from(fail),
            over.into(),
            ours.into(),
            standard_error(runs, |lookup| lookup.hops as f64).into(),
            path.into(),
            off.into(),
            wait.into(),
            percentile(&mut each, 0.99).into(),
            timeouts.into(),
            (over - all.iter().filter(|lookup| lookup.is_right).count() as u64).into(),
        ]);
    }
    table.claim(&format!("the mean path is within {TOLERANCE} % of the paper's"), near);
    table.claim("timeouts grow with the number of failed nodes", waits.is_sorted());
    table.claim("no lookup fails, even when half of all nodes do", found);
    table
}
