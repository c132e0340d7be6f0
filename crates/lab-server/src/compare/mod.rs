//! Compares runs: their totals, their differing settings, and the first event at which they diverge.

mod settings;
mod totals;

use rumormill_core::explanation::Names;
use rumormill_trace::{Aligned, Logs, Meter, Run};
use serde::Serialize;

use crate::view::RunLine;
use crate::view::log::LogLine;

pub use settings::SettingDiff;
pub use totals::Total;

/// Maximum number of runs in one comparison.
pub const RUNS_MAX: usize = 8;

/// The result of comparing runs.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Compared {
    /// The runs; the first is the baseline.
    pub runs: Vec<RunLine>,
    /// The names of the baseline's hosts, by their numbers.
    pub hosts: Names,
    /// Each run's totals, and their ratios to the baseline's.
    pub totals: Vec<Total>,
    /// The first non-null entry of `differences`.
    pub difference: Option<Difference>,
    /// The first divergence of each non-baseline run from the baseline; `null` if there is none.
    pub differences: Vec<Option<Difference>>,
    /// For each non-baseline run, the number of its events that match the baseline's.
    pub same: Vec<u64>,
    /// For each non-baseline run, how its events were aligned with the baseline's.
    pub aligned: Vec<Aligned>,
    /// The settings that differ between the runs.
    pub parameters: Vec<SettingDiff>,
    /// Notes on what was not compared, and why.
    pub notes: Vec<String>,
}

/// The first event that differs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Difference {
    /// The ID of the run that diverges from the baseline.
    pub with: String,
    /// Number of matching events before the difference. With per-peer alignment, only the affected peer's events count.
    pub n: u64,
    /// The time of the baseline's event in seconds, or of the other run's event if the baseline has none.
    pub t: f64,
    /// The baseline's event; `null` if its trace has ended.
    pub left: Option<LogLine>,
    /// The other run's event; `null` if its trace has ended.
    pub right: Option<LogLine>,
    /// The last matching events before the difference, taken from the baseline.
    pub before: Vec<LogLine>,
    /// Number of matching events before the difference. With per-peer alignment, this is the sum over all peers.
    pub same: u64,
    /// How the events were aligned.
    pub aligned: Aligned,
}

/// Compares recorded runs. `meters` holds each run's metrics. This is slow, because it reads all events.
#[must_use]
pub fn compare(runs: &[(RunLine, Run)], meters: &mut [Meter]) -> Compared {
    let mut compared = Compared {
        runs: runs.iter().map(|(line, _)| line.clone()).collect(),
        hosts: runs.first().map(|(_, run)| Logs::host_names(run)).unwrap_or_default(),
        totals: totals::of(runs, meters),
        difference: None,
        differences: Vec::new(),
        same: Vec::new(),
        aligned: Vec::new(),
        parameters: settings::differing(runs),
        notes: Vec::new(),
    };
    let Some(((_, first), others)) = runs.split_first() else { return compared };
    for (line, other) in others {
        let comparison = rumormill_trace::compare(first, other);
        let (same, aligned) = (comparison.same, comparison.aligned);
        let difference = comparison.difference.map(|difference| Difference {
            with: line.id.clone(),
            n: difference.n,
            t: difference.left.as_ref().or(difference.right.as_ref()).map_or(0.0, |event| event.time.as_secs_f64()),
            left: difference.left.as_ref().map(LogLine::from),
            right: difference.right.as_ref().map(LogLine::from),
            before: difference.before.iter().map(LogLine::from).collect(),
            same,
            aligned,
        });
        compared.differences.push(difference);
        compared.same.push(same);
        compared.aligned.push(aligned);
        compared.notes.extend(comparison.notes.into_iter().map(|note| format!("{}: {note}", line.name)));
    }
    compared.difference = compared.differences.iter().flatten().next().cloned();
    compared
}
