//! Parameter sweeps: runs several seeds for each value of one parameter and aggregates every metric.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use rumormill_core::Outcome;
use serde::Serialize;

use super::gauges::Gauges;
use super::trial::Trial;
use super::{Mode, Resolved, RunRequest, Workbench};
use rumormill_experiment::{Problem, Problems};

/// The maximum number of runs in a sweep: parameter values times seeds.
pub const RUNS_MAX: u64 = 20_000;

/// Gauges are not collected if any run has more peers than this, because they would slow the sweep severalfold.
const MEASURED_PEERS_MAX: u32 = 2_000;

/// The units that a metric can have.
pub(crate) const UNITS: [&str; 6] = ["", "s", "events", "messages", "bytes", "share"];

/// A request for a parameter sweep.
#[derive(Clone, Debug)]
pub struct Sweep {
    /// The base request: the experiment, the other parameter values and the mode.
    pub run_request: RunRequest,
    /// The parameter to vary.
    pub parameter: String,
    /// The values to try.
    pub points: Vec<serde_json::Value>,
    /// The seeds to run for each value.
    pub seeds: RangeInclusive<u64>,
}

/// The results of a sweep, which may be partial.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Swept {
    /// The experiment's name.
    pub experiment: String,
    /// The execution mode.
    #[serde(rename = "as")]
    pub mode: Mode,
    /// The varied parameter.
    pub parameter: String,
    /// First and last seed.
    pub seeds: [u64; 2],
    /// The results for each value, in the requested order.
    pub points: Vec<Point>,
    /// The names of all metrics.
    pub measures: Vec<String>,
    /// Whether the sweep was cancelled before all runs finished.
    pub cancelled: bool,
}

/// The results for one value of the parameter.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Point {
    /// The parameter's value.
    pub value: serde_json::Value,
    /// The number of runs requested.
    pub runs: u64,
    /// The number of runs finished.
    pub done: u64,
    /// The number of runs with each outcome.
    pub outcomes: BTreeMap<&'static str, u64>,
    /// The seeds of the runs that did not complete, in ascending order.
    pub failing: Vec<u64>,
    /// The [error](RunOfSweep::error) of the first run that has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<RunError>,
    /// The metrics by name.
    pub measures: BTreeMap<String, Measure>,
}

/// Why a run of a sweep has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RunError {
    /// The run's seed.
    pub seed: u64,
    /// Its error.
    pub text: String,
}

/// The statistics of one metric across all seeds, for one value of the swept parameter.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Measure {
    /// The unit: `s`, `messages`, `bytes`, `events`, `share` (0 to 1), or empty for a protocol's own gauges.
    pub unit: &'static str,
    /// The arithmetic mean.
    pub mean: f64,
    /// The sample standard deviation; 0 for a single value.
    pub sd: f64,
    /// The minimum.
    pub min: f64,
    /// The median.
    pub p50: f64,
    /// The maximum.
    pub max: f64,
    /// The values in seed order, omitting runs that lack the metric.
    pub values: Vec<f64>,
}

/// One run of a sweep.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct RunOfSweep {
    /// The index of this run's value in the list of swept parameter values.
    pub point: usize,
    /// Its seed.
    pub seed: u64,
    /// Its outcome.
    pub outcome: Outcome,
    /// Why it has failed: the text of its first violation, or of its panic or error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The run's metrics, as (name, unit, value).
    pub measures: Vec<(String, &'static str, f64)>,
}

