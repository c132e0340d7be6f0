//! `rumormill ring node`: runs one DHT node and its HTTP API.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZeroU64;
use std::path::Path;

use crate::ring::{Access, Api, Contact, Node, RingError, Settings, lan};
use anyhow::{Context as _, anyhow};
use rumormill_net::NodeError;
use serde::Serialize;
use tokio::net::TcpListener;

use super::args::{JoinTarget, NodeArgs, join_target};
use super::client::{Client, PORTS};
use rumormill_cli::node::{listen_addresses, loopback, prepare, runtime, shutdown_signal};
use rumormill_cli::{CommandResult, Exit, Failure, output};

/// What `--json` says, on one line, when the node is ready.
#[derive(Serialize)]
struct Ready {
    wire: &'static str,
    pid: u32,
    contact: Contact,
    http: String,
}

/// Is one node until a person stops it.
pub(super) fn node(args: &NodeArgs) -> CommandResult {
    let folder = prepare(args.parent, args.dir.as_deref(), "ring")?;
    let mut settings = Settings::new(folder.path(), loopback(PORTS.start));
    settings.access = access(args)?;
    let others = args.join.iter().filter(|join_target| !matches!(join_target, JoinTarget::Invited(_)));
    settings.join = others.map(contact).collect::<Result<_, _>>()?;
    settings.join.extend(seeds(args)?);
    settings.advertise = args.advertise;
    settings.found = args.found;
    settings.copies = args.copies.map_or(settings.copies, usize::from);
    settings.upload_limit = args.upload_limit.and_then(|kib| NonZeroU64::new(u64::from(kib.get()) << 10));
    runtime()?.block_on(run(args, settings))
}

async fn run(args: &NodeArgs, settings: Settings) -> CommandResult {
    let shutdown = shutdown_signal();
    let (node, api) = tokio::select! {
        started = start(args, settings) => started?,
        () = shutdown.notified() => return Ok(Exit::Interrupted),
    };
    let presence = args.mdns.then(|| lan::announce(&node.contact())).transpose().map_err(Failure::run)?;
    tell(args, &node, &api);
    tokio::select! {
        ended = node.ended() => return ended.map(|()| Exit::Success).map_err(Failure::run),
        () = shutdown.notified() => {}
    }
    drop(presence);
    match node.leave().await {
        Ok(0) => {}
        Ok(behind) => output::note(&format!("no other node took {}", output::plural(behind as u64, "key"))),
        Err(error) => output::note(&error.to_string()),
    }
    drop(api);
    Ok(Exit::Interrupted)
}

/// Starts the node where it was told to listen, or at the first place that is free. Nodes and programs reach it by the
/// same number: one by UDP, the others by TCP.
async fn start(args: &NodeArgs, mut settings: Settings) -> Result<(Node, Api), Failure> {
    let places = listen_addresses(args.listen, args.advertise, PORTS)?;
    let mut last = None;
    if args.mdns {
        let others = lan::find(places[0].ip()).await.map_err(Failure::input)?;
        settings.join.extend(others);
    }
    for listen in places {
        match start_at(args, &settings, listen).await {
            Ok(started) => return Ok(started),
            Err(RingError::Node(error @ (NodeError::Socket(_) | NodeError::Thread(_)))) => last = Some(error),
            Err(error @ (RingError::Node(_) | RingError::Settings(_))) => return Err(Failure::input(error)),
            Err(error @ RingError::NoRing { .. }) => return Err(Failure::Run(anyhow!("{error}: with --found"))),
            Err(error) => return Err(Failure::run(error)),
        }
    }
    let why = last.map_or_else(|| "no port is free".to_string(), |error| error.to_string());
    Err(Failure::Input(anyhow!("{why}; is something else using it? Name another place with --listen")))
}

async fn start_at(args: &NodeArgs, settings: &Settings, listen: SocketAddr) -> Result<(Node, Api), RingError> {
    let taken =
        |at: SocketAddr| move |error| RingError::Node(NodeError::Socket(format!("cannot listen on {at}: {error}")));
    // Whoever lets other machines in lets in nodes, and no programs.
    let ip = if listen.ip().is_loopback() { listen.ip() } else { Ipv4Addr::LOCALHOST.into() };
    let local = args.local.unwrap_or_else(|| SocketAddr::new(ip, listen.port()));
    let listener = TcpListener::bind(local).await.map_err(taken(local))?;
    let port = if listen.port() == 0 { listener.local_addr().map_err(taken(local))?.port() } else { listen.port() };
    let mut settings = settings.clone();
    settings.listen = SocketAddr::new(listen.ip(), port);
    let node = Node::start(settings).await?;
    let api = Api::open(node.clone(), listener).map_err(taken(local))?;
    Ok((node, api))
}

