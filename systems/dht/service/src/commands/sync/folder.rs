//! A real folder, as the algorithm sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::PathBuf;

use anyhow::Context as _;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use rumormill_dht_protocol::sync::{Download, Folder, Found, Item, METADATA, Path, Place, Stamp, State, is_valid};
use rustix::fs::{CWD, OFlags, RenameFlags, renameat_with};
use rustix::io::Errno;

use super::download;
use super::metadata::{Metadata, nanos};
use super::transfer::Blocks;
use super::tree::Tree;
use crate::ring::Id;

/// The patterns of the paths that are not synchronized, in the syntax of `.gitignore`.
const IGNORE_FILE: &str = ".ringignore";
/// The size of the files whose trees are kept, each of which takes about a hundredth of that.
const TREES_OF_BYTES: u64 = 4 << 30;

pub(super) struct RealFolder {
    pub root: PathBuf,
    pub metadata: Metadata,
    pub blocks: Blocks,
    /// What the last scan skipped, and why.
    pub warnings: BTreeSet<(Path, String)>,
    /// The trees of the large files that this round has read, so that an upload need not split them again.
    pub trees: BTreeMap<Id, Tree>,
    tree_bytes: u64,
    ignored: Gitignore,
}

fn stamp(about: &fs::Metadata) -> Stamp {
    Stamp { inode: about.ino(), size: about.len(), changed: nanos(about.ctime(), about.ctime_nsec()) }
}

/// Opens a regular file. It follows no symbolic link, and does not wait for a FIFO's writer.
pub(super) fn open(path: &std::path::Path) -> io::Result<File> {
    let file =
        OpenOptions::new().read(true).custom_flags((OFlags::NOFOLLOW | OFlags::NONBLOCK).bits() as i32).open(path)?;
    if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("it is not a regular file")) }
}

/// Renames a file, unless something is at the destination.
pub(super) fn rename_new(from: &std::path::Path, to: &std::path::Path) -> io::Result<()> {
    match renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
        // The file system lacks the flag.
        Err(Errno::INVAL | Errno::NOTSUP) if fs::symlink_metadata(to).is_ok() => Err(ErrorKind::AlreadyExists.into()),
        Err(Errno::INVAL | Errno::NOTSUP) => fs::rename(from, to),
        renamed => Ok(renamed?),
    }
}

fn failed(what: &'static str) -> impl Fn(io::Error) -> String {
    move |error| format!("cannot {what}: {error}")
}

impl RealFolder {
    pub fn new(root: PathBuf, metadata: Metadata, blocks: Blocks) -> Self {
        Self {
            root,
            metadata,
            blocks,
            warnings: BTreeSet::new(),
            trees: BTreeMap::new(),
            tree_bytes: 0,
            ignored: Gitignore::empty(),
        }
    }

    pub fn at(&self, place: Place<'_>) -> PathBuf {
        match place {
            Place::Folder(path) => self.root.join(OsStr::from_bytes(path)),
            Place::Slot(path) => self.metadata.slot(path),
        }
    }

    fn read_ignore_file(&self) -> anyhow::Result<Gitignore> {
        let (path, mut builder) = (self.root.join(IGNORE_FILE), GitignoreBuilder::new(""));
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            text => text.with_context(|| format!("cannot read {}, which must be UTF-8", path.display()))?,
        };
        // A lone carriage return ends a line only in a file without line feeds. Elsewhere it is part of the pattern.
        let text = if text.contains('\n') { text } else { text.replace('\r', "\n") };
        for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            builder.add_line(None, line).with_context(|| format!("{}, line {number}", path.display()))?;
        }
        Ok(builder.build()?)
    }

    fn walk(&mut self, directory: &[u8], device: u64, found: &mut BTreeMap<Path, Found>) -> io::Result<()> {
        for entry in fs::read_dir(self.at(Place::Folder(directory)))? {
            let entry = entry?;
            let (name, separator) = (entry.file_name(), if directory.is_empty() { "" } else { "/" });
            let path = [directory, separator.as_bytes(), name.as_bytes()].concat();
            let is_directory = entry.file_type().is_ok_and(|kind| kind.is_dir());
            let result = match entry.metadata() {
                _ if name == METADATA || self.ignored.matched(OsStr::from_bytes(&path), is_directory).is_ignore() => {
                    Ok(Found::Skipped)
                }
                _ if !is_valid(&path) => Err("its name is reserved, or it is more than 64 levels deep".into()),
                Ok(about) if about.is_file() => Ok(Found::File(stamp(&about))),
                Ok(about) if !about.is_dir() => Err("it is a symbolic link or a special file".into()),
                Ok(about) if about.dev() != device => Err("it is another file system".into()),
                Ok(_) => self.walk(&path, device, found).map(|()| Found::Directory).map_err(failed("read it")),
                Err(error) => Err(failed("read it")(error)),
            };
            found.insert(path.clone(), *result.as_ref().unwrap_or(&Found::Skipped));
            self.warnings.extend(result.err().map(|why| (path, why)));
        }
        Ok(())
    }

    fn scan(&mut self) -> anyhow::Result<(i64, BTreeMap<Path, Found>)> {
        self.metadata.check()?;
        self.ignored = self.read_ignore_file()?;
        self.warnings.clear();
        self.tree_bytes = 0;
        let (now, mut found) = (self.metadata.now()?, BTreeMap::new());
        let walked = fs::metadata(&self.root).and_then(|root| self.walk(b"", root.dev(), &mut found));
        self.metadata.check()?;
        walked.with_context(|| format!("cannot read {}", self.root.display()))?;
        Ok((now, found))
    }
}

impl Folder for RealFolder {
    fn list(&mut self) -> Result<(i64, BTreeMap<Path, Found>), String> {
        self.scan().map_err(|error| format!("{error:#}"))
    }

    fn is_ignored(&self, path: &[u8], is_directory: bool) -> bool {
        let matches =
            |path: &[u8], is_directory| self.ignored.matched(OsStr::from_bytes(path), is_directory).is_ignore();
        let mut ancestors = (0..path.len()).filter(|end| path[*end] == b'/');
        !self.ignored.is_empty() && (matches(path, is_directory) || ancestors.any(|end| matches(&path[..end], true)))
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
            // The file system lacks the flag, so the path is empty for a moment.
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

    fn create_directory(&mut self, path: &[u8]) -> Result<(), String> {
        fs::create_dir(self.at(Place::Folder(path))).map_err(failed("create it"))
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
