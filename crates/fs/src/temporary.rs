//! Temporary files and folders, which a process that a signal ends can [remove at once](remove_all).
//!
//! No destructor runs then. The folders of a process that is killed are removed by the next one that needs such a folder.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};
pub use tempfile::TempDir;

/// Another thread may be filling a folder while it is removed.
const REMOVAL_ATTEMPTS: usize = 100;

static TRACKED: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

fn tracked() -> MutexGuard<'static, Vec<PathBuf>> {
    TRACKED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Calls `create`, and notes its file or folder for [`remove_all`]. Otherwise its removal is up to the caller.
///
/// # Errors
/// When `create` fails.
pub fn track<T: AsRef<Path>>(create: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let mut tracked = tracked();
    tracked.retain(|path| path.symlink_metadata().is_ok());
    let created = create()?;
    tracked.push(created.as_ref().into());
    Ok(created)
}

/// Calls `finish`, which renames or keeps what is [tracked](track). It never gets what [`remove_all`] has begun to remove.
///
/// # Errors
/// When `finish` fails.
pub fn publish<T: AsRef<Path>, R>(temporary: T, finish: impl FnOnce(T) -> io::Result<R>) -> io::Result<R> {
    let mut tracked = tracked();
    tracked.retain(|path| path != temporary.as_ref());
    finish(temporary)
}

/// Removes all that is tracked, and then calls `end`. Until that returns, [`track`] and [`publish`] wait.
pub fn remove_all<R>(end: impl FnOnce() -> R) -> R {
    let mut tracked = tracked();
    for path in tracked.drain(..) {
        for _ in 0..REMOVAL_ATTEMPTS {
            let Ok(found) = path.symlink_metadata() else { break };
            _ = if found.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        }
    }
    end()
}

/// Creates a folder that only this user can enter, and that is removed on drop. Its name begins with `prefix`.
///
/// # Errors
/// When `parent` is not writable.
pub fn folder_in(parent: &Path, prefix: &str) -> io::Result<TempDir> {
    track(|| tempfile::Builder::new().prefix(prefix).permissions(Permissions::from_mode(0o700)).tempdir_in(parent))
}

/// Like [`folder_in`], in the system's temporary folder. `purpose` is a part of its name.
///
/// # Errors
/// When that is not writable.
pub fn folder(purpose: &str) -> io::Result<TempDir> {
    folder_after_sweep(&std::env::temp_dir(), purpose)
}

fn folder_after_sweep(parent: &Path, purpose: &str) -> io::Result<TempDir> {
    let prefix = prefix_of(purpose, pid_namespace());
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let owner = name.to_str().and_then(|name| name.strip_prefix(&prefix)?.split_once('-')?.0.parse().ok());
        if owner.is_some_and(|pid| !is_alive(pid)) {
            // Removal fails if the folder belongs to another user.
            _ = fs::remove_dir_all(entry.path());
        }
    }
    folder_in(parent, &format!("{prefix}{}-", std::process::id()))
}

/// A process id means something only on its machine and in its PID namespace, and several may share the temporary folder.
fn prefix_of(purpose: &str, namespace: u64) -> String {
    let machine = rustix::system::uname().nodename().to_string_lossy().replace(['/', '-'], "_");
    format!("rumormill-{purpose}-ns{namespace}.{machine}-")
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
    fn only_the_folders_of_dead_processes_are_swept() {
        let place = tempfile::tempdir().unwrap();
        let mut gone = std::process::Command::new("true").spawn().unwrap();
        gone.wait().unwrap();
        let here = folder_after_sweep(place.path(), "ring").unwrap();
        let left = |purpose: &str, namespace: u64, pid: u32| {
            let path = place.path().join(format!("{}{pid}-Ab12", prefix_of(purpose, namespace)));
            fs::create_dir_all(path.join("node")).unwrap();
            path
        };
        let ours = pid_namespace();
        let of_other_namespace = left("ring", ours + 1, gone.id());
        let foreign = place.path().join("rumormill-ring-x");
        fs::create_dir(&foreign).unwrap();
        let kept = [left("store", ours, gone.id()), left("ring", ours, 1), of_other_namespace, foreign];
        let dead = left("ring", ours, gone.id());
        let next = folder_after_sweep(place.path(), "ring").unwrap();
        assert!(!dead.exists() && kept.iter().all(|path| path.exists()));
        assert!(here.path().exists() && next.path().exists());
        assert_eq!(here.path().metadata().unwrap().mode() & 0o777, 0o700);
    }
}
