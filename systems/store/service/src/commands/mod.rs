//! `rumormill store` and `rumormill movies`.

mod movies;
pub(crate) mod store;

use clap::Parser;
use rumormill_cli::token::TokenArgs;
use rumormill_cli::{CommandResult, Context, Run};

/// A lazily replicated store: replicas and front ends as real servers
#[derive(Parser)]
#[command(
    name = "store",
    after_help = "\
Examples:
  rumormill store up --replicas 3
  rumormill store up --replicas 3 --dir shop --json"
)]
pub(crate) struct Store {
    #[command(subcommand)]
    command: store::StoreCommand,
    #[command(flatten)]
    token: TokenArgs,
}

impl Run for Store {
    fn run(self, _: &Context) -> CommandResult {
        self.token.install()?;
        store::store(&self.command)
    }
}

/// Find movies, and view, average, add or delete ratings; without an action, an interactive prompt
#[derive(Parser)]
#[command(
    name = "movies",
    after_help = "\
The exit code is 0 on success, 1 on failure (no such movie, all servers busy), and 2 for invalid
usage or an ambiguous title.

Examples:
  rumormill movies
  rumormill movies average \"Toy Story\"
  rumormill movies --data ml-latest-small average \"Toy Story (1995)\" --json
  rumormill movies --server http://127.0.0.1:40123 --user 7 rate \"#1\" 4.5"
)]
pub(crate) struct Movies {
    #[command(flatten)]
    args: movies::MoviesArgs,
    #[command(flatten)]
    token: TokenArgs,
}

impl Run for Movies {
    fn run(self, _: &Context) -> CommandResult {
        self.token.install()?;
        movies::movies(&self.args)
    }
}
