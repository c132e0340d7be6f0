//! Open directories: see getdents(2).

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
    if node == ROOT && cx.kernel.machine.runs_programs() {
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

/// The listing is taken at the first read. POSIX leaves open whether later changes show.
pub fn sys_getdents64(cx: &mut Context<'_>, fd: Fd, buffer: Address, capacity: u32) -> Result<usize> {
    /// `d_type` is the type bits of the mode, shifted down.
    const TYPE_SHIFT: u32 = 12;

    let file = cx.file(fd)?;
    ensure(matches!(file.kind, Kind::Directory), ENOTDIR)?;
    let mut position = cx.kernel.start_of(file, None);
    if position == 0 || !cx.kernel.open.listings.contains_key(&file.id) {
        let listing = list(cx, &cx.kernel.place_of(file.id))?;
        cx.kernel.open.listings.insert(file.id, listing);
    }
    let mut records = Vec::new();
    while let Some(Listed { name, inode, kind }) = cx.kernel.open.listings[file.id].get(position) {
        let length = (size_of::<DirectoryEntry>() + name.len() + 1).next_multiple_of(8);
        let end = records.len() + length;
        if end > capacity as usize {
            ensure(!records.is_empty(), EINVAL)?;
            break;
        }
        position += 1;
        let kind = (status::type_bits(*kind) >> TYPE_SHIFT) as u8;
        records.extend(bytes_of(&DirectoryEntry {
            inode: *inode,
            next_position: position as u64,
            length: length as u16,
            kind,
        }));
        records.extend(name);
        records.resize(end, 0);
    }
    cx.write_bytes(buffer, &records)?;
    cx.kernel.advance(file, None, position);
    Ok(records.len())
}
