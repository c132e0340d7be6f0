//! Brings a job's images into the cache of another host, unless they are there already.
//!
//! An agent asks its coordinator, which answers with chunks of the exported image and then an empty message. The tasks
//! of a job array read the exports from a folder that all jobs share.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Cursor, Read, Write};
use std::path::{Path, PathBuf};

use rumormill_images::Cache;
use rumormill_net::cluster::{Channel, Receiver, Sender};
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::agent::Report;

/// The digest of each image, by the experiment's name for it.
pub(super) type Images = BTreeMap<String, String>;

/// The export waits while this many chunks are unsent.
const QUEUED_CHUNKS: usize = 4;

/// Why an image cannot be brought into this host's cache. A `String` is the cache's own message.
#[derive(Debug, thiserror::Error)]
pub(super) enum TransferError {
    #[error("{0}")]
    Cache(String),
    #[error("cannot import {}: {error}; submit the job again", file.display())]
    MissingExport { file: PathBuf, error: io::Error },
    #[error("cannot import {}: {why}", file.display())]
    InvalidExport { file: PathBuf, why: String },
    #[error(transparent)]
    Connection(io::Error),
}

fn export_file(folder: &Path, digest: &str) -> PathBuf {
    folder.join(digest.replace(':', "-"))
}

/// Exports the images that no earlier job has left in `folder`.
pub(super) fn export_to(folder: &Path, images: &Images) -> io::Result<()> {
    for digest in images.values().filter(|digest| !export_file(folder, digest).exists()) {
        fs::create_dir_all(folder)?;
        let mut file = rumormill_fs::temporary::track(|| tempfile::NamedTempFile::new_in(folder))?;
        Cache::of_user().and_then(|cache| cache.export(digest, &mut file)).map_err(io::Error::other)?;
        file.as_file().sync_all()?;
        rumormill_fs::temporary::publish(file, |file| Ok(file.persist(export_file(folder, digest))?))?;
    }
    Ok(())
}

/// Imports the images that this host lacks from the exports in `folder`.
pub(super) fn import_from(folder: &Path, images: &Images) -> Result<(), TransferError> {
    for (name, digest) in images {
        let cache = Cache::of_user().map_err(TransferError::Cache)?;
        if cache.has(digest) {
            continue;
        }
        let file = export_file(folder, digest);
        let mut export = match File::open(&file) {
            Ok(export) => export,
            Err(error) => return Err(TransferError::MissingExport { file, error }),
        };
        cache.import(digest, name, &mut export).map_err(|why| TransferError::InvalidExport { file, why })?;
    }
    Ok(())
}

/// Answers an agent's [`Report::NeedsImage`]. Returns `None` once the image is sent. If the export fails or the
/// host is lost, returns the report with which the agent's shard ends.
pub(super) async fn send(digest: String, sender: &Sender, receiver: &mut Receiver) -> Option<io::Result<Report>> {
    let (upload, mut chunks) = mpsc::channel(QUEUED_CHUNKS);
    let export = tokio::task::spawn_blocking(move || Cache::of_user()?.export(&digest, &mut Upload(upload)));
    let forward = async {
        while let Some(chunk) = chunks.recv().await {
            sender.send_bytes(chunk).await;
        }
        export.await.map_err(|error| error.to_string())??;
        sender.send_bytes(Vec::new()).await;
        Ok(())
    };
    // The agent says nothing before the last message, so `recv` returns only if its host is lost.
    tokio::select! {
        biased;
        sent = forward => sent.err().map(|why: String| Ok(Report::Done(Err(why)))),
        lost = receiver.recv() => Some(lost),
    }
}

/// Imports the images that this host lacks from its coordinator. Blocks, so it must not run on the runtime's thread.
pub(super) fn fetch(images: &Images, channel: &mut Channel) -> Result<(), TransferError> {
    for (name, digest) in images {
        let cache = Cache::of_user().map_err(TransferError::Cache)?;
        if cache.has(digest) {
            continue;
        }
        let request = Some(Report::NeedsImage(name.clone()));
        let mut download = Download { channel, request, chunk: Cursor::default(), has_ended: false };
        let imported = cache.import(digest, name, &mut download);
        // The rest of the answer must not be taken for the next message.
        if download.request.is_none() {
            io::copy(&mut download, &mut io::sink()).map_err(TransferError::Connection)?;
        }
        imported.map_err(TransferError::Cache)?;
    }
    Ok(())
}

/// The writer of an export, which queues each chunk for sending.
struct Upload(mpsc::Sender<Vec<u8>>);

impl Write for Upload {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        if !chunk.is_empty() {
            self.0.blocking_send(chunk.to_vec()).map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The reader of an import, which asks the coordinator for the image and receives its chunks.
struct Download<'a> {
    channel: &'a mut Channel,
    /// The request, until the first read sends it. That holds the cache's lock, so of the hosts that share a cache only
    /// one asks.
    request: Option<Report>,
    chunk: Cursor<Vec<u8>>,
    has_ended: bool,
}

impl Read for Download<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let runtime = Handle::current();
        if let Some(request) = self.request.take() {
            runtime.block_on(self.channel.sender.send(&request));
        }
        let is_used_up = self.chunk.position() == self.chunk.get_ref().len() as u64;
        if is_used_up && !self.has_ended {
            let chunk = runtime.block_on(self.channel.receiver.recv_bytes())?;
            self.has_ended = chunk.is_empty();
            self.chunk = Cursor::new(chunk);
        }
        self.chunk.read(buffer)
    }
}
