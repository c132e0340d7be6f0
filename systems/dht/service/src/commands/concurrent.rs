//! Uploads the small files of a folder concurrently, because each one waits for the disks of its replicas.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

use super::client::{Client, ClientError};
use super::local;
use crate::ring::Written;

/// The uploads in flight, each on a connection of its own.
const CONNECTIONS: usize = 48;

/// The size up to which a file is small. The node already writes the blocks of a larger one concurrently.
const SMALL_BYTES: u64 = 256 << 10;

fn collect(folder: &Path, files: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    for (_, path) in local::entries(folder)?.stored {
        match path.metadata() {
            Ok(about) if about.is_dir() => collect(&path, files)?,
            Ok(about) if about.len() <= SMALL_BYTES => files.push(path),
            _ => {}
        }
    }
    Ok(())
}

/// Calls `upload` for each small file below `folder`, and `progress` after each. The first error stops it.
pub(super) fn small_files(
    client: &Client,
    folder: &Path,
    upload: impl Fn(&Client, &Path) -> Result<Written, ClientError> + Sync,
    mut progress: impl FnMut(&Written),
) -> Result<BTreeMap<PathBuf, Written>, ClientError> {
    let (mut files, next) = (Vec::new(), AtomicUsize::new(0));
    collect(folder, &mut files)?;
    std::thread::scope(|scope| {
        let (sender, results) = mpsc::sync_channel(CONNECTIONS);
        for _ in 0..CONNECTIONS.min(files.len()) {
            let (client, sender, files, next, upload) = (client.separate(), sender.clone(), &files, &next, &upload);
            scope.spawn(move || {
                while let Some(path) = files.get(next.fetch_add(1, Ordering::Relaxed))
                    && sender.send(upload(&client, path).map(|written| (path.clone(), written))).is_ok()
                {
                }
            });
        }
        drop(sender);
        results.into_iter().map(|result| result.inspect(|(_, written)| progress(written))).collect()
    })
}
