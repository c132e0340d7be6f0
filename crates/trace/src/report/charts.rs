//! Small time-series charts and histograms as inline SVG.

use std::fmt::Write;

use crate::export::xml;
use crate::formatting::{count, seconds, short};
use crate::{Histogram, Metrics};

const WIDTH: f64 = 440.0;
const HEIGHT: f64 = 180.0;
/// The margins around the plot area. The left and lower ones hold the axis labels.
const LEFT: f64 = 48.0;
const BELOW: f64 = 24.0;
const ABOVE: f64 = 8.0;
const RIGHT: f64 = 12.0;

/// Maximum number of faults that are marked in a chart.
const MARKS_MAX: usize = 40;

pub(super) struct Line<'a> {
    /// The line's CSS class.
    pub class: &'static str,
    /// The line's name in the legend.
    pub name: &'a str,
    /// One value for each time bucket. Missing values are skipped.
    pub values: &'a [Option<f64>],
}

/// A line chart over a run's time, with marks at faults.
pub(super) struct Chart<'a> {
    pub label: &'a str,
    pub metrics: &'a Metrics,
    pub lines: Vec<Line<'a>>,
    /// Whether to fill the area between the first and the last line.
    pub is_area: bool,
    /// The y-axis extends at least to this value.
    pub top: f64,
    pub marks: &'a [f64],
}

