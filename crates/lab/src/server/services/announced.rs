//! Discovery of local services. Each service writes a small file in a directory private to its user and holds a lock on
//! it. The operating system releases the lock however the process exits, so an unlocked file is stale and any reader
//! removes it.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use rustix::process::geteuid;
use serde::{Deserialize, Serialize};

use super::address::ServiceAddress;

/// The most entries of a folder that are looked at; further ones are left out.
const ENTRIES_MAX: usize = 256;

/// The most bytes of a file; a longer one is left out.
const FILE_BYTES_MAX: u64 = 16 << 10;

/// What a service is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceKind {
    /// A gossip store: it tells how far its replicas are.
    Store,
    /// A tracker, where nodes of an overlay meet: it tells who is there.
    Tracker,
}

/// A service that runs on this machine. This is also what its file says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningService {
    /// What it is.
    pub kind: ServiceKind,
    /// The process that keeps it up.
    pub pid: u32,
    /// Where it is kept, if anything stays of it.
    pub folder: Option<PathBuf>,
    /// What else there is to say of it in a list, in a few words.
    pub about: String,
    /// Where it speaks HTTP; at least one.
    pub addresses: Vec<ServiceAddress>,
}

/// Why a service is not announced. It works all the same, and a lab can be told its address.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AnnounceError {
    /// There is no folder that only this user can enter.
    #[error("the announcement folder is not private to this user ({})", tried(folders))]
    NoFolder {
        /// Those that were tried.
        folders: Vec<PathBuf>,
    },
    /// The file cannot be written.
    #[error("cannot write {}: {source}", path.display())]
    Write {
        /// The file.
        path: PathBuf,
        /// What went wrong.
        source: io::Error,
    },
}

fn tried(folders: &[PathBuf]) -> String {
    folders.iter().map(|folder| folder.display().to_string()).collect::<Vec<_>>().join(", ")
}

/// A service that labs of this user find, for as long as this value lives.
#[derive(Debug)]
pub struct Announcement {
    path: PathBuf,
    // Open, and thereby locked.
    _lock: File,
}

impl Announcement {
    /// Announces a service in the first of these folders that only this user can enter.
    ///
    /// # Errors
    /// When there is no such folder, or the file cannot be written.
    pub fn new(service: &RunningService, folders: &[PathBuf]) -> Result<Self, AnnounceError> {
        let own = |folder: &&PathBuf| make_private(folder).is_ok() && is_reachable(folder);
        let folder = folders.iter().find(own);
        let folder = folder.ok_or_else(|| AnnounceError::NoFolder { folders: folders.to_vec() })?;
        // Files of dead ones go at the latest when the next one comes up.
        let _ = running(std::slice::from_ref(folder));
        let path = folder.join(format!("{}.json", service.pid));
        Self::write(&path, service).map_err(|source| AnnounceError::Write { path, source })
    }

    /// The file appears locked: without the lock it would be taken for a dead service's.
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
        // The folder may be gone; then so is the file.
        let _ = fs::remove_file(&self.path);
    }
}

/// The folders in which this user's services are announced: in the session's runtime folder, and, for sessions
/// without one, in the folder for temporary files.
#[must_use]
pub fn announcements() -> Vec<PathBuf> {
    let session = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    // Under `sudo` it may still name another user's.
    let session = session.filter(|folder| folder.is_absolute() && is_private(folder));
    let temporary = std::env::temp_dir().join(format!("rumormill-{}", geteuid().as_raw()));
    let roots = session.map(|folder| folder.join("rumormill")).into_iter().chain([temporary]);
    roots.map(|root| root.join("services")).collect()
}

/// The services announced in these folders that are still up, by process. Files of dead ones are removed.
#[must_use]
pub fn running(folders: &[PathBuf]) -> Vec<RunningService> {
    let mut services = Vec::new();
    for folder in folders.iter().filter(|folder| is_reachable(folder)) {
        let entries = fs::read_dir(folder).into_iter().flatten().take(ENTRIES_MAX).flatten();
        let files = entries.map(|entry| entry.path()).filter(|path| path.extension().is_some_and(|end| end == "json"));
        services.extend(files.filter_map(|path| read(&path)));
    }
    services.sort_by_key(|service: &RunningService| service.pid);
    services.dedup_by_key(|service| service.pid);
    services
}

