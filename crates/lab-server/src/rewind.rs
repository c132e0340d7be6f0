//! A cache of simulations that are re-executed on demand to inspect their past states.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rumormill_core::plan::Plan;
use rumormill_run::rewind::Rewind;
use rumormill_run::{SimulateError, Workbench};
use rumormill_trace::RunFile;

use rumormill_run::settings_of;

/// Maximum number of runs open for rewinding; the least recently used is evicted.
const OPEN_MAX: usize = 2;

#[derive(Default)]
pub(crate) struct Rewinds(Mutex<VecDeque<Open>>);

struct Open {
    run: String,
    /// The fault plan used for the re-execution. Injecting a fault changes the run's plan and invalidates this entry.
    plan: Plan,
    rewind: Arc<Mutex<Box<dyn Rewind>>>,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub(crate) enum RewindStartError {
    #[error("{run} ran as {mode}, and only a simulation can be re-executed to show its state")]
    NotSimulated { run: String, mode: rumormill_trace::Mode },
    /// The run's protocol is unknown to this program.
    #[error(transparent)]
    Protocol(#[from] rumormill_experiment::Problem),
    #[error("this program cannot re-execute the run: {0}")]
    Simulate(#[from] SimulateError),
}

impl Rewinds {
    /// Returns the cached re-execution of `run`, or starts a new one from `file`.
    ///
    /// # Errors
    /// Fails if the run cannot be re-executed.
    pub fn open(
        &self,
        run: &str,
        file: &RunFile,
        workbench: &Workbench,
    ) -> Result<Arc<Mutex<Box<dyn Rewind>>>, RewindStartError> {
        if file.mode != rumormill_trace::Mode::Sim {
            return Err(RewindStartError::NotSimulated { run: file.name.clone(), mode: file.mode });
        }
        let mut open = self.lock();
        if let Some(index) = open.iter().position(|entry| entry.run == run && entry.plan == file.plan)
            && let Some(entry) = open.remove(index)
        {
            let rewind = Arc::clone(&entry.rewind);
            open.push_back(entry);
            return Ok(rewind);
        }
        let protocol = workbench.protocol_of_run(file)?;
        open.retain(|entry| entry.run != run);
        while open.len() >= OPEN_MAX {
            open.pop_front();
        }
        let rewind = Arc::new(Mutex::new(protocol.rewind(&file.parameters, settings_of(file, 1))?));
        open.push_back(Open { run: run.into(), plan: file.plan.clone(), rewind: Arc::clone(&rewind) });
        Ok(rewind)
    }

    /// Evicts a deleted run.
    pub fn forget(&self, run: &str) {
        self.lock().retain(|entry| entry.run != run);
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Open>> {
        // A panic under this lock leaves the list consistent.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
