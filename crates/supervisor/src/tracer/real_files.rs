//! The real machine's files or a [root](Root), as the read-only layer beneath a host's own.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex};

use nix::libc::{EIO, ENOENT};
use rumormill_kernel::Errno;
use rumormill_kernel::fs::{Lower, LowerFile, Owner};

use crate::deployment::root::{Contents, Item, Listing, Root};
use crate::lock;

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

impl Lower for RealFiles {
    fn describe(&mut self, path: &[u8]) -> Result<(LowerFile, Owner), Errno> {
        self.root.describe(path).map(|item| (item.file, item.owner)).ok_or(ENOENT)
    }

    fn list(&mut self, path: &[u8]) -> Result<Listing, Errno> {
        if self.root.has_image() {
            return self.root.listing(path).map_err(errno_of);
        }
        let mut listings = lock(&self.listings);
        if let Some(listing) = listings.get(path) {
            return Ok(listing.clone());
        }
        Ok(listings.entry(path.into()).or_insert(self.root.listing(path).map_err(errno_of)?).clone())
    }

    fn has_own_loaders(&self) -> bool {
        self.root.has_own_loaders()
    }

    fn start_of(&self, program: &[u8]) -> Option<Vec<u8>> {
        self.root.start_of(program)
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
