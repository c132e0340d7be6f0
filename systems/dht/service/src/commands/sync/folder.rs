//! The sync algorithm's `Folder` trait, implemented on the file system.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::{Context as _, ensure};
use rumormill_dht_protocol::sync::{
    Content, Download, Folder, Found, Item, METADATA, Path, Place, Stamp, State, is_valid,
};
use rustix::fs::{CWD, OFlags, RenameFlags, renameat_with};
use rustix::io::Errno;

use super::download;
use super::metadata::{Metadata, nanos};
use super::rules::Rules;
use super::transfer::{Blocks, Source};
use super::trash::{Limits, MAKE_ROOM, Room};
use super::tree::Tree;
use crate::ring::Id;

/// The size of a DHT node's key file, used to recognize node folders during a scan.
const KEY_BYTES: u64 = 32;
/// Maximum total size of the files whose Merkle trees are cached. A tree takes about 1 % of its file's size.
const TREES_OF_BYTES: u64 = 4 << 30;

pub(super) struct RealFolder {
    pub root: PathBuf,
    pub metadata: Metadata,
    pub blocks: Blocks,
    /// The paths that the last scan skipped, with the reasons.
    pub warnings: BTreeSet<(Path, String)>,
    /// The block trees of the large files read in this round, cached so that an upload need not chunk them again.
    pub trees: BTreeMap<Id, Tree>,
    tree_bytes: u64,
    pub rules: Rules,
    /// The hashes of the files that this round could not download because the ring lacks a block.
    pub unavailable: BTreeSet<Id>,
    /// The start time of this round.
    began: SystemTime,
    pub trash_limits: Limits,
    /// The room in the trash, once this round has needed some.
    trash_room: Option<Room>,
    /// The inherited permission mask of each path to be created.
    allowed_modes: BTreeMap<Path, u32>,
}

fn stamp(about: &fs::Metadata) -> Stamp {
    Stamp { inode: about.ino(), size: about.len(), changed: nanos(about.ctime(), about.ctime_nsec()) }
}

/// Opens a regular file, without following a symbolic link or blocking on a FIFO.
pub(super) fn open(path: &std::path::Path) -> io::Result<File> {
    let file =
        OpenOptions::new().read(true).custom_flags((OFlags::NOFOLLOW | OFlags::NONBLOCK).bits() as i32).open(path)?;
    if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("it is not a regular file")) }
}

/// Renames a file, failing if the destination exists.
pub(super) fn rename_new(from: &std::path::Path, to: &std::path::Path) -> io::Result<()> {
    match renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
        // The file system does not support `RENAME_NOREPLACE`.
        Err(Errno::INVAL | Errno::NOTSUP) if fs::symlink_metadata(to).is_ok() => Err(ErrorKind::AlreadyExists.into()),
        Err(Errno::INVAL | Errno::NOTSUP) => fs::rename(from, to),
        renamed => Ok(renamed?),
    }
}

/// Whether a directory is a mount point. Comparing device numbers would miss a bind mount of the same disk.
fn is_mount_point(path: &std::path::Path) -> bool {
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{AtFlags, StatxAttributes, StatxFlags, statx};
        let about = statx(CWD, path, AtFlags::SYMLINK_NOFOLLOW, StatxFlags::empty());
        about.is_ok_and(|about| about.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
    }
    #[cfg(not(target_os = "linux"))]
    false
}

fn parents(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    (0..path.len()).filter(|end| path[*end] == b'/').map(|end| &path[..end])
}

fn failed(what: &'static str) -> impl Fn(io::Error) -> String {
    move |error| match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => format!("cannot {what}: {error}; {MAKE_ROOM}"),
        _ => format!("cannot {what}: {error}"),
    }
}

impl RealFolder {
    pub fn new(root: PathBuf, metadata: Metadata, blocks: Blocks, trash_limits: Limits) -> Self {
        Self {
            root,
            metadata,
            blocks,
            warnings: BTreeSet::new(),
            trees: BTreeMap::new(),
            tree_bytes: 0,
            rules: Rules::default(),
            unavailable: BTreeSet::new(),
            began: SystemTime::now(),
            trash_limits,
            trash_room: None,
            allowed_modes: BTreeMap::new(),
        }
    }

    pub fn at(&self, place: Place<'_>) -> PathBuf {
        match place {
            Place::Folder(path) => self.root.join(OsStr::from_bytes(path)),
            Place::Slot(path) => self.metadata.slot(path),
        }
    }

