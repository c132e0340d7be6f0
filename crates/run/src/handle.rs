//! Handles to a run in progress: stop it, wait for it, or inject manual faults.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use rumormill_core::plan::{Fault, Timed};
use rumormill_search::Assessment;
use rumormill_sim::{Settings, SettingsError};
use rumormill_trace::RunFile;

use super::{Mode, Progress, Resolved, Speed};

const INJECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of manual faults per run. Bounds the plan, which is kept in memory and in `run.json`.
pub const MANUAL_FAULTS_MAX: u32 = 10_000;

/// A handle to a run in progress. Dropping it detaches the run; [`RunHandle::wait`] waits for it to end.
#[derive(Debug)]
pub struct RunHandle {
    pub(super) control: Arc<Control>,
    pub(super) controller: RunController,
    pub(super) thread: JoinHandle<RunFile>,
    pub(super) file: RunFile,
    pub(super) folder: Option<PathBuf>,
}

impl RunHandle {
    /// Asks the run to stop with the outcome `stopped`. It may still end with another outcome first.
    pub fn stop(&self) {
        self.control.stop();
    }

    /// Returns a function that stops the run, for example from a Ctrl-C handler.
    pub fn stopper(&self) -> impl Fn() + Send + Sync + 'static {
        let control = Arc::clone(&self.control);
        move || control.stop()
    }

    /// Returns a handle with which another thread, such as the lab's, can stop the run or inject faults.
    #[must_use]
    pub fn controller(&self) -> RunController {
        self.controller.clone()
    }

    /// Returns the latest progress.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.control.lock().progress.clone()
    }

    /// Returns the initial run file, which holds the run's name, its request and the resolved parameters.
    #[must_use]
    pub fn file(&self) -> &RunFile {
        &self.file
    }

    /// Returns the folder of the recording, if the run is recorded.
    #[must_use]
    pub fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }

    /// Whether the run has ended, so that [`RunHandle::wait`] returns at once.
    #[must_use]
    pub fn is_ended(&self) -> bool {
        self.thread.is_finished()
    }

    /// Waits until the run has ended, its processes have exited and its recording is complete.
    #[must_use]
    pub fn wait(self) -> RunFile {
        let file = self.file;
        self.thread.join().unwrap_or_else(|_| super::failed(file, "the run's thread died".into()))
    }

    /// Like [`RunHandle::wait`], and also returns what the run has exercised, if that is known.
    #[must_use]
    pub fn wait_and_assess(self) -> (RunFile, Option<Assessment>) {
        let control = Arc::clone(&self.control);
        let file = self.wait();
        (file, control.lock().assessment.take())
    }
}

/// Stops a run in progress or injects manual faults into it, from any thread.
#[derive(Clone, Debug)]
pub struct RunController {
    control: Arc<Control>,
    settings: Arc<Settings>,
    mode: Mode,
}

/// Why a manual fault was not injected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InjectError {
    /// The run has not started.
    #[error("the run has not started yet")]
    Early,
    /// The run ended before it could apply the fault.
    #[error("the run has ended")]
    Over,
    /// The run did not respond in time.
    #[error("the run did not respond within {} s", INJECT_TIMEOUT.as_secs())]
    Late,
    /// The run has reached its limit of manual faults.
    #[error("the run has reached the limit of {MANUAL_FAULTS_MAX} manual faults")]
    Full,
    /// The fault is invalid.
    #[error("{field}: {why}")]
    Wrong {
        /// The invalid field, for example `fault.peers`.
        field: String,
        /// The reason.
        why: String,
    },
    /// The fault changes parameters, which real peers do not support.
    #[error("real peers cannot change parameters while they run")]
    Fixed,
}

impl InjectError {
    pub(super) fn of(error: &SettingsError) -> Self {
        match error {
            SettingsError::Ended => Self::Over,
            // A fault for real peers is validated as the only one of a plan.
            SettingsError::Fault { error, .. } => {
                Self::Wrong { field: format!("fault{}", error.field()), why: error.why() }
            }
            _ => Self::Wrong { field: error.field(), why: error.why() },
        }
    }
}

impl RunController {
    pub(super) fn new(control: &Arc<Control>, resolved: &Resolved) -> Self {
        let mut settings = resolved.settings();
        settings.plan.faults.clear();
        if resolved.run_request.mode == Mode::Sim {
            control.lock().speed = Some(resolved.run_request.speed);
        }
        Self { control: Arc::clone(control), settings: Arc::new(settings), mode: resolved.run_request.mode }
    }

    /// Asks the run to stop.
    pub fn stop(&self) {
        self.control.stop();
    }

