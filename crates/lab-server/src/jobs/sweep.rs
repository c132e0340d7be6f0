//! The sweep job: runs a parameter sweep and reports the measurements for each parameter value as they arrive.

use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::{Value, json};

use super::Job;
use rumormill_run::{RunOfSweep, Sweep, Workbench};

/// Maximum number of parameter values per sweep.
pub(crate) const POINTS_MAX: usize = 200;

pub(crate) struct SweepJob {
    sweep: Sweep,
    /// The completed runs, in any order; at most [`RUNS_MAX`](rumormill_run::RUNS_MAX).
    runs: Mutex<Vec<RunOfSweep>>,
}

impl SweepJob {
    pub(crate) fn new(sweep: Sweep) -> Self {
        Self { sweep, runs: Mutex::default() }
    }

    /// Returns the numbers of completed and requested runs.
    pub(crate) fn progress(&self) -> (u64, u64) {
        let seeds = (self.sweep.seeds.end() - self.sweep.seeds.start()).saturating_add(1);
        (self.lock().len() as u64, seeds.saturating_mul(self.sweep.points.len() as u64))
    }

    /// Runs the sweep.
    ///
    /// # Errors
    /// Fails if the sweep cannot run.
    pub(crate) fn run(&self, job: &Job, workbench: &Workbench) -> Result<(), String> {
        let on_run = |run: &RunOfSweep| self.lock().push(run.clone());
        workbench
            .sweep(&self.sweep, super::threads(), on_run, job.cancel())
            .map_err(|problems| problems.to_string())?;
        Ok(())
    }

    /// Returns the job's status for the web UI.
    pub(crate) fn json(&self, job: &Job) -> Value {
        let runs = self.lock().clone();
        let swept = self.sweep.summary(&runs, job.state() == super::State::Stopped);
        let mut body = serde_json::to_value(swept).unwrap_or_default();
        body["job"] = job.id().into();
        body["values"] = json!(self.sweep.run_request.values);
        body["state"] = json!(job.state());
        body["error"] = json!(job.error());
        body["csv"] = format!("/api/sweeps/{}/csv", job.id()).into();
        body
    }

    pub(crate) fn csv(&self) -> String {
        let runs = self.lock().clone();
        self.sweep.csv(&runs)
    }

    fn lock(&self) -> MutexGuard<'_, Vec<RunOfSweep>> {
        self.runs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
