//! `rumormill ring node`: runs one DHT node and its HTTP API.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZeroU64;
use std::path::Path;
use std::time::Duration;

use crate::ring::{Access, Api, Contact, Invitation, KNOWN, Node, RingError, Settings, lan};
use anyhow::{Context as _, anyhow};
use rumormill_net::NodeError;
use rumormill_service::known;
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;

use super::args::{JoinTarget, NodeArgs};
use super::client::PORTS;
use super::seeds::Seeds;
use rumormill_cli::node::{listen_addresses, prepare, runtime, shutdown_signal};
use rumormill_cli::{CommandResult, Exit, Failure, output, token};

/// The line that `--json` prints when the node is ready.
#[derive(Serialize)]
struct Ready {
    wire: &'static str,
    pid: u32,
    contact: Contact,
    http: String,
}

/// The file in a node's folder that stores [`LastStart`].
const LAST_START: &str = "node.json";

/// The pause between two attempts to reach a seed node.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// How long the process stays alive after the node has stopped, so that it can respond to a leave request.
const RESPONSE_GRACE: Duration = Duration::from_millis(300);

/// The settings that persist across restarts, so that peers find the node at the same address.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct LastStart {
    listen: SocketAddr,
    copies: usize,
    quota: Option<NonZeroU64>,
}

impl LastStart {
    fn read(folder: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(folder.join(LAST_START)).ok()?).ok()
    }
}

/// Runs a node until it is interrupted or leaves the ring.
pub(super) fn node(args: &NodeArgs) -> CommandResult {
    let folder = prepare(args.parent, args.dir.as_deref(), "ring")?;
    let addresses = listen_addresses(args.listen, args.advertise, PORTS)?;
    let mut settings = Settings::new(folder.path(), addresses[0]);
    let targets = super::seeds::targets(args)?;
    settings.access = access(args, &targets)?;
    settings.advertise = args.advertise;
    settings.bootstrap = args.bootstrap;
    // This check comes before the search, which may find no node: the new one would then found a second ring.
    settings.access = settings.check(args.mdns || !targets.is_empty()).map_err(Failure::input)?;
    protect(args, folder.path())?;
    settings.allows_jobs = args.allow_jobs;
    let before = LastStart::read(folder.path());
    settings.replication_factor =
        args.copies.map(usize::from).or(before.map(|before| before.copies)).unwrap_or(settings.replication_factor);
    settings.quota = args.quota.map_or(before.and_then(|before| before.quota), |size| NonZeroU64::new(size.as_u64()));
    settings.upload_limit = args.upload_limit.and_then(|kib| NonZeroU64::new(u64::from(kib.get()) << 10));
    runtime()?.block_on(run(args, Seeds::of(targets), settings))
}

/// Sets up the HTTP API's token. With `--open` none is made, but one that exists still applies.
fn protect(args: &NodeArgs, folder: &Path) -> Result<(), Failure> {
    // An invitation is a client credential. If it were used as the API token, its holders would get full access.
    if token::current().is_some_and(Invitation::is_meant) {
        return Err(Failure::Input(anyhow!("the token is an invitation; pass it with --join, and unset the token")));
    }
    token::protect(folder)?;
    if token::current().is_some() {
        let file = folder.join(rumormill_fs::token::FILE);
        output::note(&format!("HTTP clients must send the node's token: --token-file {}", file.display()));
    } else if !args.open.open {
        token::protect_listeners(Some(folder), args.local.as_slice(), false)?;
    }
    Ok(())
}