impl Workbench {
    /// Validates a sweep, and returns one resolved run request for each value of the swept parameter.
    ///
    /// # Errors
    /// When a parameter value is invalid. Only the errors for the first such value are returned.
    pub fn check_sweep(&self, sweep: &Sweep) -> Result<Vec<Resolved>, Problems> {
        if sweep.points.is_empty() || sweep.seeds.is_empty() {
            let field = if sweep.points.is_empty() { "points" } else { "seeds" };
            return Err(Problem::field(field, "there is nothing to run").into());
        }
        let seeds = (sweep.seeds.end() - sweep.seeds.start()).saturating_add(1);
        let runs = seeds.saturating_mul(sweep.points.len() as u64);
        if runs > RUNS_MAX {
            let message =
                format!("{} points with {seeds} seeds each exceed the limit of {RUNS_MAX} runs", sweep.points.len());
            return Err(Problem::field("seeds", message).next("use fewer points or seeds").into());
        }
        sweep.points.iter().map(|value| self.resolve_point(sweep, value)).collect()
    }

    /// Resolves a sweep's request for one value of its parameter. The errors name that value.
    fn resolve_point(&self, sweep: &Sweep, value: &serde_json::Value) -> Result<Resolved, Problems> {
        let mut run_request = RunRequest { threads: 1, record: None, ..sweep.run_request.clone() };
        run_request.values.insert(sweep.parameter.clone(), value.clone());
        let mut problems = match self.resolve(run_request.clone()) {
            Ok(resolved) => return Ok(resolved),
            Err(problems) => problems,
        };
        // An unknown parameter is an error for every swept value, so do not attribute it to this one.
        if !self.sets_unknown_parameter(&run_request) {
            for problem in &mut problems.0 {
                problem.message = format!("at {} = {}: {}", sweep.parameter, shown(value), problem.message);
            }
        }
        Err(problems)
    }

    fn sets_unknown_parameter(&self, run_request: &RunRequest) -> bool {
        let Ok(experiment) = self.gallery.find(&run_request.experiment) else { return false };
        run_request.values.keys().any(|name| experiment.parameter(name).is_none())
    }

    /// Runs a sweep: simulations on `threads` threads, real processes one run at a time. `progress` is called after
    /// each run, from any thread. The result is sorted by point and seed.
    ///
    /// # Errors
    /// When a parameter value is invalid. Only the errors for the first such value are returned.
    pub fn sweep(
        &self,
        sweep: &Sweep,
        threads: u32,
        progress: impl Fn(&RunOfSweep) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Vec<RunOfSweep>, Problems> {
        self.sweep_strided(sweep, (0, 1), threads, &progress, cancel)
    }

    /// Executes every `step`th run of a sweep, starting at index `first`.
    pub(crate) fn sweep_strided(
        &self,
        sweep: &Sweep,
        (first, step): (usize, usize),
        threads: u32,
        progress: &(dyn Fn(&RunOfSweep) + Sync),
        cancel: &AtomicBool,
    ) -> Result<Vec<RunOfSweep>, Problems> {
        let points = self.check_sweep(sweep)?;
        let seeds: Vec<u64> = sweep.seeds.clone().collect();
        let next = AtomicUsize::new(first);
        let runs = Mutex::new(Vec::new());
        // Collect gauges for all points or for none, so that their wall-clock times are comparable.
        let is_measured = points.iter().all(|resolved| resolved.setup.peers <= MEASURED_PEERS_MAX);
        let work = || {
            while !cancel.load(Ordering::Relaxed) {
                let place = next.fetch_add(step, Ordering::Relaxed);
                let point = place / seeds.len();
                let seed = seeds[place % seeds.len()];
                let Some(resolved) = points.get(point) else { return };
                let gauges = if is_measured { Some(Gauges::default()) } else { None };
                let trial = self.measured_trial(resolved, &resolved.setup, seed, cancel, gauges);
                let trial = match trial {
                    Some(trial) => trial,
                    None if cancel.load(Ordering::Relaxed) => return,
                    None => Trial::failed("the run could not start".into()),
                };
                let measures = measures(resolved, &trial);
                let run = RunOfSweep { point, seed, outcome: trial.outcome, error: trial.error, measures };
                progress(&run);
                runs.lock().unwrap_or_else(PoisonError::into_inner).push(run);
            }
        };
        let threads = if sweep.run_request.mode == Mode::Sim { threads.max(1) } else { 1 };
        std::thread::scope(|scope| {
            for _ in 1..threads {
                scope.spawn(work);
            }
            work();
        });
        let mut runs = runs.into_inner().unwrap_or_else(PoisonError::into_inner);
        runs.sort_by_key(|run: &RunOfSweep| (run.point, run.seed));
        Ok(runs)
    }
}

impl Sweep {
    /// Aggregates the runs, which may be in any order.
    #[must_use]
    pub fn summary(&self, runs: &[RunOfSweep], cancelled: bool) -> Swept {
        let seeds = [*self.seeds.start(), *self.seeds.end()];
        let runs_per_point = self.seeds.end().saturating_sub(*self.seeds.start()).saturating_add(1);
        let mut points = Vec::new();
        for (index, value) in self.points.iter().enumerate() {
            let mut runs_of_point: Vec<&RunOfSweep> = runs.iter().filter(|run| run.point == index).collect();
            runs_of_point.sort_by_key(|run| run.seed);
            points.push(Point::of(value, runs_per_point, &runs_of_point));
        }
        let mut measures: Vec<String> = points.iter().flat_map(|point| point.measures.keys().cloned()).collect();
        measures.sort_unstable();
        measures.dedup();
        Swept {
            experiment: self.run_request.experiment.clone(),
            mode: self.run_request.mode,
            parameter: self.parameter.clone(),
            seeds,
            points,
            measures,
            cancelled,
        }
    }

