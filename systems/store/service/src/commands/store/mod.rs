//! `rumormill store`: runs and administers the replicated store as real servers.

mod args;
mod backup;
mod convergence;
mod create;
mod init;
mod members;
mod ports;
mod serve;
pub(super) mod server;
mod up;

pub(crate) use args::StoreCommand;

use members::Verb;
use rumormill_cli::CommandResult;

pub(super) fn store(command: &StoreCommand) -> CommandResult {
    match command {
        StoreCommand::Up(args) => up::up(args),
        StoreCommand::Init(args) => init::init(args),
        StoreCommand::Serve(args) => serve::serve(args),
        StoreCommand::Add(args) => members::change(Verb::Add, args),
        StoreCommand::Remove(args) => members::change(Verb::Remove, args),
        StoreCommand::Evict(args) => members::change(Verb::Evict { accept_loss: args.accept_loss }, &args.change),
        StoreCommand::Status(args) => members::status(args),
        StoreCommand::Backup(args) => backup::backup(args),
        StoreCommand::Restore(args) => backup::restore(args),
        StoreCommand::Replica(args) => serve::replica(args),
        StoreCommand::Frontend(args) => serve::front_end(args),
    }
}

/// For fuzzing: parses bytes as a front end's response.
pub(crate) fn fuzz(bytes: &[u8]) {
    members::fuzz(bytes);
}
