//! A cache of simulations that are re-executed on demand to inspect their past states.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rumormill_core::plan::Plan;
use rumormill_experiment::Problem;
use rumormill_run::Workbench;
use rumormill_run::rewind::Rewind;
use rumormill_trace::RunFile;

/// Maximum number of runs open for rewinding; the least recently used is evicted.
const OPEN_MAX: usize = 2;

#[derive(Default)]
pub(crate) struct Rewinds(Mutex<VecDeque<Open>>);

type Shared = Arc<Mutex<Box<dyn Rewind>>>;

struct Open {
    run: String,
    /// The fault plan used for the re-execution. Injecting a fault changes the run's plan and invalidates this entry.
    plan: Plan,
    /// The hash of the program's files. Going back in time starts the program again, so an edit invalidates this entry.
    code: String,
    rewind: Shared,
}

impl Rewinds {
    /// Returns the cached re-execution of `run`, or starts a new one from `file`.
    ///
    /// # Errors
    /// Fails if the run cannot be re-executed, or then differs from `file`.
    pub fn open(&self, run: &str, file: &RunFile, workbench: &Workbench) -> Result<Shared, Problem> {
        let code = workbench.code_hash(file);
        let mut open = self.lock();
        let known = open.iter().position(|entry| entry.run == run).and_then(|index| open.remove(index));
        let entry = match known {
            Some(entry) if entry.plan == file.plan && entry.code == code => entry,
            _ => {
                let rewind = Arc::new(Mutex::new(workbench.rewind(file)?));
                Open { run: run.into(), plan: file.plan.clone(), code, rewind }
            }
        };
        let rewind = Arc::clone(&entry.rewind);
        open.push_back(entry);
        if open.len() > OPEN_MAX {
            open.pop_front();
        }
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
