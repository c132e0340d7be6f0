//! Discovery of local services. Each service writes and locks a small file in a per-user private directory. The OS
//! releases the lock when the process dies, so an unlocked file is stale and readers remove it.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use rustix::process::geteuid;
use serde::{Deserialize, Serialize};

use super::address::ServiceAddress;

/// Maximum number of directory entries examined; the rest are ignored.
const ENTRIES_MAX: usize = 256;

/// Maximum number of bytes read from an announcement file.
const FILE_BYTES_MAX: u64 = 16 << 10;

/// The kind of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceKind {
    /// A gossip store, which reports the progress of its replicas.
    Store,
    /// An overlay tracker, which reports the nodes that it knows.
    Tracker,
}

/// A service running on this machine, as described by its announcement file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningService {
    /// The kind of service.
    pub kind: ServiceKind,
    /// The service's process ID.
    pub pid: u32,
    /// The service's data directory, if it is persistent.
    pub folder: Option<PathBuf>,
    /// A short description for lists.
    pub about: String,
    /// The service's HTTP addresses; at least one.
    pub addresses: Vec<ServiceAddress>,
}

/// Why a service could not be announced. The service still works, and can be added to a lab by address.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AnnounceError {
    /// No candidate directory is private to this user.
    #[error("the announcement folder is not private to this user ({})", tried(folders))]
    NoFolder {
        /// The directories that were tried.
        folders: Vec<PathBuf>,
    },
    /// The file cannot be written.
    #[error("cannot write {}: {source}", path.display())]
    Write {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

fn tried(folders: &[PathBuf]) -> String {
    folders.iter().map(|folder| folder.display().to_string()).collect::<Vec<_>>().join(", ")
}

/// A guard that keeps a service discoverable by this user's labs until dropped.
#[derive(Debug)]
pub struct Announcement {
    path: PathBuf,
    // The lock is held while the file is open.
    _lock: File,
}

impl Announcement {
    /// Announces a service in the first of these directories that is private to this user.
    ///
    /// # Errors
    /// Fails if there is no such directory, or if the file cannot be written.
    pub fn new(service: &RunningService, folders: &[PathBuf]) -> Result<Self, AnnounceError> {
        let own = |folder: &&PathBuf| make_private(folder).is_ok() && is_trusted(folder);
        let folder = folders.iter().find(own);
        let folder = folder.ok_or_else(|| AnnounceError::NoFolder { folders: folders.to_vec() })?;
        // Remove the stale files of dead services.
        let _ = running(std::slice::from_ref(folder));
        let path = folder.join(format!("{}.json", service.pid));
        Self::write(&path, service).map_err(|source| AnnounceError::Write { path, source })
    }

    /// Locks the file before it becomes visible, so that no reader mistakes it for a stale one.
    fn write(path: &Path, service: &RunningService) -> io::Result<Self> {
        let file = rumormill_fs::replace_with(path, rumormill_fs::Access::Private, |file| {
            file.lock()?;
            file.write_all(serde_json::to_string(service)?.as_bytes())?;
            file.try_clone()
        })?;
        Ok(Self { path: path.to_path_buf(), _lock: file })
    }
}

impl Drop for Announcement {
    fn drop(&mut self) {
        // This fails if the directory was already removed.
        let _ = fs::remove_file(&self.path);
    }
}

/// Returns the directories for this user's announcement files: one under `XDG_RUNTIME_DIR`, and one in the temporary
/// directory for processes that have no runtime directory.
#[must_use]
pub fn announcements() -> Vec<PathBuf> {
    let session = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    // Under `sudo`, `XDG_RUNTIME_DIR` may still point to another user's directory.
    let session = session.filter(|folder| folder.is_absolute() && is_private(folder));
    let temporary = std::env::temp_dir().join(format!("rumormill-{}", geteuid().as_raw()));
    let roots = session.map(|folder| folder.join("rumormill")).into_iter().chain([temporary]);
    roots.map(|root| root.join("services")).collect()
}

/// Returns the live services announced in these directories, ordered by process ID. Removes stale files.
#[must_use]
pub fn running(folders: &[PathBuf]) -> Vec<RunningService> {
    let mut services = Vec::new();
    for folder in folders.iter().filter(|folder| is_trusted(folder)) {
        let entries = fs::read_dir(folder).into_iter().flatten().take(ENTRIES_MAX).flatten();
        let files = entries.map(|entry| entry.path()).filter(|path| path.extension().is_some_and(|end| end == "json"));
        services.extend(files.filter_map(|path| read(&path)));
    }
    services.sort_by_key(|service: &RunningService| service.pid);
    services.dedup_by_key(|service| service.pid);
    services
}

fn read(path: &Path) -> Option<RunningService> {
    // Reading a pipe or a device could block forever.
    if !fs::symlink_metadata(path).is_ok_and(|about| about.is_file()) {
        return None;
    }
    let file = File::open(path).ok()?;
    match file.try_lock_shared() {
        Ok(()) => {
            let _ = fs::remove_file(path);
            return None;
        }
        // If the file system does not support locks, assume that the service is alive.
        Err(TryLockError::WouldBlock | TryLockError::Error(_)) => {}
    }
    let mut text = String::new();
    file.take(FILE_BYTES_MAX).read_to_string(&mut text).ok()?;
    parse(&text)
}

/// Parses an announcement. Returns `None` if it is malformed or has no address.
fn parse(text: &str) -> Option<RunningService> {
    serde_json::from_str(text).ok().filter(|service: &RunningService| !service.addresses.is_empty())
}

/// The fuzz target for the announcement parser.
///
/// # Panics
/// Panics if a parsed announcement does not survive a serialization round trip.
pub fn fuzz(bytes: &[u8]) {
    if let Some(service) = std::str::from_utf8(bytes).ok().and_then(parse) {
        assert_eq!(parse(&serde_json::to_string(&service).unwrap_or_default()), Some(service));
    }
}

/// Creates the directory and its missing parents, accessible only to this user.
fn make_private(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

/// Whether both the directory and its parent are private to this user.
fn is_trusted(folder: &Path) -> bool {
    is_private(folder) && folder.parent().is_some_and(is_private)
}

/// Whether the path is a real directory (not a symlink), owned by this user and inaccessible to others.
fn is_private(folder: &Path) -> bool {
    let Ok(about) = fs::symlink_metadata(folder) else { return false };
    about.is_dir() && about.uid() == geteuid().as_raw() && about.mode() & 0o077 == 0
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    /// Returns a temporary root, and an announcement directory in it that does not exist yet.
    fn temp_folders() -> (tempfile::TempDir, Vec<PathBuf>) {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("rumormill").join("services");
        (root, vec![folder])
    }

    /// Returns a store for an even `pid`, and a tracker for an odd one.
    fn service(pid: u32) -> RunningService {
        let kind = if pid.is_multiple_of(2) { ServiceKind::Store } else { ServiceKind::Tracker };
        let addresses = vec!["127.0.0.1:40123".parse().unwrap(), "[::1]:40124".parse().unwrap()];
        RunningService { kind, pid, folder: Some("/some/where".into()), about: "3 replicas".into(), addresses }
    }

    #[test]
    fn service_is_listed_until_announcement_is_dropped() {
        let (_root, folders) = temp_folders();
        assert_eq!(running(&folders), []);
        let (second, first) =
            (Announcement::new(&service(8), &folders).unwrap(), Announcement::new(&service(7), &folders).unwrap());
        assert_eq!(running(&folders), [service(7), service(8)]);
        drop(second);
        assert_eq!(running(&folders), [service(7)]);
        drop(first);
        assert_eq!(fs::read_dir(&folders[0]).unwrap().count(), 0);
    }

    #[test]
    fn a_stale_announcement_is_removed() {
        let (_root, folders) = temp_folders();
        let announcement = Announcement::new(&service(7), &folders).unwrap();
        let left = folders[0].join("9.json");
        fs::copy(folders[0].join("7.json"), &left).unwrap();
        assert_eq!(running(&folders), [service(7)]);
        assert!(!left.exists() && announcement.path.exists());
        fs::write(&left, "{}").unwrap();
        let _next = Announcement::new(&service(10), &folders).unwrap();
        assert!(!left.exists());
    }

    #[test]
    fn world_readable_announcement_directory_is_rejected() {
        let (root, folders) = temp_folders();
        let announcement = Announcement::new(&service(7), &folders).unwrap();
        for folder in [folders[0].clone(), root.path().join("rumormill")] {
            fs::set_permissions(&folder, Permissions::from_mode(0o755)).unwrap();
            assert_eq!(running(&folders), [], "{}", folder.display());
            let refused = Announcement::new(&service(8), &folders).unwrap_err();
            assert!(refused.to_string().contains("services"), "{refused}");
            fs::set_permissions(&folder, Permissions::from_mode(0o700)).unwrap();
        }
        assert_eq!(running(&folders), [service(7)]);
        drop(announcement);
    }

    #[test]
    fn symlinks_are_not_followed() {
        let (root, folders) = temp_folders();
        let _announcement = Announcement::new(&service(7), &folders).unwrap();
        let link = root.path().join("rumormill").join("linked");
        std::os::unix::fs::symlink(&folders[0], &link).unwrap();
        assert_eq!(running(&[link]), []);
        std::os::unix::fs::symlink(folders[0].join("7.json"), folders[0].join("8.json")).unwrap();
        assert_eq!(running(&folders), [service(7)]);
    }

    #[test]
    fn announcement_skips_an_unusable_directory() {
        let (root, mut folders) = temp_folders();
        folders.insert(0, "/proc/rumormill/services".into());
        let _announcement = Announcement::new(&service(7), &folders).unwrap();
        assert_eq!(running(&folders), [service(7)]);
        drop(root);
    }

    #[test]
    fn malformed_announcements_are_ignored() {
        let (_root, folders) = temp_folders();
        let _announcement = Announcement::new(&service(7), &folders).unwrap();
        let nowhere = r#"{"kind":"tracker","pid":1,"folder":null,"about":"","addresses":[]}"#;
        let elsewhere = r#"{"kind":"store","pid":1,"folder":null,"about":"","addresses":["10.0.0.1:80"]}"#;
        let long = format!("{elsewhere}{}", " ".repeat(1 << 20));
        let mut held = Vec::new();
        for (at, text) in ["", "{", "[]", "null", nowhere, elsewhere, &long, "\u{0}\u{1}"].iter().enumerate() {
            let mut file = File::create(folders[0].join(format!("{at}0.json"))).unwrap();
            file.lock().unwrap();
            file.write_all(text.as_bytes()).unwrap();
            held.push(file);
        }
        fs::create_dir(folders[0].join("90.json")).unwrap();
        assert_eq!(running(&folders), [service(7)]);
    }
}
