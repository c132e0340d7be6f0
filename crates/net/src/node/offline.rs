//! The folder of a node that is not running: for backups, restores and repairs.

use std::path::{Path, PathBuf};

use super::folder::Folder;
use super::{DiskReader, NodeError};
use crate::disk::{self, CACHE_BYTES, Disk};

/// The database of a stopped node. No node can start in its folder while this exists.
#[derive(Debug)]
pub struct OfflineDisk {
    disk: Disk,
    _folder: Folder,
}

impl OfflineDisk {
    /// Opens or creates the database in `folder`, whose format may be at most `format`.
    ///
    /// # Errors
    /// When a node runs in the folder, its format is newer, or the database is damaged.
    pub fn open(folder: &Path, format: u32) -> Result<Self, NodeError> {
        let locked = Folder::open(folder)?;
        locked.check_format(format)?;
        Ok(Self { disk: Disk::open_checked(folder, CACHE_BYTES, false)?, _folder: locked })
    }

    /// Returns a reader of the database.
    #[must_use]
    pub fn reader(&self) -> DiskReader {
        DiskReader(self.disk.storage().clone())
    }

    /// Durably writes values under their keys, as one commit.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn write(&self, records: Vec<(Vec<u8>, Vec<u8>)>) -> Result<(), NodeError> {
        Ok(self.disk.storage().commit(records.into_iter().map(|(key, value)| (key, Some(value))).collect())?)
    }

    /// Renames the database in `folder`, so that the node starts with an empty one, and returns its new path.
    ///
    /// # Errors
    /// When a node runs in the folder, or the database cannot be renamed.
    pub fn set_aside(folder: &Path) -> Result<PathBuf, NodeError> {
        let _locked = Folder::open(folder)?;
        disk::set_aside(folder).map_err(|source| NodeError::Folder { path: folder.to_path_buf(), source })
    }
}
