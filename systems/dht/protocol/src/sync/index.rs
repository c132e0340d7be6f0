//! The index that each device publishes: paths, their items and their versions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::content::NAME_MAX;
use crate::ring::Id;

/// The name of the directory in which a device keeps its state. It is never synchronized.
pub const METADATA: &str = ".rumormill-sync";
const DEPTH_MAX: usize = 64;

/// A path relative to the folder, with `/` between its names.
pub type Path = Vec<u8>;

/// Every path that a device knows, including deleted ones.
pub type Index = BTreeMap<Path, Entry>;

/// A reference to a file's content on the ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Content {
    /// The hash of its root block.
    pub hash: Id,
    /// The length of the file.
    pub size: u64,
    /// The length of the root block's data.
    pub root_length: u32,
}

/// The item at a path. Among conflicting items, the greatest by `Ord` wins and keeps the path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Item {
    /// A tombstone.
    Deleted,
    /// A regular file.
    File {
        /// The file's modification time, in nanoseconds since the Unix epoch.
        modified: i64,
        /// A reference to the file's content.
        content: Content,
        /// Whether the owner's execute bit is set.
        is_executable: bool,
    },
    /// A directory.
    Directory,
}

impl Item {
    /// Returns a file's content.
    #[must_use]
    pub const fn content(self) -> Option<Content> {
        if let Self::File { content, .. } = self { Some(content) } else { None }
    }

    /// Whether the two items differ at most in their modification times.
    pub(super) fn is_like(self, other: Self) -> bool {
        let timeless = |item| match item {
            Self::File { content, is_executable, .. } => Self::File { modified: 0, content, is_executable },
            other => other,
        };
        timeless(self) == timeless(other)
    }
}

/// A version vector: for each device, its counter value when it last changed the path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version(BTreeMap<u64, u64>);

impl Version {
    pub(super) fn get(&self, device: u64) -> u64 {
        self.0.get(&device).copied().unwrap_or(0)
    }

    pub(super) fn devices(&self) -> impl Iterator<Item = u64> {
        self.0.keys().copied()
    }

    pub(super) fn set(&mut self, device: u64, counter: u64) {
        self.0.insert(device, counter);
    }

    pub(super) fn supersedes(&self, other: &Self) -> bool {
        self != other && other.0.iter().all(|(device, counter)| self.get(*device) >= *counter)
    }

    pub(super) fn join(mut self, other: &Self) -> Self {
        other.0.iter().for_each(|(device, counter)| self.set(*device, self.get(*device).max(*counter)));
        self
    }
}

/// An item with its version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The item's version vector.
    pub version: Version,
    /// The item.
    pub item: Item,
}

impl Entry {
    /// Returns a file's content.
    #[must_use]
    pub const fn content(&self) -> Option<Content> {
        self.item.content()
    }
}

/// Returns whether a path stays inside the folder, avoids the metadata directory, and has at most 64 components.
#[must_use]
pub fn is_valid(path: &[u8]) -> bool {
    path.split(|byte| *byte == b'/').enumerate().all(|(depth, name)| {
        let is_reserved = matches!(name, b"" | b"." | b"..") || name.eq_ignore_ascii_case(METADATA.as_bytes());
        depth < DEPTH_MAX && !is_reserved && name.len() <= NAME_MAX && !name.contains(&0)
    })
}

/// The directories that contain a path, from the outermost.
pub(super) fn ancestors(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    (0..path.len()).filter(|end| path[*end] == b'/').map(|end| &path[..end])
}

/// Returns candidate names for a conflict copy, such as `notes.conflict-5a2c8ad0.txt`, identical on all devices.
pub(super) fn conflict_names(path: &[u8], content: Option<Content>) -> impl Iterator<Item = Path> {
    let (directory, name) = path.split_at(path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1));
    let dot = name.iter().rposition(|byte| *byte == b'.').filter(|dot| *dot > 0 && name.len() - dot <= 16);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    let hash = content.map(|content| content.hash).unwrap_or_default().to_string();
    (1_u32..).map(move |number| {
        let tag = format!(".conflict-{}{}", &hash[..8], if number > 1 { format!("-{number}") } else { String::new() });
        let room = stem.len().min(NAME_MAX - tag.len() - extension.len());
        // Truncate at a UTF-8 character boundary.
        let end = (0..=room).rfind(|end| stem.get(*end).is_none_or(|byte| byte & 0xc0 != 0x80)).unwrap_or(0);
        [directory, &stem[..end], tag.as_bytes(), extension].concat()
    })
}

/// Returns the original path, if this path is named like a conflict copy.
#[must_use]
pub fn conflict_original(path: &[u8]) -> Option<Path> {
    const TAG: &[u8] = b".conflict-";
    let start = path.windows(TAG.len()).rposition(|window| window == TAG)?;
    let rest = &path[start + TAG.len()..];
    let length = rest.iter().take_while(|byte| byte.is_ascii_hexdigit() || **byte == b'-').count();
    (length >= 8 && !rest.contains(&b'/')).then(|| [&path[..start], &rest[length..]].concat())
}

pub(super) fn name_of(path: &[u8]) -> &[u8] {
    path.rsplit(|byte| *byte == b'/').next().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_validation_rejects_unsafe_paths() {
        let deep = ["a"; 65].join("/");
        for path in ["", "/etc", "a/", "a//b", "..", "a/../b", "./a", "a\0", "a/.Rumormill-Sync/state", &deep] {
            assert!(!is_valid(path.as_bytes()), "{path:?}");
        }
        assert!(is_valid(b"..a/.b/\xff \n") && is_valid(&deep.as_bytes()[2..]));
    }

    #[test]
    fn conflict_names_preserve_the_file_extension() {
        let name =
            |path: &str, nth| String::from_utf8(conflict_names(path.as_bytes(), None).nth(nth).unwrap()).unwrap();
        assert_eq!(name("a.b/notes.txt", 0), "a.b/notes.conflict-00000000.txt");
        assert_eq!(name("a.b/.profile", 1), "a.b/.profile.conflict-00000000-2");
        for path in ["a.b/notes.txt", ".profile", "notes.conflict-12345678.txt"] {
            assert_eq!(conflict_original(name(path, 1).as_bytes()).unwrap(), path.as_bytes());
        }
        assert_eq!(conflict_original(b"a.conflict-free.txt"), None);
        assert_eq!(name(&format!("{}.txt", "é".repeat(125)), 0), format!("{}.conflict-00000000.txt", "é".repeat(116)));
    }
}
