//! All `unsafe` code of the supervisor: two objects for tracees, their page of clocks, and a few raw calls.
#![allow(unsafe_code)]

pub mod faulting;
pub mod lending;
pub mod notifications;

use std::fs::File;
use std::io;
use std::mem::offset_of;
use std::os::fd::AsRawFd;

use nix::errno::Errno;
use nix::libc;
use rumormill_kernel::linux::{CLOCK_READ_MAX, ClockPage, JIFFY};
use rustix::fs::{MemfdFlags, memfd_create};

use super::RealId;
use super::memory::PAGE_BYTES;

// SAFETY: it only defines read-only data, which this process never executes.
std::arch::global_asm!(
    include_str!("vdso.s"),
    page_bytes = const PAGE_BYTES,
    realtime = const offset_of!(ClockPage, realtime),
    monotonic = const offset_of!(ClockPage, monotonic),
    noise = const offset_of!(ClockPage, noise),
    readings_left = const offset_of!(ClockPage, readings_left),
    read_max = const CLOCK_READ_MAX,
    jiffy = const JIFFY,
    sys_clock_gettime = const libc::SYS_clock_gettime,
    sys_gettimeofday = const libc::SYS_gettimeofday,
    sys_time = const libc::SYS_time,
);

// SAFETY: as above.
std::arch::global_asm!(
    include_str!("sdk.s"),
    page_bytes = const PAGE_BYTES,
    stop_descriptor = const crate::machine::sdk::STOP_DESCRIPTOR,
    report_descriptor = const crate::machine::sdk::REPORT_DESCRIPTOR,
    edge_count = const super::stub::CLOCK_PAGE + offset_of!(SharedPage, edge_count) as u64,
    edges = const offset_of!(SharedPage, edges) - offset_of!(SharedPage, edge_count),
    edges_max = const EDGES_MAX,
    sys_write = const libc::SYS_write,
    sys_exit_group = const libc::SYS_exit_group,
    sys_getrandom = const libc::SYS_getrandom,
);

// SAFETY: each file pads its symbol to exactly this size.
unsafe extern "C" {
    #[link_name = "rumormill_vdso"]
    pub safe static VDSO: [u8; PAGE_BYTES as usize];
    #[link_name = "rumormill_sdk"]
    pub safe static SDK_OBJECT: [u8; PAGE_BYTES as usize];
}

/// As many as fit the page. The library traps when it has listed so many.
const EDGES_MAX: usize = 1000;

#[repr(C)]
struct SharedPage {
    clocks: ClockPage,
    /// The edges that an instrumented program has reached in this step.
    edge_count: u32,
    edges: [u32; EDGES_MAX],
}

const _: () = assert!(size_of::<SharedPage>() <= PAGE_BYTES as usize);

/// A page that all processes of a supervisor map. One serves them all, because one thread runs at a time.
pub struct SharedClocks {
    pub file: File,
    page: *mut SharedPage,
}

impl SharedClocks {
    pub fn new() -> io::Result<Self> {
        let file = File::from(memfd_create("clocks", MemfdFlags::CLOEXEC)?);
        file.set_len(PAGE_BYTES)?;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: without an address, the mapping replaces nothing.
        let page = unsafe {
            libc::mmap(std::ptr::null_mut(), PAGE_BYTES as usize, access, libc::MAP_SHARED, file.as_raw_fd(), 0)
        };
        Ok(Self { page: Errno::result(page)?.cast(), file })
    }

    pub fn get(&self) -> ClockPage {
        // SAFETY: the page is mapped until `drop`, any bytes are valid, and the processes that can write it are stopped.
        unsafe { (&raw const (*self.page).clocks).read_volatile() }
    }

    pub fn set(&self, clocks: ClockPage) {
        // SAFETY: as in `get`. The raw pointer keeps this type on one thread, and no reference to the page exists.
        unsafe { (&raw mut (*self.page).clocks).write_volatile(clocks) }
    }

    /// A program can write to the page, so the count is bounded.
    fn edge_count(&self) -> usize {
        // SAFETY: as in `get`.
        EDGES_MAX.min(unsafe { (&raw const (*self.page).edge_count).read_volatile() } as usize)
    }

    pub fn is_full_of_edges(&self) -> bool {
        self.edge_count() == EDGES_MAX
    }

    pub fn take_edges(&self) -> Vec<u32> {
        // SAFETY: as in `get`.
        let edge = |index: usize| unsafe { (&raw const (*self.page).edges[index]).read_volatile() };
        let edges = (0..self.edge_count()).map(edge).collect();
        // SAFETY: as in `set`.
        unsafe { (&raw mut (*self.page).edge_count).write_volatile(0) };
        edges
    }
}

impl Drop for SharedClocks {
    fn drop(&mut self) {
        // SAFETY: this is the only pointer to the mapping.
        unsafe { libc::munmap(self.page.cast(), PAGE_BYTES as usize) };
    }
}

/// Whether this machine has protection keys, with which breakpoints are hidden from a program: see pkeys(7).
#[must_use]
pub fn has_protection_keys() -> bool {
    // SAFETY: neither call touches memory, and no page gets the key.
    unsafe {
        let key = libc::syscall(libc::SYS_pkey_alloc, 0_u64, super::guards::PKEY_DISABLE_ACCESS);
        key > 0 && libc::syscall(libc::SYS_pkey_free, key) == 0
    }
}

/// Returns the address of the access that has caused a `SIGSEGV`.
pub fn fault_address(info: &libc::siginfo_t) -> u64 {
    // SAFETY: the kernel has filled the whole structure, and any bits are a valid address.
    unsafe { info.si_addr() as u64 }
}

/// A thread's floating-point and vector registers, as `xsave` stores them.
pub struct Vectors(Vec<u8>);

const NT_X86_XSTATE: usize = 0x202;

impl Vectors {
    /// With AMX they take 11 KiB.
    const BYTES_MAX: usize = 32 << 10;

    pub fn of(thread: RealId) -> nix::Result<Self> {
        let mut bytes = vec![0; Self::BYTES_MAX];
        let mut buffer = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
        // SAFETY: the kernel writes at most `iov_len` bytes, and then stores their number there.
        Errno::result(unsafe {
            libc::ptrace(libc::PTRACE_GETREGSET, thread.as_raw(), NT_X86_XSTATE, &raw mut buffer)
        })?;
        Ok(Self(bytes[..buffer.iov_len].into()))
    }

    pub fn give_to(&self, thread: RealId) -> nix::Result<()> {
        let mut buffer = libc::iovec { iov_base: self.0.as_ptr().cast_mut().cast(), iov_len: self.0.len() };
        // SAFETY: the kernel only reads the bytes.
        Errno::result(unsafe { libc::ptrace(libc::PTRACE_SETREGSET, thread.as_raw(), NT_X86_XSTATE, &raw mut buffer) })
            .map(drop)
    }
}
