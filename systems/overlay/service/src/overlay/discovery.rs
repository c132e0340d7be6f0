//! Peer discovery through a [tracker](crate::tracker). A node registers, fetches the key of each listed peer, and
//! periodically announces its links. The announcements also serve as heartbeats.
//!
//! The tracker stores addresses but no keys, so a node trusts the key served on a peer's echo port (`port + 1`). An
//! on-path attacker can therefore impersonate that peer. Contacts that include keys do not have this weakness.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use rumormill_net::PeerKey;
use rumormill_overlay_protocol::tracker::{Cost, LINE_BYTES, Link, Node as Name, Packet, Reason};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::node::{Node, WeakNode};
use super::{Contact, OverlayError, Settings};
use crate::tracker::{AUTH, UNAUTHORIZED};
use rumormill_service::connections::USUAL;
use rumormill_service::tcp;

/// Timeout of a request to the tracker or to another node.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Number of announcements after which a node registers again, to discover new nodes.
const REGISTER_EVERY: u32 = 8;

/// Maximum number of lines in a tracker's response.
const LINES_MAX: usize = 4_096;

/// Maximum number of nodes discovered through the tracker.
const DISCOVERED_MAX: usize = 1_024;

/// The line that requests a node's key. Any other line is echoed.
const KEY_REQUEST: &str = "WHO";

pub(super) struct TrackerClient {
    address: String,
    token: Option<String>,
}

impl TrackerClient {
    /// Returns a client for the configured tracker, if any, using the token in the node's folder.
    pub(super) fn of(settings: &Settings) -> Option<Self> {
        let address = settings.tracker.clone()?;
        let token = rumormill_fs::token::load(&settings.folder).inspect_err(|error| tracing::warn!("{error}"));
        Some(Self { address, token: token.ok().flatten() })
    }
}

struct Discovery {
    tracker: TrackerClient,
    me: Name,
    /// The addresses of this node and of the nodes discovered so far.
    known: BTreeSet<Name>,
    /// The peer number to assign to the next discovered node.
    number: u32,
}

/// Discovers other nodes and announces this one, until the node is dropped.
pub(super) async fn run(weak: WeakNode, tracker: TrackerClient, number: u32, listener: Option<TcpListener>) {
    let Some(node) = weak.get() else { return };
    let (Contact { key, address }, epoch) = (node.contact(), node.settings().epoch);
    drop(node);
    // Dropping the `JoinSet` aborts the echo server.
    let mut echoing = JoinSet::new();
    echoing.spawn(async move {
        match listener {
            Some(listener) => echo(listener, key).await,
            None => echo(wait_for_echo_port(address, epoch).await, key).await,
        }
    });
    let Some(me) = Name::parse(&address.to_string()) else { return };
    let mut discovery = Discovery { tracker, known: BTreeSet::from([me.clone()]), me, number };
    let (mut turn, mut was_unreachable) = (0, false);
    while let Some(node) = weak.get() {
        let done = discovery.turn(&node, turn % REGISTER_EVERY == 0).await;
        if let Err(error) = &done
            && !was_unreachable
        {
            let tracker = &discovery.tracker.address;
            tracing::warn!(%error, tracker, "cannot register at the tracker; retrying");
        }
        was_unreachable = done.is_err();
        // Register again if the request failed or the tracker does not know this node.
        turn = if matches!(done, Ok(true)) { turn + 1 } else { 0 };
        drop(node);
        sleep(epoch).await;
    }
}

impl Discovery {
    /// Registers if `asks` is set, then announces this node's links. Returns `false` if the node must register again.
    async fn turn(&mut self, node: &Node, asks: bool) -> io::Result<bool> {
        if asks {
            for other in register(&self.tracker, &self.me).await? {
                self.discovery(node, other).await;
            }
        }
        announce(&self.tracker, &self.me, node).await
    }

    async fn discovery(&mut self, node: &Node, other: Name) {
        if self.known.len() < DISCOVERED_MAX
            && !self.known.contains(&other)
            && let Some(contact) = request_key(&other).await
            && node.net().admit(rumormill_service::node::member(self.number, contact)).await.is_ok()
        {
            self.number += 1;
            self.known.insert(other);
        }
    }
}

/// Deregisters this node, so that the tracker need not detect its departure.
pub(super) async fn leave(tracker: &TrackerClient, me: SocketAddr) {
    if let Some(node) = Name::parse(&me.to_string()) {
        // If this fails, the tracker's failure detection removes the node.
        let _ = ask(tracker, &Packet::Remove { node: node.clone(), by: Some(node) }).await;
    }
}

/// Registers this node, and returns the nodes that the tracker lists.
async fn register(tracker: &TrackerClient, me: &Name) -> io::Result<Vec<Name>> {
    let mut found = Vec::new();
    for packet in ask(tracker, &Packet::Register(me.clone())).await? {
        match packet {
            Packet::Overlay { nodes, .. } | Packet::Nodes { nodes, .. } => found.extend(nodes),
            Packet::Refused(reason) => {
                return Err(io::Error::other(format!("the tracker rejected the request: {reason:?}")));
            }
            _ => {}
        }
    }
    Ok(found)
}

