//! Response times of a lightly loaded store.

use std::time::Duration;

use super::setting::Setting;
use super::tally::Tally;
use rumormill_cli::reproduce::{Table, Unit, deviation};

/// Tolerated deviation from a single replica's response time, in percent.
const TOLERANCE_PERCENT: f64 = 5.0;

/// Returns one run per replica count, all with the same light load.
pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let span = Duration::from_secs(if quick { 30 } else { 240 });
    let of = |replicas| Setting { front_ends: 7, updates: 0.5, span, ..Setting::new(replicas) };
    [1, 3, 5, 7].map(of).into()
}

pub(super) fn table(measured: &[(Setting, Tally)]) -> Table {
    let mut table = Table::new(
        "Mean response time when idle",
        &[
            ("replicas", Unit::Plain),
            ("query", Unit::Seconds),
            ("relative to one", Unit::Deviation),
            ("causal update", Unit::Seconds),
            ("relative to one", Unit::Deviation),
        ],
    );
    let means = |tally: &Tally| [tally.query_latency.mean(), tally.update_latency.mean()];
    let alone = means(&measured[0].1);
    let mut equal = true;
    for (setting, tally) in measured {
        let [query, update] = means(tally);
        let off = [deviation(query, alone[0]), deviation(update, alone[1])];
        equal &= off.iter().all(|off| off.abs() <= TOLERANCE_PERCENT);
        table.row([u64::from(setting.replicas).into(), query.into(), off[0].into(), update.into(), off[1].into()]);
    }
    table.claim(&format!("within {TOLERANCE_PERCENT} % of a single replica's, for any number of replicas"), equal);
    table
}
