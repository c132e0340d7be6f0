//! The observer that feeds a live run's events and progress into its view.

use std::sync::Arc;

use rumormill_core::Instant;
use rumormill_core::trace::{Event, Sink};
use rumormill_trace::RunFile;

use crate::run_manager::LiveRun;
use crate::view::State;
use rumormill_run::{Observer, Progress};

pub(super) struct ViewObserver {
    run: Arc<LiveRun>,
}

impl ViewObserver {
    pub fn new(run: Arc<LiveRun>) -> Self {
        Self { run }
    }
}

impl Observer for ViewObserver {
    fn wants_events(&self) -> bool {
        true
    }

    fn event(&mut self, event: &Event) {
        self.run.meter().add(event);
        self.run.view.lock().event(event);
    }

    fn planned(&mut self, file: &RunFile) {
        self.run.planned(file);
    }

    fn clock(&mut self, now: Instant, progress: &Progress) {
        self.run.note_progress(progress);
        let mut view = self.run.view.lock();
        view.set_clock(now);
        view.set_run(|line| {
            // Do not copy the message and progress counts: the view derives more recent ones from the trace.
            line.state = State::Running;
            line.wall_seconds = progress.wall_seconds;
            line.events = progress.events;
            line.trace_dropped = progress.trace_dropped;
            line.pids.clone_from(&progress.pids);
        });
    }

    fn ended(&mut self, file: &RunFile) {
        self.run.set_file(file.clone());
        self.run.view.lock().set_run(|line| line.end(file));
    }
}
