//! An external run, which executes elsewhere and reports its events to the lab: its entry in the run manager, its
//! recording, its clock and its end.

use std::sync::Arc;
use std::time::{Instant as Wall, SystemTime};

use rumormill_core::chart::Chart;
use rumormill_core::trace::{Event, Sink};
use rumormill_core::{Instant, Outcome};
use rumormill_trace::{Mode, RecordError, Recorder, RunFile};

use crate::run_manager::{LiveRun, RunManager, TooManyRuns};
use crate::view::{RunLine, State};

/// Why an external run could not be started.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ExternalRunError {
    /// There are as many runs as may be at once.
    #[error(transparent)]
    Full(#[from] TooManyRuns),
    /// It cannot be recorded.
    #[error(transparent)]
    Record(#[from] RecordError),
}

/// A run that executes elsewhere and reports its events to the lab.
pub(crate) struct ExternalRun {
    run: Arc<LiveRun>,
    began: Wall,
    recorder: Option<Recorder>,
}

impl ExternalRun {
    /// Begins a run, recorded if wanted; the file says what it is. Writes files: not for a thread that others wait for.
    pub fn begin(manager: &RunManager, file: RunFile, is_recorded: bool) -> Result<Self, ExternalRunError> {
        let started = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
        let mut file = RunFile { mode: Mode::Reporter, started, ..file };
        let name = file.experiment.clone();
        let run = manager.begin(RunLine { folder: None, name, ..RunLine::recorded(&file, String::new()) })?;
        let recorder = is_recorded.then(|| Recorder::create(manager.runs_dir(), file.clone())).transpose();
        let recorder = recorder.inspect_err(|error| run.fail(error.to_string()))?;
        if let Some(recorder) = &recorder {
            file = recorder.file().clone();
        }
        run.view.lock().set_run(|line| {
            line.state = State::Running;
            if let Some(recorder) = &recorder {
                line.folder = Some(recorder.folder().display().to_string());
                line.name.clone_from(&file.name);
            }
        });
        run.set_file(file);
        Ok(Self { run, began: Wall::now(), recorder })
    }

    /// The run on the bench.
    pub const fn run(&self) -> &Arc<LiveRun> {
        &self.run
    }

    /// What its clock shows.
    pub fn now(&self) -> Instant {
        Instant::ZERO + self.began.elapsed()
    }

    /// Shows how the time goes by.
    pub fn tick(&self) {
        let (now, wall_seconds) = (self.now(), self.began.elapsed().as_secs_f64());
        let mut view = self.run.view.lock();
        view.set_clock(now);
        view.set_run(|run| run.wall_seconds = wall_seconds);
    }

    /// Somebody publishes a statechart that peers follow.
    pub fn publish(&mut self, chart: &Chart) {
        if let Some(recorder) = &mut self.recorder {
            recorder.publish(chart);
        }
    }

    /// It is over, once: what comes later is passed over.
    pub fn end(&mut self, outcome: Outcome, error: Option<String>) {
        self.run.set_writing(self.recorder.is_some());
        let wall_seconds = self.began.elapsed().as_secs_f64();
        let mut view = self.run.view.lock();
        view.set_run(|run| {
            run.state = State::Ended;
            run.outcome = Some(outcome);
            (run.virtual_seconds, run.wall_seconds) = (wall_seconds, wall_seconds);
            run.error = error;
        });
        let line = view.run().clone();
        drop(view);
        if let Some(recorder) = self.recorder.take() {
            finish(recorder, line, Arc::clone(&self.run));
        }
    }
}

/// Whoever told it has panicked, unless it is over.
impl Drop for ExternalRun {
    fn drop(&mut self) {
        if !self.run.has_ended() {
            self.run.fail("internal error: the run's source ended without a result");
        }
    }
}

impl Sink for ExternalRun {
    fn event(&mut self, event: &Event) {
        if let Some(recorder) = &mut self.recorder {
            recorder.event(event);
        }
        self.run.meter().add(event);
        let mut view = self.run.view.lock();
        view.event(event);
        view.set_run(|run| run.events += 1);
    }
}

/// Closes the recording in a thread of its own: it waits for the disk.
fn finish(recorder: Recorder, line: RunLine, run: Arc<LiveRun>) {
    let file = RunFile {
        peers: line.peers,
        outcome: line.outcome,
        virtual_seconds: line.virtual_seconds,
        wall_seconds: line.wall_seconds,
        events: line.events,
        messages: line.messages,
        targets: line.targets,
        error: line.error,
        ..recorder.file().clone()
    };
    std::thread::spawn(move || {
        if let Err(error) = recorder.finish(file) {
            run.view.lock().set_run(|run| run.error = Some(error.to_string()));
        }
        run.set_writing(false);
    });
}
