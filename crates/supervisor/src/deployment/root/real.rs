//! The real machine's files beneath a root without an image.

use std::ffi::OsStr;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use rumormill_kernel::SECOND;
use rumormill_kernel::fs::{FileType, LowerFile, Owner};

use super::{Contents, Item, Root, Use};
use crate::deployment::accounts::is_system_id;
use crate::deployment::places::{Located, Places, STARTS, is_unlisted};

/// The names in a folder, with their types.
pub(crate) type Listing = Vec<(Vec<u8>, FileType)>;

fn as_path(path: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(path))
}

/// Sockets, FIFOs and devices would lead to the real machine, and the files in `/run` are the state of its daemons.
fn visible_type(path: &Path, kind: fs::FileType) -> Option<FileType> {
    if kind.is_dir() {
        Some(FileType::Directory)
    } else if kind.is_symlink() {
        Some(FileType::SymbolicLink)
    } else {
        let is_daemon_state =
            path.starts_with("/run") && !path.starts_with("/run/media") && !path.starts_with("/run/user");
        (kind.is_file() && !is_daemon_state).then_some(FileType::Regular)
    }
}

impl Item {
    /// A folder that the user cannot enter looks empty, so that a host can keep its own files there.
    fn of_real(path: &Path) -> Option<Self> {
        let metadata = fs::symlink_metadata(path).ok()?;
        let mode = metadata.mode() & 0o7777;
        // A system account keeps its files. Any other owner becomes root, so the installing user does not matter.
        let [user, group] = [metadata.uid(), metadata.gid()].map(|id| if is_system_id(id) { id } else { 0 });
        let file = match visible_type(path, metadata.file_type())? {
            FileType::Directory => LowerFile::Directory(mode | 0o700),
            FileType::SymbolicLink => LowerFile::SymbolicLink(fs::read_link(path).ok()?.into_os_string().into_vec()),
            _ => LowerFile::Regular {
                mode,
                size: metadata.len() as usize,
                modified: i128::from(metadata.mtime()) * i128::from(SECOND) + i128::from(metadata.mtime_nsec()),
            },
        };
        let contents = metadata.is_file().then(|| Contents::Real(path.into()));
        Some(Self { file, owner: Owner { user, group }, contents, origin: None })
    }
}

impl Root {
    pub fn with_places(places: Places) -> Self {
        Self { places: Some(places.into()), ..Self::default() }
    }

    pub fn showing(&self, paths: &[PathBuf]) -> Self {
        let mut root = self.clone();
        if let Some(places) = &mut root.places {
            for path in paths {
                Arc::make_mut(places).data.show(path);
            }
        }
        root
    }

    /// Whether a dynamic loader must be looked up here. Otherwise the real kernel finds it unnoticed.
    pub fn has_own_loaders(&self) -> bool {
        self.image.is_some() || self.usage.is_some()
    }

    /// Returns what a path leads to, unless an image or a layer has it.
    pub(super) fn locate(&self, path: &[u8]) -> Option<Located> {
        let path = (self.image.is_none() && self.layer_of(path).is_none()).then(|| as_path(path))?;
        let fixed = self.places.as_ref().and_then(|places| places.locate(path));
        Some(fixed.unwrap_or_else(|| Located::Real(path.into())))
    }

    /// Whether a path leads to the real machine's file of the same path.
    pub fn is_real(&self, path: &[u8]) -> bool {
        matches!(self.locate(path), Some(Located::Real(real)) if real == as_path(path))
    }

    /// Like [`Root::get`], also for the machine's files.
    pub fn describe(&self, path: &[u8]) -> Option<Item> {
        let item = match self.locate(path) {
            None => return self.get(path).inspect(|item| self.note(item.origin.as_deref(), Use::Described)),
            Some(Located::Nothing) => return None,
            Some(Located::Real(real)) => Item::of_real(&real)?,
            Some(Located::Directory) => Item::directory(0o755, Owner::ROOT),
            Some(Located::Link(target)) => {
                let file = LowerFile::SymbolicLink(target.into_os_string().into_vec());
                Item::bare(file, Owner::ROOT)
            }
        };
        self.note_lookup(path, &item);
        Some(item)
    }

    /// Like [`Root::list`], also for the machine's folders.
    pub fn listing(&self, path: &[u8]) -> io::Result<Listing> {
        let real = match self.locate(path) {
            None => return Ok(self.list(path).into_iter().map(|(name, item)| (name, item.file.kind())).collect()),
            // What other programs keep in `/tmp` comes and goes. It can still be opened by its name.
            Some(Located::Real(real)) if real != Path::new("/tmp") => real,
            Some(_) => return Ok(Vec::new()),
        };
        let is_hidden = |path: &Path| is_unlisted(path) || self.places.as_ref().is_some_and(|it| it.data.hides(path));
        let entries = fs::read_dir(real)?.flatten().filter(|entry| !is_hidden(&as_path(path).join(entry.file_name())));
        let visible = |entry: fs::DirEntry| {
            Some((entry.file_name().into_vec(), visible_type(&entry.path(), entry.file_type().ok()?)?))
        };
        Ok(entries.filter_map(visible).collect())
    }

    /// Returns the path under which the program at an absolute path is started, if that is another one.
    pub fn start_of(&self, program: &[u8]) -> Option<Vec<u8>> {
        let link = program.starts_with(b"/").then(|| self.describe(&[STARTS.as_bytes(), program].concat()))??;
        if let LowerFile::SymbolicLink(target) = link.file { Some(target) } else { None }
    }
}
