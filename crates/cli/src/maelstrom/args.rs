//! The flags of `rumormill maelstrom`.

use std::fs::File;
use std::io::Read;
use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, bail, ensure};
use clap::value_parser;
use rumormill_check::jepsen::Consistency;
use rumormill_programs::maelstrom::{Distribution, FaultKind, NODES_MAX, Options, Topology, WORKERS_MAX, Workload};

use crate::{JsonArgs, history::named, serve::LabArgs};

const NODES_FILE_MIB_MAX: u64 = 1;

/// Test a node that was written for Maelstrom
#[derive(clap::Parser)]
#[command(after_help = "\
Examples:
  rumormill maelstrom test -w echo --bin echo.py --node-count 1 --time-limit 10
  rumormill maelstrom explore -w broadcast --bin ./node --nemesis partition
  rumormill maelstrom serve")]
pub(crate) enum Maelstrom {
    /// Run a workload against nodes, check the history, and record the run
    #[command(
        args_override_self = true,
        after_help = "\
The exit code is 0 when the test passed, 1 when it is invalid or a node failed, 2 when the result is
unknown, 254 for bad arguments, and 255 when the test could not run.

These flags of Jepsen are accepted and have no effect: --no-ssh, --username, --password,
--ssh-private-key, --strict-host-key-checking, --leave-db-running and --logging-json.

Examples:
  rumormill maelstrom test -w broadcast --bin ./node --node-count 5 --time-limit 20 --rate 10
  rumormill maelstrom test -w lin-kv --bin raft.py --concurrency 2n --nemesis partition,kill
  rumormill maelstrom test -w g-set --bin ./node -- --my-flag"
    )]
    Test(Box<TestArgs>),
    /// Search many seeds in virtual time, then shrink, explain and save the failure
    #[command(
        args_override_self = true,
        after_help = "\
The exit code is 0 when every seed completed, 1 when one failed, 2 when none could be tried, 3 when
the runs exercised too little to count as a pass, and 254 for an unknown flag.

Messages are always delayed at times. --nemesis-interval and the --log flags have no effect: each
seed draws its own intervals, and the trace has all messages and output.

Examples:
  rumormill maelstrom explore -w broadcast --bin ./node --nemesis partition
  rumormill maelstrom explore -w lin-kv --bin raft.py --node-count 3 --time-budget 5m"
    )]
    Explore(Box<super::explore::ExploreArgs>),
    /// Open the lab, which lists the recorded tests
    #[command(after_help = "\
Examples:
  rumormill maelstrom serve
  rumormill maelstrom serve --port 8080")]
    Serve(ServeArgs),
}

#[derive(clap::Args)]
pub(crate) struct ServeArgs {
    /// Replaces the host of --listen; it must be a loopback address
    #[arg(long, short = 'b', value_parser = host)]
    host: Option<IpAddr>,
    /// Replaces the port of --listen
    #[arg(long, short)]
    port: Option<u16>,
    #[command(flatten)]
    lab: LabArgs,
}

impl ServeArgs {
    pub(super) fn lab(mut self) -> LabArgs {
        let listen = (self.host.unwrap_or(self.lab.listen.ip()), self.port.unwrap_or(self.lab.listen.port()));
        self.lab.listen = listen.into();
        self.lab
    }
}

/// Flags that every Jepsen test has, and that mean nothing for local processes.
#[derive(clap::Args, Debug)]
struct IgnoredArgs {
    #[arg(long = "no-ssh", hide = true)]
    _no_ssh: bool,
    #[arg(long = "username", value_name = "USER", hide = true)]
    _username: Option<String>,
    #[arg(long = "password", value_name = "PASS", hide = true)]
    _password: Option<String>,
    #[arg(long = "ssh-private-key", value_name = "FILE", hide = true)]
    _ssh_private_key: Option<PathBuf>,
    #[arg(long = "strict-host-key-checking", hide = true)]
    _strict_host_key_checking: bool,
    #[arg(long = "leave-db-running", hide = true)]
    _leave_db_running: bool,
    #[arg(long = "logging-json", hide = true)]
    _logging_json: bool,
}

#[derive(clap::Args, Debug)]
pub(crate) struct TestArgs {
    #[command(flatten)]
    nodes: NodeArgs,
    /// Repeat the test this often, or until it does not pass
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u32).range(1..))]
    pub(super) test_count: u32,
    /// The random seed for operations and faults; it does not fix their timing [default: random]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    #[command(flatten)]
    pub(super) json: JsonArgs,
}

impl TestArgs {
    pub(super) fn options(&self) -> anyhow::Result<Options> {
        self.nodes.options(self.seed.unwrap_or_else(random_seed))
    }
}

