//! Executes a program whose dynamic loader is in another root, without a namespace or a privilege.
//!
//! The real kernel executes a skeleton: a file of zeros with the program's headers, and the real path of the loader. So it
//! lays out the memory, the heap and the auxiliary vector as usual. The program's own file is then mapped over the zeros.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::libc;
use rumormill_kernel::linux::elf::{Segment, bytes_of, cast_slice};
use rumormill_kernel::linux::{Layout, MapRequest, Source, Tid};
use rustix::fs::{MemfdFlags, memfd_create};

use super::Tracees;
use super::memory::{self, PAGE_BYTES};

/// Creates a file in memory that may be executed, also if the sysctl `vm.memfd_noexec` is 1.
pub(super) fn executable_file(name: &str) -> io::Result<File> {
    let file = match memfd_create(name, MemfdFlags::CLOEXEC | MemfdFlags::EXEC) {
        // Linux knows neither the flag nor the sysctl before 6.3.
        Err(rustix::io::Errno::INVAL) => memfd_create(name, MemfdFlags::CLOEXEC),
        result => result,
    };
    Ok(file?.into())
}

fn write(layout: &Layout, loader: &[u8]) -> io::Result<File> {
    let loader = [loader, b"\0"].concat();
    let mut segments = layout.segments.clone();
    for segment in segments.iter_mut().filter(|segment| segment.kind == libc::PT_INTERP) {
        segment.offset = layout.size;
        segment.file_bytes = loader.len() as u64;
    }
    let file = executable_file("skeleton")?;
    file.write_all_at(bytes_of(&layout.header), 0)?;
    file.write_all_at(cast_slice(&segments), layout.header.segments_offset)?;
    file.write_all_at(&loader, layout.size)?;
    Ok(file)
}

fn protection_of(segment: &Segment) -> u32 {
    let rights = [(libc::PF_R, libc::PROT_READ), (libc::PF_W, libc::PROT_WRITE), (libc::PF_X, libc::PROT_EXEC)];
    rights.iter().filter(|(flag, _)| segment.flags & flag != 0).map(|(_, right)| right.cast_unsigned()).sum()
}

impl Tracees {
    pub(super) fn create_skeleton(&self, layout: &Layout) -> nix::Result<File> {
        let loader = layout.loader.as_ref().map(|loader| self.real_path(loader)).transpose()?;
        write(layout, &loader.unwrap_or_default()).map_err(|error| error.try_into().unwrap_or(Errno::EIO))
    }

    /// `entry` is where the real kernel has put the program's entry point.
    pub(super) fn fill_skeleton(&mut self, id: Tid, source: &Source, layout: &Layout, entry: u64) -> nix::Result<()> {
        let base = entry.wrapping_sub(layout.header.entry);
        for segment in layout.segments.iter().filter(|segment| segment.kind == libc::PT_LOAD && segment.file_bytes > 0)
        {
            let start = base.wrapping_add(segment.address);
            let lead = start % PAGE_BYTES;
            let request = MapRequest {
                address: start - lead,
                length: lead + segment.file_bytes,
                protection: protection_of(segment),
                flags: (libc::MAP_PRIVATE | libc::MAP_FIXED) as u32,
                offset: segment.offset.wrapping_sub(lead),
                may_write: false,
            };
            self.map_file(id, source, request)?;
            // elf(5): what a segment has beyond the file is zeros.
            let end = start + segment.file_bytes;
            if segment.memory_bytes > segment.file_bytes && segment.flags & libc::PF_W != 0 {
                memory::write(self.thread(id)?.real, end, &vec![0; (end.next_multiple_of(PAGE_BYTES) - end) as usize])?;
            }
        }
        Ok(())
    }
}
