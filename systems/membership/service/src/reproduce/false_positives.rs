//! False positives: healthy members that are declared dead because other members are slow.

use super::mean_and_error;
use super::setting::Setting;
use super::tally::Tally;
use rumormill_cli::reproduce::{Cell, Table, Unit};

/// The minimum factor by which Lifeguard must reduce false positives. The Lifeguard paper reports more than 50.
const REDUCTION_MIN: f64 = 10.0;

const PEERS: u32 = 32;

/// Each variant's name, and its flags for LHA-Probe, LHA-Suspicion and the buddy system.
const VARIANTS: [(&str, [bool; 3]); 5] = [
    ("SWIM", [false, false, false]),
    ("with LHA-Probe", [true, false, false]),
    ("with LHA-Suspicion", [false, true, false]),
    ("with buddy system", [false, false, true]),
    ("Lifeguard", [true, true, true]),
];

pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let (seeds, cycles) = if quick { (2, 4) } else { (16, 8) };
    let of = |[lha_probe, lha_suspicion, buddy]: [bool; 3], run| Setting {
        suspicion: true,
        lha_probe,
        lha_suspicion,
        buddy,
        cycles,
        ..Setting::new(PEERS, run)
    };
    VARIANTS.iter().flat_map(|(_, on)| (0..seeds).map(move |run| of(*on, run))).collect()
}

pub(super) fn table(measured: &[(Setting, Tally)]) -> Table {
    let mut table = Table::new(
        "False failure reports while 4 of 32 peers are slow (mean per run)",
        &[
            ("", Unit::Plain),
            ("seeds", Unit::Plain),
            ("about healthy peers", Unit::Number),
            ("± error", Unit::Number),
            ("relative to SWIM", Unit::Number),
            ("about slow peers", Unit::Number),
            ("messages /period", Unit::Number),
        ],
    );
    let rows: Vec<&[(Setting, Tally)]> = measured.chunks(measured.len() / VARIANTS.len()).collect();
    let about_healthy = |row: &[(Setting, Tally)]| {
        mean_and_error(&row.iter().map(|(_, tally)| tally.false_about_healthy as f64).collect::<Vec<_>>())
    };
    let swim = about_healthy(rows[0]).0;
    for ((name, _), row) in VARIANTS.iter().zip(&rows) {
        let (healthy, error) = about_healthy(row);
        let slow: Vec<f64> = row.iter().map(|(_, tally)| tally.false_about_slow as f64).collect();
        let loads: Vec<f64> = row.iter().map(|(_, tally)| tally.load(PEERS)).collect();
        table.row([
            Cell::from(*name),
            (row.len() as u64).into(),
            healthy.into(),
            error.into(),
            (healthy / swim.max(f64::MIN_POSITIVE)).into(),
            mean_and_error(&slow).0.into(),
            mean_and_error(&loads).0.into(),
        ]);
    }
    let lifeguard = rows.last().map_or(swim, |row| about_healthy(row).0);
    table.claim("slow members cause false positives in SWIM", swim >= 1.0);
    table.claim(
        &format!("Lifeguard has at least {REDUCTION_MIN} times fewer false positives about healthy peers"),
        lifeguard * REDUCTION_MIN <= swim,
    );
    table
}