fn random_seed() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().subsec_micros().into()
}

/// The flags that `test` and `explore` share.
#[derive(clap::Args, Debug)]
pub(super) struct NodeArgs {
    /// The workload
    #[arg(long, short, default_value = "lin-kv", value_parser = named(Workload::ALL))]
    workload: Workload,
    /// The node's program
    #[arg(long, value_name = "FILE")]
    bin: PathBuf,
    /// The number of nodes, named n0, n1 and so on; overrides --nodes
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=NODES_MAX as i64))]
    node_count: Option<u32>,
    /// The names of the nodes, separated by commas [default: n1,n2,n3,n4,n5]
    #[arg(long, short, alias = "node", value_name = "NAMES", value_delimiter = ',')]
    nodes: Vec<String>,
    /// A file with the names of nodes, one on each line; --nodes adds to them
    #[arg(long, value_name = "FILE")]
    nodes_file: Option<PathBuf>,
    /// How long operations are generated
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = seconds)]
    time_limit: Duration,
    /// How long nodes can converge before the final reads; Maelstrom always waits 10 s
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    recovery_time: Duration,
    /// Operations per second, of all clients together; 0 only runs the nodes
    #[arg(long, default_value_t = 5.0)]
    rate: f64,
    /// The number of clients; 2n is two for each node
    #[arg(long, value_name = "N", default_value = "1n")]
    concurrency: String,
    /// The mean latency between servers
    #[arg(long, value_name = "MILLIS", default_value_t = 0)]
    latency: u32,
    /// The distribution of latencies
    #[arg(long, value_name = "TYPE", default_value = "constant", value_parser = named(Distribution::ALL))]
    latency_dist: Distribution,
    /// The faults to inject, separated by commas
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = named(FaultKind::ALL))]
    nemesis: Vec<FaultKind>,
    /// The mean time between the nemesis's steps, for each kind of fault
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = seconds)]
    nemesis_interval: Duration,
    /// The neighbors that broadcast suggests
    #[arg(long, default_value = "grid", value_parser = named(Topology::ALL))]
    topology: Topology,
    /// The fraction of operations that must succeed: from 0 to 1, or total
    #[arg(long, value_name = "EXPECTED", value_parser = fraction)]
    availability: Option<f64>,
    /// What transactions must satisfy, separated by commas
    #[arg(long, value_name = "MODELS", value_delimiter = ',', default_value = "strict-serializable")]
    consistency_models: Vec<Consistency>,
    /// The number of keys in use at once, for transactions and kafka [default: 10]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=100_000))]
    key_count: Option<u32>,
    /// The maximum number of steps in a transaction
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = value_parser!(u32).range(1..=10_000))]
    max_txn_length: u32,
    /// The number of writes after which a key is retired
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = value_parser!(u32).range(1..))]
    max_writes_per_key: u32,
    /// Also print the nodes' standard error
    #[arg(long)]
    log_stderr: bool,
    /// Print each message that a node sends
    #[arg(long)]
    log_net_send: bool,
    /// Print each message that is delivered
    #[arg(long)]
    log_net_recv: bool,
    #[command(flatten)]
    _ignored: IgnoredArgs,
    /// Arguments for the node
    #[arg(value_name = "ARGS")]
    arguments: Vec<String>,
}

impl NodeArgs {
    /// Returns the names of the nodes, from `--node-count`, or else from `--nodes-file` and `--nodes`.
    fn nodes(&self) -> anyhow::Result<Vec<String>> {
        if let Some(count) = self.node_count {
            return Ok((0..count).map(|index| format!("n{index}")).collect());
        }
        let (flag, mut nodes) = match &self.nodes_file {
            Some(path) => ("--nodes-file", read_nodes_file(path)?),
            None if self.nodes.is_empty() => return Ok((1..=5).map(|number| format!("n{number}")).collect()),
            None => ("--nodes", Vec::new()),
        };
        nodes.extend(self.nodes.iter().map(|name| name.trim().to_string()));
        ensure!((1..=NODES_MAX).contains(&nodes.len()), "{flag}: name 1 to {NODES_MAX} nodes, not {}", nodes.len());
        for (index, name) in nodes.iter().enumerate() {
            let is_free = is_node_name(name) && !nodes[..index].contains(name);
            ensure!(is_free, "{flag}: {name:?} is not a free name of letters and digits, such as n1");
        }
        Ok(nodes)
    }

