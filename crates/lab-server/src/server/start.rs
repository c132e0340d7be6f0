//! Starts a run from a run request and registers it with the run manager, so that browser clients can watch it.

use std::sync::Arc;
use std::time::SystemTime;

use rumormill_trace::RunFile;

use super::Lab;
use super::observer::ViewObserver;
use crate::run_manager::{LiveRun, TooManyRuns};
use crate::view::{RunLine, State};
use rumormill_experiment::Problems;
use rumormill_run::{Resolved, RunRequest, StartError};

/// Why a lab could not start a run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LabStartError {
    /// The run request is invalid.
    #[error(transparent)]
    RunRequest(#[from] Problems),
    /// The limit on concurrent runs is reached.
    #[error(transparent)]
    Full(#[from] RunsFull),
    /// The run cannot be recorded, or its thread cannot be started.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The lab panicked while starting the run.
    #[error("the lab could not start the run: {0}")]
    Panicked(String),
}

/// The limit on concurrent runs is reached.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct RunsFull(#[from] TooManyRuns);

/// Starts a run and returns its ID. Blocks, so it must not be called on an async thread.
pub(super) fn start(lab: &Lab, run_request: RunRequest) -> Result<String, LabStartError> {
    start_resolved(lab, lab.workbench.resolve(run_request)?)
}

/// Starts a run whose request is already resolved.
pub(super) fn start_resolved(lab: &Lab, resolved: Resolved) -> Result<String, LabStartError> {
    // Expand any nemesis into concrete faults first, because the web UI cannot display a nemesis.
    let resolved = lab.workbench.with_concrete_plan(resolved);
    let run = lab.manager.begin(line(&resolved.run_file())).map_err(RunsFull)?;
    let id = run.view.lock().run().id.clone();
    begin(lab, &run, resolved).inspect_err(|_| {
        // Remove a run that failed to start from the run list.
        run.fail("the run did not start");
        lab.manager.forget(&id);
    })?;
    Ok(id)
}

fn begin(lab: &Lab, run: &Arc<LiveRun>, resolved: Resolved) -> Result<(), LabStartError> {
    let handle = lab.workbench.start(resolved, Box::new(ViewObserver::new(Arc::clone(run))))?;
    run.view.lock().set_run(|line| {
        line.folder = handle.folder().map(|folder| folder.display().to_string());
        if handle.folder().is_some() {
            line.name.clone_from(&handle.file().name);
        }
    });
    run.set_controller(handle.controller());
    run.on_stop(handle.stopper());
    let waiting = Arc::clone(run);
    let waiter = std::thread::Builder::new().name("waits for a run".into()).spawn(move || {
        let file = handle.wait();
        // End the run in the view, in case its thread panicked before the observer could do so.
        waiting.view.lock().set_run(|line| line.end(&file));
    });
    if waiter.is_err() {
        run.stop();
    }
    Ok(())
}

fn line(file: &RunFile) -> RunLine {
    RunLine {
        name: file.experiment.clone(),
        folder: None,
        started: humantime::format_rfc3339_seconds(SystemTime::now()).to_string(),
        state: State::Starting,
        ..RunLine::recorded(file, String::new())
    }
}
