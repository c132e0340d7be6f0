//! Uploads a device's content, and publishes its index.

use std::collections::BTreeSet;

use anyhow::anyhow;
use rumormill_cli::output;
use rumormill_dht_protocol::sync::{Content, Entry, Index, Item, Path, State};

use super::checkpoint::Checkpoint;
use super::folder::RealFolder;
use super::remote::Remote;
use crate::commands::client::ClientError;
use crate::ring::Id;

/// A file counts as large if it exceeds both this size and the total size of all smaller files. The index is published
/// before a large file is uploaded, so that the file neither delays small files nor uses up their quota.
const STAGE_BYTES: u64 = 256 << 10;
/// Bytes of quota that large uploads leave free for indexes and small edits: `(fixed amount, amount per path)`.
const RESERVE_BYTES: (u64, u64) = (128 << 10, 400);
/// Uploads of up to this many bytes skip the quota check, which queries every node.
const UNCHECKED_BYTES: u64 = 16 << 10;

/// The paths that could not be published, and why.
pub(super) type Problems = Vec<(Path, String)>;

struct Publisher<'a> {
    remote: &'a mut Remote,
    folder: &'a mut RealFolder,
    state: &'a State,
    /// The blocks that need no upload, because a ring key already refers to them or they were already sent.
    stored: BTreeSet<Id>,
    checkpoint: Checkpoint,
    /// The remaining upload budget in bytes, or `None` if no quota applies.
    room: Option<u64>,
    problems: Problems,
}

/// Uploads the indexed content that the ring lacks, then publishes the index. A file that cannot be uploaded, or that
/// the latest rules ignore, keeps its earlier entry.
pub(super) fn publish(remote: &mut Remote, folder: &mut RealFolder, state: &State) -> Result<Problems, ClientError> {
    let device = state.device();
    remote.register(&folder.blocks, device)?;
    let wanted = publication(remote, folder, state, &|_| true);
    if remote.index_of(device) == Some(&wanted) {
        return Ok(Vec::new());
    }
    folder.blocks.discard_unsent();
    let checkpoint = Checkpoint::load(&mut folder.blocks, format!("{}/upload", remote.key(device)))?;
    let contents = remote.indexes().into_iter().flat_map(Index::values).filter_map(Entry::content);
    let stored: BTreeSet<Id> = contents.map(|content| content.hash).chain(checkpoint.hashes()).collect();
    let files = wanted.iter().filter_map(|(path, entry)| Some((path, entry.content()?)));
    let mut files: Vec<_> = files.filter(|(_, content)| !stored.contains(&content.hash)).collect();
    files.sort_by_key(|(_, content)| content.size);

    let reserve = RESERVE_BYTES.0 + RESERVE_BYTES.1 * wanted.len() as u64;
    let is_small = files.iter().map(|(_, content)| content.size).sum::<u64>() <= UNCHECKED_BYTES;
    let room = if is_small { None } else { folder.blocks.client.room()? };
    // Reserve some quota so that small edits still fit, but never more than half of what remains.
    let room = room.map(|room| room.saturating_sub(reserve).max(room / 2));
    let mut publisher = Publisher { remote, folder, state, stored, checkpoint, room, problems: Vec::new() };
    match (publisher.upload_all(&files), files.last()) {
        // The quota ran out. Pipelining hides which file was refused, so report the error for the largest one.
        (Err(ClientError::Refused(why)), Some((path, _))) => publisher.problems.push(((*path).clone(), why)),
        (result, _) => result?,
    }
    Ok(publisher.problems)
}

fn publication(remote: &Remote, folder: &RealFolder, state: &State, is_stored: &dyn Fn(Content) -> bool) -> Index {
    state.publication(remote.index_of(state.device()), |path, entry| {
        !folder.rules.excludes(path, entry.item == Item::Directory) && entry.content().is_none_or(is_stored)
    })
}

impl Publisher<'_> {
    fn upload_all(&mut self, files: &[(&Path, Content)]) -> Result<(), ClientError> {
        let mut smaller = 0;
        for &(path, content) in files {
            if content.size > STAGE_BYTES.max(smaller) {
                self.write_index()?;
            }
            smaller += content.size;
            match self.upload(path, content) {
                Err(ClientError::Here(error)) => self.problems.push((path.clone(), error.to_string())),
                uploaded => uploaded?,
            }
        }
        self.write_index()?;
        self.checkpoint.delete(&self.folder.blocks)
    }

    fn upload(&mut self, path: &Path, content: Content) -> Result<(), ClientError> {
        if self.stored.contains(&content.hash) {
            return Ok(());
        }
        let earlier = self.remote.index_of(self.state.device()).and_then(|index| index.get(path)?.content());
        // With no earlier version or checkpoint to reuse, the quota can be checked before reading the file.
        if earlier.is_none() && self.checkpoint.hashes().next().is_none() {
            self.room_after(content.size)?;
        }
        let source = self.folder.source(path, content)?;
        if let Some(old) = earlier {
            self.folder.blocks.note_shared(old.into(), &source.tree, &mut self.stored)?;
        }
        if self.room.is_some() {
            self.room = self.room_after(source.tree.bytes_without(&self.stored))?;
        }
        let Self { folder, stored, checkpoint, .. } = self;
        folder.blocks.put(&source, content.into(), stored, &mut |blocks, node| checkpoint.add(blocks, node))?;
        checkpoint.add(&mut folder.blocks, content.into())
    }

    fn room_after(&self, bytes: u64) -> anyhow::Result<Option<u64>> {
        let advice = "run `rumormill ring gc`, raise the nodes' --quota, or ignore the file";
        let too_large = || anyhow!("its {} exceed the ring's quota; {advice}", output::bytes(bytes));
        self.room.map(|room| room.checked_sub(bytes).ok_or_else(too_large)).transpose()
    }

    /// Publishes the index entries whose content has been uploaded.
    fn write_index(&mut self) -> Result<(), ClientError> {
        let index = publication(self.remote, self.folder, self.state, &|content| self.stored.contains(&content.hash));
        self.remote.write_index(&mut self.folder.blocks, self.state.device(), index)
    }
}
