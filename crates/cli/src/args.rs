//! The command-line definition, from which help, usage errors and completions are generated.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};
use rumormill_lab_server::server::ServiceAddress;
use rumormill_run::Mode;

use crate::cluster::args::{ClusterArgs, CollectArgs, MergeArgs};

/// A workbench for distributed and peer-to-peer systems: write a protocol once, simulate it, run it as
/// real processes, and watch it.
#[derive(Debug, Parser)]
#[command(
    name = "rumormill",
    version,
    max_term_width = 100,
    after_help = "\
Examples:
  rumormill                                    start the lab and open its page
  rumormill run flood --peers 1000             a thousand peers in the simulator
  rumormill run flood --as processes           ten real processes over encrypted sockets
  rumormill explore flood-faults --seeds 1..100"
)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) lab: LabArgs,
    #[command(flatten)]
    pub(crate) folders: Folders,
    #[command(subcommand)]
    pub(crate) command: Option<Builtin>,
}

/// The folders of experiments and of recorded runs.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Folders")]
pub struct Folders {
    /// A folder of additional experiments
    #[arg(long, global = true, value_name = "DIR", default_value = "experiments")]
    pub experiments: PathBuf,
    /// The folder of recorded runs
    #[arg(long, global = true, value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Builtin {
    /// Start the lab: a web page for running and watching experiments
    #[command(after_help = "\
Examples:
  rumormill lab
  rumormill lab --listen 127.0.0.1:0 --no-open
  rumormill lab --store http://127.0.0.1:40123")]
    Lab(LabArgs),
    /// List the experiments
    #[command(after_help = "\
Examples:
  rumormill list
  rumormill list --json --experiments elsewhere")]
    List(JsonArgs),
    /// Run an experiment
    #[command(after_help = "\
Every parameter of the experiment is also an option: --loss 0.3 is --set loss=0.3.
The exit code is 0 when the run completed, 1 when it did not, 2 when it could not start.

Examples:
  rumormill run flood --peers 10 --messages \"100 if peerid == 1 else 0\" --seed 7
  rumormill run flood --peers 1000000 --messages \"1 if peerid == 1 else 0\" --no-record
  rumormill run flood --as processes --json
  rumormill run flood --sweep peers=10,100,1000 --seeds 1..20
  rumormill run flood --peers 300 --as cluster --on slurm --hosts 3
  rumormill run mine.star --loss 0.3")]
    Run(RunArgs),
    /// Run an experiment with many seeds; the first that fails is shrunk and saved
    #[command(after_help = "\
The exit code is 0 when every seed completed, 1 when one failed, 2 when none could be tried, and 3 when the runs
exercised too little to count as a pass.

Examples:
  rumormill explore flood-faults --seeds 1..1000
  rumormill explore flood-faults --seeds 1..100 --anti-entropy no
  rumormill explore flood-faults --seeds 1..1000000 --keep-going --on slurm")]
    Explore(ExploreArgs),
    /// Wait for a detached Slurm job, and report its result
    #[command(after_help = "\
The exit code is that of the search or sweep, and 1 when a shard has not reported.

Examples:
  rumormill collect jobs/raft-Ab12Cd
  rumormill collect jobs/raft-Ab12Cd --resume --json")]
    Collect(CollectArgs),
    /// Merge the results of a search or sweep that ran with --shard I/N
    #[command(after_help = "\
The exit code is that of the search or sweep, and 1 when a shard is missing.

Examples:
  rumormill merge raft-1-of-2.shard raft-2-of-2.shard
  rumormill merge artifacts --json")]
    Merge(MergeArgs),
    /// Summarize a recorded run, or list all recorded runs
    #[command(after_help = "\
Examples:
  rumormill show
  rumormill show 2026-11-20T03-31-07Z-flood-42")]
    Show(ShowArgs),
    /// Replay a recorded simulation and compare the digests
    #[command(after_help = "\
The exit code is 0 when the replay is identical, and 1 when it differs.

Examples:
  rumormill replay 2026-11-20T03-31-07Z-flood-42")]
    Replay(ReplayArgs),
    /// Check the properties of a recorded run's trace, or a Jepsen history against a model
    #[command(after_help = "\
The exit code is 0 when everything holds, 1 on a violation, 2 for invalid input, and 3 when a
history is undecided. For several histories it is the first of 1, 2 and 3 that one of them has.

Examples:
  rumormill check 2026-11-20T03-31-07Z-flood-42
  rumormill check 2026-11-20T03-31-07Z-flood-42 --property delivered_was_sent --json
  rumormill check --model cas-register history.edn
  rumormill check --model cas-register --initial 0 store/
  rumormill check --model list-append --consistency-models snapshot-isolation history.json")]
    Check(CheckArgs),
    /// Test a node that was written for Maelstrom
    #[command(
        subcommand,
        after_help = "\
Examples:
  rumormill maelstrom test -w echo --bin echo.py --node-count 1 --time-limit 10
  rumormill maelstrom serve"
    )]
    Maelstrom(super::maelstrom::Maelstrom),
    /// Start a new run from a point in a recorded simulation, with added faults or other parameters
    #[command(after_help = "\
