//! The test's executable as the program of a supervised host. It stops before its own `main`.

use std::ffi::{CStr, CString, c_char};
use std::io;

use rumormill_kernel::linux::Call;
use rumormill_supervisor::Request;

use super::real;

/// The most variables of the test that its setup sees.
const VARIABLES_MAX: usize = 1 << 15;

unsafe extern "C" {
    static mut environ: *const *const c_char;
}

/// Makes a request that writes a text.
pub fn write_request(request: Request, text: &str) -> i64 {
    // SAFETY: the call only reads the text.
    unsafe { real(Call::new(libc::SYS_write, &[request as u64, text.as_ptr() as u64, text.len() as u64])) }
}

/// The orders of the simulator. One `read` returns at most one line.
pub struct Orders;

impl io::Read for Orders {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let arguments = [Request::Order as u64, buffer.as_mut_ptr() as u64, buffer.len() as u64];
        // SAFETY: the call writes only to the buffer.
        let result = unsafe { real(Call::new(libc::SYS_read, &arguments)) };
        match usize::try_from(result) {
            Ok(0) => Err(io::ErrorKind::Interrupted.into()),
            count => count.map_err(|_| io::Error::from_raw_os_error(-result as i32)),
        }
    }
}

/// The only thread of a host's process, before any code of the host has run.
pub struct Start {
    /// The array from which the standard library reads the arguments, up to the first null pointer.
    arguments: &'static mut [*const c_char],
}

impl Start {
    /// # Safety
    /// These must be the arguments of `main`, and the caller its only thread.
    pub(super) unsafe fn new(count: i32, arguments: *const *const c_char) -> Self {
        // SAFETY: the array is on the stack, and has a null pointer after `count` others. Rust's own `main` would
        // ignore the signal too.
        unsafe {
            libc::signal(libc::SIGPIPE, libc::SIG_IGN);
            Self { arguments: std::slice::from_raw_parts_mut(arguments.cast_mut(), count as usize + 1) }
        }
    }

    /// Calls a function on another thread, with these variables in place of the process's own. They are not copied, so
    /// their sizes leave no trace in the heap.
    pub fn with_variables<T: Send>(
        &mut self,
        variables: impl Iterator<Item = &'static CStr>,
        work: impl FnOnce() -> T + Send,
    ) -> Option<T> {
        let pointers = vec![std::ptr::null(); VARIABLES_MAX + 1].leak();
        pointers[..VARIABLES_MAX].iter_mut().zip(variables).for_each(|(pointer, text)| *pointer = text.as_ptr());
        // SAFETY: the array ends with a null pointer, and is never freed. No other thread exists yet.
        let own = unsafe { (&raw mut environ).replace(pointers.as_ptr()) };
        let result = std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().stack_size(super::MAIN_STACK_BYTES);
            thread.spawn_scoped(scope, work).ok()?.join().ok()
        });
        // SAFETY: this is the old array. Threads that the work has left behind would race with any `setenv` too.
        unsafe { environ = own };
        result
    }

    /// Forks the template, which returns only in the children.
    pub fn fork(&mut self) {
        // SAFETY: the supervisor makes a child only of a process with one thread.
        unsafe { libc::fork() };
    }

    /// Sets what `std::env::args` and `std::env::var` return.
    pub fn finish<'a>(self, arguments: impl Iterator<Item = &'a String>, variables: &[(String, String)]) {
        self.arguments.fill(std::ptr::null());
        let room = self.arguments.len() - 1;
        for (pointer, text) in self.arguments[..room].iter_mut().zip(arguments) {
            *pointer = CString::new(text.as_str()).unwrap_or_default().into_raw();
        }
        for (name, value) in variables {
            // SAFETY: the host has no other thread yet.
            unsafe { std::env::set_var(name, value) };
        }
    }
}
