//! Uploads and downloads Merkle trees, skipping the blocks that the receiver already has.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt as _;
use std::thread::{self, JoinHandle};

use anyhow::{Context as _, anyhow, ensure};
use rumormill_dht_protocol::content::{Block, Built, Expected, Kind};

use super::tree::{self, CHUNK_MEAN, CHUNK_MIN, Node, Tree};
use crate::commands::client::{Client, ClientError, Under};
use crate::ring::{BATCH_BLOCKS, Id};

/// The approximate size of a request in bytes, and the maximum number of requests in flight.
const BATCH_BYTES: usize = 1 << 20;
const REQUESTS: usize = 6;
/// The maximum depth of a block tree. Each level has at most half as many nodes as the one below.
const LEVELS_MAX: usize = 40;

/// A local file or buffer, with its block tree.
pub(super) struct Source {
    pub tree: Tree,
    data: Data,
}

enum Data {
    File(File),
    Memory(Vec<u8>),
}

impl Source {
    pub fn of_file(file: File) -> io::Result<Self> {
        Ok(Self { tree: Tree::read(&file)?, data: Data::File(file) })
    }

    /// Creates a source from a file and the tree computed during the scan.
    pub const fn of_scanned(file: File, tree: Tree) -> Self {
        Self { tree, data: Data::File(file) }
    }

    pub fn of_bytes(bytes: Vec<u8>) -> io::Result<Self> {
        Ok(Self { tree: Tree::read(&bytes[..])?, data: Data::Memory(bytes) })
    }

    /// Creates a source with only a tree's interior nodes, for a tree whose leaves are already on the ring.
    pub const fn of_listings(tree: Tree) -> Self {
        Self { tree, data: Data::Memory(Vec::new()) }
    }

    /// Returns a chunk's data and its encoded block, or `None` if the source lacks the chunk or its data has changed.
    fn chunk(&self, chunk: Node) -> Option<(Vec<u8>, Built)> {
        let (offset, mut data) = (*self.tree.offsets.get(&chunk.hash)?, vec![0; chunk.length as usize]);
        match &self.data {
            Data::File(file) => file.read_exact_at(&mut data, offset).ok()?,
            Data::Memory(bytes) => data.copy_from_slice(bytes.get(offset as usize..)?.get(..chunk.length as usize)?),
        }
        let (_, block) = Node::block(false, &data);
        (block.hash == chunk.hash).then_some((data, block))
    }
}

/// The volume of block data, in bytes, transferred between a device and its node.
#[derive(Clone, Copy, Default)]
pub(super) struct Traffic {
    pub sent: u64,
    pub received: u64,
}

/// Reads and writes blocks on the ring. [`ClientError::Here`] affects only one file; other errors affect all files.
pub(super) struct Blocks {
    pub client: Client,
    pub traffic: Traffic,
    batch: Vec<Vec<u8>>,
    batch_bytes: usize,
    /// The blocks queued since the last key write. The next key write verifies that they are on the ring.
    unverified: Vec<Id>,
    writes: VecDeque<JoinHandle<Result<(), ClientError>>>,
}

impl Blocks {
    pub fn new(client: Client) -> Self {
        Self {
            client,
            traffic: Traffic::default(),
            batch: Vec::new(),
            batch_bytes: 0,
            unverified: Vec::new(),
            writes: VecDeque::new(),
        }
    }

    /// Fetches the data of these blocks, omitting any that the ring lacks.
    pub fn get(&mut self, nodes: impl IntoIterator<Item = Node>) -> Result<Fetched, ClientError> {
        fetch(&self.client, nodes).inspect(|found| self.traffic.count(found))
    }

    /// Replaces each interior node in `level` with its children, read from `known` if possible, or else from the ring.
    fn descend(&mut self, level: &[Node], known: Option<&Tree>, max: usize) -> Result<Vec<Node>, ClientError> {
        let known = |node: &Node| known?.listings.get(&node.hash);
        let mut below = Vec::new();
        for nodes in level.chunks(BATCH_BLOCKS) {
            let fetched = self.get(nodes.iter().copied().filter(|node| node.is_listing && known(node).is_none()))?;
            for node in nodes {
                let children = match known(node) {
                    _ if !node.is_listing => Some(vec![*node]),
                    Some(children) => Some(children.clone()),
                    None => fetched.get(&node.hash).and_then(|bytes| tree::decode(bytes)),
                };
                below.extend(children.ok_or_else(|| anyhow!(Unavailable(node.hash)))?);
                if below.len() > max {
                    return Err(malformed().into());
                }
            }
        }
        Ok(below)
    }

