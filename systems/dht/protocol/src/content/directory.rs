//! Directories: lists of names, each with the root hash of its content.
//!
//! An entry consists of its kind (1 byte), the name's length (1), the content's length (8, little-endian), the root
//! hash (32) and the name. Names are sorted bytewise, so equal directories have equal roots. Symbolic links are not
//! supported, because their target may not exist on another machine or may be private to it.

use super::block::{Expected, Kind, Refused};
use crate::ring::Id;

/// Maximum length of a name in bytes.
pub const NAME_MAX: usize = u8::MAX as usize;

/// Size of an entry without its name.
const ENTRY_HEADER_LEN: usize = 42;

/// A directory entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The entry's name: up to [`NAME_MAX`] bytes, without `/` or NUL, and neither `.` nor `..`. On systems with other
    /// path syntax (backslashes, drive letters), the caller must also reject names that use it.
    pub name: Vec<u8>,
    /// The entry's type.
    pub kind: EntryKind,
    /// The length in bytes of the file, or of the directory's encoded listing.
    pub length: u64,
    /// The Merkle root hash of the file or directory.
    pub root: Id,
}

/// The type of a directory entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A file.
    File,
    /// An executable file.
    Program,
    /// A subdirectory.
    Directory,
}

impl Entry {
    fn is_valid_name(name: &[u8]) -> bool {
        !matches!(name, b"" | b"." | b"..")
            && name.len() <= NAME_MAX
            && !name.iter().any(|byte| matches!(byte, b'/' | 0))
    }

    /// Parses the first entry and returns it with its encoded size, or `None` if it is incomplete.
    fn read(bytes: &[u8]) -> Result<Option<(Self, usize)>, Refused> {
        let Some((&[kind, name_length, ref rest @ ..], after)) = bytes.split_first_chunk::<ENTRY_HEADER_LEN>() else {
            return Ok(None);
        };
        let kind = match kind {
            0 => EntryKind::File,
            1 => EntryKind::Program,
            2 => EntryKind::Directory,
            _ => return Err(Refused::Malformed),
        };
        let Some(name) = after.get(..name_length.into()) else { return Ok(None) };
        let length = u64::from_le_bytes(std::array::from_fn(|index| rest[index]));
        let root = Id::from_bytes(std::array::from_fn(|index| rest[8 + index]));
        Ok(Some((Self { name: name.to_vec(), kind, length, root }, ENTRY_HEADER_LEN + name.len())))
    }
}

/// Derives the expected hash, kind and length of an entry's root block.
impl From<&Entry> for Expected {
    fn from(entry: &Entry) -> Self {
        let kind = if entry.kind == EntryKind::Directory { Kind::Directory } else { Kind::File };
        Self { hash: entry.root, kind: Some(kind), length: Some(entry.length) }
    }
}

/// Encodes a directory with these entries, given in any order, as content of the kind [`Kind::Directory`].
///
/// # Errors
/// If a name is invalid or occurs twice.
pub fn list(mut entries: Vec<Entry>) -> Result<Vec<u8>, Refused> {
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    let has_duplicate = entries.windows(2).any(|pair| pair[0].name == pair[1].name);
    if has_duplicate || !entries.iter().all(|entry| Entry::is_valid_name(&entry.name)) {
        return Err(Refused::Name);
    }
    let mut bytes = Vec::new();
    for Entry { name, kind, length, root } in entries {
        bytes.extend([kind as u8, name.len() as u8]);
        bytes.extend(length.to_le_bytes());
        bytes.extend(root.to_bytes());
        bytes.extend(name);
    }
    Ok(bytes)
}

/// Parses a directory's entries incrementally, buffering at most one incomplete entry.
///
/// To read and verify an entry's content, pass it to [`Reader::new`](super::Reader::new). Cycles are impossible, but a
/// few blocks can expand to an arbitrarily deep and wide tree, so callers must limit what they unpack.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    rest: Vec<u8>,
    last: Vec<u8>,
}

impl Listing {
    /// Appends `bytes` and returns the entries that they complete.
    ///
    /// # Errors
    /// If an entry is invalid or out of order.
    pub fn push(&mut self, bytes: &[u8]) -> Result<Vec<Entry>, Refused> {
        self.rest.extend_from_slice(bytes);
        let (mut entries, mut read) = (Vec::new(), 0);
        while let Some((entry, length)) = Entry::read(&self.rest[read..])? {
            if !Entry::is_valid_name(&entry.name) || entry.name <= self.last {
                return Err(Refused::Name);
            }
            read += length;
            self.last.clone_from(&entry.name);
            entries.push(entry);
        }
        self.rest.drain(..read);
        Ok(entries)
    }

    /// Finishes parsing the directory listing.
    ///
    /// # Errors
    /// If it ends in the middle of an entry.
    pub fn finish(self) -> Result<(), Refused> {
        if self.rest.is_empty() { Ok(()) } else { Err(Refused::Cut) }
    }
}
