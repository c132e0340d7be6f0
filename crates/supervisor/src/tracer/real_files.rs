//! The real machine's files or a [root](Root), as the read-only layer beneath a host's own.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::{Arc, Mutex};

use nix::libc::{EIO, ENOENT};
use rumormill_kernel::fs::{FileType, Lower, LowerFile, Owner};
use rumormill_kernel::{Errno, SECOND};

use crate::deployment::accounts::is_system_id;
use crate::deployment::root::{Contents, Item, Root};
use crate::lock;

type Listing = Vec<(Vec<u8>, FileType)>;

/// The real folders as they were first listed. Python lists the experiment's folder, to which a search adds its failures.
pub type Listings = Arc<Mutex<BTreeMap<Vec<u8>, Listing>>>;

pub struct RealFiles {
    pub(crate) root: Arc<Root>,
    listings: Listings,
    /// The file that was last read, with its path.
    last: Option<(Vec<u8>, File)>,
}

impl RealFiles {
    pub(super) fn new(listings: Listings, root: Arc<Root>) -> Self {
        Self { root, listings, last: None }
    }
}

pub fn errno_of(error: impl Into<io::Error>) -> Errno {
    error.into().raw_os_error().unwrap_or(EIO)
}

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

impl Lower for RealFiles {
    fn describe(&mut self, path: &[u8]) -> Result<(LowerFile, Owner), Errno> {
        if !self.root.is_real(path) {
            return self.root.get(path).map(|item| (item.file, item.owner)).ok_or(ENOENT);
        }
        let path = as_path(path);
        // A folder that the user cannot enter looks empty, so that a host can keep its own files there.
        let metadata = fs::symlink_metadata(path).or(Err(ENOENT))?;
        let mode = metadata.mode() & 0o7777;
        // A system account keeps its files. Any other owner becomes root, so the installing user does not matter.
        let [user, group] = [metadata.uid(), metadata.gid()].map(|id| if is_system_id(id) { id } else { 0 });
        let file = match visible_type(path, metadata.file_type()).ok_or(ENOENT)? {
            FileType::Directory => LowerFile::Directory(mode | 0o700),
            FileType::SymbolicLink => {
                LowerFile::SymbolicLink(fs::read_link(path).map_err(errno_of)?.into_os_string().into_vec())
            }
            _ => LowerFile::Regular {
                mode,
                size: metadata.len() as usize,
                modified: i128::from(metadata.mtime()) * i128::from(SECOND) + i128::from(metadata.mtime_nsec()),
            },
        };
        Ok((file, Owner { user, group }))
    }

    fn list(&mut self, path: &[u8]) -> Result<Listing, Errno> {
        if !self.root.is_real(path) {
            return Ok(self.root.list(path).into_iter().map(|(name, item)| (name, item.file.kind())).collect());
        }
        // What other programs keep in `/tmp` comes and goes. It can still be opened by its name.
        if path == b"/tmp" {
            return Ok(Vec::new());
        }
        let mut listings = lock(&self.listings);
        if let Some(listing) = listings.get(path) {
            return Ok(listing.clone());
        }
        let entries = fs::read_dir(as_path(path)).map_err(errno_of)?.flatten();
        let visible = |entry: fs::DirEntry| {
            Some((entry.file_name().into_vec(), visible_type(&entry.path(), entry.file_type().ok()?)?))
        };
        Ok(listings.entry(path.into()).or_insert(entries.filter_map(visible).collect()).clone())
    }

    fn read(&mut self, path: &[u8], offset: usize, length: usize) -> Result<Vec<u8>, Errno> {
        let file = match &mut self.last {
            Some((open, file)) if open == path => file,
            _ if let Some(Item { contents: Some(Contents::Bytes(shared)), .. }) = self.root.get(path) => {
                return Ok(shared.0.iter().skip(offset).take(length).copied().collect());
            }
            other => {
                &mut other
                    .insert((path.into(), File::open(self.root.real_path(path).ok_or(ENOENT)?).map_err(errno_of)?))
                    .1
            }
        };
        let mut bytes = vec![0; length];
        let mut filled = 0;
        while filled < length
            && let count @ 1.. = file.read_at(&mut bytes[filled..], (offset + filled) as u64).map_err(errno_of)?
        {
            filled += count;
        }
        bytes.truncate(filled);
        Ok(bytes)
    }
}
