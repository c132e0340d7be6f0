//! Holds each mapped file of a host in a memfd, which its processes open through `/proc`.

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};

use nix::libc::ENOENT;
use rumormill_kernel::Errno;
use rumormill_kernel::fs::Node;
use rumormill_kernel::linux::SharedMemory;
use rustix::fs::{FallocateFlags, MemfdFlags, SeekFrom, fallocate, memfd_create, seek};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::real_files::errno_of;
use super::regions::Region;
use crate::deployment::root::path_of_descriptor;

#[derive(Default)]
pub struct Mirrors(BTreeMap<Node, File>);

/// The size of each mirror, and its parts that have been touched, by their offsets.
#[derive(Default)]
pub struct SavedMirrors {
    sizes: Vec<(Node, usize)>,
    parts: Vec<(Node, usize, Vec<u8>)>,
}

/// Returns the node whose mirror has this path in `/proc/PID/maps`.
pub fn node_named(path: &str) -> Option<Node> {
    path.strip_prefix("/memfd:")?.split(' ').next()?.parse().ok()
}

impl Mirrors {
    pub fn path(&self, node: Node) -> Option<String> {
        self.0.get(&node).map(path_of_descriptor)
    }

    /// Returns the node whose mirror a region maps. An executed file keeps a mirror of its own, which never changes.
    pub fn node_of(&self, region: &Region) -> Option<Node> {
        let node = node_named(&region.path)?;
        (self.0.get(&node)?.metadata().ok()?.ino() == region.inode).then_some(node)
    }

    /// Returns the memory that they take.
    pub fn bytes(&self) -> usize {
        const BLOCK_BYTES: usize = 512;
        self.0.values().flat_map(File::metadata).map(|metadata| metadata.blocks() as usize * BLOCK_BYTES).sum()
    }

    pub fn save(&self) -> Result<SavedMirrors, Errno> {
        let mut saved = SavedMirrors::default();
        for (&node, file) in &self.0 {
            saved.sizes.push((node, file.metadata().map_err(errno_of)?.len() as usize));
            for range in std::iter::successors(self.next_data(node, 0), |last| self.next_data(node, last.end)) {
                saved.parts.push((node, range.start, self.read(node, range)?));
            }
        }
        Ok(saved)
    }

    pub fn restore(saved: &SavedMirrors) -> Result<Self, Errno> {
        let mut mirrors = Self::default();
        saved.sizes.iter().try_for_each(|(node, size)| mirrors.resize(*node, *size))?;
        saved.parts.iter().try_for_each(|(node, offset, bytes)| mirrors.write(*node, *offset, bytes))?;
        Ok(mirrors)
    }

    fn file(&self, node: Node) -> Result<&File, Errno> {
        self.0.get(&node).ok_or(ENOENT)
    }
}

impl SharedMemory for Mirrors {
    fn resize(&mut self, node: Node, size: usize) -> Result<(), Errno> {
        if self.0.is_empty() {
            // The usual soft limit of 1,024 is too low for a cluster of servers that map all their files.
            let maximum = getrlimit(Resource::Nofile).maximum;
            _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
        }
        if self.file(node).is_err() {
            self.0.insert(node, memfd_create(node.to_string(), MemfdFlags::CLOEXEC).map_err(errno_of)?.into());
        }
        self.file(node)?.set_len(size as u64).map_err(errno_of)
    }

    fn read(&self, node: Node, range: Range<usize>) -> Result<Vec<u8>, Errno> {
        let mut bytes = vec![0; range.len()];
        self.file(node)?.read_exact_at(&mut bytes, range.start as u64).map_err(errno_of)?;
        Ok(bytes)
    }

    fn write(&mut self, node: Node, offset: usize, data: &[u8]) -> Result<(), Errno> {
        self.file(node)?.write_all_at(data, offset as u64).map_err(errno_of)
    }

    fn punch(&mut self, node: Node, range: Range<usize>) -> Result<(), Errno> {
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        fallocate(self.file(node)?, flags, range.start as u64, range.len() as u64).map_err(errno_of)
    }

    fn next_data(&self, node: Node, offset: usize) -> Option<Range<usize>> {
        let file = self.0.get(&node)?;
        let start = seek(file, SeekFrom::Data(offset as u64)).ok()?;
        Some(start as usize..seek(file, SeekFrom::Hole(start)).ok()? as usize)
    }

    fn remove(&mut self, node: Node) {
        self.0.remove(&node);
    }
}
