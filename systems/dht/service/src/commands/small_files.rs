//! Uploads a folder's small files in batches of blocks, so that many share a request and a sync of each replica's disk.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rumormill_dht_protocol::content::{Builder, Kind};

use super::client::{Client, ClientError};
use super::files::Uploaded;
use super::local::{self, Unchanged};
use crate::ring::{BATCH_BLOCKS, Id, Written};

/// Maximum size of a file that is uploaded together with others. A larger one is streamed.
const SMALL_BYTES: u64 = 256 << 10;

/// A batch is sent once it has this many bytes, or as many blocks as a request takes.
const BATCH_BYTES: u64 = 4 << 20;

/// Files that are split into blocks, and not sent yet.
#[derive(Default)]
struct Batch {
    files: Vec<(PathBuf, Uploaded)>,
    blocks: BTreeMap<Id, Vec<u8>>,
    bytes: u64,
}

/// Uploads the small files in `folder` that are not in `uploaded` yet, and calls `progress` for each.
pub(super) fn upload(
    client: &Client,
    folder: &Path,
    uploaded: &mut BTreeMap<PathBuf, Uploaded>,
    mut progress: impl FnMut(&Uploaded),
) -> Result<(), ClientError> {
    let mut paths = Vec::new();
    collect(folder, &mut paths)?;
    paths.retain(|path| !uploaded.contains_key(path));
    let mut paths = paths.into_iter().peekable();
    while paths.peek().is_some() {
        let mut batch = Batch::default();
        while !batch.is_full()
            && let Some(path) = paths.next()
        {
            batch.add(path)?;
        }
        for (path, file) in batch.send(client)? {
            progress(&file);
            uploaded.insert(path, file);
        }
    }
    Ok(())
}

fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    for (_, path) in local::entries(folder)? {
        match path.metadata() {
            Ok(about) if about.is_dir() => collect(&path, files)?,
            Ok(about) if about.len() <= SMALL_BYTES => files.push(path),
            _ => {}
        }
    }
    Ok(())
}

impl Batch {
    fn is_full(&self) -> bool {
        self.bytes >= BATCH_BYTES || self.blocks.len() >= BATCH_BLOCKS
    }

    fn add(&mut self, path: PathBuf) -> Result<(), ClientError> {
        let unreadable = || format!("cannot read {}", path.display());
        let mut file = Unchanged::open(&path).with_context(unreadable)?;
        let mut data = Vec::new();
        if let Err(error) = file.by_ref().take(SMALL_BYTES + 1).read_to_end(&mut data) {
            return Err(ClientError::Wrong(format!("{}: {}", unreadable(), file.failure.unwrap_or(error))));
        }
        let bytes = data.len() as u64;
        if bytes > SMALL_BYTES {
            // The file has grown, and is left to be streamed.
            return Ok(());
        }

        let mut builder = Builder::new(Kind::File);
        let full = builder.push(&data);
        let (root, last) = builder.finish();
        let mut blocks = Vec::new();
        for mut block in full.into_iter().chain(last) {
            block.bytes.shrink_to_fit();
            blocks.push(block.hash);
            self.blocks.insert(block.hash, block.bytes);
        }
        self.bytes += bytes;
        let written = Written { key: root, hash: root, bytes, pieces: blocks.len() as u64, found: 0 };
        self.files.push((path, Uploaded { written, blocks }));
        Ok(())
    }

    /// Writes even the blocks that the ring has, since it may have too few copies of them.
    fn send(mut self, client: &Client) -> Result<Vec<(PathBuf, Uploaded)>, ClientError> {
        let (hashes, blocks): (Vec<Id>, Vec<Vec<u8>>) = self.blocks.into_iter().unzip();
        let missing = BTreeSet::from_iter(client.missing(&hashes)?);
        for blocks in blocks.chunks(BATCH_BLOCKS) {
            client.write_blocks(blocks)?;
        }
        for (_, file) in &mut self.files {
            file.written.found = file.blocks.iter().filter(|hash| !missing.contains(hash)).count() as u64;
        }
        Ok(self.files)
    }
}