/// The nodes in the seeds file that are there. Those that are named by their addresses alone may be down; a ring needs one.
fn seeds(args: &NodeArgs) -> Result<Vec<Contact>, Failure> {
    let Some(path) = &args.seeds else { return Ok(Vec::new()) };
    let read = |line: String| {
        let join_target =
            join_target(&line).map_err(|error| Failure::Input(anyhow!("{}: \"{line}\": {error}", path.display())))?;
        Ok(contact(&join_target).ok())
    };
    let found: Vec<Contact> =
        lines(path)?.into_iter().map(read).collect::<Result<Vec<_>, Failure>>()?.into_iter().flatten().collect();
    if found.is_empty() {
        return Err(Failure::Run(anyhow!("none of the nodes in {} answers", path.display())));
    }
    Ok(found)
}

/// What stands on the lines of a file, without comments.
fn lines(path: &Path) -> Result<Vec<String>, Failure> {
    let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()));
    let text = text.map_err(Failure::Input)?;
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    Ok(lines.map(String::from).collect())
}

/// Who may be on the ring.
fn access(args: &NodeArgs) -> Result<Access, Failure> {
    let invitation = args.join.iter().find_map(|join_target| match join_target {
        JoinTarget::Invited(invitation) => Some(invitation.clone()),
        _ => None,
    });
    match (invitation, &args.allow) {
        (Some(_), Some(_)) => Err(Failure::Input(anyhow!("a ring goes by invitations or by a list, and not by both"))),
        (Some(invitation), None) => Ok(Access::Invited(invitation)),
        (None, Some(path)) => {
            let read = |line: String| line.parse().with_context(|| format!("{}: \"{line}\"", path.display()));
            Ok(Access::Listed(lines(path)?.into_iter().map(read).collect::<Result<_, _>>().map_err(Failure::Input)?))
        }
        (None, None) if args.closed => Ok(Access::Closed),
        (None, None) => Ok(Access::Open),
    }
}

/// Who is at an address: a node on this machine is asked for its key.
pub(super) fn contact(join_target: &JoinTarget) -> Result<Contact, Failure> {
    match join_target {
        JoinTarget::Known(contact) => Ok(*contact),
        JoinTarget::Invited(_) => Err(Failure::Input(anyhow!("an invitation is for `rumormill ring node --join`"))),
        JoinTarget::At { host, port } => {
            let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
            let about = Client::at(&format!("{host}:{port}"))?.about();
            let hint = "a node on another machine is named as it says itself: KEY@HOST:PORT";
            Ok(about.map_err(anyhow::Error::new).context(hint).map_err(Failure::Input)?.contact)
        }
    }
}

fn tell(args: &NodeArgs, node: &Node, api: &Api) {
    let (contact, http) = (node.contact(), format!("http://{}", api.address()));
    if args.json.json {
        output::json_line(&Ready { wire: "native", pid: std::process::id(), contact, http });
        return;
    }
    output::line(&format!(
        "node {} is up; programs reach it at {}",
        output::strong(&contact.address.to_string()),
        http
    ));
    if node.is_closed() {
        let invite = output::strong("rumormill ring invite");
        output::line(&format!(
            "its ring is closed: whoever began it, or was invited as admin, lets others in by {invite}"
        ));
    } else {
        let join = format!("rumormill ring node --join {}", api.address());
        output::line(&format!("another one on this machine: {}", output::strong(&join)));
    }
    if !contact.address.ip().is_loopback() {
        if !node.is_closed() {
            output::line(&format!("and elsewhere: rumormill ring node --join {contact}"));
        }
        if !node.is_closed() && args.allow.is_none() {
            output::note("warning: whoever reaches this node can join, read and write everything");
        }
    }
    if args.dir.is_none() {
        output::line(&output::quiet("nothing stays here when it ends; --dir keeps it"));
    }
    output::line(&output::quiet("Ctrl-C leaves the ring"));
}
