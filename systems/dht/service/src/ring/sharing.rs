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

use super::node::ANSWER_WITHIN;
use super::{Node, RingError, Writing};

/// How far a content is that a node shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shared {
    /// The hash that verifies all of it.
    pub root: Id,
    /// Files and directories that are here.
    pub contents: u32,
    /// Of so many that are known.
    pub of: u32,
    /// Bytes that are here, about.
    pub here: u64,
    /// Of so many; 0 as long as that is not known.
    pub length: u64,
    /// Nodes from which more is coming.
    pub from: u32,
    /// Is all of it here?
    pub is_complete: bool,
    /// Error: why the content cannot be downloaded.
    #[doc(alias = "error")]
    pub trouble: Option<&'static str>,
}

impl Shared {
    const fn new(root: Id) -> Self {
        Self { root, contents: 0, of: 1, here: 0, length: 0, from: 0, is_complete: false, trouble: None }
    }
}

/// What is known of the contents that a node shares, and who waits for its blocks.
#[derive(Default)]
pub(super) struct Shares(Mutex<State>);

#[derive(Default)]
struct State {
    shared: BTreeMap<Id, Shared>,
    /// What was shared before: late news of it does not count.
    over: BTreeSet<Id>,
    /// Does it keep any blocks?
    keeps: bool,
    stored: BTreeMap<Id, Vec<oneshot::Sender<()>>>,
    read: BTreeMap<Id, Vec<oneshot::Sender<Option<Vec<u8>>>>>,
}

impl Shares {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The node reports something of what it shares.
    pub(super) fn hear(&self, indication: Indication) {
        let mut state = self.state();
        let (root, news) = match indication {
            Indication::Stored { hash } => {
                state.keeps = true;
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
            Indication::Impossible { root, why } => (root, Shared { trouble: Some(why), ..Shared::new(root) }),
            Indication::Misbehaved { peer, why } => return tracing::warn!(%peer, why, "a peer misbehaved"),
            _ => return,
        };
        state.keeps = true;
        if !state.over.contains(&root) {
            state.shared.insert(root, news);
        }
    }
}

impl Node {
    /// Begins to write content that stays on this node. Others can get it when it is [shared](Node::share).
    #[must_use]
    pub fn keeping(&self, kind: Kind) -> Writing {
        Writing::here(self.clone(), kind)
    }

    /// Shares the content with this root, and all that is in it: gets what is missing from others who share it, and offers
    /// what is here. Goes on after a restart, until told [otherwise](Node::unshare).
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn share(&self, root: Id) -> Result<Shared, RingError> {
        let shared = {
            let mut state = self.shares().state();
            state.over.remove(&root);
            *state.shared.entry(root).or_insert(Shared::new(root))
        };
        self.tell(Request::Share { root }).await?;
        Ok(shared)
    }

    /// Shares a content no longer, and removes what no other content has of it.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn unshare(&self, root: Id) -> Result<(), RingError> {
        {
            let mut state = self.shares().state();
            state.over.insert(root);
            state.shared.remove(&root);
        }
        self.tell(Request::Unshare { root }).await
    }

    /// All that it shares.
    #[must_use]
    pub fn shared(&self) -> Vec<Shared> {
        self.shares().state().shared.values().copied().collect()
    }

    /// Puts a block on this node's own disk.
    pub(super) async fn keep_block(&self, block: Built) -> Result<(), RingError> {
        let (told, stored) = oneshot::channel();
        self.shares().state().stored.entry(block.hash).or_default().push(told);
        self.tell(Request::Swarm(swarm::Request::Store(swarm::Bytes(block.bytes)))).await?;
        let stored = timeout(ANSWER_WITHIN, stored).await.map_err(|_| RingError::Late(ANSWER_WITHIN))?;
        stored.map_err(|_| RingError::Stopped)
    }

    /// A block of what this node itself keeps or shares.
    pub(super) async fn own_block(&self, hash: Id) -> Result<Option<Bytes>, RingError> {
        let (told, read) = oneshot::channel();
        {
            let mut state = self.shares().state();
            if !state.keeps {
                return Ok(None);
            }
            state.read.entry(hash).or_default().push(told);
        }
        self.tell(Request::Swarm(swarm::Request::Read { hash })).await?;
        let read = timeout(ANSWER_WITHIN, read).await.map_err(|_| RingError::Late(ANSWER_WITHIN))?;
        Ok(read.map_err(|_| RingError::Stopped)?.map(Bytes::from))
    }
}