fn read(path: &Path) -> Option<RunningService> {
    // A pipe or a device could keep a reader for ever.
    if !fs::symlink_metadata(path).is_ok_and(|about| about.is_file()) {
        return None;
    }
    let file = File::open(path).ok()?;
    match file.try_lock_shared() {
        Ok(()) => {
            let _ = fs::remove_file(path);
            return None;
        }
        // Where the file system has no locks, nobody can tell; then a service that says so is up.
        Err(TryLockError::WouldBlock | TryLockError::Error(_)) => {}
    }
    let mut text = String::new();
    file.take(FILE_BYTES_MAX).read_to_string(&mut text).ok()?;
    parse(&text)
}

/// What a file says; none when that is no service which a lab could watch.
fn parse(text: &str) -> Option<RunningService> {
    serde_json::from_str(text).ok().filter(|service: &RunningService| !service.addresses.is_empty())
}

/// For fuzzing: reads bytes as an announcement.
///
/// # Panics
/// When what was read does not come back from what is written of it.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    if let Some(service) = std::str::from_utf8(bytes).ok().and_then(parse) {
        assert_eq!(parse(&serde_json::to_string(&service).unwrap_or_default()), Some(service));
    }
}

/// Makes the folder, and the one that it is in, for this user alone.
fn make_private(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

/// Can only this user have put something into the folder, and into the one that it is in?
fn is_reachable(folder: &Path) -> bool {
    is_private(folder) && folder.parent().is_some_and(is_private)
}

/// A folder of this user, no link to one, that nobody else can enter.
fn is_private(folder: &Path) -> bool {
    let Ok(about) = fs::symlink_metadata(folder) else { return false };
    about.is_dir() && about.uid() == geteuid().as_raw() && about.mode() & 0o077 == 0
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    /// A folder for announcements that is not there yet, in one for the test.
    fn place() -> (tempfile::TempDir, Vec<PathBuf>) {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("rumormill").join("services");
        (root, vec![folder])
    }

    /// Even ones are stores, odd ones trackers.
    fn service(pid: u32) -> RunningService {
        let kind = if pid.is_multiple_of(2) { ServiceKind::Store } else { ServiceKind::Tracker };
        let addresses = vec!["127.0.0.1:40123".parse().unwrap(), "[::1]:40124".parse().unwrap()];
        RunningService { kind, pid, folder: Some("/some/where".into()), about: "3 replicas".into(), addresses }
    }

    #[test]
    fn a_service_is_found_while_it_is_up() {
        let (_root, folders) = place();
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
    fn a_file_that_a_dead_one_left_is_removed() {
        let (_root, folders) = place();
        let living = Announcement::new(&service(7), &folders).unwrap();
        let left = folders[0].join("9.json");
        fs::copy(folders[0].join("7.json"), &left).unwrap();
        assert_eq!(running(&folders), [service(7)]);
        assert!(!left.exists() && living.path.exists());
        fs::write(&left, "{}").unwrap();
        let _next = Announcement::new(&service(10), &folders).unwrap();
        assert!(!left.exists());
    }

    #[test]
    fn a_folder_that_others_can_enter_is_not_believed() {
        let (root, folders) = place();
        let living = Announcement::new(&service(7), &folders).unwrap();
        for folder in [folders[0].clone(), root.path().join("rumormill")] {
            fs::set_permissions(&folder, Permissions::from_mode(0o755)).unwrap();
            assert_eq!(running(&folders), [], "{}", folder.display());
            let refused = Announcement::new(&service(8), &folders).unwrap_err();
            assert!(refused.to_string().contains("services"), "{refused}");
            fs::set_permissions(&folder, Permissions::from_mode(0o700)).unwrap();
        }
        assert_eq!(running(&folders), [service(7)]);
        drop(living);
    }

    #[test]
    fn a_link_to_somewhere_else_is_not_followed() {
        let (root, folders) = place();
        let _living = Announcement::new(&service(7), &folders).unwrap();
        let link = root.path().join("rumormill").join("linked");
        std::os::unix::fs::symlink(&folders[0], &link).unwrap();
        assert_eq!(running(&[link]), []);
        std::os::unix::fs::symlink(folders[0].join("7.json"), folders[0].join("8.json")).unwrap();
        assert_eq!(running(&folders), [service(7)]);
    }

    #[test]
    fn the_second_folder_serves_where_the_first_cannot() {
        let (root, mut folders) = place();
        folders.insert(0, "/proc/rumormill/services".into());
        let _living = Announcement::new(&service(7), &folders).unwrap();
        assert_eq!(running(&folders), [service(7)]);
        drop(root);
    }

    #[test]
    fn odd_files_are_left_out() {
        let (_root, folders) = place();
        let _living = Announcement::new(&service(7), &folders).unwrap();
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
