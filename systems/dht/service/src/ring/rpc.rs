//! Calls between nodes outside of the protocol, for garbage collection, quotas and jobs.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::PeerId;
use rumormill_dht_protocol::dht;
use rumormill_dht_protocol::storage_node::Message;
use rumormill_net::Call;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::node::WeakNode;
use super::{Node, RingError, gc, quota};

/// The interval between keepalive messages, which open a link and hold it open during a call.
const KEEPALIVE: Duration = Duration::from_secs(2);

/// Runs `calls` while a link to the peer is kept open.
pub(super) async fn with_link<T>(node: &Node, peer: PeerId, calls: impl Future<Output = T>) -> Result<T, RingError> {
    // The keepalive message is an unsolicited response, which the peer ignores.
    let ping = || Message::Table(dht::Message::PushAck { ticket: 0 });
    let keepalive = async {
        while peer == node.net().me() || node.net().activate(move |_, cx| cx.send(peer, ping())).await.is_ok() {
            sleep(KEEPALIVE).await;
        }
    };
    tokio::select! {
        result = calls => Ok(result),
        () = keepalive => Err(RingError::Stopped),
    }
}

/// Calls a peer, and returns up to `limit` bytes of its response. The response is empty if the peer rejects the call.
pub(super) async fn call(node: &Node, peer: PeerId, request: &[u8], limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    node.net().call(peer, request).await?.take(limit).read_to_end(&mut bytes).await?;
    Ok(bytes)
}

/// Serves RPCs from peers for as long as the node runs.
pub(super) async fn serve(node: WeakNode, mut calls: mpsc::Receiver<Call>, allows_jobs: bool) {
    let garbage = Arc::new(gc::Garbage::default());
    #[cfg(feature = "jobs")]
    let worker = Arc::new(super::jobs::Worker::new(allows_jobs));
    #[cfg(not(feature = "jobs"))]
    let _ = allows_jobs;
    while let Some(Call { request, mut response, .. }) = calls.recv().await {
        let (Some(node), garbage) = (node.get(), Arc::clone(&garbage)) else { continue };
        #[cfg(feature = "jobs")]
        let worker = Arc::clone(&worker);
        tokio::spawn(async move {
            let bytes = match () {
                #[cfg(feature = "jobs")]
                () if request.starts_with(super::jobs::PREFIX) => worker.respond(&node, &request).await,
                () if request == quota::REQUEST => quota::respond(&node).await,
                () => gc::respond(&node, &garbage, &request).await,
            };
            // An error means that the caller has given up.
            _ = response.write_all(&bytes).await;
        });
    }
}