    /// Formats one CSV row per run: parameter value, seed, outcome and metrics. Missing metrics are left empty.
    #[must_use]
    pub fn csv(&self, runs: &[RunOfSweep]) -> String {
        let mut names: Vec<&str> =
            runs.iter().flat_map(|run| run.measures.iter().map(|(name, ..)| name.as_str())).collect();
        names.sort_unstable();
        names.dedup();

        let head = [&[self.parameter.as_str(), "seed", "outcome"], &names[..]].concat();
        let mut csv = head.into_iter().map(csv_field).collect::<Vec<_>>().join(",") + "\n";
        let mut runs: Vec<&RunOfSweep> = runs.iter().collect();
        runs.sort_by_key(|run| (run.point, run.seed));
        for run in runs {
            let value = self.points.get(run.point).map(shown).unwrap_or_default();
            let mut cells = vec![csv_field(&value), run.seed.to_string(), run.outcome.to_string()];
            for name in &names {
                match run.measures.iter().find(|(known, ..)| known == name) {
                    Some((_, _, value)) => cells.push(value.to_string()),
                    None => cells.push(String::new()),
                }
            }
            csv += &(cells.join(",") + "\n");
        }
        csv
    }
}

impl Point {
    fn of(value: &serde_json::Value, requested: u64, runs: &[&RunOfSweep]) -> Self {
        let mut outcomes = BTreeMap::new();
        let mut values: BTreeMap<String, (&'static str, Vec<f64>)> = BTreeMap::new();
        let mut error = None;
        for run in runs {
            if error.is_none()
                && let Some(text) = &run.error
            {
                error = Some(RunError { seed: run.seed, text: text.clone() });
            }
            *outcomes.entry(run.outcome.name()).or_default() += 1;
            for (name, unit, value) in &run.measures {
                values.entry(name.clone()).or_insert_with(|| (unit, Vec::new())).1.push(*value);
            }
        }
        Self {
            value: value.clone(),
            runs: requested,
            done: runs.len() as u64,
            outcomes,
            failing: runs.iter().filter(|run| run.outcome != Outcome::Completed).map(|run| run.seed).collect(),
            error,
            measures: values.into_iter().map(|(name, (unit, values))| (name, Measure::of(unit, values))).collect(),
        }
    }
}

impl Measure {
    /// Computes the statistics of `values`, which must not be empty.
    fn of(unit: &'static str, values: Vec<f64>) -> Self {
        let count = values.len() as f64;
        let mean = values.iter().sum::<f64>() / count;
        let squares: f64 = values.iter().map(|value| (value - mean) * (value - mean)).sum();
        let sd = if values.len() > 1 { (squares / (count - 1.0)).sqrt() } else { 0.0 };
        let mut sorted = values.clone();
        sorted.sort_by(f64::total_cmp);
        let middle = sorted.len() / 2;
        let p50 =
            if sorted.len() % 2 == 1 { sorted[middle] } else { f64::midpoint(sorted[middle - 1], sorted[middle]) };
        Self { unit, mean, sd, min: sorted[0], p50, max: sorted[sorted.len() - 1], values }
    }
}

/// Returns the metrics of a run. Only a completed run has a completion time.
fn measures(resolved: &Resolved, trial: &Trial) -> Vec<(String, &'static str, f64)> {
    let Trial { messages, .. } = trial;
    let peers = f64::from(resolved.setup.peers);
    let mut measures = vec![
        ("wall_seconds".to_string(), "s", trial.wall_seconds),
        ("events".to_string(), "events", trial.events as f64),
        ("messages_sent".to_string(), "messages", messages.sent as f64),
        ("messages_delivered".to_string(), "messages", messages.delivered as f64),
        ("messages_dropped".to_string(), "messages", messages.dropped as f64),
        ("messages_per_peer".to_string(), "messages", messages.sent as f64 / peers),
        ("bytes".to_string(), "bytes", messages.bytes as f64),
        ("bytes_per_peer".to_string(), "bytes", messages.bytes as f64 / peers),
    ];
    if trial.outcome == Outcome::Completed {
        measures.push(("virtual_seconds".to_string(), "s", trial.virtual_seconds));
    }
    for (name, target) in &trial.targets {
        // Divide by all peers: a peer that never reported the target has not met it.
        measures.push((format!("met_{name}"), "share", target.met as f64 / peers));
    }
    measures.extend(trial.gauges.iter().map(|(name, mean)| (name.clone(), "", *mean)));
    measures
}

/// Formats a parameter value as a user would type it.
fn shown(value: &serde_json::Value) -> String {
    match value {
        serde_json::Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn csv_field(text: &str) -> String {
    rumormill_core::escape::csv(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn summary_statistics_match_known_values() {
        let measure = Measure::of("s", vec![2.0, 4.0, 4.0, 4.0, 5.0, 5.0, 7.0, 9.0]);
        assert_eq!((measure.mean, measure.min, measure.p50, measure.max), (5.0, 2.0, 4.5, 9.0));
        assert!((measure.sd - (32.0_f64 / 7.0).sqrt()).abs() < 1e-12, "{measure:?}");
        let single = Measure::of("s", vec![3.0]);
        assert_eq!((single.mean, single.sd, single.p50), (3.0, 0.0, 3.0));
    }

    #[test]
    fn csv_output_escapes_parameter_values() {
        let sweep = Sweep {
            run_request: RunRequest::new("flood"),
            parameter: "messages".into(),
            points: vec![json!("1 if peerid == 1 else 0"), json!("max(1, \"2\")")],
            seeds: 1..=2,
        };
        let run = |point, seed, outcome| RunOfSweep {
            point,
            seed,
            outcome,
            error: None,
            measures: vec![("x".into(), "s", 1.5)],
        };
        let runs = [run(1, 2, Outcome::Completed), run(0, 1, Outcome::TimeLimit)];
        let csv = "messages,seed,outcome,x\n1 if peerid == 1 else 0,1,time-limit,1.5\n\"max(1, \"\"2\"\")\",2,completed,1.5\n";
        assert_eq!(sweep.csv(&runs), csv);
        let swept = sweep.summary(&runs, false);
        assert_eq!((swept.points[0].failing.as_slice(), swept.points[0].done, swept.points[0].runs), (&[1][..], 1, 2));
        assert_eq!(swept.measures, ["x"]);
    }
}