    /// Opens a file for upload. Fails if it no longer matches `content`.
    pub fn source(&mut self, path: &[u8], content: Content) -> anyhow::Result<Source> {
        let file = open(&self.at(Place::Folder(path)))?;
        let source = match self.trees.remove(&content.hash) {
            Some(tree) => Source::of_scanned(file, tree),
            None => Source::of_file(file)?,
        };
        ensure!(source.tree.content() == content, "it changed while it was read");
        Ok(source)
    }

    /// Discards the partial downloads and inherited permissions kept for retries. Called after a round without errors.
    pub fn clean_up(&mut self) -> io::Result<()> {
        self.allowed_modes.clear();
        self.metadata.remove_parts()
    }

    /// Returns the mask of permissions that a new file or directory at `path` may have.
    pub fn allowed_mode(&self, path: &[u8]) -> u32 {
        self.allowed_modes.get(path).copied().unwrap_or(0o777)
    }

    /// Adds a directory's entries to `found`, recursively. An error explains why the directory must be skipped.
    fn walk(&mut self, directory: &[u8], device: u64, found: &mut BTreeMap<Path, Found>) -> io::Result<()> {
        let entries: Vec<_> = fs::read_dir(self.at(Place::Folder(directory)))?.collect::<Result<_, _>>()?;
        let has = |name: &str| entries.iter().find(|entry| entry.file_name() == name).and_then(|it| it.metadata().ok());
        if has("key").is_some_and(|key| key.is_file() && key.len() == KEY_BYTES) && has("lock").is_some() {
            return Err(io::Error::other("it is the folder of a node, with its private key"));
        }
        for entry in &entries {
            let (name, separator) = (entry.file_name(), if directory.is_empty() { "" } else { "/" });
            let path = [directory, separator.as_bytes(), name.as_bytes()].concat();
            let is_directory = entry.file_type().is_ok_and(|kind| kind.is_dir());
            let skip = |why: &str| Err(io::Error::other(why));
            let result = match entry.metadata() {
                _ if name == METADATA || self.rules.matches(&path, is_directory) => Ok(Found::Skipped),
                _ if !is_valid(&path) => skip("its name is reserved, or it is more than 64 levels deep"),
                Ok(about) if about.is_file() => Ok(Found::File(stamp(&about))),
                Ok(about) if !about.is_dir() => skip("it is a symbolic link or a special file"),
                Ok(about) if about.dev() != device || is_mount_point(&entry.path()) => {
                    skip("it is another file system")
                }
                Ok(_) => self.walk(&path, device, found).map(|()| Found::Directory),
                Err(error) => Err(error),
            };
            match result {
                Ok(item) => _ = found.insert(path, item),
                // The entry was deleted during the scan.
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => {
                    found.insert(path.clone(), Found::Skipped);
                    self.warnings.insert((path, error.to_string()));
                }
            }
        }
        Ok(())
    }

    fn scan(&mut self) -> anyhow::Result<(i64, BTreeMap<Path, Found>)> {
        self.metadata.check()?;
        self.rules = Rules::read(&self.root)?;
        (self.began, self.trash_room) = (SystemTime::now(), None);
        self.unavailable.clear();
        self.trees.clear();
        self.warnings.clear();
        self.tree_bytes = 0;
        let (now, mut found) = (self.metadata.now()?, BTreeMap::new());
        let walked = fs::metadata(&self.root).and_then(|root| self.walk(b"", root.dev(), &mut found));
        self.metadata.check()?;
        walked.with_context(|| format!("cannot synchronize {}", self.root.display()))?;
        Ok((now, found))
    }
}

impl Folder for RealFolder {
    fn list(&mut self) -> Result<(i64, BTreeMap<Path, Found>), String> {
        self.scan().map_err(|error| format!("{error:#}"))
    }

    fn is_ignored(&self, path: &[u8], is_directory: bool) -> bool {
        self.rules.excludes(path, is_directory)
    }

