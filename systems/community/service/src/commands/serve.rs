//! The commands that run a node, and its `community.json` membership file.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, ToSocketAddrs as _, UdpSocket};
use std::path::Path;
use std::{fs, io};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use rumormill_cli::node::{loopback, prepare, runtime, shutdown_signal};
use rumormill_cli::{CommandResult, Exit, Failure, output, token};
use rumormill_net::Identity;
use rumormill_net::node::datagram::peer_id;
use rumormill_service::auth::{self, AccessToken};
use rumormill_service::http::Server;
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;

use super::{NodeArgs, PORTS};
use crate::board::Board;
use crate::node::own_ip;
use crate::{Application as _, Config, Master, Node, api};

const FILE: &str = "community.json";

/// The contents of [`FILE`]. The format version is in the folder's `format` file.
#[derive(Serialize, Deserialize)]
struct Membership {
    community: String,
    peers: Vec<String>,
    listen: Option<SocketAddrV4>,
}

#[derive(Clone, Copy)]
pub(super) enum Role<'a> {
    Master,
    /// Joins a community as a member, through the given `COMMUNITY@HOST:PORT`.
    Member(&'a str),
    AsBefore,
}

fn master(community: &str) -> Result<Master> {
    community.parse().map(Master::Key).or_else(|_| community.parse().map(Master::None)).map_err(|_| {
        anyhow!("{community:?} names no community: expected a master's key of 64 hexadecimal digits, or an id of 40")
    })
}

fn resolve(peer: &str) -> Result<SocketAddrV4> {
    let mut all = peer.trim().to_socket_addrs().with_context(|| format!("cannot resolve {peer:?} as HOST:PORT"))?;
    all.find_map(|address| if let SocketAddr::V4(address) = address { Some(address) } else { None })
        .with_context(|| format!("{peer} has no IPv4 address, and IPv6 is not supported"))
}

fn membership(folder: &Path, role: Role<'_>, args: &NodeArgs) -> Result<Membership> {
    let path = folder.join(FILE);
    let saved: Option<Membership> = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        read => Some(
            read.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)).with_context(|| path.display().to_string())?,
        ),
    };
    ensure!(
        saved.is_some() || !folder.join("boot").exists(),
        "{} belongs to another kind of node; choose another --dir",
        folder.display()
    );
    let mut peers = args.peer.clone();
    let community = match (role, &saved) {
        (Role::Master, _) => Identity::load_or_create(folder)?.key().to_string(),
        (Role::Member(text), _) => {
            let (community, peer) =
                text.trim().split_once('@').context("expected COMMUNITY@HOST:PORT, as `create` prints it")?;
            master(community)?;
            peers.push(peer.into());
            community.to_ascii_lowercase()
        }
        (Role::AsBefore, Some(saved)) => saved.community.clone(),
        (Role::AsBefore, None) => {
            bail!("{} has no {FILE}; use `community create` or `community join`", folder.display())
        }
    };
    for peer in &peers {
        let is_remote = !resolve(peer)?.ip().is_loopback();
        let listen = args.listen.or(saved.as_ref().and_then(|saved| saved.listen));
        let is_local = listen.is_none_or(|listen| listen.ip().is_loopback());
        ensure!(
            !(is_remote && is_local),
            "{peer} cannot be reached from 127.0.0.1; add --listen 0.0.0.0:{} --open",
            PORTS.start
        );
    }
    let mut membership = saved.unwrap_or(Membership { community: community.clone(), peers: Vec::new(), listen: None });
    ensure!(
        membership.community == community,
        "{} is a member of the community {}; run it with `community node`, or choose another --dir",
        folder.display(),
        membership.community
    );
    membership.peers.extend(peers);
    membership.peers.sort();
    membership.peers.dedup();
    membership.listen = args.listen.or(membership.listen);
    if let Some(listen) = membership.listen
        && token::is_exposed(listen.into())
        && !args.open.open
    {
        bail!(
            "anyone who reaches {listen} could read this community and publish its public message types, and a token \
             does not prevent that; add --open to allow it, or use --listen 127.0.0.1:{}",
            listen.port()
        );
    }
    Ok(membership)
}

