//! `rumormill ring`: runs and uses a distributed hash table.

mod admin;
mod args;
mod client;
mod drizzle;
mod files;
mod local;
#[cfg(feature = "jobs")]
mod map;
mod node;
mod prompt;
mod requests;
mod seeds;
mod share;
mod small_files;
mod sync;
mod watch;

use args::RingCommand;
use args::Wire;

use clap::Parser;
use rumormill_cli::token::TokenArgs;
use rumormill_cli::{CommandResult, Context, Run};

/// A distributed hash table for files and values; without a command, an interactive prompt
#[derive(Parser)]
#[command(
    name = "ring",
    after_help = "\
Examples:
  rumormill ring                                and then: MM, which starts 24 nodes
  rumormill ring node                           and in another terminal:
  rumormill ring node --join 127.0.0.1:7300
  rumormill ring put holiday.jpg
  echo MM 3 | rumormill ring"
)]
pub(crate) struct Ring {
    #[command(subcommand)]
    command: Option<RingCommand>,
    #[command(flatten)]
    token: TokenArgs,
}

impl Run for Ring {
    fn run(self, _: &Context) -> CommandResult {
        self.token.install()?;
        ring(self.command.as_ref())
    }
}

/// Runs a subcommand, or the interactive prompt if there is none.
fn ring(command: Option<&RingCommand>) -> CommandResult {
    match command {
        None => prompt::prompt(),
        Some(RingCommand::Node(args)) => match args.wire {
            Wire::Native => node::node(args),
            Wire::Bitdrizzle => drizzle::node(args),
        },
        Some(RingCommand::Leave(args)) => admin::leave(args),
        Some(RingCommand::Backup(args)) => admin::backup(args),
        Some(RingCommand::Restore(args)) => admin::restore(args),
        Some(RingCommand::Put(args)) => requests::put(args),
        Some(RingCommand::Get(args)) => requests::get(args),
        Some(RingCommand::Sync(args)) => sync::sync(args),
        Some(RingCommand::Trash(command)) => sync::trash(command),
        #[cfg(feature = "jobs")]
        Some(RingCommand::Map(args)) => map::map(args),
        Some(RingCommand::Share(args)) => share::share(args),
        Some(RingCommand::Shared(args)) => share::shared(args),
        Some(RingCommand::Unshare(args)) => share::unshare(args),
        Some(RingCommand::Delete(args)) => requests::delete(args),
        Some(RingCommand::Gc(args)) => admin::gc(args),
        Some(RingCommand::Lookup(args)) => requests::lookup(args),
        Some(RingCommand::Peers(args)) => requests::peers(args),
        Some(RingCommand::Size(args)) => requests::size(args),
        Some(RingCommand::Invite(args)) => requests::invite(args),
        Some(RingCommand::Revoke(args)) => requests::revoke(args),
        Some(RingCommand::Watch(args)) => watch::command(args),
    }
}
