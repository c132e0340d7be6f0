//! Lookups with malicious or failed nodes, over one path and over several disjoint paths.

use super::{Run, Setting, failure_rate, lookups, mean};
use rumormill_cli::reproduce::{Cell, Table, Unit};

/// The numbers of disjoint paths.
const PATHS: [u64; 4] = [1, 2, 4, 8];

/// The fractions of faulty nodes.
const SHARES: [f64; 4] = [0.1, 0.2, 0.3, 0.5];

/// Returns one run per fault fraction and path count. `fault` names the parameter that sets that fraction.
pub(super) fn runs(overlay: &'static str, fault: &'static str, quick: bool) -> Vec<Setting> {
    let (peers, lookups) = if quick { (256, 1) } else { (1_024, 1) };
    let of = |share: f64, paths| {
        Setting::new(peers, 0)
            .with("overlay", overlay)
            .with("paths", paths)
            .with(fault, share)
            .with("load_after", "3s")
            .with("lookups", lookups)
    };
    SHARES.iter().flat_map(|&share| PATHS.map(|paths| of(share, paths))).collect()
}

/// Tabulates success rates. `least` is the minimum acceptable rate with eight paths and 20 % faulty nodes.
pub(super) fn table(fault: &str, least: f64, measured: &[Run]) -> Table {
    let (title, named) = match fault {
        "liars" => ("Correct lookups among colluding liars, by number of disjoint paths", "liars"),
        _ => ("Correct lookups after simultaneous failures, by number of disjoint paths", "failed"),
    };
    let mut columns = vec![(named, Unit::Number)];
    let names = PATHS.map(|paths| if paths == 1 { "one path".into() } else { format!("{paths} paths") });
    columns.extend(names.iter().map(|name| (name.as_str(), Unit::Number)));
    columns.push(("messages, one path", Unit::Number));
    columns.push(("messages, 8 paths", Unit::Number));
    let mut table = Table::new(title, &columns);
    let (mut eight, mut helps) = (0.0, true);
    for (runs, share) in measured.chunks(PATHS.len()).zip(SHARES) {
        let fractions: Vec<f64> = runs.iter().map(|run| 1.0 - failure_rate(std::slice::from_ref(run))).collect();
        let messages = |run: &Run| run.1.sent as f64 / run.1.over().max(1) as f64;
        helps &= fractions.last() >= fractions.first();
        if share == 0.2 {
            eight = fractions.last().copied().unwrap_or_default();
        }
        let cells = std::iter::once(share).chain(fractions.iter().copied());
        let costs = runs.first().into_iter().chain(runs.last()).map(messages);
        table.row(cells.chain(costs).map(Cell::from));
    }
    let timeouts = mean(&lookups(measured), |lookup| lookup.timeouts as f64);
    let share = least * 100.0;
    if fault == "liars" {
        table.claim(
            &format!("with 20 % liars, eight paths find the correct node in {share} % of lookups (remembered)"),
            eight >= least,
        );
        table.claim("eight paths are never worse than one", helps);
    } else {
        table.claim(
            &format!("with 20 % failed, eight paths find the correct node in {share} % of lookups"),
            eight >= least,
        );
        table.claim("lookups encountered dead nodes", timeouts > 0.0);
    }
    table
}