/// Announces this node's links. Returns false if the node must register again.
async fn announce(tracker: &TrackerClient, me: &Name, node: &Node) -> io::Result<bool> {
    let nodes = node.nodes().await.map_err(io::Error::other)?;
    let address = |peer| {
        let known = nodes.iter().find(|known| known.neighbor.node == peer)?;
        Name::parse(&known.contact?.address.to_string())
    };
    let own = nodes.iter().find(|known| known.neighbor.node == node.me());
    let links: Vec<Link> = own
        .into_iter()
        .flat_map(|own| &own.neighbor.links)
        .filter_map(|&(to, micros)| {
            let cost = Cost(u64::from(micros) * 1_000);
            Some(Link { source: me.clone(), target: address(to)?, cost })
        })
        .collect();
    if links.is_empty() {
        // With no links to announce, register again so that the tracker still gets a heartbeat.
        return Ok(false);
    }
    let answer = ask(tracker, &Packet::Update { source: me.clone(), links, stamp: None }).await?;
    Ok(!answer.contains(&Packet::Refused(Reason::Unknown)))
}

/// Sends a packet to the tracker, and reads the complete response.
async fn ask(tracker: &TrackerClient, packet: &Packet) -> io::Result<Vec<Packet>> {
    let exchange = async {
        let mut stream = BufReader::new(TcpStream::connect(&tracker.address).await?);
        let auth = tracker.token.as_ref().map(|token| format!("{AUTH}{token}\r\n")).unwrap_or_default();
        stream.write_all(format!("{auth}{packet}\r\n").as_bytes()).await?;
        let mut answer = Vec::new();
        while answer.len() < LINES_MAX
            && let Some(line) = line(&mut stream, LINE_BYTES).await?
        {
            if line == UNAUTHORIZED {
                return Err(io::Error::other("the tracker requires its token; pass it with --token-file"));
            }
            let packet = Packet::parse(&line).ok_or_else(|| io::Error::other("unexpected response"))?;
            let is_last = match &packet {
                Packet::Nodes { .. } => false,
                Packet::Links { more, .. } => !more,
                _ => true,
            };
            answer.push(packet);
            if is_last {
                break;
            }
        }
        Ok(answer)
    };
    timeout(RESPONSE_TIMEOUT, exchange).await?
}

/// Reads a line without its terminator, or returns `None` at the end of the stream.
async fn line(stream: &mut BufReader<TcpStream>, longest: usize) -> io::Result<Option<String>> {
    let mut line = Vec::new();
    stream.take(longest as u64 + 2).read_until(b'\n', &mut line).await?;
    if line.is_empty() {
        return Ok(None);
    }
    let text = line.strip_suffix(b"\n").ok_or_else(|| io::Error::other("a line is too long or truncated"))?;
    let text = text.strip_suffix(b"\r").unwrap_or(text);
    String::from_utf8(text.to_vec()).map(Some).map_err(io::Error::other)
}

/// Requests a node's key from its echo port.
async fn request_key(node: &Name) -> Option<Contact> {
    let (host, port) = node.echo()?;
    let asked = async {
        let mut stream = BufReader::new(TcpStream::connect((host, port)).await.ok()?);
        let address = SocketAddr::new(stream.get_ref().peer_addr().ok()?.ip(), port - 1);
        stream.write_all(format!("{KEY_REQUEST}\r\n").as_bytes()).await.ok()?;
        let answer = line(&mut stream, 128).await.ok()??;
        let key: PeerKey = answer.strip_prefix(KEY_REQUEST)?.strip_prefix('@')?.parse().ok()?;
        Some(Contact { key, address })
    };
    timeout(RESPONSE_TIMEOUT, asked).await.ok()?
}

/// Binds the echo port of the node at this address.
pub(crate) async fn bind_echo_port(node: SocketAddr) -> Result<TcpListener, OverlayError> {
    let address = SocketAddr::new(node.ip(), node.port().saturating_add(1));
    TcpListener::bind(address).await.map_err(|source| OverlayError::Listen { address, source })
}

/// Any program's outgoing connection may hold the port for a while.
async fn wait_for_echo_port(node: SocketAddr, interval: Duration) -> TcpListener {
    let mut has_warned = false;
    loop {
        match bind_echo_port(node).await {
            Ok(listener) => return listener,
            Err(_) if has_warned => {}
            Err(error) => {
                tracing::warn!(%error, "nodes that know only this node's address cannot request its key; retrying");
            }
        }
        has_warned = true;
        sleep(interval).await;
    }
}

/// Runs the echo server, which responds to the tracker's probes and to key requests.
async fn echo(listener: TcpListener, key: PeerKey) {
    let permits = std::sync::Arc::new(tokio::sync::Semaphore::new(USUAL.connections));
    while let Ok(permit) = std::sync::Arc::clone(&permits).acquire_owned().await {
        let mut stream = BufReader::new(tcp::accept(&listener).await);
        tokio::spawn(async move {
            while let Ok(Ok(Some(request))) = timeout(USUAL.head_within, line(&mut stream, LINE_BYTES)).await {
                let answer =
                    if request == KEY_REQUEST { format!("{KEY_REQUEST}@{key}\r\n") } else { format!("{request}\r\n") };
                if stream.write_all(answer.as_bytes()).await.is_err() {
                    break;
                }
            }
            drop(permit);
        });
    }
}
