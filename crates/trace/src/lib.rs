//! Records the events of a run in a run folder, and reads, queries and exports them.
//!
//! ```text
//! runs/2026-11-20T03-31-07Z-flood-42/
//!   run.json                 a RunFile
//!   events-00000.parquet     the events, in segments that are complete files
//!   explanation.json         the steps that led to a failure, if a simulation failed
//!   summary.json             the totals of a finished simulation
//!   report.html              one self-contained page to share
//! ```
//!
//! To write a run, pass its events to a [`Recorder`]. To read one, start with [`Run::open`]; its methods iterate over
//! the events and answer queries such as causal cones and pattern searches. [`Summary`] and [`Metrics`] aggregate a
//! run, [`compare()`] finds where two runs diverge, and [`export()`] converts a run for other tools. The format is
//! described in this crate's `FORMAT.md`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod batch;
mod compare;
mod completion;
mod disk;
mod events;
mod explanation_file;
mod export;
pub mod formatting;
mod fuzz;
mod hash;
mod io_hints;
mod links;
mod list;
mod lock;
mod logs;
mod metrics;
mod name;
mod operations;
mod peer_table;
mod query;
mod recorder;
mod report;
mod retention;
mod run;
mod run_file;
mod scan;
mod segment;
mod summary;

pub use compare::{Aligned, Comparison, Difference, compare};
pub use events::{EventPosition, Events};
pub use export::{Exported, Format, UnknownFormat, export};
pub use fuzz::{fuzz_pattern, fuzz_read};
pub use links::Link;
pub use list::{DeleteError, Listed, delete, folders, list};
pub use logs::{Line, LineKind, Logs};
pub use metrics::{COLUMNS_USUAL, Histogram, Meter, Metrics, Series, SeriesKind};
pub use operations::{Operation, Operations};
pub use query::{
    COLUMNS_MAX, Charts, ChartsSoFar, Cone, Density, EVENTS_SHOWN_MAX, FIND_MAX, Follow, Found, Frontier,
    LINK_TIMES_MAX, LinkLatency, LinkTimes, Message, PATH_MAX, PATTERN_BYTES_MAX, Part, Pattern, PatternError, Picture,
    RESULTS_MAX, ROWS_MAX, SCANNED_MAX, SearchQuery, SeenChart, SeenState, SeenTransition, Spacetime, SpacetimeQuery,
};
pub use recorder::{RecordError, Recorder};
#[doc(hidden)]
pub use report::{CoverageCurve, Finding, SearchPage, SearchRow, Suite, Trend, UnreachedFunctions, junit};
pub use report::{Explanation, report};
pub use run::{Damage, OpenError, Run};
pub use run_file::{Build, Messages, Mode, Parent, Platform, RunFile, State, Target, Violation};
pub use segment::ReadError;
pub use summary::{Activity, FaultLine, MessageCount, Slow, Summary, TargetCount};
