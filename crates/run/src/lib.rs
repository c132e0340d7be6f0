//! Runs an experiment in any mode, simulated or as real processes, and checks its properties.
//!
//! Start with [`Workbench`], which holds the experiments and a [`Registry`] of protocols. An [`RunRequest`] is a run
//! request: [`Workbench::resolve`] validates it and fills in the defaults, and [`Workbench::start`] runs it on its own
//! thread and returns a [`RunHandle`]. An [`Observer`] receives its events and progress.
//!
//! [`Workbench::search`] takes a [`SearchRequest`], searches many seeds for a failure and shrinks it.
//! [`Workbench::sweep`] varies a parameter, and [`Workbench::replay`] repeats a recorded simulation. [`cluster`]
//! distributes work across hosts.
#![warn(clippy::disallowed_methods)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod branch;
mod capture;
mod causal_order;
pub mod checks;
pub mod cluster;
mod exhaust;
mod explore;
mod found_by;
mod gauges;
mod handle;
mod launched_programs;
mod legend;
mod limits;
mod memory;
mod mistakes;
mod mutate;
mod observer;
mod processes;
mod recheck;
mod registry;
mod reorder;
mod replay;
pub mod rewind;
mod run_request;
mod saved;
mod services;
mod simulate;
mod speed;
mod start;
mod sweep;
mod takeover;
mod trial;
mod variants;
mod verdict;
mod verify;

use std::path::PathBuf;
use std::sync::Arc;

use rumormill_core::Outcome;
use rumormill_core::plan::Timed;
use rumormill_search::Assessment;
use rumormill_trace::{RunFile, State};

pub use branch::{Branched, Change, changeable_parameters, setup_of};
pub use capture::Capture;
pub use exhaust::Exhausted;
pub use explore::{Failure, Found, Nondeterminism, SEEDS_MIN, SearchRequest, Size, Step, TRIES_MAX};
#[doc(hidden)]
pub use explore::{screen, share_of_functions, shrinking_progress, suspect};
pub use handle::{InjectError, MANUAL_FAULTS_MAX, RunController, RunHandle};
#[doc(hidden)]
pub use legend::legend;
pub use limits::{PROCESSES_MAX, REAL_PEERS_MAX};
pub use memory::{available_memory_bytes, peak_memory_bytes};
pub use mutate::{Mutant, MutantFate};
pub use observer::{Observer, Progress};
pub use recheck::Rechecked;
pub use registry::{Checked, PeerProcessError, PropertyLine, Registry, Runnable, SimulateError, Simulated};
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use registry::{packed::unpack, packing::PackedFile, packing::Packing};
pub use reorder::{REORDER_WINDOW, ReorderBuffer};
pub use replay::Replayed;
pub use replay::settings_of;
pub use rumormill_experiment::Mode;
pub use rumormill_search::{Cause, Cell, Effect, Growth, Row, Table};
pub use rumormill_sim::subject::code::{CodeReached, FileReached};
pub use run_request::{Resolved, RunRequest, Speed};
use services::Services;
pub use start::StartError;
pub use sweep::{Measure, Point, RUNS_MAX, RunError, RunOfSweep, Sweep, Swept};
pub use verify::Verified;

use rumormill_experiment::{ComposeOptions, Gallery, Problems};

/// The entry point for running experiments. Holds the experiments, the protocols and the peer command.
#[derive(Clone)]
pub struct Workbench {
    /// The available experiments.
    pub gallery: Gallery,
    /// The protocols by name.
    pub registry: Registry,
    /// The command that starts a peer process.
    pub peer: PeerCommand,
}

/// The command that starts a peer process, which reads its assignment from standard input.
#[derive(Clone, Debug)]
pub struct PeerCommand {
    /// The program.
    pub binary: PathBuf,
    /// The program's arguments.
    pub args: Vec<String>,
}

impl PeerCommand {
    /// Returns a command that runs the current executable with the argument `peer`.
    ///
    /// # Errors
    /// When the path of the current executable is unavailable.
    pub fn this_program() -> std::io::Result<Self> {
        Ok(Self { binary: std::env::current_exe()?, args: vec!["peer".into()] })
    }
}

