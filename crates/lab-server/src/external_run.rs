//! External runs, which execute elsewhere and report their events to the lab.

use std::sync::Arc;
use std::time::{Instant as Wall, SystemTime};

use rumormill_core::chart::Chart;
use rumormill_core::trace::{Event, Sink};
use rumormill_core::{Instant, Outcome};
use rumormill_trace::{Mode, RecordError, Recorder, RunFile};

use crate::run_manager::{LiveRun, RunManager, TooManyRuns};
use crate::view::{RunLine, State};

#[derive(Debug, thiserror::Error)]
pub(crate) enum ExternalRunError {
    #[error(transparent)]
    Full(#[from] TooManyRuns),
    #[error(transparent)]
    Record(#[from] RecordError),
}

pub(crate) struct ExternalRun {
    run: Arc<LiveRun>,
    began: Wall,
    recorder: Option<Recorder>,
}

impl ExternalRun {
    /// Starts the run that `file` describes, and optionally records it. Blocks on file I/O.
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

    pub const fn run(&self) -> &Arc<LiveRun> {
        &self.run
    }

    /// Returns the time since the run started.
    pub fn now(&self) -> Instant {
        Instant::ZERO + self.began.elapsed()
    }

    /// Advances the view's clock to the current time.
    pub fn tick(&self) {
        let (now, wall_seconds) = (self.now(), self.began.elapsed().as_secs_f64());
        let mut view = self.run.view.lock();
        view.set_clock(now);
        view.set_run(|run| run.wall_seconds = wall_seconds);
    }

    /// Adds a statechart descriptor to the recording.
    pub fn publish(&mut self, chart: &Chart) {
        if let Some(recorder) = &mut self.recorder {
            recorder.publish(chart);
        }
    }

    /// Ends the run and finishes its recording. Later events are not recorded.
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

/// Marks the run as failed if it has not ended, which happens when its event source panics.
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

/// Finishes the recording on a separate thread, to avoid blocking on disk I/O.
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
