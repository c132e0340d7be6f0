//! A synchronized folder's hidden directory: its lock, state file, staging slots, partial downloads and trash.

use std::fs::{self, File, OpenOptions, Permissions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context as _, anyhow, bail, ensure};
use rumormill_dht_protocol::sync::{METADATA, State};
use serde::{Deserialize, Serialize};

use super::trash::Trash;
use crate::ring::Id;

/// The state file's header. It is followed by the body's hash, then the body.
const HEADER: &[u8] = b"rumormill-sync state 2\n";
/// The header of version 1 of the state file, which lacks the last field, `State::unwatched`.
const HEADER_1: &[u8] = b"rumormill-sync state 1\n";
/// The marker file whose presence means that all of this device's published content is known to be on the ring.
const VERIFIED: &str = "verified";

/// The lock file's inode and creation time, which distinguish a folder from its copies.
type Identity = (u64, Option<SystemTime>);

#[derive(Serialize, Deserialize)]
struct Stored<S> {
    name: String,
    identity: Identity,
    state: S,
}

pub(super) struct Metadata {
    directory: PathBuf,
    lock: File,
    identity: Identity,
    /// The folder's name on the ring.
    pub name: String,
    pub trash: Trash,
    /// Whether the file system supports permissions. FAT, for example, does not.
    pub has_permissions: bool,
}

pub(super) fn nanos(seconds: i64, nanos: i64) -> i64 {
    seconds.saturating_mul(1_000_000_000).saturating_add(nanos)
}

pub(super) fn new_device() -> anyhow::Result<u64> {
    getrandom::u64().map_err(|error| anyhow!("cannot draw an id for this device: {error}"))
}

/// Returns when a file was copied to this disk, or `None` if the copy did not preserve modification times.
fn arrival(about: &fs::Metadata) -> Option<i64> {
    let is_kept = match about.created() {
        Ok(created) => about.modified().ok()? < created,
        Err(_) => about.mtime() + 1 < about.ctime(),
    };
    is_kept.then(|| nanos(about.ctime(), about.ctime_nsec()))
}

