//! The seed nodes from `--join` and `--seeds`. They are re-resolved periodically, as one may be down or change address.

use std::net::ToSocketAddrs as _;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use futures_util::future::join_all;
use rumormill_cli::Failure;
use tokio::sync::oneshot;

use super::args::{JoinTarget, NodeArgs, join_target};
use super::client::Client;
use super::node::lines;
use crate::ring::{Contact, Node};

/// The interval at which a running node re-resolves the addresses of its seed nodes.
const REFRESH_EVERY: Duration = Duration::from_secs(10);

/// The seed nodes, excluding invitations.
pub(super) struct Seeds(Vec<Arc<JoinTarget>>);

/// The targets of `--join` and `--seeds`.
pub(super) fn targets(args: &NodeArgs) -> Result<Vec<JoinTarget>, Failure> {
    let mut targets = args.join.clone();
    if let Some(path) = &args.seeds {
        let listed = lines(path)?;
        if listed.is_empty() {
            return Err(Failure::Input(anyhow!("{} lists no node; write one per line", path.display())));
        }
        for line in listed {
            let wrong = |error| Failure::Input(anyhow!("{}: \"{line}\": {error}", path.display()));
            targets.push(join_target(&line).map_err(wrong)?);
        }
    }
    Ok(targets)
}

impl Seeds {
    pub(super) fn of(targets: Vec<JoinTarget>) -> Self {
        Self(targets.into_iter().filter(|target| !matches!(target, JoinTarget::Invited(_))).map(Arc::new).collect())
    }

    /// Returns each seed's contact, or the reason why it cannot be resolved now.
    pub(super) async fn resolve(&self) -> Vec<Result<Contact, String>> {
        let resolve = async |target: &Arc<JoinTarget>| {
            // Resolve on a detached thread, so that a slow DNS lookup never delays the exit.
            let (target, (sender, resolved)) = (Arc::clone(target), oneshot::channel());
            std::thread::spawn(move || {
                sender.send(
                    contact(&target).map_err(|(Failure::Input(error) | Failure::Run(error))| format!("{error:#}")),
                )
            });
            resolved.await.unwrap_or_else(|error| Err(error.to_string()))
        };
        join_all(self.0.iter().map(resolve)).await
    }

    /// Adds each seed node to the node's contacts when its address first resolves or changes. Never returns.
    pub(super) async fn follow(&self, node: &Node) {
        let mut last_added = vec![None; self.0.len()];
        loop {
            for ((nth, last_added), contact) in (0..).zip(&mut last_added).zip(self.resolve().await) {
                if let Some(contact) = contact.ok().filter(|&contact| last_added.replace(contact) != Some(contact)) {
                    let _ = node.add_contact(nth, contact).await;
                }
            }
            tokio::time::sleep(REFRESH_EVERY).await;
        }
    }
}

/// Resolves a target to a contact. For a bare address, fetches the node's key over HTTP.
pub(super) fn contact(join_target: &JoinTarget) -> Result<Contact, Failure> {
    match join_target {
        JoinTarget::Known(contact) => Ok(*contact),
        JoinTarget::Named(key, place) => {
            let address =
                place.to_socket_addrs().and_then(|mut all| all.next().ok_or(std::io::ErrorKind::NotFound.into()));
            Ok(Contact {
                key: *key,
                address: address.with_context(|| format!("cannot resolve {place}")).map_err(Failure::Input)?,
            })
        }
        JoinTarget::Invited(_) => {
            Err(Failure::Input(anyhow!("pass an invitation to `rumormill ring node --join` instead")))
        }
        JoinTarget::At { host, port } => {
            let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
            let about = Client::at(&format!("{host}:{port}"))?.about();
            let hint = "a node on another machine needs the KEY@HOST:PORT that it prints";
            Ok(about.map_err(anyhow::Error::new).context(hint).map_err(Failure::Input)?.contact)
        }
    }
}
