//! Playback of recorded runs. A recording is read once to build its final view, with checkpoints along the way for fast
//! seeking.
//!
//! A position is an index into the events in timestamp order. A run that is still being recorded is followed, with a
//! lag of about one second.
//!
//! Bounds: [`checkpoints`] limits the memory per recording, and [`crate::run_manager::recorded`] the number of open
//! recordings.

mod checkpoints;
mod player;
mod random_draws;
mod reader;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rumormill_trace::{Run, RunFile};
use serde_json::{Value, json};

use crate::view::{RunLine, SharedView, View};
use checkpoints::Checkpoints;

pub(crate) use player::{Player, Target, TickResult};

/// A recording that is open for playback.
pub(crate) struct Playback {
    /// The view after the last event read so far.
    pub view: SharedView,
    shared: Mutex<Shared>,
    is_closed: AtomicBool,
}

struct Shared {
    run: Run,
    checkpoints: Checkpoints,
}

impl Playback {
    /// Opens a recording and reads it on a background thread. Browser clients can watch while it loads.
    pub fn open(run: Run) -> Arc<Self> {
        let playback = Self::new(run);
        let reader = std::thread::Builder::new().name("reads a recording".into());
        let started = reader.spawn({
            let playback = Arc::clone(&playback);
            move || playback.read()
        });
        if let Err(error) = started {
            playback
                .view
                .lock()
                .set_run(|run| run.error = Some(format!("cannot start a thread to read the recording: {error}")));
        }
        playback
    }

    fn new(run: Run) -> Arc<Self> {
        let mut view = initial_view(&run);
        view.begin_loading();
        let checkpoints = Checkpoints::new(run.len());
        Arc::new(Self {
            view: SharedView::new(view),
            shared: Mutex::new(Shared { run, checkpoints }),
            is_closed: AtomicBool::new(false),
        })
    }

    /// Returns the run's resolved parameters, its fault plan, and the parameter values that the user entered.
    pub fn settings(&self) -> Value {
        settings(self.lock().run.file())
    }

    /// Returns the recording as of its last refresh.
    pub fn run(&self) -> Run {
        self.lock().run.clone()
    }

    /// Signals the thread that reads the recording to stop.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    /// Returns the view before the first event.
    fn initial_view(&self) -> View {
        initial_view(&self.lock().run)
    }

    /// Replaces the recording with a refreshed one, and updates the view's run summary.
    fn set_run(&self, run: Run) {
        let line = line(&run);
        let mut view = self.view.lock();
        view.set_plan(&run.file().plan);
        view.set_run(|known| match line.state {
            crate::view::State::Ended => *known = line,
            _ => known.by_hand = line.by_hand,
        });
        drop(view);
        self.lock().run = run;
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        // A panic under this lock leaves the checkpoints consistent.
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns a run's resolved parameters, fault plan and user-entered parameter values, as JSON for the web UI.
pub(crate) fn settings(file: &RunFile) -> Value {
    json!({ "parameters": file.parameters, "plan": random_draws::plan(file), "values": file.values })
}

fn line(run: &Run) -> RunLine {
    RunLine::recorded(run.file(), run.folder().display().to_string())
}

fn initial_view(run: &Run) -> View {
    let mut view = View::new(line(run));
    view.set_plan(&run.file().plan);
    view
}
