//! The content that a node shares: what it seeds, and what it is still downloading from other nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rumormill_core::Bytes;
use rumormill_dht_protocol::content::swarm::{self, Indication};
use rumormill_dht_protocol::content::{Built, Kind};
use rumormill_dht_protocol::ring::Id;
use rumormill_dht_protocol::storage_node::Request;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::node::RESPONSE_TIMEOUT;
use super::{Node, RingError, Writing};

/// The download progress of shared content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shared {
    /// The content's root hash.
    pub root: Id,
    /// The number of files and directories that are fully downloaded.
    pub contents: u32,
    /// The number of files and directories discovered so far.
    pub of: u32,
    /// The approximate number of bytes of the content that this node has stored.
    pub here: u64,
    /// The total number of bytes; 0 while it is unknown.
    pub length: u64,
    /// The number of peers that the content is being downloaded from.
    pub from: u32,
    /// Whether the node has the complete content.
    pub is_complete: bool,
    /// The reason why the content cannot be downloaded, if any.
    pub error: Option<&'static str>,
}

impl Shared {
    const fn new(root: Id) -> Self {
        Self { root, contents: 0, of: 1, here: 0, length: 0, from: 0, is_complete: false, error: None }
    }
}

/// The progress of each share, and the callers waiting for block reads and writes.
#[derive(Default)]
pub(super) struct Shares(Mutex<State>);

#[derive(Default)]
struct State {
    shared: BTreeMap<Id, Shared>,
    /// The root hashes of content that is no longer shared. Late indications about them are ignored.
    unshared: BTreeSet<Id>,
    /// Whether any block may be stored locally. If not, reads skip the local lookup.
    has_blocks: bool,
    stored: BTreeMap<Id, Vec<oneshot::Sender<()>>>,
    read: BTreeMap<Id, Vec<oneshot::Sender<Option<Vec<u8>>>>>,
}

impl Shares {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn handle_indication(&self, indication: Indication) {
        let mut state = self.state();
        let (root, progress) = match indication {
            Indication::Stored { hash } => {
                state.has_blocks = true;
                state.stored.remove(&hash).into_iter().flatten().for_each(|waiter| _ = waiter.send(()));
                return;
            }
            Indication::Read { hash, block } => {
                let block = block.map(|block| block.0);
                let waiting = state.read.remove(&hash).into_iter().flatten();
                waiting.for_each(|waiter| _ = waiter.send(block.clone()));
                return;
            }
            Indication::Progress { root, contents, of, here, length, from } => {
                (root, Shared { contents, of, here, length, from, ..Shared::new(root) })
            }
            Indication::Complete { root, contents, length } => {
                let (of, here) = (contents, length);
                (root, Shared { contents, of, here, length, is_complete: true, ..Shared::new(root) })
            }
            Indication::Impossible { root, why } => (root, Shared { error: Some(why), ..Shared::new(root) }),
            Indication::Misbehaved { peer, why } => return tracing::warn!(%peer, why, "a peer misbehaved"),
            _ => return,
        };
        state.has_blocks = true;
        if !state.unshared.contains(&root) {
            state.shared.insert(root, progress);
        }
    }
}

impl Node {
    /// Returns a writer for content stored only on this node. Others can download it once it is [shared](Node::share).
    #[must_use]
    pub fn keeping(&self, kind: Kind) -> Writing {
        Writing::here(self.clone(), kind)
    }

    /// Shares all content under `root`: downloads the missing blocks from other nodes, and seeds the stored ones. This
    /// continues after a restart, until the content is [unshared](Node::unshare).
    ///
    /// # Errors
    /// If the node has stopped.
    pub async fn share(&self, root: Id) -> Result<Shared, RingError> {
        let shared = {
            let mut state = self.shares().state();
            state.unshared.remove(&root);
            *state.shared.entry(root).or_insert(Shared::new(root))
        };
        self.send_request(Request::Share { root }).await?;
        Ok(shared)
    }

    /// Stops sharing the content under `root`, and removes the blocks that no other share uses.
    ///
    /// # Errors
    /// If the node has stopped.
    pub async fn unshare(&self, root: Id) -> Result<(), RingError> {
        {
            let mut state = self.shares().state();
            state.unshared.insert(root);
            state.shared.remove(&root);
        }
        self.send_request(Request::Unshare { root }).await
    }

    /// Returns the progress of each share.
    #[must_use]
    pub fn shared(&self) -> Vec<Shared> {
        self.shares().state().shared.values().copied().collect()
    }

    /// Stores a block on this node's own disk.
    pub(super) async fn store_local_block(&self, block: Built) -> Result<(), RingError> {
        let (sender, stored) = oneshot::channel();
        self.shares().state().stored.entry(block.hash).or_default().push(sender);
        self.send_request(Request::Swarm(swarm::Request::Store(swarm::Bytes(block.bytes)))).await?;
        let stored = timeout(RESPONSE_TIMEOUT, stored).await.map_err(|_| RingError::Late(RESPONSE_TIMEOUT))?;
        stored.map_err(|_| RingError::Stopped)
    }

    /// Reads a block from the content that this node stores locally, whether or not it is shared.
    pub(super) async fn local_block(&self, hash: Id) -> Result<Option<Bytes>, RingError> {
        let (sender, read) = oneshot::channel();
        {
            let mut state = self.shares().state();
            if !state.has_blocks {
                return Ok(None);
            }
            state.read.entry(hash).or_default().push(sender);
        }
        self.send_request(Request::Swarm(swarm::Request::Read { hash })).await?;
        let read = timeout(RESPONSE_TIMEOUT, read).await.map_err(|_| RingError::Late(RESPONSE_TIMEOUT))?;
        Ok(read.map_err(|_| RingError::Stopped)?.map(Bytes::from))
    }
}
