//! The arguments of `rumormill store`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use crate::MAX_BUSY_POLL_US;
use clap::{Args, Subcommand};
use rumormill_store_protocol::Ack;

use rumormill_cli::JsonArgs;
use rumormill_cli::token::OpenArgs;

/// `rumormill store ...`.
#[derive(Debug, Subcommand)]
pub(crate) enum StoreCommand {
    /// Start a store on this machine: one process per replica, which also hosts the front ends
    #[command(after_help = "\
Processes that exit are restarted. Ctrl-C stops all of them. Beyond loopback, clients need a token,
which is generated if none is given.

Examples:
  rumormill store up --replicas 3
  rumormill store up --sample                   and then: rumormill movies
  rumormill store up --replicas 5 --front-ends 2 --dir shop --ack f+2
  rumormill store up --spares 1                 and then: rumormill store add 5
  rumormill store up --redis 127.0.0.1:6380    and then: redis-cli -p 6380")]
    Up(UpArgs),
    /// Create a store for several hosts, as one folder for each
    #[command(after_help = "\
Each host gets a replica and a front end. Without a token, one is generated.

Examples:
  rumormill store init --dir shop --hosts 10.0.0.1,10.0.0.2,10.0.0.3
  rumormill store init --dir shop --hosts a,b,c --spares d --lease 5s")]
    Init(InitArgs),
    /// Run this host's part of a store, from the folder that `store init` created for it
    #[command(after_help = "\
Examples:
  rumormill store serve --dir /var/lib/rumormill/store")]
    Serve(ServeArgs),
    /// Run one replica of a store, from its cluster file
    #[command(after_help = "\
Examples:
  rumormill store replica --cluster shop/cluster.json --number 1
  rumormill store replica --cluster shop/cluster.json --number 1 --front-end 4")]
    Replica(ReplicaArgs),
    /// Add a spare to a running store as a replica
    #[command(after_help = "\
It first receives a snapshot from the others. A removed replica can be added again.

Examples:
  rumormill store add 5
  rumormill store add 5 --server http://127.0.0.1:40123")]
    Add(ChangeArgs),
    /// Remove a replica after it has handed over its updates, so that none is lost
    #[command(after_help = "\
All replicas must be up. For a dead replica, see: rumormill store evict --help

Examples:
  rumormill store remove 2
  rumormill store remove 2 --server http://127.0.0.1:40123")]
    Remove(ChangeArgs),
    /// Continue without a replica that does not respond
    #[command(after_help = "\
The other replicas must be up, and be a majority. An eviction that could lose an acknowledged write
is refused, as in a store with --ack fsync or memory.

Examples:
  rumormill store evict 2
  rumormill store evict 2 --server http://127.0.0.1:40123")]
    Evict(EvictArgs),
    /// Show the status of each replica and spare of a running store, and compare their contents
    #[command(after_help = "\
Exits with 1 if two replicas have executed the same updates but hold different data.
Examples:
  rumormill store status
  rumormill store status --server http://127.0.0.1:40123 --json")]
    Status(StatusArgs),
    /// Write a consistent backup of a running store to a file
    #[command(after_help = "\
It holds every write that a reachable replica acknowledged before the command began.
Examples:
  rumormill store backup shop.backup
  rumormill store backup shop.backup --server http://127.0.0.1:40123")]
    Backup(BackupArgs),
    /// Create a new store from a backup
    #[command(after_help = "\
If the old store had an access token, the new one gets a new token, unless one is given. Session
tokens of the old store are not valid in the new one.
Examples:
  rumormill store restore shop.backup --dir shop2       and then: rumormill store up --dir shop2")]
    Restore(RestoreArgs),
    /// Run one front end of a store, from its cluster file
    #[command(after_help = "\
Examples:
  rumormill store frontend --cluster shop/cluster.json --number 4")]
    Frontend(OneArgs),
}

