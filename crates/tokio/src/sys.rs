//! All of the crate's `unsafe` code. It moves control and bytes; what a system call means is in `rumormill-kernel`.
//!
//! `process` starts a supervised host. All else serves the deprecated mode in which hosts share their globals. There,
//! a run has its own process, with one real thread. The program's threads are coroutines with the stacks and the
//! thread-local storage that glibc made for them. A seccomp filter turns each of their system calls into a switch to
//! the simulated kernel, and the most frequent ones get there faster, by replacing libc's functions.

mod entry;
mod overrides;
mod process;
mod threads;
mod traps;
mod zygote;

use std::arch::{asm, naked_asm};

use rumormill_kernel::Errno;
use rumormill_kernel::linux::Call;

pub use entry::{HOST_MARK, offset_of};
pub use process::{Orders, Start, write_request};
pub use threads::{Request, Thread, is_guest, request};
pub use traps::{TICK, confine, limit_steps, longest_step};
pub use zygote::{Zygote, fork};

/// The only instruction that may make any system call once the filter is installed.
#[unsafe(naked)]
unsafe extern "C" fn trusted_instruction() {
    naked_asm!("syscall", "ret")
}

/// Makes a real system call, and returns its result or its negated error number.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn real(Call(number, [a, b, c, d, e, f]): Call) -> i64 {
    let result;
    // SAFETY: these are the registers that the `syscall` instruction reads and clobbers.
    unsafe {
        asm!("call {}", sym trusted_instruction, inout("rax") number => result, in("rdi") a, in("rsi") b, in("rdx") c,
            in("r10") d, in("r8") e, in("r9") f, out("rcx") _, out("r11") _);
    }
    result
}

/// Ends the process at once, without the exit handlers that the program has registered.
fn exit() -> ! {
    loop {
        // SAFETY: the call takes no pointer.
        unsafe { real(Call(libc::SYS_exit_group, [0; 6])) };
    }
}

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
