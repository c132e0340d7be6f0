//! The run manager: tracks the lab's active runs, recently ended runs and recorded runs.

mod meters;
pub(crate) mod recorded;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use rumormill_core::Outcome;
use rumormill_core::plan::{Fault, Timed};
use rumormill_trace::{Meter, OpenError, RunFile};
use serde_json::Value;

use crate::playback::{Playback, settings};
use crate::view::{RunLine, SharedView, State, View};
use meters::Meters;
use recorded::Recordings;
use rumormill_run::{InjectError, Progress, RunController};

/// Maximum number of concurrent runs.
pub const RUNS_MAX: usize = 8;

/// Maximum number of ended runs kept in memory; older ones remain available only as recordings.
const ENDED_MAX: usize = 8;

#[derive(Debug, thiserror::Error)]
#[error("the limit of {RUNS_MAX} concurrent runs is reached")]
pub(crate) struct TooManyRuns;

pub(crate) struct RunManager {
    runs_dir: PathBuf,
    live: Mutex<Live>,
    recordings: Recordings,
    meters: Meters,
}

#[derive(Default)]
struct Live {
    count: u64,
    runs: BTreeMap<u64, Arc<LiveRun>>,
}

/// An active or ended run that this lab started.
pub(crate) struct LiveRun {
    pub view: SharedView,
    /// The run's metadata, including manually injected faults; `None` until it is known.
    file: Mutex<Option<RunFile>>,
    meter: Mutex<Meter>,
    stop: OnceLock<Box<dyn Fn() + Send + Sync>>,
    controller: OnceLock<RunController>,
    stop_requested: AtomicBool,
    /// Whether the recording is still being finalized.
    is_writing: AtomicBool,
}

/// The result of looking up a run.
pub(crate) enum Found {
    /// A run that this lab started.
    Live(Arc<LiveRun>),
    Recorded(Arc<Playback>),
}

impl RunManager {
    pub fn new(runs_dir: PathBuf) -> Self {
        let recordings = Recordings::new(runs_dir.clone());
        Self { recordings, runs_dir, live: Mutex::default(), meters: Meters::default() }
    }

    pub fn runs_dir(&self) -> &Path {
        &self.runs_dir
    }

    pub fn meters(&self) -> &Meters {
        &self.meters
    }

    /// Registers a run that is about to start.
    ///
    /// # Errors
    /// Fails if [`RUNS_MAX`] runs are active.
    pub fn begin(&self, line: RunLine) -> Result<Arc<LiveRun>, TooManyRuns> {
        let mut live = self.lock();
        if live.runs.values().filter(|run| !run.has_ended()).count() >= RUNS_MAX {
            return Err(TooManyRuns);
        }
        live.evict_ended();
        live.count += 1;
        let id = live.count;
        let run = Arc::new(LiveRun::new(RunLine { id: format!("r{id}"), live: true, state: State::Starting, ..line }));
        live.runs.insert(id, Arc::clone(&run));
        Ok(run)
    }

    /// Looks up a run by ID, permalink name or recording name.
    ///
    /// # Errors
    /// Fails if there is no such run, or if its recording cannot be read.
    pub fn find(&self, id: &str) -> Result<Found, OpenError> {
        if let Some(run) = self.own().into_iter().find(|run| run.is_named(id)) {
            return Ok(Found::Live(run));
        }
        self.recordings.open(id).map(Found::Recorded)
    }

    /// Returns the folder of a run, or `None` if it is not recorded. Unlike [`RunManager::find`], this loads no events.
    ///
    /// # Errors
    /// Fails if there is no such run.
    pub fn folder(&self, id: &str) -> Result<Option<PathBuf>, OpenError> {
        match self.own().into_iter().find(|run| run.is_named(id)) {
            Some(run) => Ok(run.view.lock().run().folder.as_ref().map(PathBuf::from)),
            None => rumormill_trace::Run::folder_of(id, &self.runs_dir).map(Some),
        }
    }

    /// Lists the runs that this lab started, followed by the recorded runs. Each group is sorted newest first.
    pub fn list(&self) -> Vec<RunLine> {
        let live: Vec<Arc<LiveRun>> = self.lock().runs.values().rev().cloned().collect();
        let mut lines: Vec<RunLine> = live.iter().map(|run| run.view.lock().run().clone()).collect();
        let recorded = self.recordings.list();
        let is_live = |line: &RunLine| line.folder.is_some() && lines.iter().any(|live| live.folder == line.folder);
        let recorded: Vec<RunLine> = recorded.into_iter().filter(|line| !is_live(line)).collect();
        lines.extend(recorded);
        lines
    }

    /// Opens a run's recording for playback. Returns `None` if the run is not recorded.
    ///
    /// # Errors
    /// Fails if the recording cannot be read.
    pub fn playback(&self, found: &Found) -> Result<Option<Arc<Playback>>, OpenError> {
        match found {
            Found::Recorded(playback) => Ok(Some(Arc::clone(playback))),
            Found::Live(run) => {
                let folder = run.view.lock().run().folder.clone();
                let name = folder.as_deref().and_then(|folder| Path::new(folder).file_name()?.to_str());
                name.map(|name| self.recordings.open(name)).transpose()
            }
        }
    }

