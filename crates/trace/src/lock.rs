//! Distinguishes a run that is being recorded from one whose recorder crashed. The recorder holds a file lock, which
//! the operating system releases however the process exits.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub(crate) struct Lock {
    // The lock lasts as long as the file is open.
    _file: File,
    path: PathBuf,
}

impl Lock {
    pub(crate) fn take(folder: &Path) -> io::Result<Self> {
        let path = path(folder);
        let file = File::create(&path)?;
        match file.try_lock() {
            // On a file system without locks a crash cannot be detected, so readers trust the state in `run.json`.
            Ok(()) | Err(TryLockError::Error(_)) => Ok(Self { _file: file, path }),
            Err(TryLockError::WouldBlock) => {
                Err(io::Error::new(io::ErrorKind::ResourceBusy, "another process is recording in this folder"))
            }
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // The folder may have been removed already.
        let _ = std::fs::remove_file(&self.path);
    }
}

/// Whether the run in this folder is being recorded.
pub(crate) fn is_held(folder: &Path) -> bool {
    let Ok(file) = File::open(path(folder)) else { return false };
    !matches!(file.try_lock_shared(), Ok(()))
}

fn path(folder: &Path) -> PathBuf {
    folder.join(".recording")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_is_released_on_drop() {
        let folder = tempfile::tempdir().unwrap();
        assert!(!is_held(folder.path()));
        let lock = Lock::take(folder.path()).unwrap();
        assert!(is_held(folder.path()));
        assert!(Lock::take(folder.path()).is_err());
        drop(lock);
        assert!(!is_held(folder.path()));
    }

    #[test]
    fn a_leftover_lock_file_does_not_count_as_locked() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(path(folder.path()), "").unwrap();
        assert!(!is_held(folder.path()));
    }
}
