//! The changes of a host's files, and what a power cut does to them.
//!
//! Their texts are keys on the host's disk, and so part of a run's digest. They must not be reworded.

use std::fmt;

/// A change of a file's contents or of a directory's entries. Its paths are absolute.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each is named after its system call")]
pub enum FileChange {
    Create { path: String },
    Link { from: String, to: String },
    Rename { from: String, to: String },
    Remove { path: String },
    Write { path: String, offset: usize, bytes: usize },
    Resize { path: String, bytes: usize },
    Allocate { path: String, offset: usize, bytes: usize },
    Punch { path: String, offset: usize, bytes: usize },
    SetAttribute { path: String, attribute: String },
}

impl FileChange {
    /// Returns the path of the file, after the change.
    #[must_use]
    pub fn path(&self) -> &str {
        match self {
            Self::Link { to, .. } | Self::Rename { to, .. } => to,
            Self::Create { path }
            | Self::Remove { path }
            | Self::Write { path, .. }
            | Self::Resize { path, .. }
            | Self::Allocate { path, .. }
            | Self::Punch { path, .. }
            | Self::SetAttribute { path, .. } => path,
        }
    }

    /// Whether it changes a directory's entries, and not a file itself.
    #[must_use]
    pub const fn is_of_directory(&self) -> bool {
        matches!(self, Self::Create { .. } | Self::Link { .. } | Self::Rename { .. } | Self::Remove { .. })
    }

    /// Reads the description of a journal's record, if that is a change.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (verb, rest) = text.split_once(' ')?;
        match verb {
            "create" => Some(Self::Create { path: rest.into() }),
            "link" => parse_paths(rest, " as /").map(|(from, to)| Self::Link { from, to }),
            "rename" => parse_paths(rest, " to /").map(|(from, to)| Self::Rename { from, to }),
            "remove" => Some(Self::Remove { path: rest.into() }),
            "write" => parse_range(rest).map(|(path, offset, bytes)| Self::Write { path, offset, bytes }),
            "allocate" => parse_range(rest).map(|(path, offset, bytes)| Self::Allocate { path, offset, bytes }),
            "punch" => {
                let (path, offset, bytes) = parse_range(rest.strip_prefix("a hole of ")?)?;
                Some(Self::Punch { path, offset, bytes })
            }
            "resize" => {
                let (path, bytes) = rest.strip_suffix(" bytes")?.rsplit_once(" to ")?;
                Some(Self::Resize { path: path.into(), bytes: bytes.parse().ok()? })
            }
            "set" => {
                let (attribute, path) = rest.strip_prefix("the ")?.split_once(" of ")?;
                Some(Self::SetAttribute { path: path.into(), attribute: attribute.into() })
            }
            _ => None,
        }
    }
}

/// The separator has the slash of the second path, since a name can have its word.
fn parse_paths(text: &str, separator: &str) -> Option<(String, String)> {
    let (from, to) = text.split_once(separator)?;
    Some((from.into(), format!("/{to}")))
}

/// Returns the path, the offset and the length in `5 bytes at 0 of /log`.
fn parse_range(text: &str) -> Option<(String, usize, usize)> {
    let (bytes, rest) = text.split_once(" bytes at ")?;
    let (offset, path) = rest.split_once(" of ")?;
    Some((path.into(), offset.parse().ok()?, bytes.parse().ok()?))
}

impl fmt::Display for FileChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create { path } => write!(f, "create {path}"),
            Self::Link { from, to } => write!(f, "link {from} as {to}"),
            Self::Rename { from, to } => write!(f, "rename {from} to {to}"),
            Self::Remove { path } => write!(f, "remove {path}"),
            Self::Write { path, offset, bytes } => write!(f, "write {bytes} bytes at {offset} of {path}"),
            Self::Resize { path, bytes } => write!(f, "resize {path} to {bytes} bytes"),
            Self::Allocate { path, offset, bytes } => write!(f, "allocate {bytes} bytes at {offset} of {path}"),
            Self::Punch { path, offset, bytes } => write!(f, "punch a hole of {bytes} bytes at {offset} of {path}"),
            Self::SetAttribute { path, attribute } => write!(f, "set the {attribute} of {path}"),
        }
    }
}

/// The key of a journal's record on its host's disk, such as `0000012 remove /log`. Keys sort by their positions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalKey<'a> {
    /// The record's number.
    pub position: u64,
    /// A [`FileChange`], or another event such as a sync.
    pub description: &'a str,
}

impl<'a> JournalKey<'a> {
    /// Reads a key of a disk, if it belongs to the journal.
    #[must_use]
    pub fn parse(key: &'a [u8]) -> Option<Self> {
        let (position, description) = str::from_utf8(key).ok()?.trim_start_matches(':').split_once(' ')?;
        Some(Self { position: position.parse().ok()?, description })
    }
}

impl fmt::Display for JournalKey<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.position {
            position @ ..10_000_000 => write!(f, "{position:07} {}", self.description),
            // A colon sorts after the digits.
            position => write!(f, ":{position:020} {}", self.description),
        }
    }
}

/// What a power cut can do to a change that was not synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Harm {
    /// Nothing of it is left.
    Lost,
    /// Only some of its sectors are.
    Torn,
    /// The file has its new size, but not the data.
    Zeroed,
}

impl Harm {
    const fn preface(self) -> &'static str {
        match self {
            Self::Lost => "the power cut lost: ",
            Self::Torn => "the power cut tore: ",
            Self::Zeroed => "the power cut left zeros in place of: ",
        }
    }
}

/// A change that has not survived a power cut. A journal has it as a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostChange<Change = FileChange> {
    /// What the program had done.
    pub change: Change,
    /// What has become of it.
    pub harm: Harm,
}

impl LostChange {
    /// Reads a note whose [author](super::Author) is a disk.
    #[must_use]
    pub fn parse(note: &str) -> Option<Self> {
        let read = |harm: Harm| Some(Self { change: FileChange::parse(note.strip_prefix(harm.preface())?)?, harm });
        [Harm::Lost, Harm::Torn, Harm::Zeroed].into_iter().find_map(read)
    }
}

impl<Change: fmt::Display> fmt::Display for LostChange<Change> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.harm.preface(), self.change)
    }
}

#[test]
fn changes_are_read_as_they_are_written_even_if_a_name_has_our_words() {
    let path = || String::from("/a to b as 3 bytes at 4 of c");
    let changes = [
        FileChange::Create { path: path() },
        FileChange::Link { from: path(), to: path() },
        FileChange::Rename { from: path(), to: path() },
        FileChange::Remove { path: path() },
        FileChange::Write { path: path(), offset: 1, bytes: 2 },
        FileChange::Resize { path: path(), bytes: 2 },
        FileChange::Allocate { path: path(), offset: 1, bytes: 2 },
        FileChange::Punch { path: path(), offset: 1, bytes: 2 },
        FileChange::SetAttribute { path: path(), attribute: "mode".into() },
    ];
    for (change, harm) in changes.into_iter().zip([Harm::Lost, Harm::Torn, Harm::Zeroed].repeat(3)) {
        let lost = LostChange { change, harm };
        assert_eq!(LostChange::parse(&lost.to_string()), Some(lost));
    }
}
