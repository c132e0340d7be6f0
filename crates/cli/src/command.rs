//! Commands that systems add to the command line.

use clap::{ArgMatches, Parser};
use rumormill_lab_server::networks::Network;
use rumormill_run::{PeerCommand, Workbench};

use crate::{CommandResult, Failure, Folders, Lab, parsed, serve};

/// The parsed arguments of a command, ready to be executed.
pub trait Run: Parser {
    /// Executes the command.
    fn run(self, context: &Context) -> CommandResult;
}

/// A subcommand of a system, to be [registered](crate::register).
pub struct Command {
    definition: fn() -> clap::Command,
    run: fn(&ArgMatches, &Context) -> CommandResult,
}

inventory::collect!(Command);

impl Command {
    /// The command whose name, help and arguments `R` defines.
    #[must_use]
    pub const fn new<R: Run>() -> Self {
        Self { definition: R::command, run: |matches, context| parsed::<R>(matches).run(context) }
    }

    /// The definitions of the registered commands, by name.
    pub(crate) fn all() -> Vec<clap::Command> {
        let mut all: Vec<_> = inventory::iter::<Self>().map(|command| (command.definition)()).collect();
        all.sort_by(|left, right| left.get_name().cmp(right.get_name()));
        all
    }

    /// The registered command of this name.
    pub(crate) fn find(name: &str) -> Option<&'static Self> {
        inventory::iter::<Self>().find(|command| (command.definition)().get_name() == name)
    }

    pub(crate) fn run(&self, matches: &ArgMatches, context: &Context) -> CommandResult {
        (self.run)(matches, context)
    }
}

/// The environment in which a command runs.
pub struct Context {
    pub(crate) lab: Lab,
    /// The values of `--experiments` and `--runs`.
    pub folders: Folders,
}

impl Context {
    /// The protocols and experiments of this program.
    pub fn workbench(&self) -> Result<Workbench, Failure> {
        let peer = PeerCommand::this_program().map_err(Failure::run)?;
        let gallery = self.lab.gallery.clone().with_folder(&self.folders.experiments);
        Ok(Workbench { gallery, registry: self.lab.registry.clone().on_warning(crate::output::warning), peer })
    }

    /// The workbench on another host, where the experiments in the working directory are not the user's.
    pub(crate) fn remote_workbench(&self) -> Result<Workbench, Failure> {
        Ok(Workbench { gallery: self.lab.gallery.clone(), ..self.workbench()? })
    }

    /// Opens the lab on a live external network, until the user interrupts it.
    pub fn join(&self, network: Box<dyn Network>) -> CommandResult {
        serve::join(network, self.workbench()?, &self.folders)
    }
}
