//! `rumormill tracker`: runs the rendezvous server of an overlay's nodes.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::tracker::journal::{Entry, JOURNAL_FILE, What, replay};
use crate::tracker::{Server, Settings};
use clap::Args;
use rumormill_core::Instant;
use rumormill_lab_server::server::{RunningService, ServiceAddress, ServiceKind};
use rumormill_overlay_protocol::tracker::{Config, PORT};
use serde::Serialize;

use rumormill_cli::JsonArgs;
use rumormill_cli::announce::{Announcement, announce};
use rumormill_cli::node::{runtime, shutdown_signal};
use rumormill_cli::token::OpenArgs;
use rumormill_cli::{CommandResult, Exit, Failure, output, token};
use rumormill_service::auth::AccessToken;

/// `rumormill tracker`.
#[derive(Args, Clone, Debug)]
pub(crate) struct TrackerArgs {
    /// The address for nodes
    #[arg(long, value_name = "ADDRESS", default_value_t = SocketAddr::from(([127, 0, 0, 1], PORT)))]
    listen: SocketAddr,
    /// The address of the status page, the JSON API and the Prometheus metrics (/metrics)
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:0")]
    http: SocketAddr,
    #[command(flatten)]
    open: OpenArgs,
    /// Keep a journal in this folder, and recover from it at startup
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Interval between a node's announcements; a node that is silent for three intervals is suspected
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = span)]
    epoch: Duration,
    /// The maximum number of nodes
    #[arg(long, value_name = "N", default_value_t = Config::default().nodes_max)]
    nodes: usize,
    /// The maximum number of nodes in the reply to a new node [default: all]
    #[arg(long = "reply-nodes", value_name = "N")]
    told: Option<usize>,
    /// Print the journal of the tracker with this --dir, and the resulting state
    #[arg(long, value_name = "DIR", conflicts_with_all = ["dir", "http", "listen", "open", "told", "nodes"])]
    replay: Option<PathBuf>,
    #[command(flatten)]
    json: JsonArgs,
}

/// The line that `--json` prints once the tracker is up.
#[derive(Serialize)]
struct Ready {
    pid: u32,
    address: SocketAddr,
    http: String,
}

/// A journal entry, and the node count after applying it.
#[derive(Serialize)]
struct ReplayedEntry<'a> {
    #[serde(flatten)]
    entry: &'a Entry,
    nodes: usize,
}

/// Runs a tracker until it is interrupted, or replays a journal.
pub(super) fn tracker(args: &TrackerArgs) -> CommandResult {
    let config = config(args);
    if let Some(folder) = &args.replay {
        return show(args, folder, config);
    }
    let folder = args.dir.clone();
    token::protect_listeners(folder.as_deref(), &[args.listen, args.http], args.open.open)?;
    let settings = Settings { listen: args.listen, http: args.http, folder, config };
    runtime()?.block_on(run(args, settings))
}

/// Returns the tracker's configuration, with the default durations scaled in proportion to `--epoch`.
fn config(args: &TrackerArgs) -> Config {
    let defaults = Config::default();
    let scaled = |span: Duration| span.mul_f64(args.epoch.as_secs_f64() / defaults.epoch.as_secs_f64());
    Config {
        epoch: args.epoch,
        sweep_every: scaled(defaults.sweep_every),
        probe_timeout: scaled(defaults.probe_timeout),
        remember: scaled(defaults.remember),
        nodes_max: args.nodes,
        told_max: args.told,
        ..defaults
    }
}

async fn run(args: &TrackerArgs, settings: Settings) -> CommandResult {
    let shutdown = shutdown_signal();
    let server =
        Server::start_with_token(settings, token::current().map(AccessToken::new)).await.map_err(Failure::input)?;
    let http = format!("http://{}", server.http());
    let announcement = announced(args, &server);
    if args.json.json {
        let ready = Ready { pid: std::process::id(), address: server.address(), http };
        output::json_line(&ready);
    } else {
        output::line(&format!("nodes register at {}", output::strong(&server.address().to_string())));
        let lab =
            if announcement.is_some() { format!(" or {}", output::strong("rumormill lab")) } else { String::new() };
        output::line(&format!("watch it: {}{lab}", output::strong(&http)));
        let kept = args.dir.as_ref().map(|dir| format!("data in {}; ", dir.display())).unwrap_or_default();
        output::line(&output::quiet(&format!("{kept}Ctrl-C stops it")));
    }
    shutdown.notified().await;
    Ok(Exit::Interrupted)
}

/// Makes the tracker discoverable by this user's `rumormill lab` servers until the returned guard is dropped.
fn announced(args: &TrackerArgs, server: &Server) -> Option<Announcement> {
    announce(&RunningService {
        kind: ServiceKind::Tracker,
        pid: std::process::id(),
        folder: args.dir.as_ref().map(|dir| std::path::absolute(dir).unwrap_or_else(|_| dir.clone())),
        about: format!("nodes register at {}", server.address()),
        addresses: ServiceAddress::of_listener(server.http()).into_iter().collect(),
    })
}

/// Prints each entry of a journal, and the resulting state.
fn show(args: &TrackerArgs, folder: &Path, config: Config) -> CommandResult {
    let mut first = None;
    let known = replay(&folder.join(JOURNAL_FILE), config, |entry, tracker| {
        let nodes = tracker.members().len();
        if args.json.json {
            output::json_line(&ReplayedEntry { entry, nodes });
            return;
        }
        let since = entry.at.since(*first.get_or_insert(entry.at)).as_secs_f64();
        output::line(&format!("{since:>10.3} s  {nodes:>5} nodes  {}", describe(&entry.what)));
    });
    let known = known.map_err(Failure::input)?;
    if !args.json.json {
        let last = known.members().values().map(|member| member.last_alive).max().unwrap_or(Instant::ZERO);
        output::line(&format!("{} at the end:", output::plural(known.members().len() as u64, "node")));
        for (node, member) in known.members() {
            let silent = last.since(member.last_alive).as_secs_f64();
            let links = output::plural(member.about.links.len() as u64, "link");
            output::line(&format!(
                "  {node}  {links}, last seen {} before the most recent node",
                output::seconds(silent)
            ));
        }
    }
    Ok(Exit::Success)
}

fn describe(what: &What) -> String {
    match what {
        What::Line { from, line } => format!("{from} sent {line}"),
        What::Sweep => "checked for failed nodes".into(),
        What::Probed { node, answered: true } => format!("{node} answered a probe"),
        What::Probed { node, answered: false } => format!("{node} did not answer a probe"),
    }
}

fn span(text: &str) -> Result<Duration, String> {
    let span = humantime::parse_duration(text).map_err(|error| format!("{error}; write for example 60s"))?;
    if span < Duration::from_millis(100) { Err("at least 100ms".into()) } else { Ok(span) }
}
