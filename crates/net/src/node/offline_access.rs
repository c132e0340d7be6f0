//! Access to a stopped node's database, for restores and repairs.

use std::path::{Path, PathBuf};

use super::NodeError;
use super::folder::Folder;
use crate::disk::{self, CACHE_BYTES, Disk};

/// The database of a stopped node. Holds the folder's lock, so that no node can start there.
#[derive(Debug)]
pub struct OfflineDisk {
    disk: Disk,
    path: PathBuf,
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
        Ok(Self { disk: Disk::open_checked(folder, CACHE_BYTES, false)?, path: folder.to_path_buf(), _folder: locked })
    }

    /// See [`NodeSettings::has_large_values`](crate::NodeSettings::has_large_values).
    #[must_use]
    pub fn with_large_values(self) -> Self {
        Self { disk: self.disk.with_large_values(true), ..self }
    }

    /// Durably writes values under their keys, as one commit.
    ///
    /// # Errors
    /// When the disk cannot be written.
    pub fn write(&self, records: Vec<(Vec<u8>, Vec<u8>)>) -> Result<(), NodeError> {
        Ok(self.disk.storage().commit(records.into_iter().map(|(key, value)| (key, Some(value))).collect())?)
    }

    /// Closes the database so that the node's next start reports a [rollback](rumormill_core::Context::is_rolled_back).
    ///
    /// # Errors
    /// When the folder cannot be written.
    pub fn close_as_copy(self) -> Result<(), NodeError> {
        disk::forget_origin(&self.path).map_err(|source| NodeError::Folder { path: self.path.clone(), source })
    }

    /// Moves the database aside, so that the node starts empty. Returns the old database's new path.
    ///
    /// # Errors
    /// When a node runs in the folder, or the database cannot be renamed.
    pub fn set_aside(folder: &Path) -> Result<PathBuf, NodeError> {
        let _locked = Folder::open(folder)?;
        disk::set_aside(folder).map_err(|source| NodeError::Folder { path: folder.to_path_buf(), source })
    }
}
