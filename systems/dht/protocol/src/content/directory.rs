//! Directories: lists of names, each with the root hash of its content.
//!
//! An entry consists of its kind (1 byte), the name's length (1), the content's length (8, little-endian), the root
//! hash (32) and the name. Names are sorted bytewise, so equal directories have equal roots. Symbolic links are not
//! supported, because their target may not exist on another machine or may be private to it; packing a directory
//! rejects them.

use super::block::{Expected, Kind, Refused};
use crate::ring::Id;

/// The most bytes of a name.
pub const NAME_MAX: usize = u8::MAX as usize;

/// Bytes before the name in an entry.
const HEAD: usize = 42;

/// One name in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Up to [`NAME_MAX`] bytes of any kind but `/` and NUL; neither `.` nor `..`. Systems where more than this leads
    /// elsewhere (backslashes, drives) must refuse more.
    pub name: Vec<u8>,
    /// What it names.
    pub kind: EntryKind,
    /// The length of the file in bytes, or of the directory's own list.
    pub length: u64,
    /// The root of the file or directory.
    pub root: Id,
}

/// What a name in a directory stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A file.
    File,
    /// A file that can be run as a program.
    Program,
    /// Another directory.
    Directory,
}

impl Entry {
    fn is_sound(name: &[u8]) -> bool {
        !matches!(name, b"" | b"." | b"..")
            && name.len() <= NAME_MAX
            && !name.iter().any(|byte| matches!(byte, b'/' | 0))
    }

    /// The first entry in these bytes, and how many it has; none when there are too few.
    fn read(bytes: &[u8]) -> Result<Option<(Self, usize)>, Refused> {
        let Some((&[kind, name_length, ref rest @ ..], after)) = bytes.split_first_chunk::<HEAD>() else {
            return Ok(None);
        };
        let kind = match kind {
            0 => EntryKind::File,
            1 => EntryKind::Program,
            2 => EntryKind::Directory,
            _ => return Err(Refused::Malformed),
        };
        let Some(name) = after.get(..name_length.into()) else { return Ok(None) };
        let length = u64::from_le_bytes(std::array::from_fn(|place| rest[place]));
        let root = Id::from_bytes(std::array::from_fn(|place| rest[8 + place]));
        Ok(Some((Self { name: name.to_vec(), kind, length, root }, HEAD + name.len())))
    }
}

/// What is known of the block that an entry leads to.
impl From<&Entry> for Expected {
    fn from(entry: &Entry) -> Self {
        let kind = if entry.kind == EntryKind::Directory { Kind::Directory } else { Kind::File };
        Self { hash: entry.root, kind: Some(kind), length: Some(entry.length) }
    }
}

/// The bytes of a directory with these entries, given in any order: content of the kind [`Kind::Directory`].
///
/// # Errors
/// When a name is one that no directory can have, or is there twice.
pub fn list(mut entries: Vec<Entry>) -> Result<Vec<u8>, Refused> {
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    let is_twice = entries.windows(2).any(|pair| pair[0].name == pair[1].name);
    if is_twice || !entries.iter().all(|entry| Entry::is_sound(&entry.name)) {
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

/// Reads the entries of a directory as its bytes come. It holds less than one entry.
///
/// What an entry leads to is checked when it is read: [`Reader::new`](super::Reader::new) takes an entry. No directory
/// can contain itself, but a few blocks can name the same directory again and again, to any depth and number: whoever
/// unpacks one sets limits.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    rest: Vec<u8>,
    last: Vec<u8>,
}

impl Listing {
    /// The entries that end within these bytes, which follow those given before.
    ///
    /// # Errors
    /// When there is one that no directory can have.
    pub fn push(&mut self, bytes: &[u8]) -> Result<Vec<Entry>, Refused> {
        self.rest.extend_from_slice(bytes);
        let (mut entries, mut read) = (Vec::new(), 0);
        while let Some((entry, length)) = Entry::read(&self.rest[read..])? {
            if !Entry::is_sound(&entry.name) || entry.name <= self.last {
                return Err(Refused::Name);
            }
            read += length;
            self.last.clone_from(&entry.name);
            entries.push(entry);
        }
        self.rest.drain(..read);
        Ok(entries)
    }

    /// The directory ends here.
    ///
    /// # Errors
    /// When it ends within an entry.
    pub fn finish(self) -> Result<(), Refused> {
        if self.rest.is_empty() { Ok(()) } else { Err(Refused::Cut) }
    }
}
