//! The commit mark: a record, kept outside the database, of the number of durable commits.
//!
//! The storage engine treats a damaged journal record as the end of the journal, and cannot detect a restore from
//! backup. `disk.mark` therefore holds the commit count. It is written after each durable commit and never synced, so
//! it may lag but never lead. It also holds the inode and ctime of the empty file `disk.origin`, which copying changes.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

pub(super) const MARK: &str = "disk.mark";
const ORIGIN: &str = "disk.origin";

pub(super) struct Mark(File);

/// The decoded contents of a commit mark.
#[derive(Default)]
pub(super) struct Evidence {
    /// A lower bound on the number of commits that were durable.
    pub commits: u64,
    /// Whether the data folder has been copied since the commit mark was written.
    pub is_copy: bool,
}

impl Mark {
    /// Reads the commit mark in `folder`. A missing file counts as zero commits.
    pub fn read(folder: &Path) -> io::Result<Evidence> {
        let bytes = match fs::read(folder.join(MARK)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Evidence::default()),
            read => read?,
        };
        Ok(match bytes.as_chunks::<8>().0 {
            // The count is stored twice, so that a corrupt commit mark is not mistaken for a corrupt database.
            [count, duplicate, recorded_origin @ ..] if count == duplicate => {
                let is_copy = !origin(folder).is_ok_and(|origin| origin == recorded_origin);
                Evidence { commits: u64::from_be_bytes(*count), is_copy }
            }
            _ => Evidence { commits: 0, is_copy: true },
        })
    }

    /// Writes a new mark in `folder`.
    pub fn create(folder: &Path, commits: u64) -> io::Result<Self> {
        if !folder.join(ORIGIN).exists() {
            File::create(folder.join(ORIGIN))?.sync_all()?;
        }
        let path = folder.join(MARK);
        rumormill_fs::replace(&path, [&[commits.to_be_bytes(); 2][..], &origin(folder)?].concat().as_flattened())?;
        File::options().write(true).open(path).map(Self)
    }

    pub fn record(&self, commits: u64) -> io::Result<()> {
        self.0.write_all_at([commits.to_be_bytes(); 2].as_flattened(), 0)
    }
}

/// Removes the `disk.origin` file, so that the database is treated as a restored copy when it is next opened.
pub(crate) fn forget_origin(folder: &Path) -> io::Result<()> {
    fs::remove_file(folder.join(ORIGIN)).and_then(|()| rumormill_fs::sync_directory(folder))
}

fn origin(folder: &Path) -> io::Result<[[u8; 8]; 3]> {
    let origin = fs::metadata(folder.join(ORIGIN))?;
    Ok([origin.ino().to_be_bytes(), origin.ctime().to_be_bytes(), origin.ctime_nsec().to_be_bytes()])
}
