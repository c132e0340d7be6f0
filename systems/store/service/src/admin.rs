//! Out-of-band requests from front ends to replicas, for content digests and backups.

use std::io;
use std::time::Duration;

use rumormill_core::PeerId;
use rumormill_net::{Call, NodeHandle};
use rumormill_service::backup;
use rumormill_store_protocol::apps::Bundle;
use rumormill_store_protocol::{Application as _, Replica, Store, Timestamp};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, DISK_FORMAT, Settings};

/// The type tag of a store's backup files.
pub(crate) const BACKUP_KIND: &str = "store";

/// How long a replica may take to compute its digest, or to execute the updates that a backup must hold.
const WITHIN: Duration = Duration::from_secs(10);

/// Size of the chunks in which a backup is encoded and written.
const CHUNK_BYTES: usize = 256 << 10;

type Node = NodeHandle<Store<Bundle>>;

#[derive(Serialize, Deserialize)]
enum Request {
    /// Requests a `Contents` summary. If `digest_at` is set, it includes the digest at that time (Unix nanoseconds).
    Contents { digest_at: Option<u64> },
    /// Requests a backup that contains at least the updates in `including`. `has_token` goes into its header.
    Backup { including: Timestamp, has_token: Option<bool> },
}

/// A summary of a member replica's data.
#[derive(Serialize, Deserialize)]
pub(crate) struct Contents {
    pub held: Timestamp,
    /// See [`Replica::executed_set`].
    pub executed: Option<Timestamp>,
    pub digest: Option<u64>,
}

/// The first record of a backup file. The remaining records hold the application's state.
#[derive(Serialize, Deserialize)]
pub(crate) struct BackupHeader {
    pub replicas: u32,
    pub front_ends: u32,
    pub settings: Settings,
    /// See [`Replica::latest_time`].
    pub time: u64,
    /// The on-disk format version of the application's state. Version 1 backups lack this field.
    #[serde(default)]
    pub disk_format: u32,
    /// Whether the front end that served the backup required a token. Backups of release 0.1.3 and earlier do not say.
    pub has_token: Option<bool>,
}

/// Serves digest and backup requests until the replica stops.
pub(crate) async fn serve(node: Node, cluster: Cluster) {
    let Ok(mut calls) = node.calls().await else { return };
    while let Some(call) = calls.recv().await {
        let (node, cluster) = (node.clone(), cluster.clone());
        tokio::task::spawn_local(async move {
            if let Err(error) = answer(&node, &cluster, call).await {
                tracing::debug!(%error, "an administrative call failed");
            }
        });
    }
}

/// Inspects the local replica. Returns `None` if it is not a member or is still recovering.
async fn read<T: Send + 'static>(
    node: &Node,
    read: impl FnOnce(&Replica<Bundle>) -> Option<T> + Send + 'static,
) -> Option<T> {
    let inspected = node.inspect(|state| match state {
        Store::Replica(replica) if replica.is_member() && !replica.is_recovering() => read(replica),
        _ => None,
    });
    inspected.await.ok()?
}

async fn answer(node: &Node, cluster: &Cluster, mut call: Call) -> io::Result<()> {
    let (including, has_token) = match serde_json::from_slice(&call.request)? {
        Request::Backup { including, has_token } => (including, has_token),
        Request::Contents { digest_at } => {
            let contents = read(node, move |replica| {
                let (held, digest) =
                    (replica.replica_timestamp().clone(), digest_at.map(|now| replica.value().digest_at(now)));
                Some(Contents { held, executed: replica.executed_set(), digest })
            });
            return call.response.write_all(&serde_json::to_vec(&contents.await)?).await;
        }
    };
    let state = timeout(WITHIN, async {
        loop {
            let including = including.clone();
            let copy = move |replica: &Replica<Bundle>| {
                replica.has_executed(&including).then(|| (replica.value().clone(), replica.latest_time()))
            };
            match read(node, copy).await {
                Some(state) => return state,
                None => sleep(Duration::from_millis(20)).await,
            }
        }
    });
    let (value, time) = state.await?;
    let (replicas, front_ends) = (cluster.replicas.len() as u32, cluster.front_ends.len() as u32);
    let settings = cluster.settings.clone();
    let header = BackupHeader { replicas, front_ends, settings, time, disk_format: DISK_FORMAT, has_token };
    let mut writer = backup::Writer::new(BACKUP_KIND, Vec::new())?;
    writer.record(b"", &serde_json::to_vec(&header)?)?;
    let mut last = None;
    while let Some(key) = value.next_part(last.as_deref()) {
        if let Some(part) = value.part(&key) {
            writer.record(&key, &part)?;
        }
        if writer.output().len() >= CHUNK_BYTES {
            call.response.write_all(&std::mem::take(writer.output())).await?;
            tokio::task::yield_now().await;
        }
        last = Some(key);
    }
    call.response.write_all(&writer.finish()?).await
}

/// Requests a replica's [`Contents`]. Returns `None` if it does not respond, is not a member or has no state.
pub(crate) async fn contents(node: &Node, replica: PeerId, digest_at: Option<u64>) -> Option<Contents> {
    let asked = async {
        let request = serde_json::to_vec(&Request::Contents { digest_at })?;
        let mut response = Vec::new();
        node.call(replica, &request).await?.take(1 << 20).read_to_end(&mut response).await?;
        io::Result::Ok(serde_json::from_slice(&response)?)
    };
    timeout(WITHIN, asked).await.ok()?.ok()?
}

/// Requests a backup with at least the updates in `including`. Returns `None` if the replica sends none.
pub(crate) async fn backup(
    node: &Node,
    replica: PeerId,
    including: Timestamp,
    has_token: bool,
) -> Option<impl AsyncRead + use<>> {
    let asked = async {
        let request = Request::Backup { including, has_token: Some(has_token) };
        let mut response = node.call(replica, &serde_json::to_vec(&request)?).await?;
        let first = response.read_u8().await?;
        io::Result::Ok(io::Cursor::new([first]).chain(response))
    };
    timeout(2 * WITHIN, asked).await.ok()?.ok()
}
