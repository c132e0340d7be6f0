//! Shows how far a long search has come.

use std::io::Write;
use std::ops::RangeInclusive;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use rumormill_search::Progress;

/// The time before the first line, and between two.
const INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct Reporter {
    /// The name of the test, since several run at once.
    test: String,
    /// The number of seeds, unless they have no end.
    seeds: Option<u64>,
    state: Mutex<State>,
}

struct State {
    tried: u64,
    due: Instant,
}

impl Reporter {
    pub fn new(seeds: &RangeInclusive<u64>) -> Self {
        Self {
            test: std::thread::current().name().unwrap_or("search").into(),
            seeds: seeds.end().checked_add(1).map(|end| end.saturating_sub(*seeds.start())),
            state: Mutex::new(State { tried: 0, due: Instant::now() + INTERVAL }),
        }
    }

    pub fn show(&self, progress: Progress<'_>) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.tried += u64::from(matches!(progress, Progress::Tried { .. }));
        if Instant::now() < state.due {
            return;
        }
        state.due = Instant::now() + INTERVAL;
        let text = match progress {
            Progress::Shrinking { tries, settings, report } => {
                let left = settings.plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding()).count();
                let why = report
                    .violations
                    .first()
                    .map_or("does not complete".into(), |it| format!("violates {}", it.property));
                format!("seed {} {why}; shrunk to {left} faults and operations in {tries} runs so far", settings.seed)
            }
            _ if let Some(seeds) = self.seeds => format!("{} of {seeds} seeds tried", state.tried),
            _ => format!("{} seeds tried", state.tried),
        };
        // `cargo test` would hold back what `eprintln!` prints until the test has ended.
        _ = writeln!(std::io::stderr(), "{}: {text}", self.test);
    }
}