The new run is identical to its parent up to the branch point, and records its origin. Without
changes, it has the parent's digest.

Examples:
  rumormill branch 2026-11-20T03-31-07Z-flood-42 --at 1.5s --fault \"crash([3, 4])\"
  rumormill branch latest --at 500ms --set fanout=2 --request \"3: sync\"")]
    Branch(BranchArgs),
    /// Compare recorded runs: totals, settings, and the first event that differs
    #[command(after_help = "\
The exit code is 0 when nothing differs, 1 when something does, 2 when a run cannot be read.

Examples:
  rumormill compare 2026-11-20T03-31-07Z-flood-42 2026-11-20T03-35-40Z-flood-43
  rumormill compare --json 2026-11-20T03-31-07Z-flood-42 latest")]
    Compare(CompareArgs),
    /// Reproduce a published table or figure, and compare it with the paper
    #[command(after_help = "\
The exit code is 0 when every claim holds, 1 when one does not, and 2 for an unknown reproduction.

Examples:
  rumormill reproduce
  rumormill reproduce lazy-replication
  rumormill reproduce lazy-replication --quick --seed 7 --json
  rumormill reproduce egoist cost --csv cost.csv")]
    Reproduce(super::reproduce::ReproduceArgs),
    /// Export a recorded run for other tools
    #[command(after_help = "\
Examples:
  rumormill export 2026-11-20T03-31-07Z-flood-42 --format perfetto --output trace.json
  rumormill export 2026-11-20T03-31-07Z-flood-42 --format dot | dot -Tsvg > flood.svg")]
    Export(ExportArgs),
    /// Create a Rust crate or Python project with a protocol and its tests
    #[command(after_help = "\
Examples:
  rumormill new gossip
  cd gossip && cargo test
  rumormill new gossip --python")]
    New(NewArgs),
    /// Generate shell completions
    #[command(after_help = "\
Examples:
  rumormill completions bash > ~/.local/share/bash-completion/completions/rumormill")]
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Run peers for a supervisor, which passes the assignment on standard input
    #[command(hide = true)]
    Peer,
    /// Run shards or peers for a coordinator on another host
    #[command(hide = true)]
    Agent,
    /// Run one task of a Slurm job array
    #[command(hide = true)]
    Shard { job: PathBuf, number: u32 },
}

/// Where the page is served.
#[derive(Args, Clone, Debug)]
pub(crate) struct LabArgs {
    /// The address of the page; it must be a loopback address, and port 0 picks a free port
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:7117")]
    pub(crate) listen: SocketAddr,
    /// Do not open a browser; the address is printed
    #[arg(long)]
    pub(crate) no_open: bool,
    /// Listen on this port for programs that report over the line protocol
    #[arg(long, value_name = "PORT")]
    pub(crate) reporter: Option<u16>,
    /// Write the page's token to this file, which only this user can read, for programs such as Prometheus
    #[arg(long, value_name = "FILE")]
    pub(crate) token_file: Option<PathBuf>,
    /// Watch the store with this front end; repeatable. This user's stores on this machine are discovered automatically
    #[arg(long, value_name = "URL")]
    pub(crate) store: Vec<ServiceAddress>,
    /// Watch the tracker with this HTTP address; repeatable. Local trackers are also discovered
    #[arg(long, value_name = "URL")]
    pub(crate) tracker: Vec<ServiceAddress>,
}

/// JSON or words.
#[derive(Args, Clone, Copy, Debug)]
pub struct JsonArgs {
    /// Print one JSON document on standard output, and everything else on standard error
    #[arg(long)]
    pub json: bool,
}

