//! Uploads a folder's small files concurrently, to hide the replicas' disk latency.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

use super::client::{Client, ClientError};
use super::files::Uploaded;
use super::local;

/// The number of concurrent uploads, each on its own connection.
const CONNECTIONS: usize = 48;

/// Maximum size of a file that is uploaded concurrently with others. Larger files get block-level parallelism instead.
const SMALL_BYTES: u64 = 256 << 10;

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

/// Calls `upload` and then `progress` for each small file in `folder` not yet in `uploaded`. Stops at the first error.
pub(super) fn small_files(
    client: &Client,
    folder: &Path,
    uploaded: &mut BTreeMap<PathBuf, Uploaded>,
    upload: impl Fn(&Client, &Path) -> Result<Uploaded, ClientError> + Sync,
    mut progress: impl FnMut(&Uploaded),
) -> Result<(), ClientError> {
    let (mut files, next) = (Vec::new(), AtomicUsize::new(0));
    collect(folder, &mut files)?;
    files.retain(|path| !uploaded.contains_key(path));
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
        for result in results {
            let (path, file) = result?;
            progress(&file);
            uploaded.insert(path, file);
        }
        Ok(())
    })
}