impl Metadata {
    /// Locks a folder, and creates its state if it has none. Also returns whether the state was created.
    pub fn open(folder: &Path, name: Option<&str>) -> anyhow::Result<(Self, bool)> {
        let directory = folder.join(METADATA);
        let failed = || format!("cannot write in {}", directory.display());
        for part in ["slots", "parts"] {
            fs::DirBuilder::new().recursive(true).mode(0o700).create(directory.join(part)).with_context(failed)?;
        }
        let lock = OpenOptions::new().write(true).create(true).truncate(false).open(directory.join("lock"));
        let lock = lock.with_context(failed)?;
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => bail!("another `rumormill ring sync` is using {}", folder.display()),
            locked => locked.with_context(failed)?,
        }
        let about = lock.metadata()?;
        let keeps = |mode| {
            let about = lock.set_permissions(Permissions::from_mode(mode)).and_then(|()| lock.metadata());
            about.is_ok_and(|about| about.mode() & 0o100 == mode & 0o100)
        };
        let (identity, has_permissions) = ((about.ino(), about.created().ok()), keeps(0o700) && keeps(0o600));
        let mut metadata =
            Self { directory, lock, identity, name: String::new(), trash: Trash::new(folder), has_permissions };
        let stored = metadata.read()?;
        let own_name = folder.file_name().map(|name| name.to_string_lossy());
        let default = stored.as_ref().map(|stored| stored.name.as_str()).or(own_name.as_deref());
        metadata.name = name.or(default).context("this folder has no name; give it one with --name")?.into();
        let is_new = stored.is_none();
        match stored {
            // A folder that has synchronized nothing, such as one whose name was taken, may get another name.
            Some(stored) if stored.name != metadata.name && !stored.state.index().is_empty() => bail!(
                "{} is synchronized as {:?}; leave out --name, or move {METADATA} out of it to use another name",
                folder.display(),
                stored.name
            ),
            Some(stored) if stored.identity == metadata.identity && stored.name == metadata.name => {}
            new_or_copied => {
                let mut state = new_or_copied.map(|stored| stored.state).unwrap_or_default();
                let arrived = fs::metadata(metadata.directory.join("state")).ok().and_then(|about| arrival(&about));
                state.continue_in_copy(new_device()?, arrived.unwrap_or(i64::MAX));
                metadata.set_verified(is_new);
                metadata.save(&state).with_context(|| format!("cannot write in {}", folder.display()))?;
            }
        }
        Ok((metadata, is_new))
    }

    fn read(&self) -> anyhow::Result<Option<Stored<State>>> {
        let path = self.directory.join("state");
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            bytes => bytes.with_context(|| format!("cannot read {}", path.display()))?,
        };
        let empty_map: &[u8] = if bytes.starts_with(HEADER_1) { &[0] } else { &[] };
        let body = bytes.strip_prefix(HEADER).or(bytes.strip_prefix(HEADER_1)).and_then(<[u8]>::split_first_chunk);
        let body = body.filter(|(hash, body)| Id::of(body).to_bytes() == **hash);
        body.and_then(|(_, body)| postcard::from_bytes(&[body, empty_map].concat()).ok()).map(Some).ok_or_else(|| {
            anyhow!(
                "{} is damaged, or from a later release; move {METADATA} out of the folder and synchronize again with \
                 --name, which deletes no file",
                path.display()
            )
        })
    }

    pub fn load(&self) -> anyhow::Result<State> {
        self.check()?;
        Ok(self.read()?.context("the state file has disappeared; start the command again")?.state)
    }

    pub fn save(&self, state: &State) -> io::Result<()> {
        let stored = Stored { name: self.name.clone(), identity: self.identity, state };
        let body = postcard::to_vec(&stored).map_err(io::Error::other)?;
        let bytes = [HEADER, &Id::of(&body).to_bytes(), &body].concat();
        rumormill_fs::replace(&self.directory.join("state"), &bytes)
    }

    /// Whether the ring is known to have all of this device's published content.
    pub fn is_verified(&self) -> bool {
        self.directory.join(VERIFIED).exists()
    }

    /// Creates or removes the `VERIFIED` marker. If creation fails, as on a full disk, the next round verifies again.
    pub fn set_verified(&self, is_verified: bool) {
        let path = self.directory.join(VERIFIED);
        _ = if is_verified { File::create(path).map(drop) } else { fs::remove_file(path) };
    }

    /// Fails if the folder at the path is no longer the one that was opened.
    pub fn check(&self) -> anyhow::Result<()> {
        let id = |about: fs::Metadata| (about.dev(), about.ino());
        let is_same = fs::metadata(self.directory.join("lock")).ok().map(id) == Some(self.lock.metadata().map(id)?);
        ensure!(
            is_same,
            "{} has disappeared, so the folder was unmounted, moved or emptied; no deletion was published",
            self.directory.display()
        );
        Ok(())
    }

    /// Returns the file system's current time, which may be a remote server's. If a file's ctime is earlier than this,
    /// the file's next edit is guaranteed to change its ctime.
    pub fn now(&self) -> io::Result<i64> {
        // On tmpfs, memory-mapped writes do not update a file's timestamps.
        #[cfg(target_os = "linux")]
        if rustix::fs::fstatfs(&self.lock)?.f_type == 0x0102_1994 {
            return Ok(i64::MIN);
        }
        self.lock.write_all_at(b"\n", 0)?;
        self.lock.metadata().map(|about| nanos(about.ctime(), about.ctime_nsec()))
    }

    /// Flushes the folder's whole file system, which is much faster than syncing each file.
    pub fn flush(&self) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        rustix::fs::syncfs(&self.lock)?;
        #[cfg(not(target_os = "linux"))]
        rustix::fs::sync();
        self.lock.sync_data()
    }

    pub fn slot(&self, path: &[u8]) -> PathBuf {
        self.directory.join(format!("slots/{}", Id::of(path)))
    }

    pub fn part(&self, hash: Id) -> PathBuf {
        self.directory.join(format!("parts/{hash}"))
    }

    pub fn remove_parts(&self) -> io::Result<()> {
        fs::read_dir(self.directory.join("parts"))?.try_for_each(|part| fs::remove_file(part?.path()))
    }
}