/// Which experiment, with which values.
#[derive(Args, Clone, Debug)]
pub(crate) struct Choice {
    /// An experiment's name, or a path to a .star file
    pub(crate) experiment: String,
    /// Number of peers
    #[arg(long, value_name = "N")]
    pub(crate) peers: Option<String>,
    /// Messages per peer: an expression that may use peerid, which runs from 1 to the number of peers
    #[arg(long, value_name = "EXPR", allow_hyphen_values = true)]
    pub(crate) messages: Option<String>,
    /// Set a parameter of the experiment; repeatable
    #[arg(long, value_name = "NAME=VALUE", allow_hyphen_values = true)]
    pub(crate) set: Vec<String>,
    /// Simulator threads; the result is the same for any number [default: depends on the number of peers]
    #[arg(long, value_name = "N")]
    pub(crate) threads: Option<u32>,
    /// Check this property instead of the experiment's; also accepts all and none
    #[arg(long, value_name = "PROPERTY")]
    pub(crate) check: Vec<String>,
    /// Stop the run at this time on its own clock
    #[arg(long, value_name = "DURATION")]
    pub(crate) time_limit: Option<String>,
}

/// `rumormill run`.
#[derive(Args, Clone, Debug)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub(crate) choice: Choice,
    /// The random seed: the same seed gives the same run [default: the experiment's, or 1]
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// How to run it [default: sim, if the experiment allows it]
    #[arg(long = "as", value_name = "MODE", value_enum)]
    pub(crate) mode: Option<ModeArg>,
    /// Simulation speed: max, 1 for real time, or a factor
    #[arg(long, default_value = "max")]
    pub(crate) speed: String,
    /// Peers per process [default: 1 for up to 50 peers, otherwise enough for 20 processes]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    pub(crate) peers_per_process: u32,
    /// Record the run in this folder [default: that of --runs, for up to 10,000 peers]
    #[arg(long, value_name = "DIR", conflicts_with = "no_record")]
    pub(crate) record: Option<PathBuf>,
    /// Do not record the run
    #[arg(long)]
    pub(crate) no_record: bool,
    /// Open the run in the lab
    #[arg(long)]
    pub(crate) watch: bool,
    /// Run once for each of these values of a parameter, and compare the results: 10,100,1000 or 0..0.5:0.1
    #[arg(long, value_name = "NAME=VALUES", conflicts_with_all = ["record", "watch", "speed"])]
    pub(crate) sweep: Option<String>,
    /// The seeds of a sweep, as in 1..20 (inclusive) [default: that of --seed]
    #[arg(long, value_name = "FIRST..LAST", requires = "sweep", value_parser = seeds)]
    pub(crate) seeds: Option<Seeds>,
    /// Write a sweep's results to this file, one row per run
    #[arg(long, value_name = "FILE", requires = "sweep")]
    pub(crate) csv: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

/// How a run runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ModeArg {
    /// In the simulator
    Sim,
    /// As real processes on this machine
    Processes,
    /// As real processes on the hosts of --on
    Cluster,
}

impl From<ModeArg> for Mode {
    fn from(mode: ModeArg) -> Self {
        match mode {
            ModeArg::Sim => Self::Sim,
            ModeArg::Processes | ModeArg::Cluster => Self::Processes,
        }
    }
}

/// `rumormill explore`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ExploreArgs {
    #[command(flatten)]
    pub(crate) choice: Choice,
    /// The seeds to try, as in 1..1000 (inclusive) [default: 1..100, or as many as the time budget allows]
    #[arg(long, value_name = "FIRST..LAST", value_parser = seeds)]
    pub(crate) seeds: Option<Seeds>,
    /// Stop searching after this much wall time, as in 60s
    #[arg(long, value_name = "DURATION", value_parser = positive_duration)]
    pub(crate) time_budget: Option<std::time::Duration>,
    /// Run only the seeds, without branching from moments of rare coverage
    #[arg(long)]
    pub(crate) no_guidance: bool,
    /// The folder in which a failing run is saved as an experiment
    #[arg(long, value_name = "DIR", default_value = "failures")]
    pub(crate) failures: PathBuf,
    /// Try all seeds, also after a failure, and group the failures by cause; implies --no-guidance
    #[arg(long)]
    pub(crate) keep_going: bool,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

/// `rumormill show`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ShowArgs {
    /// The run's name, or a path to its folder
    pub(crate) run: Option<String>,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill replay`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ReplayArgs {
    /// The run's name, or a path to its folder
    pub(crate) run: String,
    /// Simulator threads; the result is the same for any number
    #[arg(long, value_name = "N")]
    pub(crate) threads: Option<u32>,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill branch`.