impl Workbench {
    /// Sets how a Compose file is read, and keeps the secrets in those options for its programs.
    #[must_use]
    pub(crate) fn with_compose_options(self, options: ComposeOptions) -> Self {
        let registry = self.registry.with_secrets(options.secrets());
        Self { gallery: self.gallery.with_compose_options(options), registry, ..self }
    }

    /// Validates a run request and fills in its defaults.
    ///
    /// # Errors
    /// All problems with the request, each with its field.
    pub fn resolve(&self, run_request: RunRequest) -> Result<Resolved, Problems> {
        Resolved::new(run_request, &self.gallery, &self.registry)
    }

    /// Starts a run on its own thread. Later errors are reported in the run file.
    ///
    /// An adaptive plan is simulated once in advance, so that the run and its recording contain concrete faults.
    ///
    /// # Errors
    /// When the recording cannot be created or the thread cannot be spawned. Nothing is left behind.
    pub fn start(&self, mut resolved: Resolved, observer: Box<dyn Observer>) -> Result<RunHandle, StartError> {
        let protocol = self.protocol_of(&resolved.experiment)?;
        let unapplied = self.make_plan_concrete(&mut resolved);
        start::start(resolved, unapplied, protocol, self.peer.clone(), self.registry.cluster.clone(), observer)
    }

    /// Executes a run to its end. An adaptive plan is simulated only once, and the recording gets its concrete faults
    /// at the end.
    ///
    /// If the service fails to recover, but does not answer without faults either, the run is deleted and repeated with
    /// that allowed. So both callbacks can be called twice.
    ///
    /// # Errors
    /// Those of [`Workbench::start`].
    #[doc(hidden)]
    pub fn run_to_end(
        &self,
        mut resolved: Resolved,
        observer: &dyn Fn() -> Box<dyn Observer>,
        on_start: &mut dyn FnMut(&RunHandle),
    ) -> Result<(RunFile, Option<Assessment>), StartError> {
        let protocol = self.protocol_of(&resolved.experiment)?;
        let mut unapplied = Vec::new();
        if resolved.run_request.mode != Mode::Sim {
            unapplied = self.make_plan_concrete(&mut resolved);
        }
        loop {
            let peer = self.peer.clone();
            let cluster = self.registry.cluster.clone();
            let handle = start::start(resolved.clone(), unapplied, Arc::clone(&protocol), peer, cluster, observer())?;
            on_start(&handle);
            let control = Arc::clone(&handle.control);
            let folder = handle.folder.clone();
            let (file, assessment) = handle.wait_and_assess();
            let Some(plan) = control.lock().excused.take() else { return Ok((file, assessment)) };

            if let Some(folder) = folder {
                _ = std::fs::remove_dir_all(folder);
            }
            resolved.setup.plan = plan;
            unapplied = match assessment {
                Some(assessment) => only_adaptive(assessment.unapplied),
                None => Vec::new(),
            };
        }
    }

    /// Replaces an adaptive plan with the faults that it causes, by simulating the run once.
    #[must_use]
    pub fn with_concrete_plan(&self, mut resolved: Resolved) -> Resolved {
        self.make_plan_concrete(&mut resolved);
        resolved
    }

    /// Replaces an adaptive plan with the faults that it causes. Returns the adaptive faults that hit nothing, which
    /// the concrete plan omits.
    fn make_plan_concrete(&self, resolved: &mut Resolved) -> Vec<Timed> {
        if resolved.setup.plan.is_adaptive()
            && let Ok(protocol) = self.protocol_of(&resolved.experiment)
            && let Some(concrete) = trial::concrete_plan(&*protocol, resolved)
        {
            resolved.setup.plan = concrete.plan;
            return only_adaptive(concrete.unapplied);
        }
        Vec::new()
    }
}

fn only_adaptive(mut faults: Vec<Timed>) -> Vec<Timed> {
    faults.retain(|timed| timed.fault.is_adaptive());
    faults
}

/// Marks a run as ended by this error.
fn failed(file: RunFile, error: String) -> RunFile {
    RunFile { state: State::Ended, outcome: Some(Outcome::Failed), error: Some(error), ..file }
}

#[cfg(test)]
mod tests;
