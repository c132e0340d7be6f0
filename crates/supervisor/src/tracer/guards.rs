//! Hides breakpoints from a program that reads, copies, hashes or patches its own code.
//!
//! Code with breakpoints gets a protection key, with which it can be executed but not read or written: see pkeys(7).
//! At the first access, that part of the code gets its original bytes back, and the program goes on.

use std::ops::Range;

use nix::libc;
use nix::sys::ptrace;
use rumormill_kernel::linux::Tid;

use super::regions::{self, Region};
use super::{Tracees, sys};

pub(super) const PKEY_DISABLE_ACCESS: u64 = 1;
const DEFAULT_KEY: u64 = 0;

/// The `si_code` of an access that a key has denied.
const SEGV_PKUERR: i32 = 4;

/// How much code one access frees of breakpoints. A hash of a large program then takes few faults.
const CHUNK_BYTES: u64 = 64 << 10;

/// What protects the breakpoints of a process.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Guard {
    /// It has had none.
    #[default]
    Needless,
    Key(u64),
    /// The processor or Linux has no protection keys.
    Lacking,
}

impl Tracees {
    /// Protects a region that has got breakpoints.
    pub(super) fn guard(&mut self, id: Tid, region: &Region) -> nix::Result<()> {
        if self.process_of(id)?.switch_points.guard == Guard::Needless {
            let key = self.thread(id)?.call(libc::SYS_pkey_alloc, &[0, PKEY_DISABLE_ACCESS]);
            self.process_of(id)?.switch_points.guard = key.map_or(Guard::Lacking, Guard::Key);
        }
        match self.process_of(id)?.switch_points.guard {
            Guard::Key(key) => self.set_key(id, region.range.clone(), region.protection(), key),
            Guard::Needless | Guard::Lacking => Ok(()),
        }
    }

    fn set_key(&mut self, id: Tid, range: Range<u64>, protection: u32, key: u64) -> nix::Result<()> {
        let arguments = [range.start, range.end - range.start, protection.into(), key];
        self.thread(id)?.call(libc::SYS_pkey_mprotect, &arguments).map(drop)
    }

    /// If a thread's `SIGSEGV` is an access to guarded code, allows that access and returns true.
    pub(super) fn lift_guard(&mut self, id: Tid) -> nix::Result<bool> {
        let real = self.thread(id)?.real;
        let Guard::Key(_) = self.process_of(id)?.switch_points.guard else { return Ok(false) };
        let info = ptrace::getsiginfo(real)?;
        if info.si_code != SEGV_PKUERR {
            return Ok(false);
        }
        let address = sys::fault_address(&info);
        let regions = regions::read(real, "maps").map_err(|_| nix::Error::ESRCH)?;
        // Linux itself uses a key for code that its program has made unreadable.
        let is_accessible = |region: &&Region| region.protection() != libc::PROT_EXEC as u32;
        let Some(region) = regions.iter().find(|region| region.range.contains(&address)).filter(is_accessible) else {
            return Ok(false);
        };
        let chunk_start = address - address % CHUNK_BYTES;
        let chunk = chunk_start.max(region.range.start)..(chunk_start + CHUNK_BYTES).min(region.range.end);
        self.process_of(id)?.switch_points.clear_all(real, chunk.clone())?;
        self.set_key(id, chunk, region.protection(), DEFAULT_KEY)?;
        ptrace::setregs(real, self.thread(id)?.registers).map(|()| true)
    }

    /// Whether a process can have copied a breakpoint, so that its `SIGTRAP` may be ours.
    pub(super) fn has_unguarded_breakpoints(&mut self, id: Tid) -> bool {
        self.process_of(id).is_ok_and(|process| process.switch_points.guard == Guard::Lacking)
    }
}
