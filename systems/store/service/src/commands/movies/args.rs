//! The arguments of `rumormill movies`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// `rumormill movies ...`.
#[derive(Args, Clone, Debug)]
pub(crate) struct MoviesArgs {
    /// A MovieLens data set: a folder or a zip archive [default: a small sample with generated ratings]
    #[arg(long, global = true, value_name = "DIR", conflicts_with = "server")]
    pub(crate) data: Option<PathBuf>,
    /// The front end of a running store [default: your running store with movies, or else three new servers]
    #[arg(long, global = true, value_name = "URL")]
    pub(crate) server: Option<String>,
    /// Use three servers in this process, which no other client shares
    #[arg(long, global = true, conflicts_with = "server")]
    pub(crate) private: bool,
    /// Start servers that each reject this fraction of calls as overloaded, such as 0.2 (without --server)
    #[arg(long, global = true, value_name = "FRACTION", default_value_t = 0.0, hide_default_value = true)]
    pub(crate) overload: f64,
    /// The random seed that selects the rejected calls; implies --private [default: 1]
    #[arg(long, global = true, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// Your user id, a whole number; prompted for if it is needed
    #[arg(long, global = true, value_name = "ID")]
    pub(crate) user: Option<u64>,
    /// Repeat the call this many times, and report how many found all servers busy
    #[arg(long, global = true, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) repeat: Option<u64>,
    /// Print one JSON document on standard output, and everything else on standard error
    #[arg(long, global = true)]
    pub(crate) json: bool,
    /// The action; omit it for an interactive prompt
    #[command(subcommand)]
    pub(crate) action: Option<ActionArgs>,
}

/// One action.
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum ActionArgs {
    /// Show the year and genres of a movie
    Find {
        /// Its title, with or without the year, or # and its id
        movie: String,
    },
    /// Show your rating of a movie
    View {
        /// Its title, with or without the year, or # and its id
        movie: String,
    },
    /// Show the average rating of a movie
    Average {
        /// Its title, with or without the year, or # and its id
        movie: String,
    },
    /// Rate a movie
    Rate {
        /// Its title, with or without the year, or # and its id
        movie: String,
        /// 0 to 5
        #[arg(allow_hyphen_values = true)]
        stars: String,
    },
    /// Delete your rating of a movie
    Delete {
        /// Its title, with or without the year, or # and its id
        movie: String,
    },
    /// Show the servers, or set one to online, offline or overloaded
    Change {
        /// The server's number
        #[arg(value_name = "SERVER")]
        number: Option<u32>,
        /// The new state [default: offline if it is online, otherwise online]
        state: Option<String>,
    },
}