    /// Returns the chunks below `root` in order. `size_max` bounds the content's size.
    pub fn chunks(&mut self, root: Node, size_max: u64, known: Option<&Tree>) -> Result<Vec<Node>, ClientError> {
        let mut level = vec![root];
        for _ in 0..LEVELS_MAX {
            if level.iter().all(|node| !node.is_listing) {
                return Ok(level);
            }
            level = self.descend(&level, known, (size_max / CHUNK_MIN as u64) as usize + 1)?;
        }
        Err(malformed().into())
    }

    /// Writes `chunks` to `output`, reading them from `source` if it has them and otherwise from the ring.
    pub fn copy(
        &mut self,
        chunks: &[Node],
        source: Option<&Source>,
        output: &mut dyn Write,
    ) -> Result<(), ClientError> {
        let (client, traffic) = (&self.client, &mut self.traffic);
        let read = |chunks: &[Node]| {
            let local: Fetched =
                chunks.iter().filter_map(|chunk| Some((chunk.hash, source?.chunk(*chunk)?.0))).collect();
            fetch(client, chunks.iter().copied().filter(|chunk| !local.contains_key(&chunk.hash))).map(|it| (local, it))
        };
        thread::scope(|scope| {
            let batches = chunks.chunks(BATCH_BYTES / CHUNK_MEAN);
            let mut reads = batches.clone().map(|chunks| scope.spawn(move || read(chunks)));
            let mut in_flight = VecDeque::new();
            for chunks in batches {
                in_flight.extend(reads.by_ref().take(REQUESTS - in_flight.len()));
                let Some(next) = in_flight.pop_front() else { break };
                let (local, fetched) = next.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
                traffic.count(&fetched);
                for chunk in chunks {
                    let data = local.get(&chunk.hash).or(fetched.get(&chunk.hash));
                    write_chunk(*chunk, data.ok_or_else(|| anyhow!(Unavailable(chunk.hash)))?, output)?;
                }
            }
            Ok(())
        })
    }

    /// Adds the blocks of the already uploaded tree `old` to `stored`, so that the upload of `new` can skip them.
    pub fn note_shared(&mut self, old: Node, new: &Tree, stored: &mut BTreeSet<Id>) -> Result<(), ClientError> {
        let mut level = vec![old];
        for _ in 0..LEVELS_MAX {
            level.retain(|node| {
                let is_new = stored.insert(node.hash) || *node == old;
                is_new && node.is_listing && !new.listings.contains_key(&node.hash)
            });
            level = match self.descend(&level, None, usize::MAX) {
                // If an interior node cannot be read, the blocks below it are uploaded again.
                Err(ClientError::Here(_)) => {
                    level.iter().for_each(|node| _ = stored.remove(&node.hash));
                    break;
                }
                below => below?,
            };
        }
        Ok(())
    }

    /// Queues the blocks under `node` for upload, children first, skipping those in `stored`. Calls `on_listing` for
    /// each interior node.
    pub fn put(
        &mut self,
        source: &Source,
        node: Node,
        stored: &mut BTreeSet<Id>,
        on_listing: &mut dyn FnMut(&mut Self, Node) -> Result<(), ClientError>,
    ) -> Result<(), ClientError> {
        if stored.contains(&node.hash) {
            return Ok(());
        }
        let mut children = source.tree.listings.get(&node.hash).into_iter().flatten();
        children.try_for_each(|child| self.put(source, *child, stored, on_listing))?;
        self.queue(source, node)?;
        stored.insert(node.hash);
        if node.is_listing { on_listing(self, node) } else { Ok(()) }
    }

