//! Reads, writes and maps the memory of traced processes.

use std::fs::File;
use std::io::{IoSlice, IoSliceMut};
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::libc;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use rumormill_kernel::fs::Node;
use rumormill_kernel::linux::{MapRequest, Pid, Source, Tid};
use rustix::process::{Resource, Rlimit, getrlimit, prlimit};

use super::{RealId, Tracees, raw};

pub const PAGE_BYTES: u64 = 4096;

/// How much of a string is fetched at a time.
const STRING_CHUNK_BYTES: usize = 256;

fn whole(copied: usize, wanted: usize) -> nix::Result<()> {
    if copied == wanted { Ok(()) } else { Err(Errno::EFAULT) }
}

pub fn read(thread: RealId, address: u64, buffer: &mut [u8]) -> nix::Result<()> {
    let remote = RemoteIoVec { base: address as usize, len: buffer.len() };
    whole(process_vm_readv(thread, &mut [IoSliceMut::new(buffer)], &[remote])?, remote.len)
}

pub fn write(thread: RealId, address: u64, bytes: &[u8]) -> nix::Result<()> {
    let remote = RemoteIoVec { base: address as usize, len: bytes.len() };
    whole(process_vm_writev(thread, &[IoSlice::new(bytes)], &[remote])?, remote.len)
}

pub fn array<const N: usize>(thread: RealId, address: u64) -> nix::Result<[u8; N]> {
    let mut bytes = [0; N];
    read(thread, address, &mut bytes).map(|()| bytes)
}

pub fn word(thread: RealId, address: u64) -> nix::Result<u64> {
    array(thread, address).map(u64::from_ne_bytes)
}

pub fn bytes_of(words: &[u64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_ne_bytes()).collect()
}

/// Writes to the process's own copy of a page that is read-only.
pub fn patch(thread: RealId, address: u64, bytes: &[u8]) -> nix::Result<()> {
    let memory = File::options().write(true).open(format!("/proc/{thread}/mem"));
    memory
        .and_then(|memory| memory.write_all_at(bytes, address))
        .map_err(|error| error.try_into().unwrap_or(Errno::EIO))
}

/// Reads a page whatever its protection.
pub fn peek_page(thread: RealId, address: u64) -> std::io::Result<Vec<u8>> {
    let mut bytes = vec![0; PAGE_BYTES as usize];
    File::open(format!("/proc/{thread}/mem"))?.read_exact_at(&mut bytes, address).map(|()| bytes)
}

/// Sets a soft limit, as far as the real hard one allows.
pub fn limit(process: RealId, resource: u32, bytes: u64) -> Result<(), i32> {
    let resource = match resource {
        libc::RLIMIT_STACK => Resource::Stack,
        libc::RLIMIT_DATA => Resource::Data,
        _ => Resource::As,
    };
    let maximum = getrlimit(resource).maximum;
    let limit = Rlimit { current: Some(bytes.min(maximum.unwrap_or(u64::MAX))), maximum };
    prlimit(rustix::process::Pid::from_raw(process.as_raw()), resource, limit)
        .map(drop)
        .map_err(|error| error.raw_os_error())
}

impl Tracees {
    fn real_id(&self, process: Pid) -> Result<RealId, i32> {
        Ok(self.processes.get(&process).ok_or(libc::EFAULT)?.real)
    }

    pub fn read(&self, process: Pid, address: u64, buffer: &mut [u8]) -> Result<(), i32> {
        let process = self.processes.get(&process).ok_or(libc::EFAULT)?;
        raw(read(process.real, address, buffer)).map(|()| process.switch_points.hide(address, buffer))
    }

    pub fn write(&self, process: Pid, address: u64, bytes: &[u8]) -> Result<(), i32> {
        raw(write(self.real_id(process)?, address, bytes))
    }

    pub fn string(&self, process: Pid, address: u64, limit: usize) -> Result<Vec<u8>, i32> {
        let mut text = Vec::new();
        while text.len() < limit {
            let start = address.wrapping_add(text.len() as u64);
            // The next page need not exist.
            let length = STRING_CHUNK_BYTES.min((PAGE_BYTES - start % PAGE_BYTES) as usize);
            let chunk = &mut [0; STRING_CHUNK_BYTES][..length];
            self.read(process, start, chunk)?;
            text.extend(chunk.iter().take_while(|byte| **byte != 0));
            if chunk.contains(&0) {
                break;
            }
        }
        Ok(text)
    }

    /// Returns the path by which the real kernel finds a file of the host.
    pub(super) fn real_path(&self, source: &Source) -> nix::Result<Vec<u8>> {
        let path = match source {
            Source::Real(path) => self.root().real_path(path).map(|path| path.into_os_string().into_encoded_bytes()),
            Source::Shared(node) => self.mirrors.path(*node).map(String::into_bytes),
        };
        path.ok_or(Errno::ENOENT)
    }

    pub(super) fn open_mirror(&mut self, id: Tid, node: Node, flags: i32) -> nix::Result<u64> {
        let path = self.mirrors.path(node).ok_or(Errno::ENOENT)?;
        self.thread(id)?.open(path.as_bytes(), flags).inspect_err(|errno| {
            self.shortage = Some(format!("a mapped file where /proc/PID/fd cannot be opened ({})", errno.desc()));
        })
    }

    /// Real files are only ever opened for reading.
    fn open_real(&mut self, id: Tid, path: &[u8]) -> nix::Result<u64> {
        let descriptor = match self.process_of(id)?.open_file.take() {
            Some((open, descriptor)) if open == path => descriptor,
            other => {
                if let Some((_, old)) = other {
                    self.thread(id)?.call(libc::SYS_close, &[old])?;
                }
                let real = self.real_path(&Source::Real(path.into()))?;
                self.thread(id)?.open(&real, libc::O_RDONLY)?
            }
        };
        self.process_of(id)?.open_file = Some((path.into(), descriptor));
        Ok(descriptor)
    }

    pub(super) fn map_file(&mut self, id: Tid, source: &Source, request: MapRequest) -> nix::Result<u64> {
        let MapRequest { address, length, protection, flags, offset, may_write } = request;
        let descriptor = match source {
            Source::Real(path) => self.open_real(id, path)?,
            Source::Shared(node) => {
                self.open_mirror(id, *node, if may_write { libc::O_RDWR } else { libc::O_RDONLY })?
            }
        };
        let thread = self.thread(id)?;
        let real = thread.real;
        let mapped =
            thread.call(libc::SYS_mmap, &[address, length, protection.into(), flags.into(), descriptor, offset]);
        match source {
            Source::Shared(_) => _ = thread.call(libc::SYS_close, &[descriptor])?,
            Source::Real(_) if protection & libc::PROT_EXEC as u32 == 0 => {}
            Source::Real(path) => self.processor.adapt_code(real, path, mapped?, length)?,
        }
        mapped
    }
}
