//! The mounts of a container.

use std::sync::Arc;

use super::overlay::join;
use super::{Entry, FileSystem, FileType, Node, Volume, volume_of};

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

#[derive(Clone)]
pub(super) struct MountPoint {
    mount: Mount,
    node: Node,
    /// Its entry, once a path has led through it.
    entry: Option<Entry>,
}

/// Splits an absolute path at its last slash.
pub(super) fn split(path: &[u8]) -> (&[u8], &[u8]) {
    let slash = path.iter().rposition(|byte| *byte == b'/').unwrap_or(0);
    (&path[..slash], &path[slash + 1..])
}

impl FileSystem {
    pub(crate) fn add_mount(&mut self, mount: Mount) {
        let node = match &mount.volume {
            Some((volume, index)) => {
                self.add_volume(volume);
                volume.node(*index)
            }
            None => self.node_at(&mount.path),
        };
        self.mounts.push(MountPoint { mount, node, entry: None });
    }

    /// Returns the path and the node of what is mounted at an entry. `..` then leads from there to this directory.
    pub(super) fn enter_mount(&mut self, directory: Node, name: &[u8]) -> Option<(Vec<u8>, Node)> {
        let is_here = |path: &[u8]| split(path).1 == name && path == join(&self.path_of(directory), name);
        let index = self.mounts.iter().position(|point| is_here(&point.mount.path))?;
        self.mounts[index].entry = Some((directory, name.into()));
        self.attach(index);
        Some((self.mounts[index].mount.path.clone(), self.mounts[index].node))
    }

    /// Gives a node of a volume the entry that it has on this host.
    pub(super) fn attach(&mut self, index: usize) {
        if let MountPoint { node, entry: Some(entry), .. } = self.mounts[index].clone() {
            self.image_of(node).update(node, |inode| inode.entry = entry);
        }
    }

    /// Returns the mounts in a directory of a volume, each with its name and its node.
    pub(super) fn mounts_in(&self, directory: Node) -> impl Iterator<Item = (&Mount, &[u8], Node)> {
        let path = volume_of(directory).map(|_| self.path_of(directory));
        let inside = self.mounts.iter().filter(move |point| Some(split(&point.mount.path).0) == path.as_deref());
        inside.map(|point| (&point.mount, split(&point.mount.path).1, point.node))
    }

    fn mount_of(&self, node: Node) -> Option<&MountPoint> {
        self.mounts.first()?;
        self.ancestors(node).find_map(|above| self.mounts.iter().find(|point| point.node == above))
    }

    /// Returns the top node of the mount that has a node, if it is in one.
    pub(crate) fn mount_root(&self, node: Node) -> Option<Node> {
        self.mount_of(node).map(|point| point.node)
    }

    pub(crate) fn is_read_only(&self, node: Node) -> bool {
        let is_on_disk = || !self.inode(node).is_volatile && self.inode(node).kind != FileType::Fifo;
        self.mount_of(node).map_or_else(|| self.has_read_only_root && is_on_disk(), |point| point.mount.is_read_only)
    }

    /// Returns the path and the top node of each mount of a volume.
    pub(super) fn mounted_volumes(&self) -> impl Iterator<Item = (&[u8], Node)> {
        self.mounts.iter().filter(|point| point.mount.volume.is_some()).map(|point| (&point.mount.path[..], point.node))
    }
}
