//! Open directories: see getdents(2).

use std::mem::offset_of;

use rumormill_core::coverage::hash;

use crate::fs::{FileType, ROOT};
use crate::linux::abi::DirectoryEntry;
use crate::linux::context::lower_of;
use crate::linux::prelude::*;
use crate::linux::synthetic;
use crate::linux::vfs::{Place, status};

pub struct Directory;

#[derive(Clone)]
pub struct Listed {
    name: Vec<u8>,
    inode: u64,
    kind: FileType,
}

impl Operations for Directory {
    fn read(&self, _: &mut Context<'_>, _: File, _: usize, _: Option<usize>) -> Result<Vec<u8>> {
        Err(EISDIR.into())
    }

    /// The position is an index into the listing.
    fn seek(&self, cx: &mut Context<'_>, file: File, offset: i64, whence: i32) -> Result<usize> {
        cx.kernel.seek_within(file, i32::MAX as usize, offset, whence)
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        kernel.open.listings.remove(&file.id);
    }
}

fn list_synthetic(cx: &Context<'_>, path: &str) -> Vec<Listed> {
    let listed = |name: String| {
        let path = format!("{path}/{name}");
        Some(Listed { kind: cx.item(&path)?.kind(), inode: synthetic::inode_of(&path), name: name.into() })
    };
    cx.items_in(path).into_iter().filter_map(listed).collect()
}

fn list_node(cx: &mut Context<'_>, node: Node) -> Vec<Listed> {
    let mut entries = cx.kernel.files.list(lower_of(cx.guest), node);
    if node == ROOT {
        entries.extend(list_synthetic(cx, "").into_iter().map(|it| (it.name, (it.inode, it.kind))));
    }
    let mut listing: Vec<Listed> =
        entries.into_iter().map(|(name, (inode, kind))| Listed { name, inode, kind }).collect();
    // Programs must not rely on the order of their own files, so it differs between starts, like that of ext4's hashes.
    if cx.kernel.files.inode(node).origin.is_none() {
        listing.sort_by_key(|entry| hash(&(cx.kernel.boot_id, &entry.name)));
    }
    listing
}

fn list(cx: &mut Context<'_>, place: &Place) -> Result<Vec<Listed>> {
    let dot = |name: &str, place: &Place| -> Result<Listed> {
        Ok(Listed { name: name.into(), inode: cx.status(place)?.inode, kind: FileType::Directory })
    };
    let mut listing = vec![dot(".", place)?, dot("..", &cx.parent_of(place))?];
    listing.extend(match place {
        Place::Node(node) if cx.kernel.files.inode(*node).links > 0 => list_node(cx, *node),
        Place::Synthetic(path) => list_synthetic(cx, path),
        _ => return Err(ENOENT.into()),
    });
    Ok(listing)
}

impl Listed {
    /// Returns its record. The older layout, `linux_dirent`, has the type in its last byte, and not before the name.
    fn encode(&self, next_position: usize, is_old: bool) -> Vec<u8> {
        /// `d_type` is the type bits of the mode, shifted down.
        const TYPE_SHIFT: u32 = 12;

        let length = (size_of::<DirectoryEntry>() + self.name.len() + 1).next_multiple_of(size_of::<u64>());
        let header = DirectoryEntry {
            inode: self.inode,
            next_position: next_position as u64,
            length: length as u16,
            kind: (status::type_bits(self.kind) >> TYPE_SHIFT) as u8,
        };
        let mut record = [bytes_of(&header), &self.name].concat();
        record.resize(length, 0);
        if is_old {
            record[offset_of!(DirectoryEntry, kind)..].rotate_left(1);
        }
        record
    }
}

/// The listing is taken at the first read. POSIX leaves open whether later changes show.
fn read_entries(cx: &mut Context<'_>, fd: Fd, buffer: Address, capacity: u32, is_old: bool) -> Result<usize> {
    let file = cx.file(fd)?;
    ensure(matches!(file.kind, Kind::Directory), ENOTDIR)?;
    let mut position = cx.kernel.start_of(file, None);
    if position == 0 || !cx.kernel.open.listings.contains_key(&file.id) {
        let listing = list(cx, &cx.kernel.place_of(file.id))?;
        cx.kernel.open.listings.insert(file.id, listing);
    }
    let mut records = Vec::new();
    while let Some(entry) = cx.kernel.open.listings[file.id].get(position) {
        let record = entry.encode(position + 1, is_old);
        if records.len() + record.len() > capacity as usize {
            ensure(!records.is_empty(), EINVAL)?;
            break;
        }
        position += 1;
        records.extend(record);
    }
    cx.write_bytes(buffer, &records)?;
    cx.kernel.advance(file, None, position);
    Ok(records.len())
}

pub fn sys_getdents(cx: &mut Context<'_>, fd: Fd, buffer: Address, capacity: u32) -> Result<usize> {
    read_entries(cx, fd, buffer, capacity, true)
}

pub fn sys_getdents64(cx: &mut Context<'_>, fd: Fd, buffer: Address, capacity: u32) -> Result<usize> {
    read_entries(cx, fd, buffer, capacity, false)
}
