//! Lets a program read the real machine's files, such as its libraries, and map the simulated ones.

#![allow(non_upper_case_globals, reason = "the names are libc's")]

use libc::*;

use super::descriptors::{Object, open};
use super::files::{At, HERE};
use super::{Call, HOME, Kernel, NATIVE, Process, Result, unsupported};
use crate::fs::{Node, ROOT};

/// The only real files under `/proc`, which are the same in each run.
const PROC_FILES: [&[u8]; 3] = [b"/proc/self/exe", b"/proc/self/maps", b"/proc/self/cmdline"];

/// A copy of a part of a simulated file in a process's memory.
pub(super) struct Mapping {
    pub process: u32,
    node: Node,
    address: u64,
    range: std::ops::Range<u64>,
}

impl Kernel {
    /// Performs a call if it concerns a real file or descriptor.
    pub(super) fn real_file_call(&mut self, process: &mut dyn Process, thread: u32, call: Call) -> Option<Result> {
        let Call(number, [a, b, c, _, e, _]) = call;
        let writes = |flags: u64| flags as i32 & (O_ACCMODE | O_CREAT | O_TRUNC) != 0;
        let (at, is_write) = match number {
            SYS_dup2 | SYS_dup3 => return Some(self.duplicate_to(process, thread, call)),
            SYS_mmap if self.descriptors.is_real(e) => return Some(Ok(NATIVE)),
            SYS_mmap => return Some(self.map(process, thread, call)),
            SYS_getcwd if self.directory.is_none() => return Some(Ok(NATIVE)),
            SYS_close
                if self
                    .descriptors
                    .numbers()
                    .iter()
                    .any(|it| it.0 == a as i32 && it.0 < self.machine.first_descriptor) =>
            {
                // The real descriptor only kept the number taken, as a standard stream's must go on doing.
                return Some(self.close(a).map(|_| if a as i32 > 2 { NATIVE } else { 0 }));
            }
            SYS_read | SYS_pread64 | SYS_readv | SYS_write | SYS_lseek | SYS_fstat | SYS_fstatfs | SYS_getdents64
            | SYS_close | SYS_fcntl | SYS_ioctl | SYS_fadvise64 | SYS_dup | SYS_fchdir | SYS_fsync => {
                self.descriptors.is_real(a).then_some(())?;
                self.directory = self.directory.filter(|_| number != SYS_fchdir);
                return Some(Ok(NATIVE));
            }
            SYS_open => ([HERE, a], writes(b)),
            SYS_openat => ([a, b], writes(c)),
            SYS_stat | SYS_lstat | SYS_statfs | SYS_access | SYS_readlink | SYS_chdir => ([HERE, a], false),
            SYS_newfstatat | SYS_faccessat | SYS_faccessat2 | SYS_readlinkat => ([a, b], false),
            SYS_mkdir | SYS_unlink | SYS_rmdir | SYS_rename | SYS_link | SYS_truncate | SYS_chmod => ([HERE, a], true),
            SYS_mkdirat | SYS_unlinkat | SYS_renameat | SYS_renameat2 | SYS_linkat | SYS_fchmodat => ([a, b], true),
            _ => return None,
        };
        match self.is_real(process, at, is_write) {
            Ok(false) => None,
            Ok(true) if is_write => Some(Err(EROFS.into())),
            Ok(true) if number == SYS_chdir => {
                let result = process.tracer()?.execute(thread, call);
                self.directory = self.directory.filter(|_| result != 0);
                Some(Ok(result))
            }
            result => Some(result.map(|_| NATIVE)),
        }
    }

