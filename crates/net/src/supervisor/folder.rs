//! The peers' directories, with their disks and keys. Keys are generated up front, so that every peer knows all IDs.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{FlockOperation, flock};
use tempfile::TempDir;

use super::StartError;
use crate::disk;
use crate::{Identity, PeerKey};

const PREFIX: &str = "rumormill-";

/// The file in a temporary folder that its supervisor keeps locked while it runs.
const LOCK_FILE: &str = "lock";

/// Minimum age of an abandoned folder before removal. A newer one may not have been locked by its supervisor yet.
const SWEPT_AFTER: Duration = Duration::from_secs(60);

/// The parent of all peers' folders. A temporary one is removed when this is dropped.
#[derive(Debug)]
pub(super) struct PeersFolder {
    path: PathBuf,
    /// The temporary folder and its lock.
    _temporary: Option<(TempDir, File)>,
}

impl PeersFolder {
    /// Creates `peers/` in the run's folder, or a temporary folder if the run has none.
    pub fn create(run: Option<&Path>) -> Result<Self, StartError> {
        let failed = |path: &Path, source| StartError::Folder { path: path.to_path_buf(), source };
        let (path, temporary) = match run {
            Some(run) => (run.join("peers"), None),
            None => {
                let parent = std::env::temp_dir();
                sweep(&parent);
                let temporary = temporary(&parent).map_err(|source| failed(&parent, source))?;
                (temporary.0.path().to_path_buf(), Some(temporary))
            }
        };
        fs::create_dir_all(&path).map_err(|source| failed(&path, source))?;
        // Child processes get these paths and may have another working directory.
        let path = path.canonicalize().map_err(|source| failed(&path, source))?;
        Ok(Self { path, _temporary: temporary })
    }

    pub fn of(&self, peerid: u32) -> PathBuf {
        self.path.join(peerid.to_string())
    }

    /// Loads or generates the keys of these peers.
    pub fn keys(&self, peers: impl IntoIterator<Item = u32>) -> Result<Vec<PeerKey>, StartError> {
        peers.into_iter().map(|peerid| Ok(Identity::provision(&self.of(peerid))?.key())).collect()
    }

    /// Erases a peer's disk but keeps its key, and thus its identity.
    pub fn wipe(&self, peerid: u32) -> io::Result<()> {
        disk::wipe(&self.of(peerid))
    }
}

/// A private temporary folder. If the owning process is killed, a later process removes the folder.
#[derive(Debug)]
pub struct ScratchFolder(PeersFolder);

impl ScratchFolder {
    /// Creates the temporary folder.
    ///
    /// # Errors
    /// When the temporary directory is not writable.
    pub fn new() -> io::Result<Self> {
        PeersFolder::create(None).map(Self).map_err(io::Error::other)
    }

    /// Returns the folder's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0.path
    }
}

/// Creates and locks a temporary folder that only this user can read.
fn temporary(parent: &Path) -> io::Result<(TempDir, File)> {
    let private = Permissions::from_mode(0o700);
    let folder = tempfile::Builder::new().prefix(PREFIX).permissions(private).tempdir_in(parent)?;
    let lock = File::create(folder.path().join(LOCK_FILE))?;
    flock(&lock, FlockOperation::NonBlockingLockExclusive)?;
    Ok((folder, lock))
}

/// Removes the unlocked temporary folders that killed supervisors left behind. Errors are ignored: either the folder
/// belongs to another user, or a later call will remove it.
fn sweep(parent: &Path) {
    let Ok(entries) = fs::read_dir(parent) else { return };
    for entry in entries.flatten() {
        if !entry.file_name().to_string_lossy().starts_with(PREFIX) {
            continue;
        }
        let Ok(lock) = File::open(entry.path().join(LOCK_FILE)) else { continue };
        let age = lock.metadata().and_then(|metadata| metadata.modified()).ok().and_then(|made| made.elapsed().ok());
        let abandoned = flock(&lock, FlockOperation::NonBlockingLockExclusive).is_ok();
        if abandoned && age.is_some_and(|age| age >= SWEPT_AFTER) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::SystemTime;

    #[test]
    fn cleanup_removes_only_abandoned_run_folders() {
        let parent = tempfile::tempdir().unwrap();
        let old = SystemTime::now() - 2 * SWEPT_AFTER;
        let (living, lock) = temporary(parent.path()).unwrap();
        lock.set_modified(old).unwrap();
        let (killed, lock) = temporary(parent.path()).unwrap();
        lock.set_modified(old).unwrap();
        drop(lock);
        let (young, lock) = temporary(parent.path()).unwrap();
        drop(lock);
        let other = parent.path().join("rumormill-notes");
        fs::create_dir(&other).unwrap();
        sweep(parent.path());
        assert!(!killed.path().exists(), "the abandoned folder was not removed");
        assert!(living.path().exists() && young.path().exists() && other.exists());
        assert_eq!(fs::metadata(living.path()).unwrap().permissions().mode() & 0o777, 0o700);
    }
}