async fn run(args: &NodeArgs, seeds: Seeds, settings: Settings) -> CommandResult {
    let shutdown = shutdown_signal();
    let (node, api) = tokio::select! {
        started = join(args, &seeds, settings) => started?,
        () = shutdown.notified() => return Ok(Exit::Interrupted),
    };
    let presence = args.mdns.then(|| lan::announce(&node.contact())).transpose().map_err(Failure::run)?;
    print_ready(args, &node, &api);
    tokio::select! {
        ended = node.ended() => {
            tokio::time::sleep(RESPONSE_GRACE).await;
            return ended.map(|()| Exit::Success).map_err(Failure::run);
        }
        () = seeds.follow(&node) => {}
        () = shutdown.notified() => {}
    }
    drop(presence);
    if args.dir.is_some() {
        return node.stop().await.map(|()| Exit::Interrupted).map_err(Failure::run);
    }
    // The temporary folder is about to be removed, so hand off the keys first.
    match node.leave().await {
        Ok(0) => {}
        Ok(behind) => output::note(&format!("no other node took {}", output::plural(behind as u64, "key"))),
        Err(error) => output::note(&error.to_string()),
    }
    drop(api);
    Ok(Exit::Interrupted)
}

/// Starts the node, retrying until it has joined a ring.
async fn join(args: &NodeArgs, seeds: &Seeds, mut settings: Settings) -> Result<(Node, Api), Failure> {
    let addresses = listen_addresses(args.listen, args.advertise, PORTS)?;
    let may_reuse =
        |before: &SocketAddr| before.ip() == addresses[0].ip() && args.listen.is_none_or(|at| at.port() == 0);
    let before = LastStart::read(&settings.folder).map(|before| before.listen).filter(may_reuse);
    let addresses: Vec<SocketAddr> = before.into_iter().chain(addresses).collect();
    let knows_others =
        !known::load(&settings.folder, KNOWN).is_empty() || matches!(settings.access, Access::Invited(_));
    let mut reported = Vec::new();
    loop {
        let resolved = seeds.resolve().await;
        settings.join = resolved.iter().flatten().copied().collect();
        let mut problems: Vec<String> = resolved.into_iter().filter_map(Result::err).collect();
        // Wait until a seed node's address resolves, because a node without contacts would bootstrap a new ring.
        if problems.is_empty() || !settings.join.is_empty() || knows_others {
            match start(args, &addresses, settings.clone()).await? {
                Ok(started) => return Ok(started),
                Err(error) => problems.push(error.to_string()),
            }
        }
        problems
            .iter()
            .filter(|problem| !reported.contains(*problem))
            .for_each(|problem| output::note(&format!("{problem}; retrying")));
        reported = problems;
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

/// Starts the node at the first free address, with the same port number for peers (UDP) and clients (TCP). The inner
/// `Result` is an error if the node failed to join the ring.
async fn start(
    args: &NodeArgs,
    addresses: &[SocketAddr],
    mut settings: Settings,
) -> Result<Result<(Node, Api), RingError>, Failure> {
    let mut last = None;
    if args.mdns {
        let others = lan::find(addresses[0].ip()).await.map_err(Failure::input)?;
        settings.join.extend(others);
    }
    for &listen in addresses {
        match start_at(args, &settings, listen).await {
            Ok(started) => return Ok(Ok(started)),
            Err(RingError::Node(error @ (NodeError::Socket(_) | NodeError::Thread(_)))) => last = Some(error),
            Err(error @ (RingError::Node(_) | RingError::Settings(_) | RingError::Unsafe(_))) => {
                return Err(Failure::input(error));
            }
            Err(error @ RingError::NoRing { .. }) => return Ok(Err(error)),
            Err(error) => return Err(Failure::run(error)),
        }
    }
    let why = last.map_or_else(|| "no port is free".to_string(), |error| error.to_string());
    Err(Failure::Input(anyhow!("{why}; is something else using it? Choose another address with --listen")))
}

async fn start_at(args: &NodeArgs, settings: &Settings, listen: SocketAddr) -> Result<(Node, Api), RingError> {
    let taken =
        |at: SocketAddr| move |error| RingError::Node(NodeError::Socket(format!("cannot listen on {at}: {error}")));
    // An external listen address applies only to peer traffic. HTTP stays on loopback unless `--local` is given.
    let ip = if listen.ip().is_loopback() { listen.ip() } else { Ipv4Addr::LOCALHOST.into() };
    let local = args.local.unwrap_or_else(|| SocketAddr::new(ip, listen.port()));
    let listener = TcpListener::bind(local).await.map_err(taken(local))?;
    let port = if listen.port() == 0 { listener.local_addr().map_err(taken(local))?.port() } else { listen.port() };
    let mut settings = settings.clone();
    settings.listen = SocketAddr::new(listen.ip(), port);
    let path = settings.folder.join(LAST_START);
    let start = LastStart { listen: settings.listen, copies: settings.replication_factor, quota: settings.quota };
    let node = Node::start(settings).await?;
    if let Err(error) = rumormill_fs::replace(&path, serde_json::to_vec(&start).unwrap_or_default()) {
        tracing::warn!("{}: {error}; pass the address with --listen at the next start", path.display());
    }
    let api = Api::open(node.clone(), listener).map_err(taken(local))?;
    Ok((node, api))
}

/// Reads a file's lines, without blank lines and comments.
pub(super) fn lines(path: &Path) -> Result<Vec<String>, Failure> {
    let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()));
    let text = text.map_err(Failure::Input)?;
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    Ok(lines.map(String::from).collect())
}