    /// Returns the number of clients. In `--concurrency`, the suffix `n` multiplies by the number of nodes.
    fn clients(&self, nodes: usize) -> anyhow::Result<usize> {
        let count = match self.concurrency.strip_suffix('n') {
            Some(per_node) => per_node.parse::<usize>().map(|per_node| per_node.saturating_mul(nodes)),
            None => self.concurrency.parse(),
        };
        match count {
            Ok(count) if (1..=WORKERS_MAX).contains(&count) => Ok(count),
            _ => bail!("--concurrency must give 1 to {WORKERS_MAX} clients, as in 10 or 2n"),
        }
    }

    pub(super) fn options(&self, seed: u64) -> anyhow::Result<Options> {
        let nodes = self.nodes()?;
        ensure!(self.rate >= 0.0, "--rate must not be negative");
        ensure!(!self.nemesis_interval.is_zero(), "--nemesis-interval must be above 0");
        let mut nemesis = self.nemesis.clone();
        nemesis.sort_by_key(|kind| kind.name());
        nemesis.dedup();
        Ok(Options {
            workload: self.workload,
            command: [program(&self.bin)?].into_iter().chain(self.arguments.iter().cloned()).collect(),
            concurrency: self.clients(nodes.len())?,
            nodes,
            time_limit: self.time_limit,
            recovery_time: self.recovery_time,
            rate: self.rate,
            latency: Duration::from_millis(self.latency.into()),
            latency_dist: self.latency_dist,
            nemesis,
            nemesis_interval: self.nemesis_interval,
            topology: self.topology,
            availability: self.availability,
            consistency: self.consistency_models.clone(),
            key_count: self.key_count,
            max_txn_length: self.max_txn_length,
            max_writes_per_key: self.max_writes_per_key,
            log_stderr: self.log_stderr,
            log_net_send: self.log_net_send,
            log_net_recv: self.log_net_recv,
            seed,
        })
    }
}

/// Reads the names in a `--nodes-file`, one from each line that is not blank.
fn read_nodes_file(path: &Path) -> anyhow::Result<Vec<String>> {
    let text = rumormill_experiment::read_text(path, NODES_FILE_MIB_MAX).context("--nodes-file")?;
    let names = text.lines().map(str::trim);
    Ok(names.filter(|name| !name.is_empty()).map(String::from).collect())
}

/// Whether a node may have this name: a plain word that Maelstrom uses neither for a client nor for a service.
fn is_node_name(name: &str) -> bool {
    let is_plain = !name.is_empty() && name.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter));
    let is_client = name.strip_prefix('c').is_some_and(|number| number.parse::<u64>().is_ok());
    let is_service = name.ends_with("-kv") || name == "lin-tso";
    is_plain && !is_client && !is_service
}

/// Returns `bin` if that is a file. Otherwise looks for a bare name on `PATH`.
fn find_program(bin: &Path) -> Option<PathBuf> {
    if bin.is_file() {
        return Some(bin.into());
    }
    if bin.components().count() != 1 {
        return None;
    }
    std::env::split_paths(&std::env::var_os("PATH")?).map(|folder| folder.join(bin)).find(|file| file.is_file())
}

/// Returns the absolute path of a program, because nodes run in a temporary directory.
fn program(bin: &Path) -> anyhow::Result<String> {
    let Some(file) = find_program(bin) else {
        match bin.read_link() {
            Ok(target) => bail!("--bin: there is no file {}, which is a link to {}", bin.display(), target.display()),
            Err(_) => bail!("--bin: there is no file {}", bin.display()),
        }
    };
    ensure!(
        file.metadata()?.permissions().mode() & 0o111 != 0,
        "--bin: {0} is not executable; run chmod +x {0}",
        file.display()
    );
    // Resolve symlinks for scripts, as Maelstrom does, so that they find their sibling files. Leave binaries
    // unresolved, because `python` locates its virtual environment from its own path.
    let mut start = [0; 2];
    let is_script = File::open(&file).and_then(|mut file| file.read_exact(&mut start)).is_ok() && start == *b"#!";
    let path = if is_script { file.canonicalize()? } else { std::path::absolute(file)? };
    Ok(path.to_string_lossy().into())
}

fn host(text: &str) -> Result<IpAddr, &'static str> {
    if text == "localhost" {
        return Ok(Ipv4Addr::LOCALHOST.into());
    }
    text.parse().map_err(|_| "write localhost, or a loopback address such as 127.0.0.1")
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    match text.parse() {
        Ok(seconds) if (0.0..=1e9).contains(&seconds) => Ok(Duration::from_secs_f64(seconds)),
        _ => Err("write a number of seconds"),
    }
}

fn fraction(text: &str) -> Result<f64, &'static str> {
    if text == "total" {
        return Ok(1.0);
    }
    match text.parse() {
        Ok(fraction) if (0.0..=1.0).contains(&fraction) => Ok(fraction),
        _ => Err("write total, or a number from 0 to 1"),
    }
}
