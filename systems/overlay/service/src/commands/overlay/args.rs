//! The arguments of `rumormill overlay`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use rumormill_cli::JsonArgs;
use rumormill_cli::token::OpenArgs;

/// `rumormill overlay ...`.
#[derive(Debug, Subcommand)]
pub(crate) enum OverlayCommand {
    /// Run one node of an overlay
    #[command(after_help = "\
The node chooses the few links that minimize its delay to all other nodes. Programs on other nodes
can connect only to the ports that it exposes. Any peer that reaches a node can join, so an address
beyond loopback needs --open.

Examples:
  rumormill overlay node --expose 8000
  rumormill overlay node --join 127.0.0.1:7400
  rumormill overlay node --listen 192.168.1.7:7400 --open --tracker 192.168.1.2:61223")]
    Node(NodeArgs),
    /// List the overlay's nodes, with their delays and links
    #[command(after_help = "\
Examples:
  rumormill overlay nodes
  rumormill overlay nodes --server 127.0.0.1:7402 --json")]
    Nodes(AskArgs),
    /// Explain a node's links: the cost and utility of each
    #[command(after_help = "\
Without a name, the node at --server explains its own links.

Examples:
  rumormill overlay explain
  rumormill overlay explain 3fa1 --json")]
    Explain(ExplainArgs),
    /// Forward a local port to one that another node exposes
    #[command(after_help = "\
Connections take the best path through the overlay, and survive the failure of nodes on it.
The port stays open until `rumormill overlay unforward`, or until the node stops.

Examples:
  rumormill overlay forward 8080 to 3fa1:8000      and then: curl http://127.0.0.1:8080
  rumormill overlay forward 0 to 127.0.0.1:7400:8000 --json")]
    Forward(ForwardArgs),
    /// List the forwarded ports
    #[command(after_help = "\
Examples:
  rumormill overlay forwards")]
    Forwards(AskArgs),
    /// Close a forwarded port and its connections
    #[command(after_help = "\
Examples:
  rumormill overlay unforward 8080")]
    Unforward(UnforwardArgs),
}

/// `rumormill overlay node`.
#[derive(Args, Clone, Debug)]
pub(crate) struct NodeArgs {
    /// The address for other nodes [default: the first free loopback port from 7400]
    #[arg(long, value_name = "ADDRESS")]
    pub(super) listen: Option<SocketAddr>,
    #[command(flatten)]
    pub(super) open: OpenArgs,
    /// The address to advertise to other nodes, if it differs from the listen address
    #[arg(long, value_name = "ADDRESS")]
    pub(super) advertise: Option<SocketAddr>,
    /// Join through this node: the KEY@HOST:PORT that it prints at startup, or its address if it is on this machine
    #[arg(long, value_name = "NODE")]
    pub(super) join: Vec<String>,
    /// Discover nodes through this tracker; see `rumormill tracker`
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) tracker: Option<String>,
    /// A port that programs on other nodes can connect to
    #[arg(long, value_name = "PORT", value_parser = socket_address)]
    pub(super) expose: Vec<SocketAddr>,
    /// The folder for the node's key and known peers, which keeps its identity across restarts
    #[arg(long, value_name = "DIR")]
    pub(super) dir: Option<PathBuf>,
    /// Number of links [default: 4]
    #[arg(long, value_name = "N")]
    pub(super) degree: Option<usize>,
    /// Interval between rewirings [default: 15s]
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub(super) epoch: Option<Duration>,
    /// Exit when this process does
    #[arg(long, value_name = "PID", hide = true)]
    pub(super) parent: Option<u32>,
    #[command(flatten)]
    pub(super) json: JsonArgs,
}

/// Selects the node that receives the request.
#[derive(Args, Clone, Debug)]
pub(crate) struct AskArgs {
    /// The node's address [default: the first node on this machine]
    #[arg(long, value_name = "URL")]
    pub(super) server: Option<String>,
    #[command(flatten)]
    pub(super) json: JsonArgs,
}

/// `rumormill overlay explain`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ExplainArgs {
    /// The node: a prefix of its name, or its address
    #[arg(value_name = "NODE")]
    pub(super) node: Option<String>,
    #[command(flatten)]
    pub(super) ask: AskArgs,
}

/// `rumormill overlay forward`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ForwardArgs {
    /// The local port that programs connect to; 0 picks a free port
    #[arg(value_name = "PORT", value_parser = socket_address)]
    pub(super) listen: SocketAddr,
    /// The word "to"
    #[arg(value_name = "to", value_parser = ["to"], hide_possible_values = true)]
    pub(super) to: String,
    /// The other node, as a prefix of its name or its address, and a port that it exposes
    #[arg(value_name = "NODE:PORT", value_parser = target)]
    pub(super) target: (String, u16),
    #[command(flatten)]
    pub(super) open: OpenArgs,
    #[command(flatten)]
    pub(super) ask: AskArgs,
}

/// `rumormill overlay unforward`.
#[derive(Args, Clone, Debug)]
pub(crate) struct UnforwardArgs {
    /// The local port
    #[arg(value_name = "PORT", value_parser = socket_address)]
    pub(super) listen: SocketAddr,
    #[command(flatten)]
    pub(super) ask: AskArgs,
}

/// Parses a socket address. A bare port implies loopback.
fn socket_address(text: &str) -> Result<SocketAddr, String> {
    let port = text.parse().map(|port| SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port));
    port.or_else(|_| text.parse()).map_err(|_| "write a port such as 8080, or ADDRESS:PORT".into())
}

/// Parses `NODE:PORT`.
fn target(text: &str) -> Result<(String, u16), String> {
    let (node, port) = text.rsplit_once(':').filter(|(node, _)| !node.is_empty()).ok_or("write NODE:PORT")?;
    let port = port.parse().map_err(|_| format!("\"{port}\" is not a port: write NODE:PORT"))?;
    Ok((node.into(), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn socket_addresses_and_forwarding_targets_are_parsed() {
        assert_eq!(socket_address("80"), Ok("127.0.0.1:80".parse().unwrap()));
        assert_eq!(socket_address("[::1]:80"), Ok("[::1]:80".parse().unwrap()));
        assert!(socket_address("http").is_err() && socket_address("70000").is_err());
        assert_eq!(target("3fa1:80"), Ok(("3fa1".into(), 80)));
        assert_eq!(target("127.0.0.1:7400:80"), Ok(("127.0.0.1:7400".into(), 80)));
        assert!(target("3fa1").is_err() && target(":80").is_err() && target("3fa1:http").is_err());
    }
}
