//! The temporary directories of commands.

use std::io;
use std::path::{Path, PathBuf};

use rumormill_fs::temporary::{self, TempDir};

/// Creates a private temporary directory that is removed on drop, or when a signal ends the process. `of` is a label
/// included in its name.
pub fn folder(of: &str) -> io::Result<TempDir> {
    crate::interrupt::handle_signals();
    temporary::folder(of)
}

/// A data directory: either named by the user or temporary.
pub enum Folder {
    /// A user-specified directory, which is never removed.
    Named(PathBuf),
    /// A temporary directory, removed on drop.
    Temporary(TempDir),
}

impl Folder {
    /// Uses the directory `named` if given. Otherwise creates a temporary directory whose name includes `of`.
    pub fn of(named: Option<&Path>, of: &str) -> io::Result<Self> {
        match named {
            Some(path) => Ok(Self::Named(path.into())),
            None => folder(of).map(Self::Temporary),
        }
    }

    /// The directory's path.
    pub fn path(&self) -> &Path {
        match self {
            Self::Named(path) => path,
            Self::Temporary(folder) => folder.path(),
        }
    }
}
