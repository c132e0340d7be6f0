//! The mounts of a container, and the volumes that are not on its disk.
//!
//! Each host that mounts a shared volume has a copy of it. A host passes its changes on, and gets those of the others
//! before it runs again. Hosts take turns, so the copies behave like one file system, with atomic renames and appends.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::image::{Change, Image};
use super::journal::Event;
use super::overlay::{join, node_at};
use super::{FileSystem, LowerFile, Node, Owner};

/// The nodes of volumes lie between the host's own and those of the lower layer. Each volume has a range of them.
const VOLUME_NODES: std::ops::Range<Node> = 1 << 51..1 << 52;
const NODES_PER_VOLUME: Node = 1 << 32;

/// A file system in memory, to which no power cut does anything.
pub struct Volume {
    /// The same on all hosts.
    pub number: u32,
    /// Whether it outlives a host. If not, it is a tmpfs.
    pub is_shared: bool,
    /// What it starts with, as paths of the lower layer. The first is its root, and a directory precedes its entries.
    pub files: Vec<(Vec<u8>, LowerFile, Owner)>,
}

/// A place at which another device begins.
#[derive(Clone)]
pub struct Mount {
    /// An absolute path without symbolic links, which exists in the lower layer.
    pub path: Vec<u8>,
    /// Whether the host may only read there.
    pub is_read_only: bool,
    /// The volume, and the index of its file that appears at the path. Without one, the files are on the host's disk.
    pub volume: Option<(Arc<Volume>, usize)>,
}

#[derive(Clone, Default)]
pub(super) struct Mounts {
    /// Each with the node at its path.
    points: Vec<(Mount, Node)>,
    pub(super) volumes: Image,
    /// The last node of each volume.
    last_nodes: BTreeMap<u32, Node>,
    /// The encoded events that other hosts have yet to get, each with its volume.
    outbox: Vec<(u32, Vec<u8>)>,
}

/// Returns the number of the volume that has a node.
pub(crate) fn volume_of(node: Node) -> Option<u32> {
    VOLUME_NODES.contains(&node).then(|| ((node - VOLUME_NODES.start) / NODES_PER_VOLUME) as u32)
}

/// Splits an absolute path at its last slash.
fn split(path: &[u8]) -> (&[u8], &[u8]) {
    let slash = path.iter().rposition(|byte| *byte == b'/').unwrap_or(0);
    (&path[..slash], &path[slash + 1..])
}

impl Volume {
    fn node(&self, index: usize) -> Node {
        VOLUME_NODES.start + Node::from(self.number) * NODES_PER_VOLUME + index as Node
    }
}

impl Mounts {
    fn fill(&mut self, volume: &Volume) {
        let mut nodes = BTreeMap::new();
        for (index, (path, file, owner)) in volume.files.iter().enumerate() {
            let node = volume.node(index);
            let mut inode = file.inode(path, *owner);
            if inode.is_directory() {
                inode.origin = None;
            }
            inode.links = u32::from(index == 0);
            self.volumes.insert(node, inode);
            let (parent, name) = split(path);
            if let Some(parent) = nodes.get(parent) {
                self.volumes.link(&(*parent, name.into()), node);
            }
            nodes.insert(&path[..], node);
        }
        self.last_nodes.insert(volume.number, volume.node(volume.files.len()));
    }

    /// Returns the change that programs can notice.
    fn apply(&mut self, event: Event) -> Option<Change> {
        match event {
            Event::Change(change, _, time) => {
                self.volumes.apply(&change, time.into());
                Some(change)
            }
            Event::Create(node, inode, naming) => {
                self.last_nodes.insert(volume_of(node)?, node);
                self.volumes.insert(node, *inode);
                self.apply(*naming?)
            }
            Event::CopyContents(file, contents) => {
                self.volumes.update(file, |inode| (inode.contents, inode.origin) = (contents, None));
                None
            }
            _ => None,
        }
    }
}

impl FileSystem {
    pub(crate) fn add_mount(&mut self, mount: Mount) {
        let node = mount.volume.as_ref().map_or_else(|| node_at(&mount.path), |(volume, index)| volume.node(*index));
        if let Some((volume, _)) =
            mount.volume.as_ref().filter(|(it, _)| !self.mounts.last_nodes.contains_key(&it.number))
        {
            self.mounts.fill(volume);
        }
        self.mounts.points.push((mount, node));
    }

    /// Returns the path and the node of what is mounted at an entry. `..` then leads from there to this directory.
    pub(super) fn enter_mount(&mut self, directory: Node, name: &[u8]) -> Option<(Vec<u8>, Node)> {
        let is_here = |path: &[u8]| split(path).1 == name && path == join(&self.path_of(directory), name);
        let (mount, node) = self.mounts.points.iter().find(|(mount, _)| is_here(&mount.path))?;
        let found = (mount.path.clone(), *node);
        self.mounts.volumes.update(found.1, |inode| inode.entry = (directory, name.into()));
        Some(found)
    }

    /// Returns the mounts in a directory of a volume, each with its name and its node.
    pub(super) fn mounts_in(&self, directory: Node) -> impl Iterator<Item = (&Mount, &[u8], Node)> {
        let path = volume_of(directory).map(|_| self.path_of(directory));
        let inside = self.mounts.points.iter().filter(move |(mount, _)| Some(split(&mount.path).0) == path.as_deref());
        inside.map(|(mount, node)| (mount, split(&mount.path).1, *node))
    }

    fn mount_of(&self, node: Node) -> Option<&(Mount, Node)> {
        self.mounts.points.first()?;
        self.ancestors(node).find_map(|above| self.mounts.points.iter().find(|(_, root)| *root == above))
    }

    /// Returns the top node of the mount that has a node, if it is in one.
    pub(crate) fn mount_root(&self, node: Node) -> Option<Node> {
        self.mount_of(node).map(|(_, root)| *root)
    }

    pub(crate) fn is_read_only(&self, node: Node) -> bool {
        self.mount_of(node).is_some_and(|(mount, _)| mount.is_read_only)
    }

    /// Returns the numbers of the shared volumes. One that is mounted twice comes twice.
    pub(crate) fn shared_volumes(&self) -> impl Iterator<Item = u32> {
        let volumes = self.mounts.points.iter().filter_map(|(mount, _)| mount.volume.as_ref());
        volumes.filter(|(volume, _)| volume.is_shared).map(|(volume, _)| volume.number)
    }

    /// Returns the number of the shared volume that has a node.
    pub(crate) fn shared_volume_of(&self, node: Node) -> Option<u32> {
        volume_of(node).filter(|number| self.shared_volumes().any(|shared| shared == *number))
    }

    /// Returns the number for a new node in a directory.
    pub(super) fn next_node(&self, directory: Node) -> Node {
        1 + volume_of(directory).map_or(self.last_node, |volume| self.mounts.last_nodes[&volume])
    }

    /// Applies an event of this host to the volume that has `node`.
    pub(super) fn record_in_volume(&mut self, node: Node, event: Event) {
        if let Some(volume) = self.shared_volume_of(node) {
            self.mounts.outbox.push((volume, postcard::to_stdvec(&event).unwrap_or_default()));
        }
        self.mounts.apply(event);
    }

    pub(crate) fn take_shared_events(&mut self) -> Vec<(u32, Vec<u8>)> {
        std::mem::take(&mut self.mounts.outbox)
    }

    /// Applies an event of another host, or of an earlier life.
    pub(crate) fn apply_shared_event(&mut self, event: &[u8]) -> Option<Change> {
        self.mounts.apply(postcard::from_bytes(event).ok()?)
    }
}
