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

/// `rumormill ring ...`.
#[derive(Debug, Subcommand)]
pub(crate) enum RingCommand {
    /// Be one node of a ring
    #[command(after_help = "\
With --dir, Ctrl-C stops the node and keeps its data, and --dir alone starts it again, even if all
other nodes were down too. Without --dir, Ctrl-C hands its keys to the others first.
It listens on loopback unless --listen says otherwise. Any peer that reaches a node can join, read
and write, unless the ring was founded with --closed.

On the wire of BitDrizzle, networks are looked for in the ports from 40000 to 40023 only.

Examples:
  rumormill ring node
  rumormill ring node --join 127.0.0.1:7300 --dir node2
  rumormill ring node --closed --dir first
  rumormill ring node --listen 192.168.1.7:7300 --mdns
  rumormill ring node --wire bitdrizzle
  rumormill ring node --wire bitdrizzle --listen 127.0.0.1:40023 --join 127.0.0.1:40000")]
    Node(NodeArgs),
    /// Have a node hand its keys to the others, leave the ring for good and stop
    #[command(after_help = "\
The node deletes only keys that a staying node has on disk. The exit code is 1 if others remain.
Examples:
  rumormill ring leave --server 127.0.0.1:7301")]
    Leave(AskArgs),
    /// Write a consistent backup of one running node's data to a file
    #[command(after_help = "\
The node's identity is not in it: keep a copy of the files `key` and `pass` in its folder.
Examples:
  rumormill ring backup one.backup --server 127.0.0.1:7300")]
    Backup(BackupArgs),
    /// Create a node's folder from a backup
    #[command(after_help = "\
Examples:
  rumormill ring restore one.backup --dir new       and then: rumormill ring node --dir new")]
    Restore(RestoreArgs),
    /// Put a file, a folder or standard input on the ring; what it prints gets it back
    #[command(after_help = "\
The hash verifies everything, whichever node stores it. Equal content is stored once.

Examples:
  rumormill ring put holiday.jpg
  rumormill ring put photos --key photos
  echo hello | rumormill ring put - --key greeting --json")]
    Put(PutArgs),
    /// Get a file or folder from the ring, by its hash or the key under which it was put
    #[command(after_help = "\
The exit code is 1 when nothing is there, or what comes is not what the hash says. Get again what
was interrupted: it goes on where it stopped. What the ring does not keep itself, the node gets from
others who share it; then it shares it, too, until `rumormill ring unshare`.

Examples:
  rumormill ring get greeting
  rumormill ring get photos --output photos
  rumormill ring get 701e84d7042f08f09631137ec9f66647701e84d7042f08f09631137ec9f66647 -o holiday.jpg")]
    Get(GetArgs),
    /// Share a file or folder from this node's own disk; what it prints gets it from there
    #[command(after_help = "\
The ring keeps nothing of it: whoever gets it has it from those who share it, and shares it, too. So
many can get something large at once, each piece from another node. Who gives the most is served
first. Without a node that shares it, it cannot be had.

Examples:
  rumormill ring share holiday.mp4
  rumormill ring share photos --json")]
    Share(ShareArgs),
    /// What a node shares, and how far that is
    #[command(after_help = "\
Examples:
  rumormill ring shared
  rumormill ring shared --json")]
    Shared(AskArgs),
    /// Share something no longer, and remove it from the node
    #[command(after_help = "\
Examples:
  rumormill ring unshare 701e84d7042f08f09631137ec9f66647701e84d7042f08f09631137ec9f66647")]
    Unshare(UnshareArgs),
    /// Delete what is under a key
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
    /// Who has a key
    #[command(after_help = "\
Examples:
  rumormill ring lookup greeting
  rumormill ring lookup greeting --json")]
    Lookup(KeyArgs),
    /// All nodes of the ring, in its order
    #[command(after_help = "\
Examples:
  rumormill ring peers
  rumormill ring peers --server http://127.0.0.1:7301 --json")]
    Peers(AskArgs),
    /// How many nodes the ring has
    #[command(after_help = "\
Examples:
  rumormill ring size")]
    Size(AskArgs),
    /// Invite somebody to a closed ring
    #[command(after_help = "\
Whoever has the text that this prints can join with `rumormill ring node --join TEXT`, or send it as
a bearer token to a node's HTTP on another machine. It cannot be used after its time, nor once it
is revoked.

Examples:
  rumormill ring invite
  rumormill ring invite --permission read --for 1h --json")]
    Invite(InviteArgs),
    /// Let somebody in no more: a node, or all who came by an invitation
    #[command(after_help = "\
Only whoever has invited them can: directly, or by others.

Examples:
  rumormill ring revoke 701e84d7042f08f09631137ec9f66647701e84d7042f08f09631137ec9f66647")]
    Revoke(RevokeArgs),
    /// Who comes to the ring and goes
    #[command(after_help = "\
With --json there is a line whenever something has changed.

Examples:
  rumormill ring watch
  rumormill ring watch --for 1h --json")]
    Watch(WatchArgs),
}

/// What nodes of a ring speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Wire {
    /// Encrypted links; each node proves its key
    Native,
    /// As the nodes of BitDrizzle, which ours can be mixed with; without any authentication
    Bitdrizzle,
}

