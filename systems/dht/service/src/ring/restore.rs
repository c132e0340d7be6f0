//! Restores a backup, and keeps what it says about its node until the restored one has joined a ring.

use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind};
use std::path::Path;

use rumormill_dht_protocol::dht::MEMBER_RECORD;
use rumormill_net::OfflineDisk;
use rumormill_service::backup;
use serde::{Deserialize, Serialize};

use super::node::FORMAT;
use super::{Node, RingError};

/// The tag that identifies a backup file as that of a ring node.
pub(crate) const BACKUP_KIND: &str = "ring";

/// The key of the backup's record that holds the [`Origin`].
pub(super) const ORIGIN_RECORD: &[u8] = b"backup/origin";

/// The file that holds the [`Origin`] in a restored folder.
const FILE: &str = "restored.json";

/// The number of backup records restored in one commit.
const BATCH: usize = 256;

/// The node of which a backup was taken. The default stands for releases up to 0.1.3, which did not describe it.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// Whether its HTTP API required a token.
    pub has_token: bool,
    /// Whether its ring was closed or had an allow list.
    pub is_restricted: bool,
    /// Whether its ring keeps tombstones for ever, and so has one for each key that was deleted after the backup.
    pub keeps_tombstones: bool,
}

impl Origin {
    pub(super) fn of(node: &Node) -> Self {
        let has_token = node.folder().join(rumormill_fs::token::FILE).exists();
        Self { has_token, is_restricted: node.is_restricted(), keeps_tombstones: true }
    }

    /// Returns the origin of a folder that was restored, and whose node has not been a member since.
    pub(super) fn load(folder: &Path) -> Result<Option<Self>, RingError> {
        let path = folder.join(FILE);
        let read = || -> io::Result<Self> { Ok(serde_json::from_slice(&fs::read(&path)?)?) };
        match read() {
            Ok(origin) => Ok(Some(origin)),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
            Err(error) => Err(RingError::Unsafe(format!("cannot read {}: {error}; restore again", path.display()))),
        }
    }

    pub(super) fn forget(folder: &Path) {
        let path = folder.join(FILE);
        if let Err(error) = fs::remove_file(&path)
            && error.kind() != ErrorKind::NotFound
        {
            tracing::warn!("cannot remove {}: {error}", path.display());
        }
    }
}

/// Fills an empty folder from the backup in `file`.
pub(crate) fn restore(file: &Path, folder: &Path) -> io::Result<Origin> {
    let disk = OfflineDisk::open(folder, FORMAT).map_err(io::Error::other)?.with_large_values();
    let (mut origin, mut batch) = (Origin::default(), Vec::new());
    backup::read(BACKUP_KIND, BufReader::new(File::open(file)?), |key, value| {
        match &key[..] {
            ORIGIN_RECORD => origin = serde_json::from_slice(&value)?,
            MEMBER_RECORD => {}
            _ => batch.push((key, value)),
        }
        if batch.len() == BATCH {
            disk.write(std::mem::take(&mut batch)).map_err(io::Error::other)?;
        }
        Ok(())
    })?;
    disk.write(batch).map_err(io::Error::other)?;
    disk.close_as_copy().map_err(io::Error::other)?;
    rumormill_fs::replace(&folder.join(FILE), serde_json::to_vec(&origin)?)?;
    Ok(origin)
}
