//! Garbage collection: one node leads all nodes through the steps of a mark and sweep (see [`Dht::begin_collection`]).
//!
//! Each node marks from the roots independently and sweeps only its own disk, so no peer can dictate what it deletes.

mod mark;

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rumormill_core::{Context, PeerId};
use rumormill_dht_protocol::dht::{Dht, Roots};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};
use utoipa::ToSchema;

use super::{Id, Node, RingError, rpc};

/// How long garbage collection waits for the uploads that were in progress when it started.
const UPLOADS_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a garbage collection RPC keeps trying to reach a node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Maximum size in bytes of one node's list of GC roots, enough for four million keys that refer to blocks.
const MAX_RESPONSE_BYTES: u64 = 256 << 20;

/// The maximum number of blocks removed at a time, so that the node can handle other events in between.
const BATCH: usize = 256;

/// The maximum number of concurrent block lookups on other nodes.
const LOOKUPS: usize = 64;

/// The totals that a garbage collection removed, counting every replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Collected {
    /// The number of blocks.
    pub blocks: u64,
    /// Their total size.
    pub bytes: u64,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
enum Step {
    Begin,
    Roots,
    Mark { forgets_absent: bool },
    Sweep,
    End,
}

/// A node's response to one step of a collection, or several merged responses. Each step sets only some fields.
#[derive(Default, Serialize, Deserialize)]
struct Response {
    roots: Roots,
    /// The node's current and former ring neighbors.
    known: BTreeSet<PeerId>,
    collected: Collected,
}

/// The ID of a garbage collection run, and the local blocks that its mark phase found unreachable.
pub(super) type Garbage = Mutex<Option<(u64, Vec<Id>)>>;

impl Node {
    /// Removes the blocks that no key refers to, from all nodes of the ring. With `forgets_absent`, former nodes that
    /// are not on the ring count as permanently lost, with their keys.
    ///
    /// # Errors
    /// If some keys or content cannot be read, so that their references are unknown.
    pub async fn collect_garbage(&self, forgets_absent: bool) -> Result<Collected, RingError> {
        let peers = peers(self).await?;
        let id = self.net().activate(|_, cx| cx.rng.next_u64()).await?;
        let steps = async {
            call_all(self, &peers, id, Step::Begin).await?;
            call_all(self, &peers, id, Step::Mark { forgets_absent }).await?;
            call_all(self, &peers, id, Step::Sweep).await
        };
        let swept = steps.await;
        // A node that misses this message ends the collection after a timeout.
        _ = call_all(self, &peers, id, Step::End).await;
        Ok(swept?.collected)
    }

    /// Returns the blocks among `hashes` that the ring lacks. During a collection, the blocks that exist are written
    /// again to exempt them from the sweep. A collection that starts later waits for the caller's upload instead.
    pub(super) async fn missing_blocks(&self, mut hashes: Vec<Id>) -> Result<Vec<Id>, RingError> {
        let select = move |table: &mut Dht, _: &mut Context<'_, Dht>| {
            hashes.retain(|hash| table.is_in_collection() || !table.key_store().has_block(*hash));
            (hashes, table.is_in_collection())
        };
        let (hashes, is_collecting) = self.with_table(select).await?;
        let check = |hash| async move {
            match self.ring_block(hash).await? {
                Some(block) if is_collecting => self.put_block(block.to_vec()).await.map(|()| None),
                block => Ok(block.is_none().then_some(hash)),
            }
        };
        let checks: Vec<_> = hashes.into_iter().map(check).collect();
        let missing: Vec<Option<Id>> = stream::iter(checks).buffer_unordered(LOOKUPS).try_collect().await?;
        Ok(missing.into_iter().flatten().collect())
    }

    /// Runs a closure on the DHT's protocol state, between two events of the node's event loop.
    pub(super) async fn with_table<T: Send + 'static>(
        &self,
        run: impl FnOnce(&mut Dht, &mut Context<'_, Dht>) -> T + Send + 'static,
    ) -> Result<T, RingError> {
        let result = self.net().activate(|node, cx| {
            let mut result = None;
            node.drive_table(cx, |table, cx| result = Some(run(table, cx)));
            result
        });
        result.await?.ok_or(RingError::Stopped)
    }
}

async fn peers(node: &Node) -> Result<Vec<PeerId>, RingError> {
    Ok(node.peers().await?.iter().map(|place| place.peer).collect())
}