/// `rumormill store up`.
#[derive(Args, Clone, Debug)]
pub(crate) struct UpArgs {
    /// Number of replicas [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=64))]
    pub(crate) replicas: Option<u32>,
    /// Number of front ends [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=64))]
    pub(crate) front_ends: Option<u32>,
    /// Number of spares: replicas that hold nothing until they are added [default: 0]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=64))]
    pub(crate) spares: Option<u32>,
    /// The store's folder; an existing store resumes with its settings, except those given here [default: a temporary
    /// folder]
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Import a MovieLens data set from this folder or zip archive
    #[arg(long, value_name = "MOVIES")]
    pub(crate) data: Option<PathBuf>,
    /// Import the built-in sample of movies, with generated ratings
    #[arg(long, conflicts_with = "data")]
    pub(crate) sample: bool,
    /// Run each front end in its own process, so that it survives its replica
    #[arg(long = "separate-front-ends")]
    pub(crate) apart: bool,
    /// The HTTP address of the first front end; port 0 picks a free port, as the other front ends always do
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:0")]
    pub(crate) http: SocketAddr,
    /// The Redis address of the first front end
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:0")]
    pub(crate) redis: SocketAddr,
    /// When an update is acknowledged: memory (one replica holds it, and writes it within a second), fsync (it is on
    /// one disk), or f+1, f+2 ... (it is on the disks of that many more replicas, and not visible before) [default:
    /// f+1, or fsync with fewer than three replicas, --sample or --data]
    #[arg(long, value_name = "LEVEL", value_parser = ack)]
    pub(crate) ack: Option<Ack>,
    /// Interval between gossip rounds [default: 100ms]
    #[arg(long, value_name = "DURATION", value_parser = span)]
    pub(crate) gossip_every: Option<Duration>,
    /// The deduplication window: older retries of a call are rejected. It must exceed the longest retry and the clock
    /// skew [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = span)]
    pub(crate) delta: Option<Duration>,
    /// A replica without contact to the primary for this long rejects calls, so that it can be evicted safely [default:
    /// none]
    #[arg(long, value_name = "DURATION", value_parser = lease)]
    pub(crate) lease: Option<Lease>,
    /// How long a front end under continuous load polls for the next call before it sleeps; 0 disables polling
    /// [default: 100us]
    #[arg(long, value_name = "DURATION", value_parser = busy_poll)]
    pub(crate) busy_poll: Option<Duration>,
    /// The fraction of calls that a replica rejects as overloaded [default: 0]
    #[arg(long, value_name = "FRACTION")]
    pub(crate) overload: Option<f64>,
    #[command(flatten)]
    pub(crate) open: OpenArgs,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill store init`.
#[derive(Args, Clone, Debug)]
pub(crate) struct InitArgs {
    /// The folder in which to create a folder for each host; it must be empty or not exist
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: PathBuf,
    /// The hosts of the replicas, by name or IP address
    #[arg(long, value_name = "HOST,...", value_delimiter = ',', required = true)]
    pub(crate) hosts: Vec<String>,
    /// The hosts of spares, which can replace a lost replica
    #[arg(long, value_name = "HOST,...", value_delimiter = ',')]
    pub(crate) spares: Vec<String>,
    /// The UDP port of each replica; its front end uses the next one
    #[arg(long, default_value_t = 7500, value_parser = clap::value_parser!(u16).range(1..65535))]
    pub(crate) port: u16,
    /// The TCP port for HTTP clients
    #[arg(long, value_name = "PORT", default_value_t = 8080, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) http_port: u16,
    /// The TCP port for Redis clients
    #[arg(long, value_name = "PORT", default_value_t = 6379, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) redis_port: u16,
    /// When an update is acknowledged, as for `store up` [default: f+1, or fsync with fewer than three hosts]
    #[arg(long, value_name = "LEVEL", value_parser = ack)]
    pub(crate) ack: Option<Ack>,
    /// The lease, as for `store up` [default: none]
    #[arg(long, value_name = "DURATION", value_parser = lease)]
    pub(crate) lease: Option<Lease>,
    #[command(flatten)]
    pub(crate) open: OpenArgs,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill store serve`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ServeArgs {
    /// This host's folder
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: PathBuf,
    #[command(flatten)]
    pub(crate) open: OpenArgs,
}

/// The duration of a lease. `None` disables leases.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lease(pub(crate) Option<Duration>);

/// `rumormill store replica`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ReplicaArgs {
    #[command(flatten)]
    pub(crate) one: OneArgs,
    /// Also run this front end; repeatable
    #[arg(long, value_name = "N")]
    pub(crate) front_end: Vec<u32>,
}