    /// Returns the latest progress, also after the run has ended.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.control.lock().progress.clone()
    }

    /// Returns the speed of a simulation, or `None` for real processes.
    #[must_use]
    pub fn speed(&self) -> Option<Speed> {
        self.control.lock().speed
    }

    /// Changes the speed of a simulation, which does not change its result.
    pub fn set_speed(&self, speed: Speed) {
        if let Some(current) = &mut self.control.lock().speed {
            *current = speed;
        }
    }

    /// Injects faults at one instant, and returns them with their time. Blocks until they are applied, typically for
    /// tens of milliseconds. They are added to the run's plan, so simulating that plan reproduces the run.
    ///
    /// # Errors
    /// When a fault is invalid for this run, or the run has ended.
    pub fn inject(&self, faults: Vec<Fault>) -> Result<Vec<Timed>, InjectError> {
        for fault in &faults {
            self.check(fault)?;
        }
        let mut applied = Vec::new();
        for answer in self.control.request_faults(faults)? {
            applied.push(match answer.recv_timeout(INJECT_TIMEOUT) {
                Ok(answer) => answer?,
                Err(std::sync::mpsc::RecvTimeoutError::Timeout) => return Err(InjectError::Late),
                Err(std::sync::mpsc::RecvTimeoutError::Disconnected) => return Err(InjectError::Over),
            });
        }
        Ok(applied)
    }

    fn check(&self, fault: &Fault) -> Result<(), InjectError> {
        if self.mode == Mode::Processes && matches!(fault, Fault::Set { .. }) {
            return Err(InjectError::Fixed);
        }
        if self.mode == Mode::Processes && fault.is_simulator_only() {
            let why = format!("real processes do not support {}; run it as sim", fault.name());
            return Err(InjectError::Wrong { field: "fault".into(), why });
        }
        let mut settings = Settings::clone(&self.settings);
        settings.plan.faults.push(Timed { at: Duration::ZERO, fault: fault.clone() });
        settings.validate().map_err(|error| InjectError::of(&error))
    }
}

/// State shared between a run and its handles.
#[derive(Debug, Default)]
pub(super) struct Control {
    state: Mutex<SharedState>,
    wakeup: Condvar,
}

/// The requests that the handles have made of a run, and what the run has published for them.
#[derive(Debug, Default)]
pub(super) struct SharedState {
    pub(super) stop: bool,
    /// The speed of a simulation, or `None` for real processes.
    pub(super) speed: Option<Speed>,
    pub(super) faults: Vec<FaultRequest>,
    /// The total number of manual faults, including pending ones.
    manual_faults: u32,
    is_over: bool,
    pub(super) progress: Progress,
    pub(super) assessment: Option<Assessment>,
    /// The plan with which the run must be repeated, if its faults are not to blame for its violation.
    pub(super) excused: Option<rumormill_core::plan::Plan>,
}

/// A manual fault that the run has not picked up yet.
#[derive(Debug)]
pub(super) struct FaultRequest {
    pub(super) fault: Fault,
    pub(super) answer: Sender<Result<Timed, InjectError>>,
}

impl Control {
    pub(super) fn lock(&self) -> MutexGuard<'_, SharedState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn stop(&self) {
        self.lock().stop = true;
        self.wakeup.notify_all();
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.lock().stop
    }

    fn request_faults(&self, faults: Vec<Fault>) -> Result<Vec<Receiver<Result<Timed, InjectError>>>, InjectError> {
        let mut pending = self.lock();
        if pending.is_over {
            return Err(InjectError::Over);
        }
        if pending.manual_faults as usize + faults.len() > MANUAL_FAULTS_MAX as usize {
            return Err(InjectError::Full);
        }
        let mut receivers = Vec::new();
        for fault in faults {
            let (answer, receiver) = channel();
            pending.manual_faults += 1;
            pending.faults.push(FaultRequest { fault, answer });
            receivers.push(receiver);
        }
        drop(pending);
        self.wakeup.notify_all();
        Ok(receivers)
    }

    pub(super) fn take_faults(&self) -> Vec<FaultRequest> {
        std::mem::take(&mut self.lock().faults)
    }

    /// Marks the run as ended and drops pending fault requests.
    pub(super) fn close(&self) {
        let mut pending = self.lock();
        pending.is_over = true;
        pending.faults.clear();
    }

    /// Sleeps for `span`, or until a stop or a fault is requested.
    pub(super) fn sleep(&self, span: Duration) {
        let pending = self.lock();
        // The caller rereads its clock, so waking early or late is harmless.
        drop(self.wakeup.wait_timeout_while(pending, span, |state| !state.stop && state.faults.is_empty()));
    }
}
