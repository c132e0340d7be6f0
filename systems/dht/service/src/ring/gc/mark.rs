//! The mark phase: walks the Merkle trees of files and directories from their roots.

use std::collections::BTreeSet;

use rumormill_dht_protocol::content::{Block, DATA_MAX, Expected, Kind, Listing};
use tokio::task::JoinSet;

use crate::ring::{Id, Node, RingError};

/// The maximum number of concurrent block reads.
const CONCURRENCY: usize = 16;

/// Returns the `blocks` that are unreachable from `roots`, a list of `(key, content root)` pairs.
pub(super) async fn unreachable(
    node: &Node,
    roots: Vec<(Id, Id)>,
    mut blocks: BTreeSet<Id>,
) -> Result<Vec<Id>, RingError> {
    let mut pending: Vec<(Id, Id, bool)> = roots.into_iter().map(|(key, root)| (key, root, true)).collect();
    let (mut visited, mut reads) = (BTreeSet::new(), JoinSet::new());
    loop {
        while reads.len() < CONCURRENCY
            && let Some((key, hash, is_root)) = pending.pop()
        {
            blocks.remove(&hash);
            if visited.insert((hash, is_root)) {
                let node = node.clone();
                reads.spawn(async move { (key, references(&node, hash, is_root).await) });
            }
        }
        let Some(read) = reads.join_next().await else { return Ok(blocks.into_iter().collect()) };
        let (key, references) = read.map_err(|_| RingError::Stopped)?;
        let unreadable =
            |error| format!("the value of {key} is unreadable ({error}); write or delete that key, or try again");
        for (child, is_root) in references.map_err(|error| RingError::Collection(unreadable(error)))? {
            let is_leaf = child.length.is_some_and(|length| length <= DATA_MAX as u64);
            if is_leaf && (!is_root || child.kind == Some(Kind::File)) {
                blocks.remove(&child.hash);
            } else {
                pending.push((key, child.hash, is_root));
            }
        }
    }
}

/// Returns the blocks that a block references, each with a flag that is set for the root of a file or directory.
async fn references(node: &Node, hash: Id, is_root: bool) -> Result<Vec<(Expected, bool)>, RingError> {
    let bytes = node.block(hash).await?.ok_or(RingError::Lost(hash))?;
    // Treat a malformed block as having no references, since no reader could follow them.
    let Ok(block) = Expected::from(hash).open(&bytes) else { return Ok(Vec::new()) };
    let mut references = Vec::new();
    if let Block::Branch(branch) = block {
        references.extend(branch.children().map(|child| (child, false)));
    }
    if is_root && block.kind() == Kind::Directory {
        let (mut reading, mut listing) =
            (node.reading(hash, 0).await?.ok_or(RingError::Lost(hash))?, Listing::default());
        while let Some(Ok(entries)) = reading.next().await?.map(|data| listing.push(&data)) {
            references.extend(entries.iter().map(|entry| (entry.into(), true)));
        }
    }
    Ok(references)
}
