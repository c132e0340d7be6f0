//! Sends each piece's task to a replica of the piece, with retries and backup tasks.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::stream::{self, FuturesUnordered};
use futures_util::{Stream, StreamExt as _};
use rumormill_core::PeerId;
use rumormill_dht_protocol::content::{Block, DATA_MAX, Expected};
use tokio::time::{sleep, timeout};

use super::{PREFIX, Piece, Progress, Response, Split, Task};
use crate::ring::{Id, Node, Place, RingError, rpc};

/// The maximum number of a job's tasks in flight.
const WINDOW: usize = 12;
/// The time without a result after which a backup task starts on another replica.
const BACKUP_AFTER: Duration = Duration::from_secs(1);
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// Maximum number of attempts to send an RPC while the link to the peer is still being opened.
const CONNECT_ATTEMPTS: usize = 10;
const TASK_TIMEOUT: Duration = Duration::from_secs(25);
const RESPONSE_BYTES_MAX: u64 = 32 << 20;

/// A stored file.
pub(in crate::ring) enum Input {
    Blocks(Id),
    /// A short value that is stored inline, with its key.
    Bytes(Id, Vec<u8>),
}

struct Scheduler {
    node: Node,
    /// Each peer's number of consecutive failed or slow tasks. Peers with fewer are preferred.
    misses: Mutex<BTreeMap<PeerId, u32>>,
}

/// Runs a job, and streams the result of each piece in file order.
pub(in crate::ring) fn run(
    node: Node,
    module: Id,
    split: Split,
    fuel: u64,
    input: Input,
) -> impl Stream<Item = Progress> {
    let pieces = match input {
        Input::Bytes(key, bytes) => stream::iter([Ok((key, Piece::Bytes(bytes)))]).boxed(),
        Input::Blocks(root) => stream::try_unfold((node.clone(), vec![root.into()]), next_piece).boxed(),
    };
    let scheduler = Arc::new(Scheduler { node, misses: Mutex::default() });
    let tasks = pieces.map(move |piece| {
        let scheduler = Arc::clone(&scheduler);
        async move {
            let (key, piece) = piece.map_err(|error| error.to_string())?;
            scheduler.complete(key, &Task { module, split, fuel, piece }).await
        }
    });
    tasks.buffered(WINDOW).map(|result| result.unwrap_or_else(Progress::Error)).chain(stream::iter([Progress::End {}]))
}

type Walk = (Node, Vec<Expected>);

/// Advances a depth-first traversal to the file's next piece, fetching only the root and branch blocks.
async fn next_piece((node, mut ahead): Walk) -> Result<Option<((Id, Piece), Walk)>, RingError> {
    while let Some(next) = ahead.pop() {
        if next.length.is_none_or(|length| length > DATA_MAX as u64)
            && let Block::Branch(branch) =
                next.open(&node.block(next.hash).await?.ok_or(RingError::Lost(next.hash))?)?
        {
            ahead.extend(branch.children().rev());
            continue;
        }
        return Ok(Some(((next.hash, Piece::Block(next.hash)), (node, ahead))));
    }
    Ok(None)
}

impl Scheduler {
    fn misses(&self) -> std::sync::MutexGuard<'_, BTreeMap<PeerId, u32>> {
        self.misses.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn complete(&self, key: Id, task: &Task) -> Result<Progress, String> {
        let request = postcard::serialize_with_flavor(task, PREFIX.to_vec()).map_err(|error| error.to_string())?;
        let mut why = "no node has responded".to_string();
        let result = timeout(TASK_TIMEOUT, self.race(key, &request, &mut why)).await;
        result.unwrap_or_else(|_| {
            Err(format!("the piece {key} was not mapped within {} s: {why}", TASK_TIMEOUT.as_secs()))
        })
    }

    /// Hedges the task: starts it on another replica whenever an attempt fails or is slow, until one succeeds.
    async fn race(&self, key: Id, request: &[u8], why: &mut String) -> Result<Progress, String> {
        let (mut running, mut busy, mut refused, mut attempts) = (FuturesUnordered::new(), Vec::new(), Vec::new(), 0);
        loop {
            let (mut lookup, mut is_located) = (pin!(self.node.lookup(key)), false);
            let mut backup = pin!(sleep(BACKUP_AFTER));
            loop {
                tokio::select! {
                    replicas = &mut lookup, if !is_located => {
                        is_located = true;
                        let replicas = replicas.inspect_err(|error| *why = error.to_string()).unwrap_or_default();
                        if let Some(Place { peer, contact, .. }) = self.choose(&replicas, &busy, &refused)? {
                            busy.push(peer);
                            attempts += 1;
                            let name = contact.map_or(peer.to_string(), |contact| contact.address.to_string());
                            running.push(async move { (peer, name, self.attempt(peer, request).await) });
                        }
                    }
                    Some((peer, name, response)) = running.next() => {
                        busy.retain(|other| *other != peer);
                        match response {
                            Response::Done(output) => {
                                self.misses().remove(&peer);
                                return Ok(Progress::Piece { node: name, attempts, output });
                            }
                            Response::Failed(why) => return Err(why),
                            Response::NotAllowed => refused.push(peer),
                            Response::Unavailable(error) => {
                                *why = format!("{name}: {error}");
                                sleep(RETRY_AFTER).await;
                            }
                        }
                        *self.misses().entry(peer).or_default() += 1;
                        break;
                    }
                    () = &mut backup, if is_located => {
                        busy.iter().for_each(|peer| *self.misses().entry(*peer).or_default() += 1);
                        break;
                    }
                }
            }
        }
    }

    /// Picks the replica with the fewest recent failures, skipping those that are running the task or have refused it.
    fn choose(&self, replicas: &[Place], busy: &[PeerId], refused: &[PeerId]) -> Result<Option<Place>, String> {
        let willing = replicas.iter().take(self.node.copies()).filter(|place| !refused.contains(&place.peer));
        if !replicas.is_empty() && willing.clone().next().is_none() {
            return Err("no node that holds a piece of the file runs jobs; start the nodes with --allow-jobs".into());
        }
        let idle = willing.filter(|place| !busy.contains(&place.peer));
        Ok(idle.min_by_key(|place| self.misses().get(&place.peer).copied()).copied())
    }

    async fn attempt(&self, peer: PeerId, request: &[u8]) -> Response {
        let calls = async {
            let mut result = rpc::call(&self.node, peer, request, RESPONSE_BYTES_MAX).await;
            for _ in 1..CONNECT_ATTEMPTS {
                if !result.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::NotConnected) {
                    break;
                }
                sleep(RETRY_AFTER / 4).await;
                result = rpc::call(&self.node, peer, request, RESPONSE_BYTES_MAX).await;
            }
            result.map_err(|error| error.to_string())
        };
        let bytes = rpc::with_link(&self.node, peer, calls).await.map_err(|error| error.to_string()).flatten();
        let decode =
            |bytes: Vec<u8>| postcard::from_bytes(&bytes).map_err(|_| "it is busy, or its release has no jobs".into());
        bytes.and_then(decode).unwrap_or_else(Response::Unavailable)
    }
}
