//! Stores values, whole or split into blocks, on the ring or in the prompt's memory.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

use crate::ring::Id;
use anyhow::{Context as _, anyhow, bail};
use rumormill_dht_protocol::content::{Builder, Entry, EntryKind, Kind, Listing, list};

use crate::commands::client::{Client, Under};
use crate::commands::files;
use rumormill_cli::output;

pub(super) const PIECES_MAX: usize = 4_096;

/// The number of pieces transferred concurrently.
const CONCURRENCY: usize = 8;

/// Maximum number of bytes that the prompt stores locally, or reads into memory for one value.
const BYTES_MAX: u64 = 256 << 20;

/// The name prefix of the pieces in a directory listing.
const PIECE: &str = "piece-";

/// Content-addressed storage for values.
pub(super) trait BlockStore: Sync {
    /// Stores a value, and returns its hash.
    fn store(&self, kind: Kind, bytes: &[u8]) -> anyhow::Result<Id>;

    /// Reads the value stored under `key`, and whether it is a file or a directory.
    fn fetch(&self, key: &str) -> anyhow::Result<(Kind, Vec<u8>)>;
}

impl BlockStore for Client {
    fn store(&self, kind: Kind, bytes: &[u8]) -> anyhow::Result<Id> {
        let written = self.write(Under::Hash, kind, &mut &*bytes)?;
        if written.hash != hash(kind, bytes) {
            bail!("the node stored different content");
        }
        Ok(written.hash)
    }

    fn fetch(&self, key: &str) -> anyhow::Result<(Kind, Vec<u8>)> {
        let incoming = self.read(key, 0)?;
        let (kind, length, expected) = (incoming.kind, incoming.length, key.parse().unwrap_or(incoming.hash));
        if length > BYTES_MAX {
            bail!("{key} has {}; name a file for it: R {key} FILE", output::bytes(length));
        }
        let mut bytes = Vec::new();
        std::io::Read::read_to_end(&mut incoming.reader(), &mut bytes)
            .with_context(|| format!("the download of {key} stopped early"))?;
        if hash(kind, &bytes) != expected {
            bail!("the data for {key} does not match its hash");
        }
        Ok((kind, bytes))
    }
}

/// A local, in-memory value store. Its contents are lost when the prompt exits.
#[derive(Default)]
pub(super) struct Here(Mutex<BTreeMap<String, (Kind, Vec<u8>)>>);

impl Here {
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, (Kind, Vec<u8>)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Deletes a value. Its pieces remain, because other values may share them.
    pub(super) fn delete(&self, key: &str) -> anyhow::Result<()> {
        self.all().remove(&key.to_ascii_lowercase()).map(drop).with_context(|| missing(key))
    }

    /// Returns the hash and length of each value.
    pub(super) fn list(&self) -> Vec<(String, usize)> {
        self.all().iter().map(|(key, (_, bytes))| (key.clone(), bytes.len())).collect()
    }
}

impl BlockStore for Here {
    fn store(&self, kind: Kind, bytes: &[u8]) -> anyhow::Result<Id> {
        let (mut all, hash) = (self.all(), hash(kind, bytes));
        let held: usize = all.values().map(|(_, bytes)| bytes.len()).sum();
        if (held + bytes.len()) as u64 > BYTES_MAX {
            bail!("the prompt stores at most {} locally; W writes to the ring", output::bytes(BYTES_MAX));
        }
        all.insert(hash.to_string(), (kind, bytes.to_vec()));
        Ok(hash)
    }

    fn fetch(&self, key: &str) -> anyhow::Result<(Kind, Vec<u8>)> {
        self.all().get(&key.to_ascii_lowercase()).cloned().with_context(|| missing(key))
    }
}

fn missing(key: &str) -> String {
    format!("{key} is not stored in this prompt; LD lists the local keys")
}

fn hash(kind: Kind, bytes: &[u8]) -> Id {
    let mut builder = Builder::new(kind);
    drop(builder.push(bytes));
    builder.finish().0
}

/// Stores a value as separately readable pieces of `size` bytes, and a directory that lists them. Returns the
/// directory's hash and the number of pieces.
pub(super) fn store_in_pieces(block_store: &dyn BlockStore, bytes: &[u8], size: usize) -> anyhow::Result<(Id, usize)> {
    let pieces: Vec<&[u8]> = bytes.chunks(size).collect();
    if pieces.len() > PIECES_MAX {
        let least = bytes.len().div_ceil(PIECES_MAX);
        bail!("that gives {} pieces; use at least {least} bytes per piece", output::count(pieces.len() as u64));
    }
    // A directory without pieces would be read back as an empty folder.
    if pieces.is_empty() {
        return Ok((block_store.store(Kind::File, bytes)?, 1));
    }
    let roots = parallel_map(&pieces, |piece| block_store.store(Kind::File, piece))?;
    let entry = |(nth, (piece, root)): (usize, (&&[u8], Id))| Entry {
        name: format!("{PIECE}{nth:04}").into_bytes(),
        kind: EntryKind::File,
        length: piece.len() as u64,
        root,
    };
    let entries = pieces.iter().zip(roots).enumerate().map(entry).collect();
    let entries = list(entries).map_err(|error| anyhow!("{error}"))?;
    Ok((block_store.store(Kind::Directory, &entries)?, pieces.len()))
}

/// Reads a value, and reassembles it if it was stored in pieces.
pub(super) fn read_whole(block_store: &dyn BlockStore, key: &str) -> anyhow::Result<Vec<u8>> {
    let (kind, bytes) = block_store.fetch(key)?;
    if kind == Kind::File {
        return Ok(bytes);
    }
    let entries = Listing::default().push(&bytes)?;
    if !entries.iter().all(|entry| entry.name.starts_with(PIECE.as_bytes())) {
        bail!("{key} is a folder with {}; choose a destination: R {key} FOLDER", entries.len());
    }
    let pieces = parallel_map(&entries, |piece| Ok(block_store.fetch(&piece.root.to_string())?.1))?;
    Ok(pieces.concat())
}

/// Returns whether the key holds a value that [`store_in_pieces`] stored.
pub(super) fn is_stored_in_pieces(client: &Client, key: &str) -> anyhow::Result<bool> {
    let incoming = client.read(key, 0)?;
    if incoming.kind == Kind::File {
        return Ok(false);
    }
    let hash = key.parse().unwrap_or(incoming.hash);
    let entries = files::entries(client, hash)?;
    Ok(!entries.is_empty() && entries.iter().all(|entry| entry.name.starts_with(PIECE.as_bytes())))
}

/// Applies `act` to all items in parallel, and returns the results in order.
fn parallel_map<T: Sync, R: Send>(all: &[T], act: impl Fn(&T) -> anyhow::Result<R> + Sync) -> anyhow::Result<Vec<R>> {
    let next = AtomicUsize::new(0);
    let work = || {
        let mut done = Vec::new();
        loop {
            let nth = next.fetch_add(1, Ordering::Relaxed);
            let Some(one) = all.get(nth) else { return anyhow::Ok(done) };
            done.push((nth, act(one)?));
        }
    };
    let done: anyhow::Result<Vec<Vec<(usize, R)>>> = thread::scope(|scope| {
        let workers: Vec<_> = (0..CONCURRENCY.min(all.len())).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(|worker| worker.join().map_err(|_| anyhow!("a worker thread panicked"))?).collect()
    });
    let mut done: Vec<(usize, R)> = done?.into_iter().flatten().collect();
    done.sort_unstable_by_key(|(nth, _)| *nth);
    Ok(done.into_iter().map(|(_, result)| result).collect())
}
