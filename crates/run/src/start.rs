//! Starts a resolved run request on its own thread.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant as Wall};

use rumormill_core::facts::Complaint;
use rumormill_core::plan::Timed;
use rumormill_core::trace::{Event, Sink};
use rumormill_core::{Instant, Outcome};
use rumormill_experiment::{Problem, ProgramKind};
use rumormill_trace::{RecordError, Recorder, RunFile, State};

use super::handle::{Control, RunController};
use super::verdict::OnlineChecker;
use super::{Mode, Observer, Progress, Resolved, RunHandle};
use crate::Runnable;
use crate::cluster::Cluster;

/// Why a run cannot start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The recording cannot be created.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The protocol is not in this workbench's registry, or cannot be loaded.
    #[error(transparent)]
    Protocol(#[from] Problem),
    /// The thread cannot be spawned.
    #[error("cannot start the run's thread: {0}")]
    Thread(#[source] std::io::Error),
}

/// Creates the run's recording and spawns its thread. For `missed`, see [`Running::missed`].
pub(super) fn start(
    resolved: Resolved,
    missed: Vec<Timed>,
    protocol: Arc<dyn Runnable>,
    peer: super::PeerCommand,
    cluster: Option<Arc<Cluster>>,
    mut observer: Box<dyn Observer>,
) -> Result<RunHandle, StartError> {
    let mut file = resolved.run_file();
    file.checks = resolved.checks(&protocol.properties())?;
    if let Some(program) = resolved.experiment.program() {
        file.modules = crate::cluster::code::Code::modules_of(&program);
    }
    let recorder = match &resolved.run_request.record {
        Some(runs) => Some(Recorder::create(runs, file.clone())?),
        None => None,
    };
    if let Some(recorder) = &recorder {
        file = recorder.file().clone();
    }
    observer.planned(&file);
    let folder = recorder.as_ref().map(|recorder| recorder.folder().to_path_buf());
    let control = Arc::new(Control::default());
    let controller = RunController::new(&control, &resolved);
    let run = Running {
        file: file.clone(),
        resolved,
        missed,
        protocol,
        peer,
        cluster,
        control: Arc::clone(&control),
        wants_events: recorder.is_some() || observer.wants_events(),
        sinks: EventSinks(Arc::new(Mutex::new(Consumers { recorder, observer, trace_checker: None, emitted: 0 }))),
        began: Wall::now(),
        busy: Duration::ZERO,
    };
    let thread = std::thread::Builder::new().name(format!("run {}", file.experiment));
    let thread = thread.spawn(move || run.execute()).map_err(StartError::Thread)?;
    Ok(RunHandle { control, controller, thread, file, folder })
}

/// The state of a run in progress, owned by its thread.
pub(super) struct Running {
    pub(super) file: RunFile,
    pub(super) resolved: Resolved,
    /// The aimed faults of the experiment that hit nothing, and are thus not in the concrete plan.
    pub(super) missed: Vec<Timed>,
    pub(super) protocol: Arc<dyn Runnable>,
    pub(super) peer: super::PeerCommand,
    pub(super) cluster: Option<Arc<Cluster>>,
    pub(super) control: Arc<Control>,
    pub(super) wants_events: bool,
    pub(super) sinks: EventSinks,
    pub(super) began: Wall,
    /// The wall-clock time spent simulating, excluding the time slept for pacing.
    pub(super) busy: Duration,
}

/// The result of a run, which is stored in its run file along with the final progress.
#[derive(Debug)]
pub(super) struct End {
    pub(super) outcome: Outcome,
    pub(super) digest: Option<String>,
    pub(super) error: Option<String>,
}

impl Running {
    /// Executes the run, and notifies the recorder and the observer of its end, even after a panic.
    fn execute(mut self) -> RunFile {
        let ran = catch_unwind(AssertUnwindSafe(|| self.run_in_its_mode()));
        let end = ran.unwrap_or_else(|panic| {
            let error = Complaint::of_unwinding(&*panic).blaming("the protocol or the runtime panicked:").into();
            End { outcome: Outcome::Failed, digest: None, error: Some(error) }
        });
        self.control.close();
        let file = self.ended(end);
        let out = &mut *self.sinks.lock();
        if let Some(recorder) = &out.recorder
            && let Some(explanation) = self.explain(&file)
        {
            recorder.save_explanation(&explanation);
        }
        let file = match out.recorder.take() {
            None => file,
            Some(recorder) => finish_recording(recorder, file),
        };
        out.observer.ended(&file);
        file
    }

    fn run_in_its_mode(&mut self) -> End {
        if self.resolved.run_request.mode == Mode::Sim {
            return self.simulate();
        }
        self.start_checker();
        let end = match self.protocol.program() {
            Some(program) if program.kind == ProgramKind::Reporter => self.run_launched(program.clone()),
            _ => self.run_processes(),
        };
        self.finish_checking(end)
    }

    /// Returns the final run file.
    fn ended(&self, end: End) -> RunFile {
        let progress = self.control.lock().progress.clone();
        RunFile {
            state: State::Ended,
            outcome: Some(end.outcome),
            virtual_seconds: progress.virtual_seconds,
            wall_seconds: self.began.elapsed().as_secs_f64(),
            events: progress.events,
            messages: progress.messages,
            targets: progress.targets,
            digest: end.digest,
            pids: progress.pids,
            trace_dropped: progress.trace_dropped,
            peak_memory_bytes: crate::peak_memory_bytes(),
            error: end.error,
            ..self.file.clone()
        }
    }

    /// Adds a manual fault to the run's plan and recording. The observer is notified before the fault's trace event.
    /// Returns whether scripted faults had to make way for it.
    pub(super) fn note_fault(&mut self, timed: &Timed) -> bool {
        let has_dropped_faults = crate::takeover::add_manual_fault(&mut self.file, timed.clone());
        let out = &mut *self.sinks.lock();
        if let Some(recorder) = &mut out.recorder {
            recorder.describe(&self.file);
        }
        out.observer.planned(&self.file);
        has_dropped_faults
    }

    /// Publishes the progress to the observer and the handle.
    pub(super) fn publish(&self, now: Instant, progress: Progress) {
        self.sinks.lock().observer.clock(now, &progress);
        self.control.lock().progress = progress;
    }
}

/// Completes a recording and returns its run file. A failure to do so is added to the run's own error.
fn finish_recording(recorder: Recorder, file: RunFile) -> RunFile {
    let why = match recorder.finish(file.clone()) {
        Ok(finished) => return finished,
        Err(error) => format!("the recording is incomplete: {error}"),
    };
    let error = match &file.error {
        Some(earlier) => format!("{earlier}; {why}"),
        None => why,
    };
    RunFile { error: Some(error), ..file }
}

/// The consumers of a run's events. The lock is taken for every event, but by only one thread, so it is uncontended.
#[derive(Clone)]
pub(super) struct EventSinks(Arc<Mutex<Consumers>>);

pub(super) struct Consumers {
    pub(super) recorder: Option<Recorder>,
    pub(super) observer: Box<dyn Observer>,
    /// The online trace checker. Set only when properties of real peers are checked.
    pub(super) trace_checker: Option<OnlineChecker>,
    /// The number of events so far.
    pub(super) emitted: u64,
}

impl EventSinks {
    pub(super) fn lock(&self) -> std::sync::MutexGuard<'_, Consumers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Consumers {
    fn emit(&mut self, event: &Event) {
        self.emitted += 1;
        if let Some(recorder) = &mut self.recorder {
            recorder.event(event);
        }
        self.observer.event(event);
    }
}

impl Sink for EventSinks {
    fn event(&mut self, event: &Event) {
        let out = &mut *self.lock();
        out.emit(event);
        let Some(trace_checker) = &mut out.trace_checker else { return };
        for violation in trace_checker.read(event) {
            out.emit(&violation);
        }
    }
}
