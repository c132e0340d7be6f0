//! The arguments of `rumormill ring`.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use crate::ring::{Contact, ContactError, Id, Invitation, InvitationError};
use bytesize::ByteSize;
use clap::{Args, Subcommand, ValueEnum};
use rumormill_net::PeerKey;

use rumormill_cli::JsonArgs;
use rumormill_cli::token::OpenArgs;

/// `rumormill ring ...`.
#[derive(Debug, Subcommand)]
pub(crate) enum RingCommand {
    /// Run one node of a ring
    #[command(after_help = "\
With --dir, Ctrl-C stops the node and keeps its data, and --dir alone starts it again, even if all
other nodes were down too. Without --dir, Ctrl-C hands its keys to the others first.
It listens on loopback unless --listen says otherwise. Beyond loopback a new ring is closed, so that
nodes join with an invitation from `rumormill ring invite`, and HTTP needs a token.

With --wire bitdrizzle, discovery scans only ports 40000 to 40023.

Examples:
  rumormill ring node
  rumormill ring node --join 127.0.0.1:7300 --dir node2
  rumormill ring node --listen 192.168.1.7:7300 --dir first
  rumormill ring node --listen 192.168.1.7:7300 --mdns --open
  rumormill ring node --wire bitdrizzle
  rumormill ring node --wire bitdrizzle --listen 127.0.0.1:40023 --join 127.0.0.1:40000")]
    Node(NodeArgs),
    /// Make a node hand its keys to the others, leave the ring permanently and stop
    #[command(after_help = "\
The node deletes only keys that a remaining node has on disk. The exit code is 1 if others remain.
Examples:
  rumormill ring leave --server 127.0.0.1:7301")]
    Leave(AskArgs),
    /// Write a consistent backup of one running node's data to a file
    #[command(after_help = "\
The node's identity is not included: also keep the files `key` and `pass` from its folder.
Examples:
  rumormill ring backup one.backup --server 127.0.0.1:7300")]
    Backup(BackupArgs),
    /// Create a node's folder from a backup
    #[command(after_help = "\
Examples:
  rumormill ring restore one.backup --dir new       and then: rumormill ring node --dir new")]
    Restore(RestoreArgs),
    /// Store a file, a folder or standard input in the ring, and print its key
    #[command(after_help = "\
The hash verifies everything, whichever node stores it. Equal content is stored once. A folder with
a symbolic link, a special file or an unreadable one is refused.

Examples:
  rumormill ring put holiday.jpg
  rumormill ring put photos --key photos
  echo hello | rumormill ring put - --key greeting --json")]
    Put(PutArgs),
    /// Get a file or folder from the ring, by its hash or its key
    #[command(after_help = "\
The exit code is 1 when the key has no value or conflicting ones, or the content does not match its
hash. Repeat an interrupted download to resume it. If the ring does not store the content, the node
downloads it from the nodes that share it, and then shares it until `rumormill ring unshare`.

Examples:
  rumormill ring get greeting
  rumormill ring get photos --output photos
  rumormill ring get 701e84d7042f08f09631137ec9f66647701e84d7042f08f09631137ec9f66647 -o holiday.jpg")]
    Get(GetArgs),
    /// Keep a folder equal on several devices, in both directions
    #[command(after_help = "\
Each further device joins with --name. Of two concurrent edits, one becomes a conflict copy.
Paths that match .ringignore are left out. With --once, the exit code is 1 if a path failed or a
change is held back.
Examples:
  rumormill ring sync notes
  rumormill ring sync Documents --name work --once --json")]
    Sync(super::sync::SyncArgs),

    /// List, restore or remove the files that sync has deleted or replaced on this device
    #[command(
        subcommand,
        after_help = "\
Examples:
  rumormill ring trash list notes
  rumormill ring trash restore notes plan.txt"
    )]
    Trash(super::sync::TrashCommand),

    /// Run a WebAssembly job on a stored file, at the nodes that hold its pieces
    #[cfg(feature = "jobs")]
    #[command(after_help = "\
The job's `map` emits keys with numbers, and its `reduce` combines the numbers of a key. Each line
of the output has a number and its key. Only nodes that were started with --allow-jobs run jobs.
Examples:
  rumormill ring map word-count.wat book --split words
  rumormill ring map job.wasm book.txt --local")]
    Map(super::map::MapArgs),

    /// Share a file or folder from this node's disk, and print its hash
    #[command(after_help = "\
The ring does not store the content. A node downloads it from the nodes that share it, and then
shares it too, so many nodes can fetch large content at once. Nodes that upload the most are served
first. The content is available only while a node shares it.

Examples:
  rumormill ring share holiday.mp4
  rumormill ring share photos --json")]
    Share(ShareArgs),
    /// List the content that a node shares, with its download progress
    #[command(after_help = "\
Examples:
  rumormill ring shared
  rumormill ring shared --json")]
    Shared(AskArgs),
    /// Stop sharing content, and remove it from the node
    #[command(after_help = "\
Examples:
  rumormill ring unshare 701e84d7042f08f09631137ec9f66647701e84d7042f08f09631137ec9f66647")]
    Unshare(UnshareArgs),
    /// Delete a key's value
    #[command(after_help = "\
