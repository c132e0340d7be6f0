//! Time series of a run: rates, levels, progress and latencies.
//!
//! A run is divided into at most 2,400 equal intervals. A rate is the mean over its interval, so rates times interval
//! lengths add up to the exact event counts. Latencies exclude lost and in-flight messages, and their quantiles are
//! exact to three digits.

mod kinds;
mod latency;
mod meter;
mod peers;
mod series;
mod table;
mod targets;
mod tracks;

use serde::Serialize;

pub use meter::Meter;

use crate::Run;
use crate::scan::Scan;

/// The default number of time buckets in [`Metrics`]: about one for each pixel of a plot.
pub const COLUMNS_USUAL: usize = 600;

/// The time series of a run. Each series has one value per column, which is a fixed-width time bucket.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Metrics {
    /// The start of the first time bucket, in seconds since the start of the run.
    pub from: f64,
    /// The time that the run has reached, in seconds. The last time bucket may end later.
    pub to: f64,
    /// The width of a time bucket, in seconds.
    pub dt: f64,
    /// The number of events counted.
    pub events: u64,
    /// The series, ordered by group.
    pub series: Vec<Series>,
    /// The latency distribution of all messages, followed by one for each kind.
    pub histograms: Vec<Histogram>,
    /// Notes on what is not counted, and why.
    pub notes: Vec<String>,
}

/// One time series.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Series {
    /// An id that is unique within a run and stable across runs, such as `sent`, `sent:push` or `target:messages:min`.
    pub id: String,
    /// A human-readable name.
    pub name: String,
    /// The unit of the values, such as `messages/s`, `B/s` or `peers`. Empty for progress towards a target.
    pub unit: &'static str,
    /// The group: `messages`, `bytes`, `latency`, `peers`, `progress`, `indications` or `processes`.
    pub group: &'static str,
    /// How to interpret the values.
    pub kind: SeriesKind,
    /// One value for each time bucket, or `None` where there is no data.
    pub values: Vec<Option<f64>>,
    /// The largest value.
    pub peak: Option<f64>,
    /// The mean, ignoring missing values.
    pub mean: Option<f64>,
}

/// How to interpret the values of a series.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum SeriesKind {
    /// The mean rate per second in each time bucket. Multiplying a value by the bucket width gives the bucket's total.
    Rate,
    /// A reading at the end of each time bucket, or the mean over the bucket.
    Gauge,
    /// A count at the end of each time bucket.
    Count,
}

/// A distribution of message latencies.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Histogram {
    /// An id that is unique within a run: `latency:` followed by the kind of message, which is empty for all messages.
    pub id: String,
    /// A human-readable name.
    pub name: String,
    /// The unit of all values except the counts.
    pub unit: &'static str,
    /// Adjacent bars, as (lower bound, upper bound, count). They have equal widths, or a logarithmic scale if the
    /// latencies span more than a factor of 50.
    pub buckets: Vec<(f64, f64, u64)>,
    /// The median. Like the other percentiles, it is accurate to three significant digits.
    pub p50: f64,
    /// The 90th percentile.
    pub p90: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The minimum.
    pub min: f64,
    /// The maximum.
    pub max: f64,
    /// The mean.
    pub mean: f64,
    /// The number of samples.
    pub n: u64,
}

impl Meter {
    /// Aggregates all readable events of a recording.
    #[must_use]
    pub fn of(run: &Run) -> Self {
        let (mut scan, mut meter) = (Scan::new(run), Self::default());
        while let Some(event) = scan.next() {
            meter.take(&event);
        }
        meter.notes(scan.notes);
        meter
    }
}