    /// Whether a path is the real machine's. [`HOME`], `/tmp` and the files that a host starts with hide real ones, but
    /// a real file under `/tmp` can be read if the host has none of that name.
    fn is_real(&self, process: &dyn Process, [directory, path]: At, is_write: bool) -> Result<bool> {
        let path = process.path(path)?;
        let is_under = |top: &str| path.strip_prefix(top.as_bytes()).is_some_and(|it| matches!(it, [] | [b'/', ..]));
        Ok(match self.files.lookup(ROOT, &path) {
            _ if !path.starts_with(b"/") && directory as i32 == AT_FDCWD => self.directory.is_none(),
            _ if !path.starts_with(b"/") => self.descriptors.is_real(directory),
            _ if [HOME, "/dev", "/sys", "/proc"].into_iter().any(is_under) => PROC_FILES.contains(&&*path),
            found if is_under("/tmp") => found.is_err() && !is_write,
            found => !found.is_ok_and(|node| self.files.contents(node).is_ok()),
        })
    }

    /// `dup2` and `dup3`. A simulated descriptor with a low number needs a real one, so that no real file gets it.
    fn duplicate_to(&mut self, process: &mut dyn Process, thread: u32, call: Call) -> Result {
        let Call(number, [source, target, flags, ..]) = call;
        let (copy, is_low) = (self.descriptors.get(source)?, (target as i32) < self.machine.first_descriptor);
        if source as i32 == target as i32 {
            return Ok(source as i64);
        } else if !(0..self.machine.first_descriptor + 4096).contains(&(target as i32)) {
            return Err(EBADF.into());
        }
        _ = self.close(target);
        if self.descriptors.is_real(source) {
            (target <= 2).then(|| self.descriptors.set(target as i32, open(Object::Foreign, O_RDONLY), 0));
            return if is_low { Ok(NATIVE) } else { unsupported(format!("a real file as the descriptor {target}")) };
        }
        self.descriptors.set(target as i32, copy, if number == SYS_dup3 { flags as i32 } else { 0 });
        if let Some(tracer) = process.tracer().filter(|_| is_low && target > 2) {
            tracer.execute(thread, Call(SYS_dup3, [0, target, O_CLOEXEC as u64, 0, 0, 0]));
        }
        Ok(target as i64)
    }

    /// Maps a copy of a simulated file, at an address that is never used again.
    fn map(&mut self, process: &mut dyn Process, thread: u32, call: Call) -> Result {
        let Call(_, [wanted, length, protection, flags, descriptor, offset]) = call;
        let (node, is_shared) = (self.descriptors.get(descriptor)?.node(ENODEV)?.node, flags as i32 & MAP_SHARED != 0);
        if is_shared && protection as i32 & PROT_WRITE != 0 {
            return unsupported("a writable shared mapping of a file");
        }
        let traced = self.traced.as_mut().ok_or(ENODEV)?;
        let address = if flags as i32 & MAP_FIXED == 0 { traced.next_mapping } else { wanted };
        traced.next_mapping += length.min(1 << 40).next_multiple_of(4096);
        let flags = (MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | flags as i32 & MAP_FIXED) as u64;
        let call = Call(SYS_mmap, [address, length, protection, flags, u64::MAX, 0]);
        let result = process.tracer().ok_or(ENODEV)?.execute(thread, call);
        if let Ok(address) = u64::try_from(result) {
            process.write(address, &self.files.contents(node)?.read(offset as usize, length as usize))?;
            let range = offset..offset.saturating_add(length);
            traced.mappings.extend(is_shared.then_some(Mapping { process: self.process, node, address, range }));
        }
        Ok(result)
    }

    /// Copies a write to the shared mappings of its file, and forgets those that are gone.
    pub(super) fn update_mappings(&mut self, process: &mut dyn Process, node: Node, start: u64, data: &[u8]) {
        let Some(traced) = &mut self.traced else { return };
        traced.mappings.retain(|Mapping { process: owner, node: mapped, address, range }| {
            let (from, to) = (start.max(range.start), range.end.min(start + data.len() as u64));
            *mapped != node || from >= to || {
                process.tracer().into_iter().for_each(|tracer| tracer.select(*owner));
                let part = &data[(from - start) as usize..(to - start) as usize];
                process.write(address + from - range.start, part).is_ok()
            }
        });
        process.tracer().into_iter().for_each(|tracer| tracer.select(self.process));
    }
}
