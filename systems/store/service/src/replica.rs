//! Runs a replica as a network server.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rumormill_net::{Indications, Loopback, Node, NodeError, NodeHandle, NodeSettings, OfflineDisk};
use rumormill_store_protocol::apps::Bundle;
use rumormill_store_protocol::{Config, Indication, Request, Store};

use crate::admin;
use crate::cluster::{Cluster, ClusterError, DISK_FORMAT, Place};

/// The protocol name by which replicas and front ends recognize each other.
pub(crate) const PROTOCOL: &str = "store";

/// The wire protocol version. Version 1 had no transactions, conditional writes or expiry.
const VERSION: u8 = 2;

/// Why a replica or front end failed to start or stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServeError {
    /// The cluster file cannot be used.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The node could not be started, or failed.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// An address cannot be bound.
    #[error("cannot listen on {address}: {source}; is something else using it?")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The node has stopped, for this reason.
    #[error("{0}")]
    Stopped(String),
    /// The store's access token cannot be read.
    #[error("{0}")]
    Token(std::io::Error),
    /// A front end would listen beyond loopback without a token.
    #[error("other machines can reach {address}, and the store has no token; write one to {}", file.display())]
    NoToken {
        /// The address.
        address: SocketAddr,
        /// The missing token file.
        file: PathBuf,
    },
}

/// The replicas and front ends of one thread, which communicate without network links.
pub type Neighbors = Loopback<Store<Bundle>>;

/// A running replica.
pub struct Replica {
    node: NodeHandle<Store<Bundle>>,
    admin: tokio::task::JoinHandle<()>,
}

impl Drop for Replica {
    /// Aborts the admin task, whose node handle would otherwise keep the node running.
    fn drop(&mut self) {
        self.admin.abort();
    }
}

impl Replica {
    /// Starts the replica with this number. Must run within a [`LocalSet`](tokio::task::LocalSet). `folder` contains
    /// the cluster file. `founding` means that the store has never run before.
    ///
    /// # Errors
    /// If the cluster has no such replica, or its node cannot be started. A damaged database is an error only in a
    /// single-replica store; otherwise it is set aside, and the replica recovers from its peers.
    pub async fn start(
        cluster: &Cluster,
        folder: &Path,
        number: u32,
        founding: bool,
        neighbors: &Neighbors,
    ) -> Result<Self, ServeError> {
        Self::start_with(cluster, folder, number, (founding, OnDamage::Recover), neighbors).await
    }

    /// Like [`Replica::start`], but the caller chooses how to handle a damaged database.
    pub(crate) async fn start_with(
        cluster: &Cluster,
        folder: &Path,
        number: u32,
        (founding, on_damage): (bool, OnDamage),
        neighbors: &Neighbors,
    ) -> Result<Self, ServeError> {
        let mut settings = settings(cluster, folder, cluster.replica(number)?);
        // Count only the initial replicas: the cluster file does not record whether any spare has been added.
        let has_others = cluster.replicas.len() > 1;
        settings.accepts_lost_commits = has_others;
        let (node, mut indications) = match boot(&settings, cluster.config(founding), neighbors).await {
            Err(error)
                if has_others && on_damage == OnDamage::Recover && matches!(*error, NodeError::Damaged { .. }) =>
            {
                let kept = OfflineDisk::set_aside(&settings.folder)?;
                tracing::error!("{error}; it is now {}, and replica {number} recovers from the others", kept.display());
                boot(&settings, cluster.config(false), neighbors).await
            }
            booted => booted,
        }
        .map_err(|error| {
            Arc::try_unwrap(error).map_or_else(|error| ServeError::Stopped(error.to_string()), Into::into)
        })?;
        let admin = tokio::task::spawn_local(admin::serve(node.clone(), cluster.clone()));
        tokio::task::spawn_local(async move {
            while let Some(indication) = indications.recv().await {
                log_indication(&indication);
            }
        });
        Ok(Self { node, admin })
    }

    /// Returns the replica's listening address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.node.address()
    }

    /// Stops the replica gracefully.
    ///
    /// # Errors
    /// If it had already failed.
    pub async fn stop(&self) -> Result<(), ServeError> {
        self.node.stop().await.map_err(|error| ServeError::Stopped(error.to_string()))
    }

    /// Waits until the replica has stopped.
    ///
    /// # Errors
    /// If it stopped because of a failure.
    pub async fn ended(&self) -> Result<(), ServeError> {
        self.node.ended().await.map_err(|error| ServeError::Stopped(error.to_string()))
    }
}

/// How a replica handles a damaged database when it has peers to recover from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnDamage {
    /// Set the database aside and recover from the other replicas.
    Recover,
    /// Refuse to start.
    Refuse,
}

/// Starts a replica's node, and waits until it has read its disk and its first writes are durable. If it crashed before
/// those writes, it would restart with an empty disk and assume that it had lost its data.
async fn boot(
    settings: &NodeSettings,
    config: Config,
    neighbors: &Neighbors,
) -> Result<(NodeHandle<Store<Bundle>>, Indications<Store<Bundle>>), Arc<NodeError>> {
    let (node, mut indications) = Node::start_beside(neighbors, settings.clone(), config).await?;
    let _ = node.request(Request::Status).await;
    while let Some(indication) = indications.recv().await {
        if matches!(indication, Indication::Status(_)) {
            return Ok((node, indications));
        }
    }
    node.ended().await.and(Err(Arc::new(NodeError::Stopped)))
}

/// Returns the network settings of a node.
pub(crate) fn settings(cluster: &Cluster, folder: &Path, place: &Place) -> NodeSettings {
    let mut settings = NodeSettings::new(PROTOCOL, folder.join(&place.folder), place.number, place.address);
    settings.members = cluster.members();
    (settings.format, settings.version) = (DISK_FORMAT, VERSION);
    settings
}

pub(crate) fn log_indication(indication: &Indication<Bundle>) {
    match indication {
        Indication::Misbehaved { peer, why } => tracing::warn!(%peer, why, "a peer misbehaved"),
        other => tracing::info!(?other, "reported"),
    }
}
