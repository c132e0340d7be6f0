//! The effect of recursive lookups and proximity neighbor selection on latency.

use super::{Run, Setting, lookups, mean, standard_error};
use rumormill_cli::reproduce::{Cell, Table, Unit};

/// The name, lookup style and number of proximity candidates of each variant.
const VARIANTS: [(&str, &str, u64); 4] = [
    ("iterative", "iterative", 0),
    ("the same, with proximity", "iterative", 16),
    ("recursive", "recursive", 0),
    ("the same, with proximity", "recursive", 16),
];

pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let (peers, seeds) = if quick { (256, 2) } else { (1_024, 3) };
    let of = |(_, routing, proximity): (&str, &'static str, u64), run| {
        Setting::new(peers, run)
            .with("sites", true)
            .with("routing", routing)
            .with("proximity", proximity)
            .with("successors", 16)
            .with("stabilize_every", "2s")
            .with("load_after", "45s")
            .with("lookups", 5)
            .with("think", "1s")
    };
    VARIANTS.iter().flat_map(|&variant| (0..seeds).map(move |run| of(variant, run))).collect()
}

pub(super) fn table(measured: &[Run]) -> Table {
    let columns = [
        ("", Unit::Plain),
        ("lookups", Unit::Plain),
        ("hops", Unit::Number),
        ("milliseconds", Unit::Number),
        ("± error", Unit::Number),
        ("relative to the first", Unit::Number),
    ];
    let mut table = Table::new("Lookup latency on a network of 16 sites", &columns);
    let rows: Vec<_> = measured.chunks(measured.len() / VARIANTS.len()).collect();
    let times: Vec<f64> = rows.iter().map(|runs| mean(&lookups(runs), |lookup| lookup.took)).collect();
    for ((runs, time), (name, ..)) in rows.iter().zip(&times).zip(VARIANTS) {
        let all = lookups(runs);
        table.row([
            Cell::from(name),
            (all.len() as u64).into(),
            mean(&all, |lookup| lookup.hops as f64).into(),
            (*time).into(),
            standard_error(runs, |lookup| lookup.took).into(),
            (time / times[0]).into(),
        ]);
    }
    table
        .claim("proximity neighbor selection makes recursive lookups at least 20 % faster", times[3] <= 0.8 * times[2]);
    table.claim("recursive lookups are faster than iterative ones", times[2] < times[0] && times[3] < times[1]);
    table
}
