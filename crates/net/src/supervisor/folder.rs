//! The peers' directories, with their disks and keys. Keys are generated up front, so that every peer knows all IDs.

use std::path::{Path, PathBuf};
use std::{fs, io};

use rumormill_fs::temporary::{self, TempDir};

use super::StartError;
use crate::disk;
use crate::{Identity, PeerKey};

/// The parent of all peers' folders. A temporary one is removed when this is dropped.
#[derive(Debug)]
pub(super) struct PeersFolder {
    path: PathBuf,
    _temporary: Option<TempDir>,
}

impl PeersFolder {
    /// Creates `peers/` in the run's folder, or a temporary folder if the run has none.
    pub fn create(run: Option<&Path>) -> Result<Self, StartError> {
        let failed = |path: &Path, source| StartError::Folder { path: path.to_path_buf(), source };
        let (path, temporary) = match run {
            Some(run) => (run.join("peers"), None),
            None => {
                let temporary = temporary::folder("peers").map_err(|source| failed(&std::env::temp_dir(), source))?;
                (temporary.path().to_path_buf(), Some(temporary))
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
