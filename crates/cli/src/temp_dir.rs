//! Temporary directories. A killed process leaves its directory behind; the next process removes it.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io, process};

use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};
use tempfile::TempDir;

/// Creates a temporary directory that is removed on drop. `of` is a label included in its name.
pub fn folder(of: &str) -> io::Result<TempDir> {
    in_place(&std::env::temp_dir(), of)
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
        named.map_or_else(|| folder(of).map(Self::Temporary), |named| Ok(Self::Named(named.into())))
    }

    /// The directory's path.
    pub fn path(&self) -> &Path {
        match self {
            Self::Named(path) => path,
            Self::Temporary(folder) => folder.path(),
        }
    }
}

fn in_place(place: &Path, of: &str) -> io::Result<TempDir> {
    let prefix = prefix_of(of, pid_namespace());
    for entry in fs::read_dir(place).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let owner = name.to_str().and_then(|name| name.strip_prefix(&prefix)?.split_once('-')?.0.parse().ok());
        if owner.is_some_and(|pid| !is_alive(pid)) {
            // Removal fails if the directory belongs to another user.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
    tempfile::Builder::new().prefix(&format!("{prefix}{}-", process::id())).tempdir_in(place)
}

/// A process id means something only in its PID namespace, and several of those may share the temporary directory.
fn prefix_of(of: &str, namespace: u64) -> String {
    format!("rumormill-{of}-ns{namespace}-")
}

fn pid_namespace() -> u64 {
    fs::metadata("/proc/self/ns/pid").map_or(0, |namespace| namespace.ino())
}

fn is_alive(pid: i32) -> bool {
    Pid::from_raw(pid).is_some_and(|pid| test_kill_process(pid) != Err(Errno::SRCH))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_of_dead_processes_are_removed() {
        let place = tempfile::tempdir().unwrap();
        let mut gone = process::Command::new("true").spawn().unwrap();
        gone.wait().unwrap();
        let here = in_place(place.path(), "ring").unwrap();
        let left = |of: &str, namespace: u64, pid: u32| {
            let path = place.path().join(format!("{}{pid}-Ab12", prefix_of(of, namespace)));
            fs::create_dir_all(path.join("node")).unwrap();
            path
        };
        let ours = pid_namespace();
        let of_other_namespace = left("ring", ours + 1, gone.id());
        let foreign = place.path().join("rumormill-ring-x");
        fs::create_dir(&foreign).unwrap();
        let kept = [left("store", ours, gone.id()), left("ring", ours, 1), of_other_namespace, foreign];
        let dead = left("ring", ours, gone.id());
        let next = in_place(place.path(), "ring").unwrap();
        assert!(!dead.exists() && kept.iter().all(|path| path.exists()));
        assert!(here.path().exists() && next.path().exists());
    }
}
