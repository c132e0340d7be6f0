//! Request handlers of a node's peer port and local port.

use std::fmt::Write as _;
use std::rc::Rc;

use tokio::time::timeout;

use super::command::Command;
use super::contact::Contact;
use super::error::DrizzleError;
use super::id::Key;
use super::message::{MESSAGE_BYTES_MAX, Message, UPDATED_PRED, UPDATED_SUCC, WRITTEN};
use super::peer::{OPERATION_TIMEOUT, Peer};
use super::ring::Phase;

/// The response to a write when storage is full. BitDrizzle treats anything but [`WRITTEN`] as a failure.
const FULL: &str = "FULL";

/// Handles a peer's message. A node that is not a ring member does not respond, so that discovery tries other nodes.
pub(super) async fn handle_message(peer: Rc<Peer>, message: Message) -> Option<String> {
    let tells =
        matches!(message, Message::UpdatePred(_) | Message::UpdateSucc(_) | Message::Write { only_keep: true, .. });
    let is_there = if tells { peer.ring().phase != Phase::Out } else { peer.is_in().await };
    if !is_there {
        return None;
    }
    Some(match message {
        Message::FindPeer => {
            let me = peer.me();
            format!("{}:{}", me.host, me.port)
        }
        Message::Lookup(key) => peer.ring().answer(&key).answer(),
        Message::Insert(new) => peer.insert(new).await?.answer(),
        Message::UpdatePred(node) | Message::UpdateSucc(node) if !peer.trusts(&node) => return None,
        Message::UpdatePred(node) => {
            peer.change(|ring| ring.set_pred(node));
            UPDATED_PRED.into()
        }
        Message::UpdateSucc(node) => {
            peer.change(|ring| ring.set_succ(node));
            UPDATED_SUCC.into()
        }
        Message::Write { key, value, only_keep } => {
            let kept =
                if only_keep { peer.with(|state| state.put(key, &value)) } else { peer.keep(&key, &value).await };
            if kept.is_ok() { WRITTEN.into() } else { FULL.into() }
        }
        Message::Read(key) => peer.serve_read(&key).await.answer(),
    })
}

/// Handles a local command. It always responds in bounded time, because BitDrizzle's command line has no timeout.
pub(super) async fn handle_command(peer: Rc<Peer>, command: Command) -> Option<String> {
    let done = timeout(OPERATION_TIMEOUT * 3 / 2, execute(&peer, command)).await;
    Some(match done {
        Ok(Ok(answer)) => answer,
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the network does not answer; try again in a moment".into(),
    })
}

async fn execute(peer: &Rc<Peer>, command: Command) -> Result<String, DrizzleError> {
    Ok(match command {
        Command::Ping => WRITTEN.into(),
        Command::Status { full } => status(peer, full),
        Command::FindPeer(host) => peer.find_entry(&host).await?.to_string(),
        Command::Lookup(key) => peer.owner(&key).await?.to_string(),
        Command::Size => format!("Total nodes in network: {}", peer.size().await?),
        Command::Join if !peer.ring().is_alone() => "Already a member of network".into(),
        Command::Join => {
            let known = peer.entry.borrow().clone();
            let entry = match known {
                Some(entry) => entry,
                None => peer.find_entry(&peer.me().host).await?,
            };
            format!("Joined at: {}", peer.join(entry).await?)
        }
        Command::Leave => peer.leave().await.map(|()| "Left network".into())?,
        Command::Write { key, value } => peer.write(&key, &value).await.map(|()| WRITTEN.into())?,
        Command::Read(key) => peer.read(&key).await?.answer(),
        Command::Delete(key) => {
            let owner = peer.delete(&key).await?;
            format!("Deleted: {key} from {owner}")
        }
        Command::Dump => dump(peer),
    })
}

/// Formats the node and its neighbors in one of BitDrizzle's two formats.
fn status(peer: &Peer, full: bool) -> String {
    let ring = peer.ring();
    let nodes = [&ring.me, ring.pred(), ring.succ()];
    if !full {
        let fields = nodes.map(|node| format!("{},{},{}", node.id, node.host, node.port));
        return format!("{},{}", ring.me.port, fields.join(","));
    }
    let mut text = format!("######### Node {} Routing Information########|\n", ring.me.port);
    for (name, Contact { id, host, port }) in ["SELF", "PRED", "SUCC"].iter().zip(nodes) {
        let _ = writeln!(text, "{name}:{id}|{host}|{port}|");
    }
    text
}

/// Lists the stored values, one per line, up to the size that BitDrizzle's command line reads.
fn dump(peer: &Peer) -> String {
    let line = |(key, value): (&Key, &str)| format!("{key},'{}'", value.escape_debug());
    peer.with(|state| {
        let mut text = String::new();
        for (nth, line) in state.values().map(line).enumerate() {
            let rest = format!("\n... and {} more", state.values().count() - nth);
            if text.len() + line.len() + rest.len() + 1 > MESSAGE_BYTES_MAX {
                text += &rest;
                break;
            }
            if nth > 0 {
                text.push('\n');
            }
            text += &line;
        }
        if text.is_empty() { "Data is empty".into() } else { text }
    })
}
