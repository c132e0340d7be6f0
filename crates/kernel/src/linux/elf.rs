//! The headers of an executable with 64 bits.

#![allow(missing_docs, reason = "elf(5) describes the fields")]

pub use bytemuck::{bytes_of, cast_slice};
use libc::ENOEXEC;

use super::Layout;
use super::prelude::*;
use super::vfs::Access;

#[derive(Clone, Copy, Hash, bytemuck::Pod, bytemuck::Zeroable)]
#[repr(C)]
pub struct Header {
    _identity: [u8; 24],
    pub entry: u64,
    pub segments_offset: u64,
    _sizes: [u8; 16],
    pub segment_count: u16,
    _sections: [u8; 6],
}

#[derive(Clone, Copy, Hash, bytemuck::Pod, bytemuck::Zeroable)]
#[repr(C)]
pub struct Segment {
    pub kind: u32,
    pub flags: u32,
    pub offset: u64,
    pub address: u64,
    _physical_address: u64,
    pub file_bytes: u64,
    pub memory_bytes: u64,
    _alignment: u64,
}

impl Context<'_> {
    fn read_exactly(&mut self, node: Node, offset: u64, length: usize) -> Result<Vec<u8>> {
        ensure(offset.saturating_add(length as u64) <= self.kernel.size_of(node) as u64, ENOEXEC)?;
        let bytes = self.read_node(node, offset as usize, length)?;
        ensure(bytes.len() == length, ENOEXEC)?;
        Ok(bytes)
    }

    /// Reads a program's headers, and finds its loader in the caller's root. Also returns the loader's node.
    pub(super) fn read_layout(&mut self, node: Node) -> Result<(Layout, Option<Node>)> {
        let header: Header = bytemuck::pod_read_unaligned(&self.read_exactly(node, 0, size_of::<Header>())?);
        let table_bytes = usize::from(header.segment_count) * size_of::<Segment>();
        let table = self.read_exactly(node, header.segments_offset, table_bytes)?;
        let segments: Vec<Segment> = table.chunks(size_of::<Segment>()).map(bytemuck::pod_read_unaligned).collect();
        let named = segments.iter().find(|segment| segment.kind == libc::PT_INTERP);
        let loader = named.map(|segment| self.find_loader(node, segment)).transpose()?;
        let source = loader.map(|loader| self.with_source(loader, |_, source| Ok(source))).transpose()?;
        Ok((Layout { size: self.kernel.size_of(node) as u64, header, segments, loader: source }, loader))
    }

    fn find_loader(&mut self, program: Node, name: &Segment) -> Result<Node> {
        ensure(name.file_bytes <= libc::PATH_MAX as u64, ENOEXEC)?;
        let text = self.read_exactly(program, name.offset, name.file_bytes as usize)?;
        let path = text.split(|byte| *byte == 0).next().unwrap_or_default();
        let loader = self.find(Fd::HERE, path, AtFlags::empty())?.node().ok_or(EACCES)?;
        self.check_access(loader, Access::X_OK)?;
        Ok(loader)
    }
}