`rumormill ring gc` then frees the space of files and folders.
Examples:
  rumormill ring delete greeting")]
    Delete(KeyArgs),
    /// Free the space of content that no key refers to, on all nodes
    #[command(after_help = "\
It is safe while the ring is in use, and removes nothing if some keys cannot be read.
Examples:
  rumormill ring gc")]
    Gc(GcArgs),
    /// Look up the replicas of a key
    #[command(after_help = "\
Examples:
  rumormill ring lookup greeting
  rumormill ring lookup greeting --json")]
    Lookup(KeyArgs),
    /// List all nodes, in ring order
    #[command(after_help = "\
Examples:
  rumormill ring peers
  rumormill ring peers --server http://127.0.0.1:7301 --json")]
    Peers(AskArgs),
    /// Count the nodes of the ring
    #[command(after_help = "\
Examples:
  rumormill ring size")]
    Size(AskArgs),
    /// Create an invitation to a closed ring
    #[command(after_help = "\
Anyone with the printed text can join with `rumormill ring node --join TEXT`, or send it as a bearer
token to a node's HTTP API on another machine, until it expires or is revoked.

Examples:
  rumormill ring invite
  rumormill ring invite --permission read --for 1h --json")]
    Invite(InviteArgs),
    /// Revoke a node, or an invitation and every node that joined with it
    #[command(after_help = "\
Only a node that issued the invitation, directly or indirectly, can revoke it.

Examples:
  rumormill ring revoke 701e84d7042f08f09631137ec9f66647701e84d7042f08f09631137ec9f66647")]
    Revoke(RevokeArgs),
    /// Show nodes joining and leaving the ring
    #[command(after_help = "\
With --json, one line is printed for each change.

Examples:
  rumormill ring watch
  rumormill ring watch --for 1h --json")]
    Watch(WatchArgs),
}

/// The wire protocol of a ring's nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Wire {
    /// Encrypted links, authenticated by each node's key
    Native,
    /// BitDrizzle's protocol, which interoperates with its nodes; no authentication
    Bitdrizzle,
}

/// The argument of `--join`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JoinTarget {
    /// A node's key and address.
    Known(Contact),
    /// The node with this key, at a `HOST:PORT` that is resolved for each attempt.
    Named(PeerKey, String),
    /// An invitation, which names the nodes to contact.
    Invited(Box<Invitation>),
    /// An address without a key.
    At {
        /// A host name or IP address.
        host: String,
        port: u16,
    },
}

