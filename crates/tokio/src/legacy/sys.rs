//! Moves control and bytes between the hosts' threads and the simulated kernel.
//!
//! A run has its own process, with one real thread. The program's threads are coroutines with the stacks and the
//! thread-local storage that glibc made for them. A seccomp filter turns each of their system calls into a switch to
//! the simulated kernel, and the most frequent ones get there faster, by replacing libc's functions.

pub(crate) mod overrides;
mod threads;
mod traps;
pub(crate) mod zygote;

use rumormill_kernel::Errno;

pub use threads::{Request, Thread, is_guest, request};
pub use traps::{TICK, confine, limit_steps, longest_step};
pub use zygote::{Zygote, fork};

/// Copies from an address that a thread has passed to its current system call.
pub fn read(address: u64, buffer: &mut [u8]) -> Result<(), Errno> {
    // SAFETY: the thread promised that the memory is valid when it made the call, and no thread is running.
    check(address).map(|()| unsafe { buffer.as_mut_ptr().copy_from(address as *const u8, buffer.len()) })
}

/// Copies to an address that a thread has passed to its current system call.
pub fn write(address: u64, bytes: &[u8]) -> Result<(), Errno> {
    // SAFETY: as in `read`.
    check(address).map(|()| unsafe { bytes.as_ptr().copy_to(address as *mut u8, bytes.len()) })
}

/// Programs probe for a system call by passing it a null pointer.
fn check(address: u64) -> Result<(), Errno> {
    if address < 4096 { Err(libc::EFAULT) } else { Ok(()) }
}
