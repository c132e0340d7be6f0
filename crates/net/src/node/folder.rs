//! A node's directory, with its lock file, on-disk format version and boot counter.

use std::cmp::Ordering;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use super::NodeError;
use crate::clock::epoch_ns;

/// The file that is locked while a node uses the folder. It holds the process id.
const LOCK_FILE: &str = "lock";

/// The file with the latest boot number.
const BOOT_FILE: &str = "boot";

/// The file with the version of the folder's format. A folder without one has format 1.
const FORMAT_FILE: &str = "format";

/// A folder that is locked against other nodes until this is dropped.
#[derive(Debug)]
pub(super) struct Folder {
    path: PathBuf,
    /// The operating system releases the lock when the process ends, even if it is killed.
    _lock: File,
}

impl Folder {
    /// Creates the folder if necessary, and locks it.
    pub fn open(path: &Path) -> Result<Self, NodeError> {
        let lock_path = path.join(LOCK_FILE);
        let failed = |source| NodeError::Folder { path: lock_path.clone(), source };
        rumormill_fs::create_directories(path).map_err(failed)?;
        let mut lock =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&lock_path).map_err(failed)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let mut process = String::new();
                let _ = lock.take(20).read_to_string(&mut process);
                return Err(NodeError::InUse { folder: path.to_path_buf(), process: process.trim().to_string() });
            }
            Err(TryLockError::Error(source)) => return Err(failed(source)),
        }
        let named = lock.set_len(0).and_then(|()| writeln!(lock, "{}", std::process::id()));
        named.map_err(failed)?;
        Ok(Self { path: path.to_path_buf(), _lock: lock })
    }

    /// Rejects a folder whose format is newer than `known`. Otherwise records `known` as the folder's format.
    pub fn check_format(&self, known: u32) -> Result<(), NodeError> {
        let path = self.path.join(FORMAT_FILE);
        let failed = |source| NodeError::Folder { path: path.clone(), source };
        let found = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            read => String::from_utf8_lossy(&read.map_err(failed)?).trim().parse().map_err(|_| {
                failed(io::Error::other(format!("no version number; if this program wrote the folder, write {known}")))
            })?,
        };
        match found.cmp(&known) {
            Ordering::Greater => Err(NodeError::NewerFormat { folder: self.path.clone(), found, known }),
            Ordering::Equal => Ok(()),
            Ordering::Less => rumormill_fs::replace(&path, format!("{known}\n")).map_err(failed),
        }
    }

    /// Durably allocates the next boot number, `max(last + 1, Unix time in seconds)`. Using the time keeps the number
    /// increasing even if the node loses its data but keeps its key.
    pub fn boot(&self) -> Result<u64, NodeError> {
        let path = self.path.join(BOOT_FILE);
        let failed = |source| NodeError::Folder { path: path.clone(), source };
        let last = match fs::read_to_string(&path) {
            // Nodes replace the file atomically, so invalid contents cannot come from a torn write.
            Ok(text) => text
                .trim()
                .parse()
                .map_err(|_| failed(io::Error::other("invalid incarnation number; remove the file")))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(failed(error)),
        };
        let boot = (epoch_ns() / 1_000_000_000).max(u64::saturating_add(last, 1));
        rumormill_fs::replace(&path, boot.to_string()).map_err(failed)?;
        Ok(boot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folder_lock_is_exclusive_and_boot_numbers_increase() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("deep/node");
        let first = Folder::open(&path).unwrap();
        let error = Folder::open(&path).unwrap_err();
        assert!(error.to_string().contains(&format!("in use by process {};", std::process::id())), "{error}");
        let boots = [first.boot().unwrap(), first.boot().unwrap()];
        drop(first);
        let again = Folder::open(&path).unwrap().boot().unwrap();
        assert!(boots[0] < boots[1] && boots[1] < again, "{boots:?} {again}");
        fs::write(path.join(BOOT_FILE), (u64::from(u32::MAX) * 7).to_string()).unwrap();
        assert_eq!(Folder::open(&path).unwrap().boot().unwrap(), u64::from(u32::MAX) * 7 + 1, "the clock was set back");
    }

    #[test]
    fn an_invalid_boot_file_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(BOOT_FILE), "seven").unwrap();
        let error = Folder::open(folder.path()).unwrap().boot().unwrap_err();
        assert!(error.to_string().contains("boot: invalid incarnation number"), "{error}");
    }
}