/// The argument of `--join`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JoinTarget {
    /// The node with this key, at this address.
    Known(Contact),
    /// The node with this key, at a `HOST:PORT` that is resolved for each attempt.
    Named(PeerKey, String),
    /// Those whom an invitation names.
    Invited(Box<Invitation>),
    /// Whoever is at this address.
    At {
        /// A name or number.
        host: String,
        /// Its port.
        port: u16,
    },
}

/// `rumormill ring gc`.
#[derive(Args, Clone, Debug)]
pub(crate) struct GcArgs {
    /// Count former nodes that are not on the ring as gone for good, and remove the content of their keys
    #[arg(long)]
    pub(crate) forget_absent: bool,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring node`.
#[derive(Args, Clone, Debug)]
pub(crate) struct NodeArgs {
    /// What to speak
    #[arg(long, value_name = "WIRE", value_enum, default_value = "native")]
    pub(crate) wire: Wire,
    /// Where other nodes reach it [default: the first free port from 127.0.0.1:7300 on; with BitDrizzle's wire from
    /// 127.0.0.1:20000 on]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen: Option<SocketAddr>,
    /// Where programs reach it: over HTTP, or as BitDrizzle's command line does [default: on this machine, the same
    /// port; with BitDrizzle's wire 10,000 ports further]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) local: Option<SocketAddr>,
    /// Join the ring of this node: on this machine its address is enough, elsewhere KEY@HOST:PORT as it says itself. Or an
    /// invitation
    #[arg(long, value_name = "HOST:PORT", value_parser = join_target)]
    pub(crate) join: Vec<JoinTarget>,
    /// Where others are told to reach it [default: where it listens]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) advertise: Option<SocketAddr>,
    /// Join by any of the nodes in this file, as with --join, one on each line
    #[arg(long, value_name = "FILE")]
    pub(crate) seeds: Option<PathBuf>,
    /// Look for nodes on the local network, and tell others there of this one
    #[arg(long)]
    pub(crate) mdns: bool,
    /// Where the node keeps its key and what it holds [default: a folder that goes with the command]
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Found a new ring with the data in the folder, when the other nodes of its ring are gone for good
    #[arg(long = "bootstrap", alias = "found", conflicts_with = "join")]
    pub(crate) found: bool,
    /// Begin a ring to which only those can come who are invited: see `rumormill ring invite`
    #[arg(long, conflicts_with_all = ["join", "allow"])]
    pub(crate) closed: bool,
    /// Talk only to nodes whose keys are in this file, one on each line: all nodes of the ring should have it
    #[arg(long, value_name = "FILE")]
    pub(crate) allow: Option<PathBuf>,
    /// Number of nodes that hold each key: the same for all nodes of a ring [default: as before in --dir, or 3]
    #[arg(long = "replication-factor", alias = "copies", value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=16))]
    pub(crate) copies: Option<u8>,
    /// The most KiB a second that it sends of what it shares [default: as fast as it can]
    #[arg(long, value_name = "KIB")]
    pub(crate) upload_limit: Option<NonZeroU32>,
    /// Refuse writes beyond this size of values, such as 10GB; 0 is unlimited [default: as before in --dir, or 0]
    #[arg(long, value_name = "SIZE")]
    pub(crate) quota: Option<ByteSize>,
    #[command(flatten)]
    pub(crate) json: JsonArgs,
    /// End with this process
    #[arg(long, value_name = "PID", hide = true)]
    pub(crate) parent: Option<u32>,
}

/// Which node is asked.
#[derive(Args, Clone, Debug)]
pub(crate) struct AskArgs {
    /// The node to ask, by its address [default: the first one on this machine]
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
    /// For how long
    #[arg(long = "for", value_name = "SPAN", default_value = "10s", value_parser = humantime::parse_duration)]
    pub(crate) span: Duration,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// `rumormill ring invite`.
#[derive(Args, Clone, Debug)]
pub(crate) struct InviteArgs {
    /// What the guest may do: read; write, also with a node; admin: invite others, too
    #[arg(long = "permission", alias = "right", value_name = "LEVEL", value_enum, default_value = "write")]
    pub(crate) right: Allowed,
    /// For how long
    #[arg(long = "for", value_name = "SPAN", default_value = "7d", value_parser = humantime::parse_duration)]
    pub(crate) span: Duration,
    #[command(flatten)]
    pub(crate) ask: AskArgs,
}

/// What somebody may do.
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
    /// The key under which it shall be found, in place of what is there [default: its hash]
    #[arg(long, value_name = "KEY", value_parser = key)]
    pub(crate) key: Option<String>,
    /// Sign it, as this node's own of this name: nobody else can replace it. The key is printed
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
    /// Its hash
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
    /// Where it shall go [default: standard output]
    #[arg(long, short, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Which of the key's concurrently written values to get, from 0
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) nth: usize,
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

/// A node at a host name.
fn named(key: &str, place: &str) -> Option<JoinTarget> {
    let (host, port) = place.rsplit_once(':')?;
    let key = key.parse().ok().filter(|_| !host.is_empty() && port.parse::<u16>().is_ok())?;
    Some(JoinTarget::Named(key, place.into()))
}

/// Any text but none.
fn key(text: &str) -> Result<String, String> {
    if text.is_empty() { Err("a key has at least one character".into()) } else { Ok(text.into()) }
}

/// By whom to join, as a person writes it.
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
    let (host, port) = place.ok_or("write for example 127.0.0.1:7300, or 127.0.0.1:20000 on BitDrizzle's wire")?;
    Ok(JoinTarget::At { host: host.trim_start_matches('[').trim_end_matches(']').into(), port })
}