#[derive(Args, Clone, Debug)]
pub(crate) struct BranchArgs {
    /// The run's name, or a path to its folder
    pub(crate) run: String,
    /// The branch point on the run's clock, such as 1.5s; all events up to it are unchanged
    #[arg(long, value_name = "TIME")]
    pub(crate) at: String,
    /// Inject this fault at the branch point, written as in an experiment; repeatable
    #[arg(long, value_name = "FAULT")]
    pub(crate) fault: Vec<String>,
    /// Change a parameter from the branch point on; repeatable
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) set: Vec<String>,
    /// Send a request to the peer with this number at the branch point; * is all peers
    #[arg(long, value_name = "PEER: TEXT")]
    pub(crate) request: Vec<String>,
    /// Stop at this time on the run's clock, instead of at the parent run's limit
    #[arg(long, value_name = "TIME")]
    pub(crate) time_limit: Option<String>,
    /// Do not record the new run
    #[arg(long)]
    pub(crate) no_record: bool,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill check`.
#[derive(Args, Clone, Debug)]
pub(crate) struct CheckArgs {
    /// The run's name or a path to its folder; with --model, histories: files, Jepsen's store folders, or - for
    /// standard input
    #[arg(value_name = "RUN|FILE", required = true)]
    pub(crate) paths: Vec<String>,
    /// Check this property; repeatable [default: all trace properties]
    #[arg(long, conflicts_with = "model")]
    pub(crate) property: Vec<String>,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
    #[command(flatten)]
    pub(crate) history: super::history::HistoryArgs,
}

/// `rumormill compare`.
#[derive(Args, Clone, Debug)]
pub(crate) struct CompareArgs {
    /// The names or folders of 2 to 8 runs; the others are compared with the first
    #[arg(required = true, num_args = 2..=rumormill_lab_server::compare::RUNS_MAX, value_name = "RUN")]
    pub(crate) names: Vec<String>,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill export`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ExportArgs {
    /// The run's name, or a path to its folder
    pub(crate) run: String,
    /// The format: perfetto, shiviz, graphml, dot, csv or mermaid
    #[arg(long)]
    pub(crate) format: rumormill_trace::Format,
    /// Write to this file instead of standard output
    #[arg(long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
}

/// `rumormill new`.
#[derive(Args, Clone, Debug)]
pub(crate) struct NewArgs {
    /// The project's name, which is also the protocol's and the experiment's
    pub(crate) name: String,
    /// Write the protocol in Python, with nothing to compile
    #[arg(long, conflicts_with_all = ["path", "git"])]
    pub(crate) python: bool,
    /// The folder in which to create the project
    #[arg(long = "in", value_name = "DIR", default_value = ".")]
    pub(crate) parent: PathBuf,
    /// Depend on this checkout of Rumormill [default: the source that this program was installed from]
    #[arg(long, value_name = "CHECKOUT")]
    pub(crate) path: Option<PathBuf>,
    /// Depend on Rumormill in this git repository
    #[arg(long, value_name = "URL", conflicts_with = "path")]
    pub(crate) git: Option<String>,
    /// The commit of --git [default: the head of the default branch]
    #[arg(long, value_name = "COMMIT", requires = "git")]
    pub(crate) rev: Option<String>,
}

/// The value of `--seeds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seeds {
    Single(u64),
    /// The first and the last.
    Range(u64, u64),
}

fn seeds(text: &str) -> Result<Seeds, &'static str> {
    let number = |text: &str| text.trim().parse::<u64>().map_err(|_| "write for example 1..1000");
    let Some((first, last)) = text.split_once("..") else { return number(text).map(Seeds::Single) };
    let (first, last) = (number(first)?, number(last.trim_start_matches('='))?);
    if first > last { Err("the first seed is greater than the last") } else { Ok(Seeds::Range(first, last)) }
}

pub(crate) fn positive_duration(text: &str) -> Result<std::time::Duration, &'static str> {
    humantime::parse_duration(text)
        .ok()
        .filter(|span| !span.is_zero())
        .ok_or("write a duration above 0, for example 60s")
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_definition_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn seeds_are_a_range() {
        assert_eq!(seeds("1..1000"), Ok(Seeds::Range(1, 1000)));
        assert_eq!(seeds("3..=5"), Ok(Seeds::Range(3, 5)));
        assert_eq!(seeds("7"), Ok(Seeds::Single(7)));
        assert!(seeds("9..1").is_err() && seeds("").is_err() && seeds("1..x").is_err());
    }
}