/// `rumormill ring gc`.
#[derive(Args, Clone, Debug)]
pub(crate) struct GcArgs {
    /// Treat former nodes that are not on the ring as permanently lost, and remove the content of their keys
    #[arg(long)]
    pub(crate) forget_absent: bool,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring node`.
#[derive(Args, Clone, Debug)]
pub(crate) struct NodeArgs {
    /// The wire protocol
    #[arg(long, value_name = "WIRE", value_enum, default_value = "native")]
    pub(crate) wire: Wire,
    /// The address for other nodes [default: the first free port from 127.0.0.1:7300, or from 127.0.0.1:20000 with
    /// --wire bitdrizzle]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen: Option<SocketAddr>,
    /// The address for clients, over HTTP or BitDrizzle's command protocol [default: the same port on loopback, or
    /// 10,000 higher with --wire bitdrizzle]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) local: Option<SocketAddr>,
    /// Join through this node: its address if it is on this machine, otherwise the KEY@HOST:PORT that it prints. Also
    /// accepts an invitation
    #[arg(long, value_name = "HOST:PORT", value_parser = join_target)]
    pub(crate) join: Vec<JoinTarget>,
    /// The address to advertise to other nodes [default: the listen address]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) advertise: Option<SocketAddr>,
    /// Join through any of the nodes in this file, one per line, written as for --join
    #[arg(long, value_name = "FILE")]
    pub(crate) seeds: Option<PathBuf>,
    /// Discover nodes on the local network by multicast DNS, and announce this one
    #[arg(long)]
    pub(crate) mdns: bool,
    /// The folder for the node's key and data [default: a temporary folder]
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Bootstrap a new ring from the data in the folder, if the other nodes of its ring are permanently lost; with
    /// --join, add the data to such a ring
    #[arg(long)]
    pub(crate) bootstrap: bool,
    /// Start a ring that admits only invited nodes: see `rumormill ring invite` [default: beyond loopback]
    #[arg(long, conflicts_with_all = ["join", "allow", "open"])]
    pub(crate) closed: bool,
    /// Admit only nodes whose keys are in this file, one per line; all nodes of the ring should use the same file
    #[arg(long, value_name = "FILE", conflicts_with = "open")]
    pub(crate) allow: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) open: OpenArgs,
    /// Number of replicas of each key: the same on all nodes of a ring [default: as before in --dir, or 3]
    #[arg(long = "replication-factor", value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=16))]
    pub(crate) copies: Option<u8>,
    /// The upload limit for shared content, in KiB per second [default: unlimited]
    #[arg(long, value_name = "KIB")]
    pub(crate) upload_limit: Option<NonZeroU32>,
    /// Refuse writes beyond this size of values, such as 10GB; 0 is unlimited [default: as before in --dir, or 0]
    #[arg(long, value_name = "SIZE")]
    pub(crate) quota: Option<ByteSize>,

    /// Run the WebAssembly jobs that any client of the ring submits: see `rumormill ring map`
    #[cfg_attr(feature = "jobs", arg(long))]
    #[cfg_attr(not(feature = "jobs"), arg(skip))]
    pub(crate) allow_jobs: bool,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
    /// Exit when this process does
    #[arg(long, value_name = "PID", hide = true)]
    pub(crate) parent: Option<u32>,
}

/// Selects the node that receives the request.
#[derive(Args, Clone, Debug)]
pub(crate) struct AskArgs {
    /// The node's address [default: the first node on this machine]
    #[arg(long, value_name = "URL")]
    pub(crate) server: Option<String>,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill ring backup`.
#[derive(Args, Clone, Debug)]
pub(crate) struct BackupArgs {
    /// The file to write; an existing one is replaced once the new one is complete
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring restore`.
#[derive(Args, Clone, Debug)]
pub(crate) struct RestoreArgs {
    /// The backup
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// The new node's folder, which must be empty or not exist
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: PathBuf,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
}

/// `rumormill ring watch`.
#[derive(Args, Clone, Debug)]
pub(crate) struct WatchArgs {
    /// How long to watch
    #[arg(long = "for", value_name = "DURATION", default_value = "10s", value_parser = humantime::parse_duration)]
    pub(crate) span: Duration,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring invite`.
#[derive(Args, Clone, Debug)]
pub(crate) struct InviteArgs {
    /// The permission to grant: read; write, which also allows running a node; or admin, which also allows inviting
    /// others
    #[arg(long = "permission", value_name = "LEVEL", value_enum, default_value = "write")]
    pub(crate) right: Allowed,
    /// How long the invitation is valid
    #[arg(long = "for", value_name = "DURATION", default_value = "7d", value_parser = humantime::parse_duration)]
    pub(crate) span: Duration,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// The right that an invitation grants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Allowed {
    Read,
    Write,
    Admin,
}

/// `rumormill ring revoke`.
#[derive(Args, Clone, Debug)]
pub(crate) struct RevokeArgs {
    /// The key of the node, or of the invitation
    #[arg(value_name = "KEY")]
    pub(crate) key: PeerKey,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring put`.
#[derive(Args, Clone, Debug)]
pub(crate) struct PutArgs {
    /// The file or folder; - for standard input
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Store it under this key, replacing any earlier value [default: its hash]
    #[arg(long, value_name = "KEY", value_parser = key)]
    pub(crate) key: Option<String>,
    /// Sign it and store it under a key derived from this name, which only this node can write. The key is printed
    #[arg(long, value_name = "NAME", value_parser = key, conflicts_with = "key")]
    pub(crate) sign: Option<String>,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring share`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ShareArgs {
    /// The file or folder
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring unshare`.
#[derive(Args, Clone, Debug)]
pub(crate) struct UnshareArgs {
    /// The content's hash
    #[arg(value_name = "HASH")]
    pub(crate) hash: Id,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring get`.
#[derive(Args, Clone, Debug)]
pub(crate) struct GetArgs {
    /// The hash or the key
    #[arg(value_name = "KEY", value_parser = key)]
    pub(crate) key: String,
    /// The destination [default: standard output]
    #[arg(long, short, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Which of the key's conflicting values to get, from 0; required if it has several
    #[arg(long, value_name = "N")]
    pub(crate) nth: Option<usize>,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring lookup` and `delete`.
#[derive(Args, Clone, Debug)]
pub(crate) struct KeyArgs {
    /// The key, or the hash of a value
    #[arg(value_name = "KEY", value_parser = key)]
    pub(crate) key: String,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// Parses a join target whose address has a host name.
fn named(key: &str, place: &str) -> Option<JoinTarget> {
    let (host, port) = place.rsplit_once(':')?;
    let key = key.parse().ok().filter(|_| !host.is_empty() && port.parse::<u16>().is_ok())?;
    Some(JoinTarget::Named(key, place.into()))
}

fn key(text: &str) -> Result<String, String> {
    if text.is_empty() { Err("a key must not be empty".into()) } else { Ok(text.into()) }
}

pub(super) fn join_target(text: &str) -> Result<JoinTarget, String> {
    if Invitation::is_meant(text) {
        return text
            .parse()
            .map(|it| JoinTarget::Invited(Box::new(it)))
            .map_err(|error: InvitationError| error.to_string());
    }
    if let Some((key, place)) = text.split_once('@') {
        let known = text.parse().map(JoinTarget::Known);
        return known.or_else(|error: ContactError| named(key, place).ok_or_else(|| error.to_string()));
    }
    let place = text.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let (host, port) = place.ok_or("write for example 127.0.0.1:7300, or 127.0.0.1:20000 with --wire bitdrizzle")?;
    Ok(JoinTarget::At { host: host.trim_start_matches('[').trim_end_matches(']').into(), port })
}
