//! Lists and deletes the runs in a directory.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::run::read_file;
use crate::{RunFile, lock, name};

/// An entry in a listing of runs.
#[derive(Clone, Debug)]
pub struct Listed {
    /// The run's name, by which [`Run::open`](crate::Run::open) finds it.
    pub name: String,
    /// The run's folder.
    pub folder: PathBuf,
    /// The contents of the run's `run.json`, or why it cannot be read.
    pub run: Result<RunFile, String>,
}

impl Listed {
    /// Reads the entry for the run in `folder`.
    #[must_use]
    pub fn read(name: String, folder: PathBuf) -> Self {
        let run = read_file(&folder).map_err(|error| error.to_string());
        Self { name, folder, run }
    }
}

/// Lists the runs in a folder, newest first. Returns an empty list if the folder is missing.
#[must_use]
pub fn list(runs: &Path) -> Vec<Listed> {
    folders(runs).into_iter().map(|(name, folder)| Listed::read(name, folder)).collect()
}

/// Lists the names and folders of the runs in a folder, newest first, without reading their `run.json`.
#[must_use]
pub fn folders(runs: &Path) -> Vec<(String, PathBuf)> {
    let entries = fs::read_dir(runs).into_iter().flatten().flatten();
    let folders = entries.filter(|entry| is_run(&entry.path()));
    let mut folders: Vec<(String, PathBuf)> =
        folders.map(|entry| (entry.file_name().to_string_lossy().into_owned(), entry.path())).collect();
    folders.sort_by_cached_key(|(name, folder)| std::cmp::Reverse(by_age(name, folder)));
    folders
}

/// Returns a run's sort key: the timestamp in its name, its folder's creation time (if the file system records it), and
/// the numeric suffix that distinguishes equal names.
fn by_age(name: &str, folder: &Path) -> (String, Option<SystemTime>, usize, String) {
    let created = folder.metadata().and_then(|about| about.created()).ok();
    (name.get(..20).unwrap_or(name).into(), created, name.len(), name.into())
}

/// Why a run could not be deleted.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DeleteError {
    /// There is no run of this name.
    #[error("{name}: no such run")]
    NotFound {
        /// The run's name.
        name: String,
    },
    /// The run is still being recorded.
    #[error("{name}: still running; stop it first")]
    Running {
        /// The run's name.
        name: String,
    },
    /// The folder could not be removed.
    #[error("{}: cannot delete: {source}", folder.display())]
    Delete {
        /// The folder.
        folder: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

/// Deletes the named run from the folder `runs`. A folder that is not a run is never deleted.
///
/// # Errors
/// When there is no such run, it is being recorded, or its folder cannot be removed.
pub fn delete(run: &str, runs: &Path) -> Result<(), DeleteError> {
    let folder = runs.join(run);
    if !name::is_plain(run) || !is_run(&folder) {
        return Err(DeleteError::NotFound { name: run.into() });
    }
    if lock::is_held(&folder) {
        return Err(DeleteError::Running { name: run.into() });
    }
    fs::remove_dir_all(&folder).map_err(|source| DeleteError::Delete { folder, source })
}

/// Whether this is a run's folder: a directory with a `run.json`, and not a symbolic link.
fn is_run(folder: &Path) -> bool {
    fs::symlink_metadata(folder).is_ok_and(|metadata| metadata.is_dir()) && folder.join("run.json").is_file()
}
