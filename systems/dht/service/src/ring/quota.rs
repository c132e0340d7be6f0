//! Estimates how much more content fits into the quotas of a ring's nodes.

use std::time::Duration;

use futures_util::future::join_all;
use rumormill_core::PeerId;
use tokio::time::{sleep, timeout};

use super::{Node, RingError, rpc};

/// The RPC that asks a node for its remaining quota. The reply is empty if it has none, or runs an older release.
pub(super) const REQUEST: &[u8] = b"room";

/// A node that does not respond within this time is left out of the estimate.
const TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_millis(20);

impl Node {
    /// Estimates how many more bytes of content fit before the fullest node reaches its quota, assuming that blocks
    /// spread evenly. Returns `None` if no node has a quota.
    pub(super) async fn room(&self) -> Result<Option<u64>, RingError> {
        let peers = self.peers().await?;
        let least = join_all(peers.iter().map(|place| free_bytes(self, place.peer))).await.into_iter().flatten().min();
        let (nodes, copies) = (peers.len() as u64, self.copies().max(1) as u64);
        Ok(least.map(|bytes| bytes.saturating_mul(nodes.max(copies)) / copies))
    }
}

async fn free_bytes(node: &Node, peer: PeerId) -> Option<u64> {
    let attempts = async {
        loop {
            match rpc::call(node, peer, REQUEST, 8).await {
                Ok(response) => return response.try_into().ok().map(u64::from_le_bytes),
                // The link may not be open yet.
                Err(_) => sleep(RETRY_AFTER).await,
            }
        }
    };
    timeout(TIMEOUT, rpc::with_link(node, peer, attempts)).await.ok()?.ok()?
}

/// Handles [`REQUEST`]: returns this node's remaining quota in bytes.
pub(super) async fn respond(node: &Node) -> Vec<u8> {
    let free = node.with_table(|table, cx| Some(cx.config.quota?.saturating_sub(table.key_store().bytes()))).await;
    free.ok().flatten().into_iter().flat_map(u64::to_le_bytes).collect()
}