impl Chart<'_> {
    pub fn draw(&self) -> String {
        let known = self.lines.iter().flat_map(|line| line.values.iter().flatten());
        let most = known.fold(self.top, |most, value| most.max(*value));
        let axes = Axes::new(self.metrics.to.max(self.metrics.dt), most);
        let mut svg = axes.begin(self.label, seconds);
        for mark in self.marks.iter().take(MARKS_MAX) {
            let _ = write!(svg, r#"<path class="mark" d="M{:.1} {ABOVE}V{}"/>"#, axes.x(*mark), HEIGHT - BELOW);
        }
        if self.is_area
            && let (Some(first), Some(last)) = (self.lines.first(), self.lines.last())
        {
            let back: Vec<String> = self.points(&axes, last).into_iter().rev().collect();
            let points = self.points(&axes, first).join(" ");
            let _ = write!(svg, r#"<polygon class="area" points="{points} {}"/>"#, back.join(" "));
        }
        for line in &self.lines {
            let points = self.points(&axes, line).join(" ");
            let _ = write!(svg, r#"<polyline class="line {}" points="{points}"/>"#, line.class);
        }
        svg += "</svg>";
        let _ = write!(svg, "<figcaption>{}</figcaption>", self.key());
        svg
    }

    /// Places each value at the middle of its time bucket, but no later than the end of the run.
    fn points(&self, axes: &Axes, line: &Line<'_>) -> Vec<String> {
        let (dt, to) = (self.metrics.dt, self.metrics.to);
        let known = line.values.iter().enumerate().filter_map(|(column, value)| Some((column, (*value)?)));
        let point = |(column, value)| {
            let at = ((column as f64 + 0.5) * dt).min(to);
            format!("{:.1},{:.1}", axes.x(at), axes.y(value))
        };
        known.map(point).collect()
    }

    fn key(&self) -> String {
        let key = |line: &Line<'_>| format!("<span class=\"key {}\"></span>{}", line.class, xml(line.name));
        self.lines.iter().map(key).collect::<Vec<_>>().join(" ")
    }
}

/// Draws a count that grows at some of these runs.
pub(super) fn growth(label: &str, runs: u64, counts: &[(u64, u64)]) -> String {
    let axes = Axes::new(runs as f64, counts.last().map_or(0, |(_, most)| *most) as f64);
    let whole = |run: f64| if run.fract() == 0.0 { short(run) } else { String::new() };
    let mut svg = axes.begin(label, whole);
    let _ = write!(svg, r#"<path class="line delivered" d="M{:.1} {:.1}"#, axes.x(0.0), axes.y(0.0));
    for &(run, count) in counts {
        let _ = write!(svg, "H{:.1}V{:.1}", axes.x(run as f64), axes.y(count as f64));
    }
    let _ = write!(svg, r#"H{:.1}"/></svg>"#, axes.x(runs as f64));
    svg
}

pub(super) fn latencies(histogram: &Histogram) -> String {
    let (from, to) = (histogram.min, histogram.max);
    let tallest = histogram.buckets.iter().map(|bucket| bucket.2).max().unwrap_or(1) as f64;
    let axes = Axes::new(histogram.buckets.len() as f64, tallest);
    let mut svg = axes.frame("Message latency");
    for (index, &(lower, upper, n)) in histogram.buckets.iter().enumerate() {
        let (x, next, y) = (axes.x(index as f64), axes.x(index as f64 + 1.0), axes.y(n as f64));
        let words = format!("{} to {}: {}", seconds(lower), seconds(upper), count(n));
        let _ = write!(
            svg,
            r#"<rect class="bars" x="{x:.1}" y="{y:.1}" width="{:.1}" height="{:.1}"><title>{words}</title></rect>"#,
            (next - x - 1.0).max(0.5),
            axes.y(0.0) - y
        );
    }
    let middle = histogram.buckets.get(histogram.buckets.len() / 2).map_or(from, |bucket| bucket.0);
    for (x, anchor, at) in
        [(LEFT, "start", from), ((LEFT + WIDTH - RIGHT) / 2.0, "middle", middle), (WIDTH - RIGHT, "end", to)]
    {
        let _ = write!(svg, r#"<text x="{x}" y="{}" text-anchor="{anchor}">{}</text>"#, HEIGHT - 6.0, seconds(at));
    }
    svg += "</svg>";
    let [p50, p90, p99] = [histogram.p50, histogram.p90, histogram.p99].map(seconds);
    let n = count(histogram.n);
    let _ = write!(
        svg,
        "<figcaption>{n} messages: median {p50}, 90th percentile {p90}, 99th percentile {p99}</figcaption>"
    );
    svg
}

/// The axes of a chart: x from 0 to `right`, and y from 0 to the round number `top`.
struct Axes {
    right: f64,
    top: f64,
}

impl Axes {
    fn new(right: f64, most: f64) -> Self {
        let tick = tick(most);
        Self { right: if right > 0.0 { right } else { 1.0 }, top: (most / tick).ceil().max(1.0) * tick }
    }

    /// Opens the SVG and draws the horizontal grid lines with their labels.
    fn frame(&self, label: &str) -> String {
        let mut svg = format!(r#"<svg viewBox="0 0 {WIDTH} {HEIGHT}" role="img" aria-label="{}">"#, xml(label));
        let step = tick(self.top);
        for index in 0..=(self.top / step).round() as u32 {
            let value = f64::from(index) * step;
            let y = self.y(value);
            let _ = write!(svg, r#"<path class="grid" d="M{LEFT} {y:.1}H{}"/>"#, WIDTH - RIGHT);
            let (x, y) = (LEFT - 6.0, y + 4.0);
            let _ = write!(svg, r#"<text x="{x}" y="{y:.1}" text-anchor="end">{}</text>"#, short(value));
        }
        svg
    }

    /// Like `frame`, with labels on the x-axis too.
    fn begin(&self, label: &str, words: fn(f64) -> String) -> String {
        let mut svg = self.frame(label);
        let step = tick(self.right);
        for index in 0..=(self.right / step).floor() as u32 {
            let value = f64::from(index) * step;
            let (x, y) = (self.x(value), HEIGHT - 6.0);
            let _ = write!(svg, r#"<text x="{x:.1}" y="{y}" text-anchor="middle">{}</text>"#, words(value));
        }
        svg
    }

    fn x(&self, value: f64) -> f64 {
        LEFT + (value / self.right).clamp(0.0, 1.0) * (WIDTH - LEFT - RIGHT)
    }

    fn y(&self, value: f64) -> f64 {
        ABOVE + (1.0 - value / self.top) * (HEIGHT - ABOVE - BELOW)
    }
}

/// Returns a round tick interval that divides `most` into two to five parts.
fn tick(most: f64) -> f64 {
    if most <= 0.0 || !most.is_finite() {
        return 1.0;
    }
    let power = 10_f64.powf((most / 2.0).log10().floor());
    [5.0, 2.0, 1.0].into_iter().map(|factor| factor * power).find(|tick| most / tick >= 2.0).unwrap_or(power)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn axis_ticks_use_round_intervals() {
        for (most, expected) in [(10.0, 5.0), (7.0, 2.0), (0.3, 0.1), (1500.0, 500.0), (2.0, 1.0), (0.0, 1.0)] {
            assert!((tick(most) - expected).abs() < 1e-9, "{most}: {}", tick(most));
        }
        for most in (1..10_000).map(f64::from) {
            assert!((1.9..=5.1).contains(&(most / tick(most))), "{most}: {}", tick(most));
        }
    }
}
