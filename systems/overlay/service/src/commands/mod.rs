//! `rumormill overlay` and `rumormill tracker`.

mod overlay;
mod tracker;

use clap::Parser;
use rumormill_cli::token::TokenArgs;
use rumormill_cli::{CommandResult, Context, Run};

/// An overlay network whose nodes choose their own links and forward TCP connections
#[derive(Parser)]
#[command(
    name = "overlay",
    after_help = "\
Examples:
  rumormill overlay node --expose 8000          and in another terminal:
  rumormill overlay node --join 127.0.0.1:7400
  rumormill overlay nodes
  rumormill overlay forward 8080 to 127.0.0.1:7400:8000 --server 127.0.0.1:7402"
)]
pub(crate) struct Overlay {
    #[command(subcommand)]
    command: overlay::OverlayCommand,
    #[command(flatten)]
    token: TokenArgs,
}

impl Run for Overlay {
    fn run(self, _: &Context) -> CommandResult {
        self.token.install()?;
        overlay::overlay(&self.command)
    }
}

/// Run a tracker for overlay nodes, with egoTracker's line protocol and a status page
#[derive(Parser)]
#[command(
    name = "tracker",
    after_help = "\
A node registers with REG@HOST:PORT, and announces a link with UPT@NODE@NEIGHBOR@COST|.
Beyond loopback, clients need a token. egoTracker's own clients cannot send one, so they need --open.

Examples:
  rumormill tracker
  rumormill tracker --dir overlay --json
  printf 'REG@127.0.0.1:7000\\r\\n' | nc -q 1 127.0.0.1 61223
  printf 'UPT@127.0.0.1:7000@127.0.0.1:7002@41.5|\\r\\n' | nc -q 1 127.0.0.1 61223
  rumormill tracker --replay overlay            print its journal and the resulting state"
)]
pub(crate) struct Tracker {
    #[command(flatten)]
    args: tracker::TrackerArgs,
    #[command(flatten)]
    token: TokenArgs,
}

impl Run for Tracker {
    fn run(self, _: &Context) -> CommandResult {
        self.token.install()?;
        tracker::tracker(&self.args)
    }
}
