//! Assembles the plots of a report.

use super::charts::{Chart, Line, latencies};
use crate::export::xml;
use crate::summary::Summary;
use crate::{Metrics, RunFile, Series};

/// Maximum number of targets that are plotted.
const TARGETS_MAX: usize = 4;

pub(super) fn draw(file: &RunFile, summary: &Summary, metrics: &Metrics) -> String {
    let marks: Vec<f64> = summary.faults.iter().map(|fault| fault.at_s).collect();
    let plots = Plots { metrics, marks: &marks };
    let mut figures = Vec::new();
    let message_series = [("sent", "sent"), ("delivered", "delivered"), ("lost", "lost")];
    let byte_series = [("sent_bytes", "sent"), ("delivered_bytes", "delivered"), ("lost_bytes", "lost")];
    let measured = if file.reports_only_sends() { 1 } else { message_series.len() };
    figures.extend(plots.lines("Messages per second", &message_series[..measured], 0.0));
    figures.extend(plots.lines("Bytes per second", &byte_series[..measured], 0.0));
    let all = f64::from(file.peers).max(summary.peers as f64);
    if summary.done > 0 {
        figures.extend(plots.lines("Peers up and done", &[("up", "sent"), ("done", "done")], all));
    }
    for name in summary.targets.keys().take(TARGETS_MAX) {
        figures.extend(plots.band(name));
    }
    if !file.reports_only_sends() {
        figures.extend(metrics.histograms.first().map(|all| ("Message latency".into(), latencies(all))));
        figures.extend(plots.lines("Messages in flight", &[("in_flight", "delivered")], 0.0));
    }
    figures.extend(plots.lines(
        "CPU usage of the peers, in cores",
        &[("cpu:sum", "delivered"), ("cpu:max", "sent")],
        0.0,
    ));
    figures.extend(plots.lines(
        "Memory usage of the peers, in bytes",
        &[("memory:sum", "delivered"), ("memory:max", "sent")],
        0.0,
    ));
    let figures = figures.iter().map(|(title, chart)| format!("<figure><h2>{}</h2>{chart}</figure>\n", xml(title)));
    format!("<div class=\"columns\">\n{}</div>\n", figures.collect::<String>())
}

struct Plots<'a> {
    metrics: &'a Metrics,
    marks: &'a [f64],
}

impl<'a> Plots<'a> {
    /// Plots several series in one chart, unless none of them has a positive value.
    fn lines(&self, title: &str, wanted: &[(&str, &'static str)], top: f64) -> Option<(String, String)> {
        let lines = wanted.iter().filter_map(|&(id, class)| {
            let series = self.series(id)?;
            Some(Line { class, name: &series.name, values: &series.values })
        });
        let lines: Vec<Line<'_>> = lines.collect();
        let has_data = |line: &Line<'_>| line.values.iter().flatten().any(|&value| value > 0.0);
        if !lines.iter().any(has_data) {
            return None;
        }
        let chart = Chart { label: title, metrics: self.metrics, lines, is_area: false, top, marks: self.marks };
        Some((title.into(), chart.draw()))
    }

    /// Plots the minimum, median and maximum of the peers' progress towards a target.
    fn band(&self, name: &str) -> Option<(String, String)> {
        let title = format!("{name}: minimum, median and maximum over peers");
        let figures = [("max", "maximum", "edge"), ("median", "median", "done"), ("min", "minimum", "edge")];
        let lines = figures.iter().filter_map(|&(figure, label, class)| {
            let series = self.series(&format!("target:{name}:{figure}"))?;
            Some(Line { class, name: label, values: &series.values })
        });
        let lines: Vec<Line<'_>> = lines.collect();
        if lines.len() < figures.len() {
            return None;
        }
        let chart = Chart { label: &title, metrics: self.metrics, lines, is_area: true, top: 1.0, marks: self.marks };
        Some((title.clone(), chart.draw()))
    }

    fn series(&self, id: &str) -> Option<&'a Series> {
        self.metrics.series.iter().find(|series| series.id == id)
    }
}