/// Finds a port that is free for both TCP and UDP.
async fn bind(listen: Option<SocketAddrV4>) -> Result<(TcpListener, SocketAddrV4)> {
    let ip = listen.map_or(Ipv4Addr::LOCALHOST, |listen| *listen.ip());
    let ports: Vec<u16> = match listen.map(|listen| listen.port()) {
        None => PORTS.collect(),
        Some(0) => vec![0; 32],
        Some(port) => vec![port],
    };
    let mut result = Err(anyhow!("no port is free"));
    for port in ports {
        let both = TcpListener::bind(loopback(port)).await.and_then(|listener| {
            let address = SocketAddrV4::new(ip, listener.local_addr()?.port());
            UdpSocket::bind(address).map(|_| (listener, address))
        });
        result = both.map_err(|error| anyhow!("cannot listen on {ip}:{port}: {error}; choose another --listen"));
        if result.is_ok() {
            break;
        }
    }
    result
}

pub(super) fn serve(args: &NodeArgs, role: Role<'_>) -> CommandResult {
    let folder = prepare(args.parent, args.dir.as_deref(), "community")?;
    let membership = membership(folder.path(), role, args).map_err(Failure::Input)?;
    runtime()?.block_on(run(args, folder.path(), membership))
}

async fn run(args: &NodeArgs, folder: &Path, mut membership: Membership) -> CommandResult {
    let shutdown = shutdown_signal();
    let mut config =
        Config::new(Board::TYPES, master(&membership.community).map_err(Failure::Input)?).map_err(Failure::run)?;
    let resolved =
        membership.peers.iter().map(|peer| resolve(peer).inspect_err(|why| output::warning(&format!("{why:#}"))));
    (config.bootstrap, config.step) = (resolved.flatten().map(peer_id).collect(), args.step);
    let (listener, listen) = bind(membership.listen).await.map_err(Failure::Input)?;
    let (node, events) = Node::start(Board, config, folder, listen).await.map_err(Failure::input)?;
    membership.listen = Some(listen);
    let text = serde_json::to_string_pretty(&membership).map_err(Failure::run)?;
    rumormill_fs::replace(&folder.join(FILE), text).map_err(Failure::run)?;
    token::protect(folder)?;
    let router = auth::require(api::router(node.clone(), events), AccessToken::load(folder).map_err(Failure::input)?);
    let server = Server::spawn(listener, |_| router).map_err(Failure::run)?;

    let address = SocketAddrV4::new(own_ip(listen), listen.port());
    let (member, join) = (node.key().to_string(), format!("{}@{address}", membership.community));
    if args.json.json {
        let http = format!("http://{}", server.address());
        let (pid, community) = (std::process::id(), &membership.community);
        output::json_line(
            &serde_json::json!({ "pid": pid, "community": community, "member": member, "address": address, "join": join, "http": http }),
        );
    } else {
        output::line(&format!("member {} is up at {address}", output::strong(&member)));
        let options = if address.ip().is_loopback() { "" } else { " --listen 0.0.0.0:0 --open" };
        output::line(&format!("to join: {}", output::strong(&format!("rumormill community join {join}{options}"))));
        output::line(&format!("to use this node: rumormill community status --server {}", server.address()));
        let end =
            if args.dir.is_some() { "Ctrl-C stops it" } else { "Ctrl-C stops it and deletes its key; --dir keeps it" };
        output::line(&output::quiet(end));
    }
    tokio::select! {
        ended = node.ended() => ended.map(|()| Exit::Success).map_err(Failure::run),
        () = shutdown.notified() => node.stop().await.map(|()| Exit::Interrupted).map_err(Failure::run),
    }
}
