//! `rumormill community`: a message board on the community database.

mod client;
mod serve;

use std::net::SocketAddrV4;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use rumormill_cli::token::{OpenArgs, TokenArgs};
use rumormill_cli::{CommandResult, Context, JsonArgs, Run};

use crate::api::{Grant, NewMessage, Settings};
use crate::board::Kind;
use crate::{MemberKey, Permission};
use client::Client;

/// The default ports. A node listens on the first free one.
const PORTS: std::ops::Range<u16> = 7600..7664;

/// A peer-to-peer message board with signed messages and permissions, on IPv8's wire
#[derive(Parser)]
#[command(
    name = "community",
    after_help = "\
Examples:
  rumormill community create --dir alice        prints the command with which others join
  rumormill community post 'Hello'
  rumormill community follow"
)]
pub(crate) struct CommunityCommand {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    token: TokenArgs,
}

#[derive(Subcommand)]
enum Action {
    /// Create a community, and run the node of its master
    #[command(after_help = "Example:\n  rumormill community create --dir alice --listen 0.0.0.0:7600 --open")]
    Create(NodeArgs),
    /// Join a community, and run a member's node
    #[command(
        after_help = "Example:\n  rumormill community join KEY@192.0.2.1:7600 --dir bob --listen 0.0.0.0:7600 --open"
    )]
    Join {
        /// The master's key or an IPv8 community id, and the address of any member
        #[arg(value_name = "COMMUNITY@HOST:PORT")]
        community: String,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Run the node in a folder again
    #[command(after_help = "Example:\n  rumormill community node --dir alice", mut_arg("dir", |dir| dir.required(true)))]
    Node(NodeArgs),
    /// Show this member's key and permissions, its candidates, and the messages that it has dropped
    #[command(after_help = "Example:\n  rumormill community status --json")]
    Status(ClientArgs),
    /// Publish a message
    #[command(after_help = "Example:\n  rumormill community post 'Out to lunch' --type status")]
    Post {
        /// The text, at most 1,024 bytes
        text: String,
        /// The type of message
        #[arg(long = "type", value_name = "TYPE", value_enum, default_value_t)]
        kind: Kind,
        #[command(flatten)]
        client: ClientArgs,
    },
    /// List the messages
    #[command(after_help = "Example:\n  rumormill community read --all")]
    Read(ReadArgs),
    /// List the messages, and then each one that is accepted or undone; with --json, one per line
    #[command(after_help = "Example:\n  rumormill community follow --json")]
    Follow(ReadArgs),
    /// Undo a message; for another member's, this needs the permission `undo`
    #[command(after_help = "Example:\n  rumormill community undo 12-3fa9c01b77d2")]
    Undo {
        /// The id that `read` shows
        id: String,
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Let a member post, or give it other permissions
    #[command(after_help = "Example:\n  rumormill community grant KEY --permissions permit,undo")]
    Grant(GrantArgs),
    /// Take permissions away from this node's global time on; the member's later messages are undone
    #[command(after_help = "Example:\n  rumormill community revoke KEY")]
    Revoke {
        #[command(flatten)]
        grant: GrantArgs,
        #[command(flatten)]
        force: ForceArgs,
    },
    /// Let every member post
    #[command(after_help = "Example:\n  rumormill community open")]
    Open(ClientArgs),
    /// Let only members with the permission post, as in a new community
    #[command(after_help = "Example:\n  rumormill community close")]
    Close {
        #[command(flatten)]
        client: ClientArgs,
        #[command(flatten)]
        force: ForceArgs,
    },
}

#[derive(Args)]
struct ForceArgs {
    /// Go on even if no peer answers, which undoes the valid posts that this node has not seen
    #[arg(long)]
    force: bool,
}

#[derive(Args)]
struct NodeArgs {
    /// The folder for its key and messages [default: a temporary one]
    #[arg(long, value_name = "FOLDER")]
    dir: Option<PathBuf>,
    /// Its UDP address; the HTTP API has the same port on 127.0.0.1 [default: its last one, or 127.0.0.1:7600 and up]
    #[arg(long, value_name = "IP:PORT")]
    listen: Option<SocketAddrV4>,
    #[command(flatten)]
    open: OpenArgs,
    /// Another bootstrap peer, which is remembered; may be repeated
    #[arg(long, value_name = "HOST:PORT")]
    peer: Vec<String>,
    /// The time between two steps of the walk
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = step)]
    step: Duration,
    /// End when the process with this id does
    #[arg(long, value_name = "PID", hide = true)]
    parent: Option<u32>,
    #[command(flatten)]
    json: JsonArgs,
}

#[derive(Args)]
struct ClientArgs {
    /// The node's address [default: the first node on this machine]
    #[arg(long, value_name = "URL")]
    server: Option<String>,
    #[command(flatten)]
    json: JsonArgs,
}

#[derive(Args)]
struct ReadArgs {
    /// Also list grants, revokes, undos, settings and proofs
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    client: ClientArgs,
}

#[derive(Args)]
struct GrantArgs {
    /// The member's key, which its `status` shows
    member: MemberKey,
    /// Some of permit, authorize, revoke and undo [default: permit for a grant, and all for a revoke]
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = permission)]
    permissions: Vec<Permission>,
    #[command(flatten)]
    client: ClientArgs,
}

fn step(text: &str) -> Result<Duration, String> {
    let step = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    let is_valid = (Duration::from_millis(10)..=Duration::from_secs(60)).contains(&step);
    is_valid.then_some(step).ok_or_else(|| "must be between 10ms and 1m".into())
}

fn permission(text: &str) -> Result<Permission, &'static str> {
    Permission::ALL.into_iter().find(|it| it.name() == text.trim()).ok_or("expected permit, authorize, revoke or undo")
}

impl GrantArgs {
    fn send(self, revoke: bool, force: bool) -> CommandResult {
        let default = if revoke { &Permission::ALL[..] } else { &[Permission::Permit] };
        let permissions = if self.permissions.is_empty() { default.into() } else { self.permissions };
        let grant = Grant { member: self.member.to_string(), permissions, revoke, force };
        Client::find(&self.client)?.publish("/v1/grants", &grant)
    }
}

impl Run for CommunityCommand {
    fn run(self, _: &Context) -> CommandResult {
        self.token.install()?;
        match self.action {
            Action::Create(node) => serve::serve(&node, serve::Role::Master),
            Action::Join { community, node } => serve::serve(&node, serve::Role::Member(&community)),
            Action::Node(node) => serve::serve(&node, serve::Role::AsBefore),
            Action::Status(client) => Client::find(&client)?.status(),
            Action::Post { text, kind, client } => {
                Client::find(&client)?.publish("/v1/messages", &NewMessage { kind, text })
            }
            Action::Read(args) => Client::find(&args.client)?.read(args.all),
            Action::Follow(args) => Client::find(&args.client)?.follow(args.all),
            Action::Undo { id, client } => Client::find(&client)?.undo(&id),
            Action::Grant(args) => args.send(false, false),
            Action::Revoke { grant, force } => grant.send(true, force.force),
            Action::Open(client) => {
                Client::find(&client)?.publish("/v1/settings", &Settings { open: true, force: false })
            }
            Action::Close { client, force } => {
                Client::find(&client)?.publish("/v1/settings", &Settings { open: false, force: force.force })
            }
        }
    }
}