    /// Removes an ended run, and evicts its recording from the caches.
    pub fn forget(&self, id: &str) {
        self.lock().runs.retain(|_, run| !run.is_named(id));
        self.recordings.forget(id);
        self.meters.forget(id);
    }

    /// Returns this lab's active and recently ended runs.
    pub fn own(&self) -> Vec<Arc<LiveRun>> {
        self.lock().runs.values().cloned().collect()
    }

    pub fn stop_all(&self) {
        let live: Vec<Arc<LiveRun>> = self.lock().runs.values().cloned().collect();
        live.iter().filter(|run| !run.has_ended()).for_each(|run| run.stop());
        self.recordings.close();
    }

    /// Whether every run has ended and its recording is complete.
    pub fn is_idle(&self) -> bool {
        self.lock().runs.values().all(|run| run.has_ended() && !run.is_writing.load(Ordering::SeqCst))
    }

    fn lock(&self) -> MutexGuard<'_, Live> {
        // A panic under this lock leaves the map consistent.
        self.live.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Live {
    fn evict_ended(&mut self) {
        let ended: Vec<u64> = self.runs.iter().filter(|(_, run)| run.has_ended()).map(|(&number, _)| number).collect();
        let too_many = ended.len().saturating_sub(ENDED_MAX);
        ended.into_iter().take(too_many).for_each(|number| drop(self.runs.remove(&number)));
    }
}

impl LiveRun {
    fn new(line: RunLine) -> Self {
        let view = SharedView::new(View::new(line));
        let (stop_requested, is_writing) = (AtomicBool::new(false), AtomicBool::new(false));
        let meter = Mutex::default();
        Self {
            view,
            file: Mutex::default(),
            meter,
            stop: OnceLock::new(),
            controller: OnceLock::new(),
            stop_requested,
            is_writing,
        }
    }

    pub fn meter(&self) -> MutexGuard<'_, Meter> {
        // A panic under this lock leaves at most one event partly counted.
        self.meter.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_named(&self, name: &str) -> bool {
        let view = self.view.lock();
        view.run().id == name || view.run().link() == name
    }

    /// Returns the controller of a run that this lab executes, once the run has started.
    pub fn controller(&self) -> Option<&RunController> {
        self.controller.get()
    }

    pub fn has_ended(&self) -> bool {
        self.view.lock().run().state == State::Ended
    }

    /// Sets the handle that stops the run and injects manual faults.
    pub fn set_controller(&self, controller: RunController) {
        let _ = self.controller.set(controller);
    }

    /// Registers the callback that stops the run, and calls it at once if a stop was already requested.
    pub fn on_stop(&self, stop: impl Fn() + Send + Sync + 'static) {
        let _ = self.stop.set(Box::new(stop));
        if self.stop_requested.load(Ordering::SeqCst) {
            self.stop();
        }
    }

    /// Requests a stop; the run ends asynchronously.
    pub fn stop(&self) {
        self.stop_requested.store(true, Ordering::SeqCst);
        if let Some(stop) = self.stop.get() {
            stop();
        }
    }

    /// Injects a manual fault, and returns it with the time at which it took effect.
    ///
    /// # Errors
    /// Fails if the run has not started, has ended or does not accept the fault.
    pub fn inject(&self, faults: Vec<Fault>) -> Result<Vec<Timed>, InjectError> {
        self.controller.get().ok_or(InjectError::Early)?.inject(faults)
    }

    /// Returns the run's metadata, including manually injected faults, or `None` until it is known.
    pub fn file(&self) -> Option<RunFile> {
        self.lock_file().clone()
    }

    pub fn set_file(&self, file: RunFile) {
        *self.lock_file() = Some(file);
    }

    /// Takes in the run's file, whose plan is new.
    pub fn planned(&self, file: &RunFile) {
        self.set_file(file.clone());
        let mut view = self.view.lock();
        view.set_plan(&file.plan);
        view.set_run(|run| run.by_hand = file.by_hand);
    }

    /// Notes how far the run has come, so that another execution can be compared with it.
    pub fn note_progress(&self, progress: &Progress) {
        if let Some(file) = &mut *self.lock_file() {
            file.virtual_seconds = progress.virtual_seconds;
            file.events = progress.events;
            file.messages = progress.messages;
        }
    }

    fn lock_file(&self) -> MutexGuard<'_, Option<RunFile>> {
        // Ignore poisoning: a panic under this lock leaves the run's metadata consistent.
        self.file.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets whether the recording is still being finalized.
    pub fn set_writing(&self, is_writing: bool) {
        self.is_writing.store(is_writing, Ordering::SeqCst);
    }

    /// Ends the run as failed.
    pub fn fail(&self, why: impl Into<String>) {
        let why = why.into();
        self.view.lock().set_run(|run| {
            run.state = State::Ended;
            run.outcome = Some(Outcome::Failed);
            run.error = Some(why);
        });
    }
}

impl Found {
    pub fn view(&self) -> &SharedView {
        match self {
            Self::Live(run) => &run.view,
            Self::Recorded(run) => &run.view,
        }
    }

    /// Returns the run's resolved parameters, its fault plan, and the parameter values that the user entered.
    pub fn settings(&self) -> Value {
        match self {
            Self::Live(run) => run.file().as_ref().map(settings).unwrap_or_default(),
            Self::Recorded(run) => run.settings(),
        }
    }
}