/// `rumormill store replica` and `rumormill store frontend`.
#[derive(Args, Clone, Debug)]
pub(crate) struct OneArgs {
    /// The cluster file, which `store up --dir` writes
    #[arg(long, value_name = "FILE")]
    pub(crate) cluster: PathBuf,
    /// The node's number in the cluster file
    #[arg(long, value_name = "N")]
    pub(crate) number: u32,
    /// This is the store's first start: an empty disk is new, not lost
    #[arg(long = "bootstrap")]
    pub(crate) found: bool,
    /// If the database is damaged, exit instead of setting it aside and recovering from the other replicas
    #[arg(long)]
    pub(crate) keep_damaged: bool,
    /// Exit when this process does
    #[arg(long, value_name = "PID", hide = true)]
    pub(crate) parent: Option<u32>,
    #[command(flatten)]
    pub(crate) open: OpenArgs,
}

/// `rumormill store add`, `remove` and `evict`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ChangeArgs {
    /// The number of the replica or spare
    #[arg(value_name = "N")]
    pub(crate) number: u32,
    #[command(flatten)]
    pub(crate) server: ServerArgs,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill store evict`.
#[derive(Args, Clone, Debug)]
pub(crate) struct EvictArgs {
    #[command(flatten)]
    pub(crate) change: ChangeArgs,
    /// Evict it even if acknowledged writes may be on its disk alone; they are lost for good
    #[arg(long)]
    pub(crate) accept_loss: bool,
}

/// `rumormill store status`.
#[derive(Args, Clone, Debug)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) server: ServerArgs,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill store backup`.
#[derive(Args, Clone, Debug)]
pub(crate) struct BackupArgs {
    /// The file to write; an existing one is replaced once the new one is complete
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(crate) server: ServerArgs,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill store restore`.
#[derive(Args, Clone, Debug)]
pub(crate) struct RestoreArgs {
    /// The backup
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// The new store's folder, which must be empty or not exist
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: PathBuf,
    /// Number of replicas [default: the old store's initial number]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=64))]
    pub(crate) replicas: Option<u32>,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// Which running store.
#[derive(Args, Clone, Debug)]
pub(crate) struct ServerArgs {
    /// The address of a front end, as `store up` prints it [default: the one store that runs on this machine]
    #[arg(long, value_name = "URL")]
    pub(crate) server: Option<String>,
}

fn ack(text: &str) -> Result<Ack, String> {
    match text {
        "memory" => Ok(Ack::Memory),
        "fsync" => Ok(Ack::Fsync),
        _ => {
            let more =
                text.strip_prefix("f+").and_then(|count| count.parse().ok()).filter(|count| (1..64).contains(count));
            more.map(Ack::Replicas).ok_or_else(|| "write memory, fsync, f+1, f+2 ...".into())
        }
    }
}

fn lease(text: &str) -> Result<Lease, String> {
    if text == "none" { Ok(Lease(None)) } else { span(text).map(|span| Lease(Some(span))) }
}

fn busy_poll(text: &str) -> Result<Duration, String> {
    let span = humantime::parse_duration(text).map_err(|error| format!("{error}; write for example 50us or 0"))?;
    if span > Duration::from_micros(MAX_BUSY_POLL_US) { Err(format!("at most {MAX_BUSY_POLL_US}us")) } else { Ok(span) }
}

fn span(text: &str) -> Result<Duration, String> {
    let span = humantime::parse_duration(text).map_err(|error| format!("{error}; write for example 100ms or 30s"))?;
    if span < Duration::from_millis(1) { Err("at least 1ms".into()) } else { Ok(span) }
}