    fn queue(&mut self, source: &Source, node: Node) -> Result<(), ClientError> {
        let block = match source.tree.listings.get(&node.hash) {
            Some(children) => Node::block(true, &tree::encode(children)).1,
            None => source.chunk(node).context("it changed while it was read")?.1,
        };
        self.batch_bytes += block.bytes.len();
        self.batch.push(block.bytes);
        self.unverified.push(node.hash);
        if self.batch.len() >= BATCH_BLOCKS || self.batch_bytes >= BATCH_BYTES {
            self.send(REQUESTS - 1)
        } else {
            Ok(())
        }
    }

    /// Discards the queued blocks of a failed upload.
    pub fn discard_unsent(&mut self) {
        (self.batch, self.batch_bytes, self.unverified) = Default::default();
        _ = self.send(0);
    }

    /// Sends the queued blocks, and then stores the list of `children` under `key`. Fails with [`ClientError::Missing`]
    /// if garbage collection has removed one of the blocks.
    pub fn write_listing(&mut self, key: &str, children: &[Node]) -> Result<(), ClientError> {
        self.send(0)?;
        let write = || self.client.write(Under::Key(key), Kind::Directory, &mut &tree::encode(children)[..]);
        self.client.refer_to(&std::mem::take(&mut self.unverified), write).map(drop)
    }

    /// Whether the ring has every block of the content with this root and size.
    pub fn has_all(&mut self, root: Node, size: u64) -> Result<bool, ClientError> {
        match self.chunks(root, size, None) {
            Err(ClientError::Here(_)) => Ok(false),
            chunks => Ok(self.client.missing(&chunks?.iter().map(|chunk| chunk.hash).collect::<Vec<_>>())?.is_empty()),
        }
    }

    /// Uploads any blocks of `source` that are missing from the ring. A key must already refer to its root.
    pub fn put_missing(&mut self, source: &Source) -> Result<(), ClientError> {
        let own: BTreeMap<Id, Node> = source.tree.nodes().map(|node| (node.hash, node)).collect();
        for hash in self.client.missing(&own.keys().copied().collect::<Vec<_>>())? {
            own.get(&hash).map_or(Ok(()), |node| self.queue(source, *node))?;
        }
        self.unverified.clear();
        self.send(0)
    }

    /// Sends the queued blocks, and waits until at most `in_flight` requests are pending. An error leaves none pending.
    fn send(&mut self, in_flight: usize) -> Result<(), ClientError> {
        let (client, batch) = (self.client.clone(), std::mem::take(&mut self.batch));
        self.traffic.sent += std::mem::take(&mut self.batch_bytes) as u64;
        self.writes.extend((!batch.is_empty()).then(|| thread::spawn(move || client.write_blocks(&batch))));
        let mut result = Ok(());
        while (self.writes.len() > in_flight || result.is_err())
            && let Some(write) = self.writes.pop_front()
        {
            result = result.and(write.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        }
        result
    }
}

/// The verified data of blocks.
type Fetched = BTreeMap<Id, Vec<u8>>;

impl Traffic {
    fn count(&mut self, fetched: &Fetched) {
        self.received += fetched.values().map(|data| data.len() as u64).sum::<u64>();
    }
}

fn fetch(client: &Client, nodes: impl IntoIterator<Item = Node>) -> Result<Fetched, ClientError> {
    let hashes: Vec<Id> = nodes.into_iter().map(|node| node.hash).collect::<BTreeSet<_>>().into_iter().collect();
    let mut found = Fetched::new();
    for hashes in hashes.chunks(BATCH_BLOCKS) {
        client.read_blocks(hashes, |hash, bytes| {
            if let Ok(Block::Data(_, data)) = Expected::from(hash).open(bytes) {
                found.insert(hash, data.to_vec());
            }
        })?;
    }
    Ok(found)
}

pub(super) fn write_chunk(chunk: Node, data: &[u8], output: &mut dyn Write) -> anyhow::Result<()> {
    ensure!(data.len() == chunk.length as usize, malformed());
    Ok(output.write_all(data)?)
}

#[derive(Debug, thiserror::Error)]
#[error("the ring lacks the block {0}; a device that has the file uploads it again in its next round")]
pub(super) struct Unavailable(Id);

pub(super) fn malformed() -> anyhow::Error {
    anyhow!("another device has published malformed content")
}
