//! `rumormill overlay node`: runs one overlay node and its HTTP API.

use std::net::SocketAddr;

use crate::overlay::discovery::bind_echo_port;
use crate::overlay::{Api, Contact, Node, OverlayError, Settings};
use anyhow::anyhow;
use rumormill_net::NodeError;
use serde::Serialize;
use tokio::net::TcpListener;

use super::args::NodeArgs;
use super::client::{Client, PORTS};
use rumormill_cli::node::{listen_addresses, loopback, prepare, runtime, shutdown_signal};
use rumormill_cli::{CommandResult, Exit, Failure, output, token};

/// The line that `--json` prints once the node is up.
#[derive(Serialize)]
struct Ready {
    pid: u32,
    name: String,
    contact: Contact,
    http: String,
}

/// Runs a node until it is interrupted.
pub(super) fn node(args: &NodeArgs) -> CommandResult {
    if let Some(listen) = args.listen
        && token::is_exposed(listen)
        && !args.open.open
    {
        return Err(Failure::Input(anyhow!(
            "anyone who reaches {listen} could join the overlay and connect to its exposed ports, and a token does not \
             prevent that; add --open to allow it, or listen on loopback"
        )));
    }
    let folder = prepare(args.parent, args.dir.as_deref(), "overlay")?;
    token::protect(folder.path())?;
    let mut settings = Settings::new(folder.path(), loopback(PORTS.start));
    settings.join = args.join.iter().map(|text| contact(text)).collect::<Result<_, _>>()?;
    settings.advertise = args.advertise;
    settings.tracker.clone_from(&args.tracker);
    settings.expose.clone_from(&args.expose);
    settings.degree = args.degree.unwrap_or(settings.degree);
    settings.epoch = args.epoch.unwrap_or(settings.epoch);
    runtime()?.block_on(run(args, settings))
}

/// Parses a `--join` value: a contact, or the address of a local node, which is then asked for its contact.
fn contact(text: &str) -> Result<Contact, Failure> {
    match text.parse() {
        Ok(contact) => Ok(contact),
        Err(error) if text.contains('@') => Err(Failure::Input(anyhow!("--join {text}: {error}"))),
        Err(_) => Ok(Client::at(text)?.about()?.contact),
    }
}

async fn run(args: &NodeArgs, settings: Settings) -> CommandResult {
    let shutdown = shutdown_signal();
    let (node, api) = start(args, settings).await?;
    print_ready(args, &node, &api);
    tokio::select! {
        ended = node.ended() => return ended.map(|()| Exit::Success).map_err(Failure::run),
        () = shutdown.notified() => {}
    }
    drop(api);
    node.stop().await.map_err(Failure::run)?;
    Ok(Exit::Interrupted)
}

/// Starts the node on the given address or the first free default port. Other nodes reach that port by UDP, and local
/// programs reach the HTTP API on the same port number by TCP.
async fn start(args: &NodeArgs, mut settings: Settings) -> Result<(Node, Api), Failure> {
    let addresses = listen_addresses(args.listen, args.advertise, PORTS.step_by(2))?;
    // With a tracker the node also needs the port above its own. A port that the user has chosen is kept anyway.
    let chooses_echo_port = args.tracker.is_some() && args.advertise.is_none() && addresses.len() > 1;
    let mut last = None;
    for listen in addresses {
        let listener = match TcpListener::bind(loopback(listen.port())).await {
            Ok(listener) => listener,
            Err(error) => {
                last = Some(format!("port {}: {error}", listen.port()));
                continue;
            }
        };
        settings.listen = SocketAddr::new(listen.ip(), listener.local_addr().map_err(Failure::run)?.port());
        let echo = if chooses_echo_port { Some(bind_echo_port(settings.listen).await) } else { None };
        let started = async { Node::start_with(settings.clone(), echo.transpose()?).await };
        match started.await {
            Ok(node) => {
                let api = Api::open(node.clone(), listener).map_err(Failure::run)?;
                return Ok((node, api));
            }
            Err(OverlayError::Node(error @ (NodeError::Socket(_) | NodeError::Thread(_)))) => {
                last = Some(error.to_string());
            }
            Err(error @ OverlayError::Listen { .. }) => last = Some(error.to_string()),
            Err(error @ (OverlayError::Node(_) | OverlayError::Settings(_))) => return Err(Failure::input(error)),
            Err(error) => return Err(Failure::run(error)),
        }
    }
    Err(Failure::Input(anyhow!("cannot listen: {}", last.unwrap_or_else(|| "no port is free".into()))))
}

fn print_ready(args: &NodeArgs, node: &Node, api: &Api) {
    let (contact, http) = (node.contact(), format!("http://{}", api.address()));
    if args.json.json {
        return output::json_line(&Ready { pid: std::process::id(), name: node.me().to_string(), contact, http });
    }
    output::line(&format!("node {} is up at {}", output::strong(&node.me().to_string()), contact.address));
    let join = format!("rumormill overlay node --join {}", api.address());
    output::line(&format!("to join from this machine: {}", output::strong(&join)));
    if !contact.address.ip().is_loopback() {
        output::line(&format!(
            "to join from elsewhere: rumormill overlay node --listen IP:PORT --open --join {contact}"
        ));
    }
    for exposed in &args.expose {
        let forward = format!("rumormill overlay forward 8080 to {}:{}", node.me(), exposed.port());
        output::line(&format!("port {} is exposed to other nodes: {}", exposed.port(), output::strong(&forward)));
    }
    output::line(&output::quiet("Ctrl-C stops it"));
}
