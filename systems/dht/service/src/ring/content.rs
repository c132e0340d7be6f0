//! Files and directories on the ring: streamed into content-addressed blocks, and reassembled from them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use rumormill_core::Bytes;
use rumormill_dht_protocol::content::{Builder, Built, Kind, Reader};
use rumormill_dht_protocol::ring::Id;
use tokio::task::{JoinHandle, JoinSet};

use super::{Node, RingError, Upload};

/// The number of blocks in flight in a download, and at the start of an upload.
const CONCURRENCY: usize = 16;

/// An upload widens its window up to this many blocks, so that more of them share a sync of each replica's disk.
const WINDOW_MAX: usize = 128;

/// It does so while blocks are stored within this time. On a slow link, they would queue until they are sent again.
const PROMPT: Duration = Duration::from_millis(100);

/// The result of writing a file or directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored {
    /// The root hash, which addresses and verifies the whole content.
    pub root: Id,
    /// The length in bytes.
    pub length: u64,
    /// The number of blocks.
    pub blocks: u64,
    /// The number of blocks that were already stored.
    pub found: u64,
}

/// A streaming writer for a file or directory. If it is dropped unfinished, its blocks remain until garbage collection.
pub struct Writing {
    node: Node,
    builder: Builder,
    /// Each task returns how long its block has taken.
    in_flight: JoinSet<Result<Duration, RingError>>,
    /// The number of blocks that may be in flight.
    window: usize,
    blocks: u64,
    /// The upload's state when writing to the ring, or `None` when writing only to this node.
    resumes: Option<Arc<Resumes>>,
}

/// Counts how many of an upload's first blocks were already stored, typically by an interrupted earlier attempt.
struct Resumes {
    yes: AtomicBool,
    found: AtomicU64,
    /// Blocks garbage collection while the content is written.
    _upload: Upload,
}

impl Node {
    /// Returns a writer for new content. [`Node::collect_garbage`] removes its blocks unless a key refers to them: see
    /// [`Node::begin_upload`].
    #[must_use]
    pub fn writing(&self, kind: Kind) -> Writing {
        let resumes =
            Arc::new(Resumes { yes: AtomicBool::new(true), found: AtomicU64::new(0), _upload: self.begin_upload() });
        Writing { resumes: Some(resumes), ..Writing::here(self.clone(), kind) }
    }

    /// Opens the content under `root` at byte offset `from`. Returns `None` if no node has the root block.
    ///
    /// # Errors
    /// If the nodes that would have the root block are down, or it is invalid.
    pub async fn reading(&self, root: Id, from: u64) -> Result<Option<Reading>, RingError> {
        let Some(first) = self.block(root).await? else {
            // Unlike a read of the block, a read of its key fails if no node can know that it is missing.
            return self.get(root).await.map(|_| None);
        };
        let mut reader = Reader::new(root).skip(from);
        let data = reader.give(&first)?.to_vec();
        let data = (!data.is_empty()).then_some(data);
        Ok(Some(Reading { node: self.clone(), reader, data, ahead: BTreeMap::new() }))
    }
}

impl Writing {
    /// Creates a writer that stores blocks only on this node.
    pub(super) fn here(node: Node, kind: Kind) -> Self {
        Self {
            node,
            builder: Builder::new(kind),
            in_flight: JoinSet::new(),
            window: CONCURRENCY,
            blocks: 0,
            resumes: None,
        }
    }

    /// Appends bytes. Waits while the maximum number of blocks is in flight.
    ///
    /// # Errors
    /// If a block cannot be stored.
    pub async fn push(&mut self, bytes: &[u8]) -> Result<(), RingError> {
        let blocks = self.builder.push(bytes);
        self.send(blocks).await
    }

    /// Flushes the remaining bytes, and waits until all blocks are stored.
    ///
    /// # Errors
    /// If a block cannot be stored.
    pub async fn finish(mut self) -> Result<Stored, RingError> {
        let length = self.builder.length();
        let (root, blocks) = std::mem::replace(&mut self.builder, Builder::new(Kind::File)).finish();
        self.send(blocks).await?;
        while let Some(kept) = self.in_flight.join_next().await {
            kept.map_err(|_| RingError::Stopped)??;
        }
        let found = self.resumes.map_or(0, |resumes| resumes.found.load(Ordering::Relaxed));
        Ok(Stored { root, length, blocks: self.blocks, found })
    }

    async fn send(&mut self, blocks: Vec<Built>) -> Result<(), RingError> {
        for block in blocks {
            while self.in_flight.len() >= self.window
                && let Some(kept) = self.in_flight.join_next().await
            {
                let took = kept.map_err(|_| RingError::Stopped)??;
                let window = if took < PROMPT { self.window + 1 } else { self.window - 1 };
                self.window = window.clamp(CONCURRENCY, WINDOW_MAX);
            }
            self.blocks += 1;
            let (node, resumes) = (self.node.clone(), self.resumes.clone());
            self.in_flight.spawn(async move {
                let began = Instant::now();
                match resumes {
                    Some(resumes) => write_block(node, block, resumes).await?,
                    None => node.store_local_block(block).await?,
                }
                Ok(began.elapsed())
            });
        }
        Ok(())
    }
}

/// Writes a block even if it is already stored, since the existing copy may be unreplicated or about to be collected.
async fn write_block(node: Node, block: Built, resumes: Arc<Resumes>) -> Result<(), RingError> {
    if resumes.yes.load(Ordering::Relaxed) {
        if let Ok(Some(_)) = node.block(block.hash).await {
            resumes.found.fetch_add(1, Ordering::Relaxed);
        } else {
            resumes.yes.store(false, Ordering::Relaxed);
        }
    }
    node.put_block(block.bytes).await
}

/// A streaming reader for a file or directory. It verifies every block.
pub struct Reading {
    node: Node,
    reader: Reader,
    /// The data of the root block.
    data: Option<Vec<u8>>,
    /// The block reads started ahead of the current position, by block hash.
    ahead: BTreeMap<Id, JoinHandle<Result<Option<Bytes>, RingError>>>,
}

impl Reading {
    /// Returns whether the content is a file or a directory.
    #[must_use]
    pub fn kind(&self) -> Kind {
        self.reader.kind().unwrap_or(Kind::File)
    }

    /// Returns the length of the whole content in bytes.
    #[must_use]
    pub fn length(&self) -> u64 {
        self.reader.length().unwrap_or_default()
    }

    /// Returns the next bytes, or `None` at the end.
    ///
    /// # Errors
    /// If no reachable node has a block, or a block is invalid.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, RingError> {
        if let Some(data) = self.data.take() {
            return Ok(Some(data));
        }
        while let Some(hash) = self.reader.next_hash() {
            for wanted in self.reader.wanted().take(CONCURRENCY) {
                let node = &self.node;
                self.ahead.entry(wanted).or_insert_with(|| {
                    let node = node.clone();
                    tokio::spawn(async move { node.block(wanted).await })
                });
            }
            let Some(fetched) = self.ahead.remove(&hash) else { return Err(RingError::Lost(hash)) };
            let block = fetched.await.map_err(|_| RingError::Stopped)??.ok_or(RingError::Lost(hash))?;
            let data = self.reader.give(&block)?;
            if !data.is_empty() {
                return Ok(Some(data.to_vec()));
            }
        }
        Ok(None)
    }
}

impl Drop for Reading {
    fn drop(&mut self) {
        self.ahead.values().for_each(JoinHandle::abort);
    }
}
