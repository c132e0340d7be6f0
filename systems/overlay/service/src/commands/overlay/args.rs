//! The arguments of `rumormill overlay`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use rumormill_cli::JsonArgs;

/// `rumormill overlay ...`.
#[derive(Debug, Subcommand)]
pub(crate) enum OverlayCommand {
    /// Be one node of an overlay
    #[command(after_help = "\
It has links to a few others, and chooses those that bring it everywhere soonest. Others' programs
can connect to the ports that it exposes, and to nothing else of this machine. Whoever reaches a
node can join. It listens on this machine alone, unless you say otherwise.

Examples:
  rumormill overlay node --expose 8000
  rumormill overlay node --join 127.0.0.1:7400
  rumormill overlay node --listen 192.168.1.7:7400 --tracker 192.168.1.2:61223")]
    Node(NodeArgs),
    /// The nodes of the overlay, how far each is, and its links
    #[command(after_help = "\
Examples:
  rumormill overlay nodes
  rumormill overlay nodes --server 127.0.0.1:7402 --json")]
    Nodes(AskArgs),
    /// Why a node has the links that it has: what each costs, and what it saves
    #[command(after_help = "\
Without a name, the node that is asked speaks of itself.

Examples:
  rumormill overlay explain
  rumormill overlay explain 3fa1 --json")]
    Explain(ExplainArgs),
    /// Have a port of this machine lead to one that another node exposes
    #[command(after_help = "\
Connections go over the overlay, by whatever path is best, and survive nodes that fail on it.
The port stays open until `rumormill overlay unforward`, or until the node stops.

Examples:
  rumormill overlay forward 8080 to 3fa1:8000      and then: curl http://127.0.0.1:8080
  rumormill overlay forward 0 to 127.0.0.1:7400:8000 --json")]
    Forward(ForwardArgs),
    /// The ports that lead to other nodes
    #[command(after_help = "\
Examples:
  rumormill overlay forwards")]
    Forwards(AskArgs),
    /// Close a port that leads to another node, and the connections that came by it
    #[command(after_help = "\
Examples:
  rumormill overlay unforward 8080")]
    Unforward(UnforwardArgs),
}

/// `rumormill overlay node`.
#[derive(Args, Clone, Debug)]
pub(crate) struct NodeArgs {
    /// Where other nodes reach it [default: the first free port of this machine from 7400 on]
    #[arg(long, value_name = "ADDRESS")]
    pub(super) listen: Option<SocketAddr>,
    /// Where others are told to reach it, when that is not where it listens
    #[arg(long, value_name = "ADDRESS")]
    pub(super) advertise: Option<SocketAddr>,
    /// A node to join by: the KEY@HOST:PORT that it says when it is up, or the address of one on this machine
    #[arg(long, value_name = "NODE")]
    pub(super) join: Vec<String>,
    /// Find others by a tracker; see `rumormill tracker`
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) tracker: Option<String>,
    /// A port that programs at other nodes can connect to
    #[arg(long, value_name = "PORT", value_parser = place)]
    pub(super) expose: Vec<SocketAddr>,
    /// Its key, and whom it knew: it is the same node again with the same folder
    #[arg(long, value_name = "DIR")]
    pub(super) dir: Option<PathBuf>,
    /// So many links it has [default: 4]
    #[arg(long, value_name = "N")]
    pub(super) degree: Option<usize>,
    /// How often it chooses them anew [default: 15s]
    #[arg(long, value_name = "SPAN", value_parser = humantime::parse_duration)]
    pub(super) epoch: Option<Duration>,
    /// Ends when the process with this number does
    #[arg(long, value_name = "PID", hide = true)]
    pub(super) parent: Option<u32>,
    #[command(flatten)]
    pub(super) json: JsonArgs,
}

/// Which node is asked.
#[derive(Args, Clone, Debug)]
pub(crate) struct AskArgs {
    /// The node to ask [default: the first one on this machine]
    #[arg(long, value_name = "URL")]
    pub(super) server: Option<String>,
    #[command(flatten)]
    pub(super) json: JsonArgs,
}

/// `rumormill overlay explain`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ExplainArgs {
    /// Whose links: the beginning of its name, or its address
    #[arg(value_name = "NODE")]
    pub(super) node: Option<String>,
    #[command(flatten)]
    pub(super) ask: AskArgs,
}

/// `rumormill overlay forward`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ForwardArgs {
    /// The port of this machine that programs connect to; 0 for any
    #[arg(value_name = "PORT", value_parser = place)]
    pub(super) listen: SocketAddr,
    /// The word "to"
    #[arg(value_name = "to", value_parser = ["to"], hide_possible_values = true)]
    pub(super) to: String,
    /// The other node, by the beginning of its name or by its address, and a port that it exposes
    #[arg(value_name = "NODE:PORT", value_parser = target)]
    pub(super) target: (String, u16),
    #[command(flatten)]
    pub(super) ask: AskArgs,
}

/// `rumormill overlay unforward`.
#[derive(Args, Clone, Debug)]
pub(crate) struct UnforwardArgs {
    /// The port of this machine
    #[arg(value_name = "PORT", value_parser = place)]
    pub(super) listen: SocketAddr,
    #[command(flatten)]
    pub(super) ask: AskArgs,
}

/// A port of this machine, or of another address.
fn place(text: &str) -> Result<SocketAddr, String> {
    let port = text.parse().map(|port| SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port));
    port.or_else(|_| text.parse()).map_err(|_| "write a port such as 8080, or an address with one".into())
}

/// A node, and a port of it.
fn target(text: &str) -> Result<(String, u16), String> {
    let (node, port) = text.rsplit_once(':').filter(|(node, _)| !node.is_empty()).ok_or("write NODE:PORT")?;
    let port = port.parse().map_err(|_| format!("\"{port}\" is no port: write NODE:PORT"))?;
    Ok((node.into(), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_and_nodes_are_understood() {
        assert_eq!(place("80"), Ok("127.0.0.1:80".parse().unwrap()));
        assert_eq!(place("[::1]:80"), Ok("[::1]:80".parse().unwrap()));
        assert!(place("http").is_err() && place("70000").is_err());
        assert_eq!(target("3fa1:80"), Ok(("3fa1".into(), 80)));
        assert_eq!(target("127.0.0.1:7400:80"), Ok(("127.0.0.1:7400".into(), 80)));
        assert!(target("3fa1").is_err() && target(":80").is_err() && target("3fa1:http").is_err());
    }
}
