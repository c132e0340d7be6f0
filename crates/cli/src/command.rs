//! The interface that built-in and system-specific subcommands implement.

use clap::{ArgMatches, FromArgMatches, Parser};
use rumormill_experiment::{Gallery, Problem};
use rumormill_run::{PeerCommand, Workbench};
use rumormill_trace::RunFile;

use crate::args::{SNAPSHOT_MEMORY, memory_size};
use crate::{CommandResult, Failure, Folders, Lab};

/// The parsed arguments of a command, ready to be executed.
pub trait Run: Parser {
    /// Executes the command.
    fn run(self, context: &Context) -> CommandResult;
}

/// A subcommand. Systems add theirs with [`Lab::command`].
pub(crate) struct Command {
    pub(crate) definition: fn() -> clap::Command,
    pub(crate) run: fn(&ArgMatches, &Context) -> CommandResult,
}

impl Command {
    /// Creates a command with the name, help and arguments of `R`.
    pub(crate) const fn new<R: Run>() -> Self {
        Self { definition: R::command, run: |matches, context| parsed::<R>(matches).run(context) }
    }
}

/// Converts the matches to `T`, and exits on a usage error.
pub(crate) fn parsed<T: FromArgMatches>(matches: &ArgMatches) -> T {
    T::from_arg_matches(matches).unwrap_or_else(|error| error.exit())
}

/// The environment in which a command runs.
pub struct Context {
    /// The program's protocols, experiments and extensions.
    pub(crate) lab: Lab,
    /// The values of `--experiments` and `--runs`.
    pub folders: Folders,
}

impl Context {
    /// Builds a workbench with this program's protocols and experiments.
    pub fn workbench(&self) -> Result<Workbench, Failure> {
        let peer = PeerCommand::this_program().map_err(Failure::run)?;
        let gallery = self.lab.gallery.clone();
        let mut registry = self.lab.registry.clone().on_warning(crate::output::warning).on_note(crate::bar::note_above);
        if let Ok(text) = std::env::var(SNAPSHOT_MEMORY) {
            let bytes = memory_size(&text).map_err(|why| Problem::new(format!("{SNAPSHOT_MEMORY}: {why}")))?;
            registry = registry.with_snapshot_memory(bytes);
        }
        let experiments = &self.folders.experiments;
        if let Some(file) = experiments.to_str()
            && Gallery::is_file_name(file)
            && !experiments.is_dir()
        {
            return Ok(Workbench { gallery, registry, peer }.open(file)?);
        }
        Ok(Workbench { gallery: gallery.with_folder(experiments), registry, peer })
    }

    /// Builds a workbench that can repeat a recorded run. The run's own copy of its experiment is untrusted, so the
    /// workbench has the experiment only if the working directory has a file with the same source.
    pub(crate) fn workbench_for(&self, run: &RunFile) -> Result<Workbench, Failure> {
        if !run.experiment.contains('/') {
            for extension in ["star", "yaml", "yml"] {
                let file = format!("{}.{extension}", run.experiment);
                if Gallery::empty().find(&file).is_ok_and(|found| found.source_without_secrets() == run.source) {
                    return Ok(self.workbench()?.open(&file)?);
                }
            }
        }
        self.workbench()
    }

    /// Builds the workbench for use on a remote host, ignoring any experiments in that host's working directory.
    pub(crate) fn remote_workbench(&self) -> Result<Workbench, Failure> {
        Ok(Workbench { gallery: self.lab.gallery.clone(), ..self.workbench()? })
    }
}