    fn read(&mut self, place: Place<'_>) -> Result<Item, String> {
        let file = open(&self.at(place));
        let read = |file: File| {
            let (before, tree) = (file.metadata()?, Tree::read(&file)?);
            let content = tree.content();
            if tree.root.is_listing && self.tree_bytes < TREES_OF_BYTES {
                self.tree_bytes += content.size;
                self.trees.insert(content.hash, tree);
            }
            if stamp(&file.metadata()?) != stamp(&before) {
                return Err(io::Error::other("it changed while it was read"));
            }
            let (modified, is_executable) = (nanos(before.mtime(), before.mtime_nsec()), before.mode() & 0o100 != 0);
            Ok(Item::File { modified, content, is_executable })
        };
        match file.and_then(read) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Item::Deleted),
            item => item.map_err(failed("read it")),
        }
    }

    fn download(&mut self, downloads: &[Download<'_>]) -> Result<Vec<Result<(), String>>, String> {
        download::all(self, downloads).map_err(|error| error.to_string())
    }

    fn rename(&mut self, from: Place<'_>, to: Place<'_>) -> Result<(), String> {
        rename_new(&self.at(from), &self.at(to)).map_err(failed("move a file into place"))
    }

    fn exchange(&mut self, path: &[u8]) -> Result<(), String> {
        let (file, slot) = (self.at(Place::Folder(path)), self.at(Place::Slot(path)));
        let exchanged = match renameat_with(CWD, &file, CWD, &slot, RenameFlags::EXCHANGE) {
            // Without `RENAME_EXCHANGE` support, swap with separate renames, during which the path is briefly absent.
            Err(Errno::INVAL | Errno::NOTSUP) => {
                let new = self.metadata.part(Id::default());
                fs::rename(&slot, &new).and_then(|()| fs::rename(&file, &slot)).and_then(|()| rename_new(&new, &file))
            }
            exchanged => exchanged.map_err(io::Error::from),
        };
        exchanged.map_err(failed("replace it"))
    }

    fn discard(&mut self, path: &[u8]) -> Result<(), String> {
        fs::remove_file(self.at(Place::Slot(path))).map_err(failed("delete a replaced file"))
    }

    fn reserve_trash(&mut self, old: u64, new: u64) -> Result<(), String> {
        if self.trash_limits.age.is_zero() {
            return Ok(());
        }
        let room = match self.trash_room.take() {
            Some(room) => room,
            None => self.metadata.trash.prune(self.trash_limits).map_err(failed("prune the trash"))?,
        };
        self.trash_room.insert(room).take(old, new)
    }

    fn trash(&mut self, path: &[u8]) -> Result<(), String> {
        if self.trash_limits.age.is_zero() {
            return self.discard(path);
        }
        let moved = self.metadata.trash.put(&self.at(Place::Slot(path)), OsStr::from_bytes(path).as_ref(), self.began);
        moved.map_err(failed("move a file to the trash"))
    }

    fn inherit(&mut self, path: &[u8], origin: &[u8]) {
        let mode =
            |path| fs::symlink_metadata(self.at(Place::Folder(path))).map_or(0o777, |about| about.mode() & 0o777);
        let left = parents(origin).filter(|parent| !parents(path).any(|shared| shared == *parent));
        let (mut of_file, of_parents) = (mode(origin), left.fold(0o777, |allowed, parent| allowed & mode(parent)));
        let new: Vec<&[u8]> = parents(path).filter(|parent| !self.at(Place::Folder(parent)).is_dir()).collect();
        if new.is_empty() {
            // Users who could not enter the old directory must not gain access to the file.
            of_file &= (of_parents & 0o111) * 0o7;
        }
        for (path, mode) in new.into_iter().map(|parent| (parent, of_parents)).chain([(path, of_file)]) {
            if mode & 0o044 != 0o044 {
                *self.allowed_modes.entry(path.into()).or_insert(0o777) &= mode | 0o700;
            }
        }
    }

    fn has_permissions(&self) -> bool {
        self.metadata.has_permissions
    }

    fn create_directory(&mut self, path: &[u8]) -> Result<(), String> {
        let created = fs::DirBuilder::new().mode(self.allowed_mode(path)).create(self.at(Place::Folder(path)));
        created.map_err(failed("create it"))
    }

    fn remove_directory(&mut self, path: &[u8]) -> Result<bool, String> {
        match fs::remove_dir(self.at(Place::Folder(path))) {
            Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(false),
            removed => removed.map(|()| true).map_err(failed("remove it")),
        }
    }

    fn flush(&mut self) -> Result<(), String> {
        self.metadata.flush().map_err(failed("write to the folder's disk"))
    }

    fn save(&mut self, state: &State) -> Result<(), String> {
        self.metadata.save(state).map_err(failed("save the folder's state"))
    }
}
