//! `rumormill ring node --wire bitdrizzle`: runs a node that speaks BitDrizzle's wire protocol.

use std::net::SocketAddr;

use crate::drizzle::{DrizzleError, Node, Settings};
use anyhow::anyhow;
use serde::Serialize;
use tokio::task::LocalSet;

use super::args::{JoinTarget, NodeArgs};
use rumormill_cli::node::{runtime, shutdown_signal};
use rumormill_cli::{CommandResult, Exit, Failure, output, token};

/// The default ports. BitDrizzle's defaults are in the ephemeral range, where outgoing connections may occupy them.
const PORTS: std::ops::Range<u16> = 20_000..20_024;

/// The line that `--json` prints when the node is ready.
#[derive(Serialize)]
struct Ready {
    wire: &'static str,
    pid: u32,
    address: SocketAddr,
    id: String,
    local: SocketAddr,
    nodes: usize,
}

/// Runs a node until it is interrupted.
pub(super) fn node(args: &NodeArgs) -> CommandResult {
    LocalSet::new().block_on(&runtime()?, run(args))
}

async fn run(args: &NodeArgs) -> CommandResult {
    if args.closed || args.mdns || args.allow.is_some() || args.seeds.is_some() || args.advertise.is_some() {
        let why = "--wire bitdrizzle does not support --closed, --allow, --mdns, --seeds or --advertise: any \
                   peer that reaches a node can join";
        return Err(Failure::Input(anyhow!(why)));
    }
    if token::current().is_some() {
        let why = "--wire bitdrizzle has no authentication, so it cannot require a token; unset the token";
        return Err(Failure::Input(anyhow!(why)));
    }
    let exposed = [args.listen, args.local].into_iter().flatten().find(|&address| token::is_exposed(address));
    if let Some(address) = exposed
        && !args.open.open
    {
        return Err(Failure::Input(anyhow!(
            "--wire bitdrizzle has no authentication: anyone who reaches {address} could read and write everything, \
             and break the ring; add --open to allow that, or listen on loopback"
        )));
    }
    if args.allow_jobs {
        return Err(Failure::Input(anyhow!("--wire bitdrizzle does not support --allow-jobs")));
    }
    if args.quota.is_some() {
        return Err(Failure::Input(anyhow!(
            "--wire bitdrizzle does not support --quota: a node keeps up to 256 MiB in memory"
        )));
    }
    let join = match &args.join[..] {
        [] => None,
        [JoinTarget::At { host, port }] => Some((host, *port)),
        _ => return Err(Failure::Input(anyhow!("with --wire bitdrizzle, --join takes one HOST:PORT"))),
    };
    let shutdown = shutdown_signal();
    let node = start(args).await.map_err(Failure::input)?;
    let ready = async {
        if let Some((host, port)) = join {
            node.join(host, port).await?;
        }
        node.size().await
    };
    let nodes = tokio::select! {
        nodes = ready => nodes.map_err(Failure::run)?,
        () = shutdown.notified() => return Ok(Exit::Interrupted),
    };
    print_ready(args, &node, nodes);
    shutdown.notified().await;
    if let Err(error) = node.leave().await {
        output::note(&error.to_string());
    }
    Ok(Exit::Interrupted)
}

/// Starts the node at `--listen`, or on the first free default port.
async fn start(args: &NodeArgs) -> Result<Node, DrizzleError> {
    let settings = |listen| {
        let default = Settings::new(listen);
        Settings { local: args.local.unwrap_or(default.local), ..default }
    };
    if let Some(listen) = args.listen {
        return Node::start(settings(listen)).await;
    }
    let mut ports = PORTS;
    loop {
        let port = ports.next().unwrap_or(PORTS.start);
        match Node::start(settings(([127, 0, 0, 1], port).into())).await {
            Err(DrizzleError::Listen { .. }) if !ports.is_empty() => {}
            started => return started,
        }
    }
}

fn print_ready(args: &NodeArgs, node: &Node, nodes: usize) {
    let (address, local, id) = (node.address(), node.local(), node.me().id.to_string());
    if args.json.json {
        let ready = Ready { wire: "bitdrizzle", pid: std::process::id(), address, id, local, nodes };
        output::json_line(&ready);
        return;
    }
    output::line(&format!("node {} is up, one of {}", output::strong(&address.to_string()), nodes));
    output::line(&format!("its identifier: {id}"));
    output::line(&format!("BitDrizzle's command line reaches it at {}", output::strong(&local.to_string())));
    if args.join.is_empty() {
        let listen = if token::is_exposed(address) { " --listen IP:PORT --open" } else { "" };
        let join = format!("rumormill ring node --wire bitdrizzle{listen} --join {address}");
        output::line(&format!("to join: {}", output::strong(&join)));
    }
    output::line(&output::quiet("Ctrl-C leaves the ring"));
}