/// Derives the admission policy from the arguments.
fn access(args: &NodeArgs, targets: &[JoinTarget]) -> Result<Access, Failure> {
    let invitation = targets.iter().find_map(|join_target| match join_target {
        JoinTarget::Invited(invitation) => Some(invitation.clone()),
        _ => None,
    });
    match (invitation, &args.allow) {
        (Some(_), Some(_)) => {
            Err(Failure::Input(anyhow!("a ring admits nodes either by invitation or by --allow, not both")))
        }
        (Some(_), None) if args.open.open => Err(Failure::Input(anyhow!(
            "an invitation is to a closed ring, which admits nobody else; leave out --open"
        ))),
        (Some(invitation), None) => Ok(Access::Invited(invitation)),
        (None, Some(path)) => {
            let read = |line: String| line.parse().with_context(|| format!("{}: \"{line}\"", path.display()));
            Ok(Access::Listed(lines(path)?.into_iter().map(read).collect::<Result<_, _>>().map_err(Failure::Input)?))
        }
        (None, None) if args.closed => Ok(Access::Closed),
        (None, None) if args.open.open => Ok(Access::Open),
        (None, None) => Ok(Access::Automatic),
    }
}

fn print_ready(args: &NodeArgs, node: &Node, api: &Api) {
    let (contact, http) = (node.contact(), format!("http://{}", api.address()));
    if args.json.json {
        if node.is_closed() && token::is_exposed(contact.address) {
            output::note("the ring is closed; `rumormill ring invite` admits another node");
        }
        output::json_line(&Ready { wire: "native", pid: std::process::id(), contact, http });
        return;
    }
    output::line(&format!("node {} is up; clients reach it at {}", output::strong(&contact.address.to_string()), http));
    if node.is_closed() {
        let invite = output::strong("rumormill ring invite");
        output::line(&format!("its ring is closed: its founder and nodes invited as admin admit others with {invite}"));
    } else if !token::is_exposed(api.address()) {
        let join = format!("rumormill ring node --join {}", api.address());
        output::line(&format!("to join from this machine: {}", output::strong(&join)));
    }
    if token::is_exposed(contact.address) && !node.is_closed() {
        let access = if args.open.open { "--open" } else { "--allow FILE" };
        output::line(&format!(
            "to join from elsewhere: rumormill ring node --listen ADDRESS {access} --join {contact}"
        ));
    }
    output::line(&output::quiet(match args.dir {
        Some(_) => "Ctrl-C stops it and keeps its data; `rumormill ring leave` removes it from the ring permanently",
        None => "Ctrl-C leaves the ring and deletes this node's data; use --dir to keep it",
    }));
}
