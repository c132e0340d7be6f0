//! Finds the protocol of an experiment or of a recorded run.
//!
//! A recorded run is untrusted, so the command in its source is never executed. The program is looked up by name among
//! the local experiment files instead, unless the source is [the user's own](own_projects).

use std::sync::{Arc, PoisonError};

use rumormill_experiment::{Experiment, Problem, Program, did_you_mean};
use rumormill_trace::RunFile;

use super::{Registry, Runnable, own_projects, program};
use crate::Workbench;

/// The argument of `servers(..)` that names a mutant.
pub(crate) const MUTANT: &str = "mutant";

type Found = Result<Arc<dyn Runnable>, Problem>;

impl Registry {
    /// Returns an experiment's protocol. A lock-step program is restarted, so that edits take effect.
    pub(crate) fn protocol_of(&self, experiment: &Experiment) -> Found {
        own_projects::remember(experiment);
        let found = match experiment.program() {
            Some(program) => self.load(program),
            None if Program::is_named_by(&experiment.source) => {
                Err(Problem::new("only a file on disk can name a program"))
            }
            None => {
                self.named(&experiment.protocol, format!("available: {}", self.names().collect::<Vec<_>>().join(", ")))
            }
        };
        found.map_err(|problem| problem.in_file(experiment.file()))
    }

    pub(super) fn load(&self, program: Program) -> Found {
        let mut program = crate::cluster::localized(program);
        program.arguments.extend(self.mutant.as_deref().map(|name| (MUTANT.into(), name.into())));
        self.programs.lock().unwrap_or_else(PoisonError::into_inner).insert(program.name.clone(), program.clone());
        let name = program.name.clone();
        let protocol = program::load(program, self.snapshot_memory, self.note).map_err(Problem::new)?;
        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        let reported = warnings.insert(name, protocol.warnings().into()).unwrap_or_default();
        for warning in protocol.warnings().iter().filter(|warning| !reported.contains(warning)) {
            self.warn.iter().for_each(|warn| warn(warning));
        }
        Ok(protocol)
    }

    /// Returns the warnings of an experiment's program, from when that was last loaded.
    #[must_use]
    pub fn warnings_of(&self, experiment: &Experiment) -> Vec<String> {
        let warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        warnings.get(&experiment.protocol).cloned().unwrap_or_default()
    }

    fn named(&self, name: &str, advice: String) -> Found {
        self.get(name).cloned().ok_or_else(|| {
            let advice =
                did_you_mean(name, self.names()).map_or(advice, |suggestion| format!("did you mean {suggestion}?"));
            Problem::new(format!("this program has no protocol \"{name}\"")).next(advice)
        })
    }
}

impl Workbench {
    /// Returns the protocol of a recorded run.
    ///
    /// # Errors
    /// When the protocol is neither linked in nor declared by a known experiment file, or its program fails to start.
    pub fn protocol_of_run(&self, run: &RunFile) -> Result<Arc<dyn Runnable>, Problem> {
        self.find(&run.experiment, &run.protocol, &run.source)
    }

    /// Returns the program of a recorded run, as a local experiment file defines it.
    ///
    /// # Errors
    /// When no known experiment file names the run's program.
    pub fn program_of_run(&self, run: &RunFile) -> Result<Option<Program>, Problem> {
        self.find_program(&run.experiment, &run.protocol, &run.source)
    }

    /// Returns the protocol of an experiment, which may have been rebuilt from a recorded run.
    pub(crate) fn protocol_of(&self, experiment: &Experiment) -> Found {
        match experiment.path {
            Some(_) => self.registry.protocol_of(experiment),
            None => self.find(&experiment.name, &experiment.protocol, &experiment.source),
        }
    }

    fn find(&self, experiment: &str, protocol: &str, source: &str) -> Found {
        match self.find_program(experiment, protocol, source)? {
            Some(program) => self.registry.load(program),
            None => self.registry.named(protocol, "use the program that recorded the run".into()),
        }
    }

    fn find_program(&self, experiment: &str, protocol: &str, source: &str) -> Result<Option<Program>, Problem> {
        if !Program::is_named_by(source) {
            return Ok(None);
        }
        if let Some(program) = own_projects::program_with(experiment, source) {
            return Ok(Some(program));
        }
        let mut entries = self.gallery.entries();
        entries.sort_by_key(|entry| entry.name != experiment);
        let files =
            entries.into_iter().filter_map(|entry| entry.experiment.ok()).filter(|file| file.protocol == protocol);
        let loaded = self.registry.programs.lock().unwrap_or_else(PoisonError::into_inner).get(protocol).cloned();
        let programs = files.filter_map(|file| file.program());
        programs.chain(loaded).next().map(Some).ok_or_else(|| {
            Problem::new(format!(
                "no known experiment file names the program {protocol}, and a recorded run cannot start one"
            ))
            .next("pass --experiments DIR with the folder of its experiment, or with the file that was run")
        })
    }
}
