//! Turns the test's executable into a host or a zygote, if its first argument says so.

use std::ffi::{CStr, c_char};

use super::{Start, exit, original};
use crate::Setup;
use crate::legacy::sys::overrides::use_vdso;
use crate::legacy::sys::zygote;

/// The first arguments. The second is the [offset](offset_of) of a [`Setup`].
pub const HOST_MARK: &str = "--rumormill-host";
pub const ZYGOTE_MARK: &str = "--rumormill-zygote";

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
        if word(words, 1) == ZYGOTE_MARK {
            zygote::main(setup);
        }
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
    use_vdso();
    // SAFETY: this is the function's type in the Linux Standard Base, and there are `count` words.
    unsafe {
        let is_ours = count >= 3 && [HOST_MARK, ZYGOTE_MARK].contains(&word(words, 1));
        original::<Original>(c"__libc_start_main")(if is_ours { main } else { theirs }, count, words, a, b, c, d)
    }
}