/// Asks all peers to perform one step of a garbage collection, and merges their responses.
async fn call_all(node: &Node, peers: &[PeerId], id: u64, step: Step) -> Result<Response, RingError> {
    let request = postcard::to_vec(&(id, step)).unwrap_or_default();
    let mut all = Response::default();
    for response in join_all(peers.iter().map(|&peer| call(node, peer, &request))).await {
        let response = response.map_err(RingError::Collection)?;
        all.roots.extend(response.roots);
        all.known.extend(response.known);
        all.collected.blocks = all.collected.blocks.saturating_add(response.collected.blocks);
        all.collected.bytes = all.collected.bytes.saturating_add(response.collected.bytes);
    }
    Ok(all)
}

async fn call(node: &Node, peer: PeerId, request: &[u8]) -> Result<Response, String> {
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    let decode =
        |bytes: Vec<u8>| postcard::from_bytes(&bytes).map_err(|_| io::Error::other("it gave no valid response"));
    let attempts = async {
        loop {
            match rpc::call(node, peer, request, MAX_RESPONSE_BYTES).await.and_then(decode) {
                Ok(response) => return response,
                Err(error) if Instant::now() > deadline => return Err(format!("node {peer}: {error}; try again")),
                Err(_) => sleep(RETRY_AFTER).await,
            }
        }
    };
    rpc::with_link(node, peer, attempts).await.map_err(|error| error.to_string())?
}

/// Performs the collection step requested by a peer.
pub(super) async fn respond(node: &Node, garbage: &Garbage, request: &[u8]) -> Vec<u8> {
    let Ok((id, step)) = postcard::from_bytes(request) else { return Vec::new() };
    let response = perform(node, garbage, id, step).await.map_err(|error| match error {
        RingError::Collection(why) => why,
        other => other.to_string(),
    });
    postcard::to_vec(&response).unwrap_or_default()
}

async fn perform(node: &Node, garbage: &Garbage, id: u64, step: Step) -> Result<Response, RingError> {
    let refused = |why: &str| RingError::Collection(why.into());
    let interrupted = || refused("a node has joined or restarted, or another collection has begun; try again");
    let mut response = Response::default();
    match step {
        Step::Begin => node.with_table(move |table, cx| table.begin_collection(cx.now, id)).await?,
        Step::Roots => {
            let drained = timeout(UPLOADS_TIMEOUT, node.uploads().drain()).await;
            drained.map_err(|_| refused("an upload is in progress; try again when it has ended"))?;
            response.roots = node.with_table(move |table, cx| table.roots(cx, id)).await?.ok_or_else(interrupted)?;
            response.known = node.known().iter().map(|contact| contact.key.id()).collect();
        }
        Step::Mark { forgets_absent } => {
            let mut garbage = garbage.lock().await;
            let blocks = node.with_table(|table, _| table.key_store().blocks().collect()).await?;
            let roots = all_roots(node, id, forgets_absent).await?;
            *garbage = Some((id, mark::unreachable(node, roots.keys, blocks).await?));
        }
        Step::Sweep => {
            let (_, blocks) = garbage.lock().await.take_if(|(marked, _)| *marked == id).ok_or_else(interrupted)?;
            for batch in blocks.chunks(BATCH).map(<[Id]>::to_vec) {
                let swept = node.with_table(move |table, cx| table.sweep_blocks(cx, id, &batch)).await?;
                let (blocks, bytes) = swept.ok_or_else(interrupted)?;
                response.collected.blocks += blocks;
                response.collected.bytes += bytes;
            }
        }
        Step::End => node.with_table(move |table, _| table.end_collection(id)).await?,
    }
    Ok(response)
}

/// Collects the GC roots of the whole ring. Fails if a key may exist only on nodes that are down.
async fn all_roots(node: &Node, id: u64, forgets_absent: bool) -> Result<Roots, RingError> {
    let peers = peers(node).await?;
    let Response { roots, known, .. } = call_all(node, &peers, id, Step::Roots).await?;
    let absent = known.iter().filter(|peer| !peers.contains(peer)).count();
    if forgets_absent {
        node.forget_all_but(&peers).map_err(|error| RingError::Collection(error.to_string()))?;
    } else if absent >= node.copies() {
        return Err(RingError::Collection(format!(
            "the ring lacks {absent} of its former nodes, which may have the only copies of some keys; start them, \
             or use --forget-absent if they are permanently lost"
        )));
    }
    if !roots.is_complete() {
        return Err(RingError::Collection("some keys are unavailable or still being replicated; try again".into()));
    }
    Ok(roots)
}
