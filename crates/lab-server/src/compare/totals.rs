//! The totals of compared runs.

use std::collections::BTreeSet;

use rumormill_trace::{Meter, Metrics, Run, RunFile, Series};
use serde::Serialize;

use crate::view::RunLine;

/// One metric, totalled for each compared run.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Total {
    /// The metric's name.
    pub name: String,
    /// The metric's unit; empty for a plain number.
    pub unit: &'static str,
    /// Each run's value; `null` where it has none.
    pub values: Vec<Option<f64>>,
    /// Each run's value divided by the baseline's; `null` if either is missing, or if a nonzero value is divided by 0.
    pub ratios: Vec<Option<f64>>,
}

type Figure<'a> = dyn Fn(&RunFile, &Metrics) -> Option<f64> + 'a;

pub(super) fn of(runs: &[(RunLine, Run)], meters: &mut [Meter]) -> Vec<Total> {
    let metrics: Vec<Metrics> = meters.iter_mut().map(|meter| meter.metrics(1, None)).collect();
    let total = |name: &str, unit, figure: &Figure<'_>| {
        let values: Vec<Option<f64>> =
            runs.iter().zip(&metrics).map(|((_, run), metrics)| figure(run.file(), metrics)).collect();
        let ratios = ratios(&values);
        Total { name: name.into(), unit, values, ratios }
    };
    let mut totals = vec![
        total("peers", "peers", &|file, _| Some(file.peers.into())),
        total("run time", "s", &|file, metrics| {
            Some(if file.outcome.is_some() { file.virtual_seconds } else { metrics.to })
        }),
        total("wall time", "s", &|file, _| Some(file.wall_seconds)),
        total("peers done", "peers", &|_, metrics| last(metrics, "done")),
        total("events handled", "events", &|file, _| Some(file.events as f64)),
        total("messages sent", "messages", &|_, metrics| counter_total(metrics, "sent")),
        total("messages delivered", "messages", &|file, metrics| {
            counter_total(metrics, "delivered").filter(|_| !file.reports_only_sends())
        }),
        total("messages lost", "messages", &|file, metrics| {
            counter_total(metrics, "lost").filter(|_| !file.reports_only_sends())
        }),
        total("bytes sent", "B", &|file, metrics| {
            counter_total(metrics, "sent_bytes").filter(|&bytes| bytes > 0.0 || !file.reports_only_sends())
        }),
        total("messages sent per peer", "messages", &|file, metrics| {
            Some(counter_total(metrics, "sent")? / f64::from(file.peers.max(1)))
        }),
        total("latency, median", "s", &|_, metrics| Some(metrics.histograms.first()?.p50)),
        total("latency, 99 %", "s", &|_, metrics| Some(metrics.histograms.first()?.p99)),
        total("peak memory", "B", &|file, _| file.peak_memory_bytes.map(|bytes| bytes as f64)),
        total("events not recorded", "events", &|file, _| Some(file.trace_dropped as f64)),
    ];
    for name in names(&metrics, |series| series.id.strip_prefix("sent:")) {
        let id = format!("sent:{name}");
        totals.push(total(&format!("{name} sent"), "messages", &|_, metrics| counter_total(metrics, &id)));
    }
    for name in names(&metrics, |series| series.id.strip_prefix("target:")?.strip_suffix(":met")) {
        let (met, sum) = (format!("target:{name}:met"), format!("target:{name}:sum"));
        totals.push(total(&format!("{name}: met"), "peers", &|_, metrics| last(metrics, &met)));
        totals.push(total(&format!("{name}: sum"), "", &|_, metrics| last(metrics, &sum)));
    }
    totals
}

/// Applies `part` to every series of every run, and returns the distinct names that it yields.
fn names(metrics: &[Metrics], part: impl Fn(&Series) -> Option<&str>) -> BTreeSet<String> {
    metrics.iter().flat_map(|metrics| &metrics.series).filter_map(|series| part(series).map(str::to_owned)).collect()
}

fn series<'a>(metrics: &'a Metrics, id: &str) -> Option<&'a Series> {
    metrics.series.iter().find(|series| series.id == id)
}

/// Returns a counter's total. A single time bucket spans the whole run, so this is the rate times the bucket's width.
fn counter_total(metrics: &Metrics, id: &str) -> Option<f64> {
    let rates = series(metrics, id)?.values.iter().flatten();
    // The count is an integer, so round away the floating-point error.
    Some((rates.sum::<f64>() * metrics.dt).round())
}

fn last(metrics: &Metrics, id: &str) -> Option<f64> {
    *series(metrics, id)?.values.last()?
}

fn ratios(values: &[Option<f64>]) -> Vec<Option<f64>> {
    let first = values.first().copied().flatten();
    let ratio = |value: &Option<f64>| match (first?, (*value)?) {
        (first, value) if first == value => Some(1.0),
        (0.0, _) => None,
        (first, value) => Some(value / first),
    };
    values.iter().map(ratio).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratios_need_both_values_and_a_nonzero_baseline() {
        assert_eq!(ratios(&[Some(2.0), Some(3.0), None]), [Some(1.0), Some(1.5), None]);
        assert_eq!(ratios(&[Some(0.0), Some(0.0), Some(1.0)]), [Some(1.0), Some(1.0), None]);
        assert_eq!(ratios(&[None, Some(1.0)]), [None, None]);
    }
}
