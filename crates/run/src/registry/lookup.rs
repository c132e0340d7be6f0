//! Finds the protocol of an experiment or of a recorded run.
//!
//! A recorded run is untrusted, so the command in its source is never executed. The program is looked up by name among
//! the local experiment files instead, unless the source is [the user's own](own_projects).

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};

use rumormill_experiment::{Experiment, Problem, Program, did_you_mean};
use rumormill_trace::RunFile;

use super::{Registry, Runnable, own_projects, program};
use crate::Workbench;

/// The argument of `servers(..)` that names a mutant.
pub(crate) const MUTANT: &str = "mutant";

type Found = Result<Arc<dyn Runnable>, Problem>;

impl Registry {
    /// Adds the values of secrets that no file may have, by their references.
    #[must_use]
    pub fn with_secrets(mut self, values: BTreeMap<String, String>) -> Self {
        self.given_secrets.extend(values);
        self
    }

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

    /// Loads a program, and reports the warnings that it did not have when it was last loaded.
    pub(super) fn load(&self, program: Program) -> Found {
        let mut program = crate::cluster::localized(program);
        if let Some(mutant) = &self.mutant {
            program.arguments.insert(MUTANT.into(), mutant.as_str().into());
        }
        let name = program.name.clone();
        self.programs.lock().unwrap_or_else(PoisonError::into_inner).insert(name.clone(), program.clone());
        let protocol = program::load(program, self)?;

        let mut warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        let reported = warnings.insert(name, protocol.warnings().into()).unwrap_or_default();
        if let Some(warn) = self.warn {
            for warning in protocol.warnings() {
                if !reported.contains(warning) {
                    warn(warning);
                }
            }
        }
        Ok(protocol)
    }

    /// Returns the warnings of an experiment's program, from when that was last loaded.
    #[must_use]
    pub fn warnings_of(&self, experiment: &Experiment) -> Vec<String> {
        let warnings = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        warnings.get(&experiment.protocol).cloned().unwrap_or_default()
    }

    /// Returns a linked-in protocol. The error suggests a similar name, or else gives `advice`.
    fn named(&self, name: &str, advice: String) -> Found {
        if let Some(protocol) = self.get(name) {
            return Ok(Arc::clone(protocol));
        }
        let advice = match did_you_mean(name, self.names()) {
            Some(suggestion) => format!("did you mean {suggestion}?"),
            None => advice,
        };
        Err(Problem::new(format!("this program has no protocol \"{name}\"")).next(advice))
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

    /// Returns a trusted definition of the program that an untrusted `source` names, or `None` if that names none.
    fn find_program(&self, experiment: &str, protocol: &str, source: &str) -> Result<Option<Program>, Problem> {
        if !Program::is_named_by(source) {
            return Ok(None);
        }
        if let Some(program) = own_projects::program_with(experiment, source) {
            return Ok(Some(program));
        }
        // The experiment of the same name comes first.
        let mut entries = self.gallery.entries();
        entries.sort_by_key(|entry| entry.name != experiment);
        for entry in entries {
            if let Ok(local) = entry.experiment
                && local.protocol == protocol
                && let Some(program) = local.program()
            {
                return Ok(Some(program));
            }
        }
        if let Some(loaded) = self.registry.programs.lock().unwrap_or_else(PoisonError::into_inner).get(protocol) {
            return Ok(Some(loaded.clone()));
        }
        let message =
            format!("no known experiment file names the program {protocol}, and a recorded run cannot start one");
        Err(Problem::new(message).next("pass --experiments with the .py or .star file that was run"))
    }
}
