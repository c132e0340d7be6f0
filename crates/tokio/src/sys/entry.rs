//! Turns the test's executable into a host, if its first argument says so.

use std::ffi::{CStr, c_char, c_void};

use super::{Start, exit, original};
use crate::Setup;
use crate::guest;
use crate::hosted::{Service, ask};

/// The first argument. The second is the [offset](offset_of) of a [`Setup`].
pub const HOST_MARK: &str = "--rumormill-host";

type Main = unsafe extern "C" fn(i32, *const *const c_char) -> i32;

/// Returns what identifies a function in each process of this executable.
pub fn offset_of(setup: Setup) -> String {
    format!("{:020}", (setup as usize).wrapping_sub(main as Main as usize))
}

/// # Safety
/// There must be more than `index` words.
unsafe fn word(words: *const *const c_char, index: usize) -> &'static str {
    // SAFETY: the arguments of a process are strings that it never frees.
    unsafe { CStr::from_ptr(*words.add(index)) }.to_str().unwrap_or_default()
}

unsafe extern "C" fn main(count: i32, words: *const *const c_char) -> i32 {
    // SAFETY: there are three words, and the last is the offset of a `Setup` in this executable. This is `main`.
    unsafe {
        let offset = word(words, 2).parse().unwrap_or_else(|_| exit());
        let setup = std::mem::transmute::<usize, Setup>((main as Main as usize).wrapping_add(offset));
        crate::hosted::main(setup, Start::new(count, words))
    }
}

/// Replaces `main`. Unlike a constructor, this runs after all constructors.
#[unsafe(no_mangle)]
unsafe extern "C" fn __libc_start_main(
    theirs: Main,
    count: i32,
    words: *const *const c_char,
    a: u64,
    b: u64,
    c: u64,
    d: u64,
) -> i32 {
    type Original = unsafe extern "C" fn(Main, i32, *const *const c_char, u64, u64, u64, u64) -> i32;
    // SAFETY: this is the function's type in the Linux Standard Base, and there are `count` words.
    unsafe {
        let is_ours = count >= 3 && word(words, 1) == HOST_MARK;
        original::<Original>(c"__libc_start_main")(if is_ours { main } else { theirs }, count, words, a, b, c, d)
    }
}

/// Notices a panic even if the program has replaced the panic hook, since tokio would catch it.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn _Unwind_RaiseException(exception: *mut c_void) -> i32 {
    if !guest::may_panic() {
        ask(Service::Fail("panicked; its own panic hook took the message"));
    }
    // SAFETY: this is the type of the unwinder's function, and the argument is passed on.
    unsafe { original::<unsafe extern "C-unwind" fn(*mut c_void) -> i32>(c"_Unwind_RaiseException")(exception) }
}
