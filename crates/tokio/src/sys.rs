//! The `unsafe` code that starts a supervised host. What a system call means is in `rumormill-kernel`.

pub(crate) mod entry;
mod process;

use std::arch::asm;
use std::ffi::CStr;

use rumormill_kernel::linux::Call;

pub use entry::{HOST_MARK, offset_of};
pub use process::{Orders, Start, write_request};

/// Makes a system call without touching `errno`, and returns its result or its negated error number.
///
/// # Safety
/// The arguments must be valid for the call.
pub(crate) unsafe fn real(Call(number, [a, b, c, d, e, f]): Call) -> i64 {
    let result;
    // SAFETY: these are the registers that the `syscall` instruction reads and clobbers.
    unsafe {
        asm!("syscall", inout("rax") number => result, in("rdi") a, in("rsi") b, in("rdx") c,
            in("r10") d, in("r8") e, in("r9") f, out("rcx") _, out("r11") _);
    }
    result
}

/// Ends the process at once, without the exit handlers that the program has registered.
pub(crate) fn exit() -> ! {
    loop {
        // SAFETY: the call takes no pointer.
        unsafe { real(Call(libc::SYS_exit_group, [0; 6])) };
    }
}

pub const MAIN_STACK_BYTES: usize = 8 << 20;

/// Returns the function that a replacement hides.
///
/// # Safety
/// It must exist, and have the type `F`.
pub(crate) unsafe fn original<F>(name: &CStr) -> F {
    // SAFETY: the caller vouches for the type, which is a pointer.
    unsafe { std::mem::transmute_copy(&libc::dlsym(libc::RTLD_NEXT, name.as_ptr())) }
}
