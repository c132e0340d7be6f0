//! Upload checkpoints, stored on the ring so that an interrupted upload can resume.

use std::collections::BTreeSet;

use super::remote::{INDEX_BYTES_MAX, values};
use super::transfer::{Blocks, Source};
use super::tree::{self, Node, Tree};
use crate::commands::client::ClientError;
use crate::ring::Id;

/// The minimum number of bytes uploaded between checkpoints. The interval grows with the checkpoint's size.
const CHECKPOINT_BYTES: u64 = 16 << 20;

/// The files and interior tree blocks uploaded so far, which a retry can skip. A DHT key protects them from GC.
pub(super) struct Checkpoint {
    key: String,
    done: Vec<Node>,
    /// The blocks already written by earlier checkpoints of this upload attempt.
    written: BTreeSet<Id>,
    /// The number of bytes sent as of the last checkpoint.
    saved_at: u64,
    is_on_ring: bool,
}

impl Checkpoint {
    /// Loads the checkpoint stored under `key`. The key's value holds the roots of two trees: one contains the
    /// serialized list of uploaded tree nodes, and the other references those nodes.
    pub fn load(blocks: &mut Blocks, key: String) -> Result<Self, ClientError> {
        let value = values(blocks, &key)?.pop();
        let (mut done, is_on_ring) = (Vec::new(), value.is_some());
        if let Some([list, _]) = value.and_then(|value| <[Node; 2]>::try_from(tree::decode(&value)?).ok()) {
            let mut bytes = Vec::new();
            match blocks.chunks(list, INDEX_BYTES_MAX, None).and_then(|chunks| blocks.copy(&chunks, None, &mut bytes)) {
                Err(ClientError::Here(_)) => {}
                read => done = read.map(|()| postcard::from_bytes(&bytes).unwrap_or_default())?,
            }
        }
        Ok(Self { key, done, written: BTreeSet::new(), saved_at: blocks.traffic.sent, is_on_ring })
    }

    pub fn hashes(&self) -> impl Iterator<Item = Id> {
        self.done.iter().map(|node| node.hash)
    }

    pub fn delete(&self, blocks: &Blocks) -> Result<(), ClientError> {
        if self.is_on_ring { blocks.client.delete(&self.key) } else { Ok(()) }
    }

    pub fn add(&mut self, blocks: &mut Blocks, node: Node) -> Result<(), ClientError> {
        self.done.push(node);
        if blocks.traffic.sent - self.saved_at < CHECKPOINT_BYTES.max(1000 * self.done.len() as u64) {
            return Ok(());
        }
        self.written.extend(self.done.iter().map(|node| node.hash));
        let list = postcard::to_vec(&self.done).map_err(anyhow::Error::from)?;
        let list = Source::of_bytes(list).map_err(anyhow::Error::from)?;
        let references = Source::of_listings(Tree::over(self.done.clone()));
        for source in [&list, &references] {
            blocks.put(source, source.tree.root, &mut self.written, &mut |_, _| Ok(()))?;
        }
        blocks.write_listing(&self.key, &[list.tree.root, references.tree.root])?;
        (self.saved_at, self.is_on_ring) = (blocks.traffic.sent, true);
        Ok(())
    }
}
