//! Lists the files of a host's own layer, as programs see them and as they are durable.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::image::Change;
use super::{Contents, FileSystem, FileType, Node, ROOT, power_cut};
use crate::state::FileState;

/// A node with one of its paths.
pub struct Listed {
    node: Node,
    /// Its absolute path.
    pub path: Vec<u8>,
    /// Its type.
    pub kind: FileType,
    /// The bytes of a file, or the target of a symbolic link.
    pub contents: Contents,
    /// The path in the lower layer that has the bytes instead.
    pub origin: Option<Vec<u8>>,
}

/// Sorts ranges, and joins those that touch.
fn merged(mut ranges: Vec<Range<usize>>) -> Vec<Range<usize>> {
    ranges.sort_by_key(|range| range.start);
    ranges.dedup_by(|later, earlier| {
        let touches = later.start <= earlier.end;
        if touches {
            earlier.end = earlier.end.max(later.end);
        }
        touches
    });
    ranges
}

impl FileSystem {
    /// Returns all nodes but the root. A directory comes before its entries.
    #[must_use]
    pub fn listing(&self) -> Vec<Listed> {
        let mut listed = Vec::new();
        let mut directories = vec![(Vec::new(), ROOT)];
        // Lost renames can leave a cycle.
        let mut visited = BTreeSet::from([ROOT]);
        while let Some((parent, directory)) = directories.pop() {
            for (name, &node) in &self.inode(directory).entries {
                let (path, inode) = ([&parent[..], b"/", name].concat(), self.inode(node));
                if inode.is_directory() && visited.insert(node) {
                    directories.push((path.clone(), node));
                }
                let (contents, origin) = (inode.contents.clone(), inode.origin.clone());
                listed.push(Listed { node, path, kind: inode.kind, contents, origin });
            }
        }
        listed
    }

    /// Returns what is left after a power cut that loses all that it can.
    #[must_use]
    pub fn durable(&self) -> Self {
        let mut files = self.clone();
        files.situation.power_cut_second = self.date / crate::SECOND;
        files.cut_power(power_cut::harshest_seed());
        files
    }

    pub(crate) fn states(&self) -> Vec<FileState> {
        let mut writes: BTreeMap<Node, Vec<Range<usize>>> = BTreeMap::new();
        for unsynced in self.disk.unsynced() {
            if let Change::Write(file, offset, data) = &unsynced.change {
                writes.entry(*file).or_default().push(*offset..offset + data.len());
            }
        }
        let regular = |files: &Self| -> BTreeMap<Vec<u8>, Listed> {
            let files = files.listing().into_iter().filter(|it| it.kind == FileType::Regular);
            files.map(|it| (it.path.clone(), it)).collect()
        };
        let (seen, durable) = (regular(self), regular(&self.durable()));
        let state = |path: &Vec<u8>| {
            let size = seen.get(path).map(|it| it.contents.size());
            let written = seen.get(path).and_then(|it| writes.get(&it.node)).into_iter().flatten();
            let kept = written.map(|range| range.start..range.end.min(size.unwrap_or(0)));
            FileState {
                path: String::from_utf8_lossy(path).into(),
                size,
                durable_size: durable.get(path).map(|it| it.contents.size()),
                unsynced: merged(kept.filter(|range| !range.is_empty()).collect()),
            }
        };
        seen.keys().chain(durable.keys()).collect::<BTreeSet<_>>().into_iter().map(state).collect()
    }
}
