//! Replacements for libc's functions, which the linker prefers. Outside a host they do what the originals do.

use std::ffi::{CStr, CString, c_char, c_void};
use std::sync::OnceLock;

use rumormill_kernel::linux::Call;

use super::{Request, request};
use crate::guest::{self, Service};
use crate::sys::{original, real};

/// Makes a system call in the simulated kernel or the real one, and returns its result as libc does.
///
/// # Safety
/// The arguments must be valid for the call.
#[inline]
unsafe fn system_call(call: Call) -> i64 {
    // SAFETY: the caller vouches for the arguments, and every thread has an `errno`.
    unsafe {
        let result = request(Request::Call(call)).unwrap_or_else(|| real(call));
        if (-4095..0).contains(&result) {
            *libc::__errno_location() = -result as i32;
            return -1;
        }
        result
    }
}

/// Defines functions whose arguments are those of a system call. On x86-64, each integer or pointer takes one register.
macro_rules! replace {
    ($($name:ident($($argument:ident)*) = $number:ident;)*) => {$(
        #[unsafe(no_mangle)]
        #[allow(suspicious_runtime_symbol_definitions, reason = "each argument is declared as its register")]
        unsafe extern "C" fn $name($($argument: u64),*) -> i64 {
            let [a, b, c, d, e, f, ..] = [$($argument,)* 0, 0, 0, 0, 0];
            // SAFETY: the caller upholds the contract of libc's function, which is that of the system call.
            unsafe { system_call(Call(libc::$number, [a, b, c, d, e, f])) }
        }
    )*};
}

type ReadClock = unsafe extern "C" fn(u64, u64) -> i64;

/// libc's `clock_gettime`. Looking it up may allocate, and an allocator may read the clock, so that is done at the start.
static READ_CLOCK: OnceLock<ReadClock> = OnceLock::new();

/// Lets readings of the clock make no system call, each of which would stop a supervised host.
pub fn use_vdso() {
    // SAFETY: the function takes two words, and its callers read only the lower half of its result.
    READ_CLOCK.get_or_init(|| unsafe { original(c"clock_gettime") });
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: u64, time: u64) -> i64 {
    // SAFETY: the caller upholds the contract of libc's function, which is that of the system call.
    unsafe {
        match READ_CLOCK.get().filter(|_| !super::is_guest()) {
            Some(original) => original(clock, time),
            None => system_call(Call::new(libc::SYS_clock_gettime, &[clock, time])),
        }
    }
}

// libc also answers these without a system call, so the filter would not see them.
replace! {
    gettimeofday(time zone) = SYS_gettimeofday;
    time(time) = SYS_time;
    getrandom(buffer length flags) = SYS_getrandom;
}

// These only avoid the cost of a signal.
replace! {
    epoll_wait(epoll events capacity timeout) = SYS_epoll_wait;
    epoll_ctl(epoll operation file event) = SYS_epoll_ctl;
    epoll_create1(flags) = SYS_epoll_create1;
    eventfd(value flags) = SYS_eventfd2;
    fcntl(file command argument) = SYS_fcntl;
    bind(socket address size) = SYS_bind;
    socket(family kind protocol) = SYS_socket;
    connect(socket address size) = SYS_connect;
    accept4(socket address size flags) = SYS_accept4;
    setsockopt(socket level name value size) = SYS_setsockopt;
    getsockopt(socket level name value size) = SYS_getsockopt;
    close(file) = SYS_close;
    read(file buffer length) = SYS_read;
    write(file buffer length) = SYS_write;
    writev(file buffers count) = SYS_writev;
    recv(socket buffer length flags) = SYS_recvfrom;
    recvfrom(socket buffer length flags address size) = SYS_recvfrom;
    send(socket buffer length flags) = SYS_sendto;
    sendto(socket buffer length flags address size) = SYS_sendto;
    sendmsg(socket message flags) = SYS_sendmsg;
}

#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(number: i64, a: u64, b: u64, c: u64, d: u64, e: u64, f: u64) -> i64 {
    // SAFETY: the caller vouches for the arguments.
    unsafe { system_call(Call(number, [a, b, c, d, e, f])) }
}

/// Translates a host's name to its address, and leaves the rest to the original.
#[unsafe(no_mangle)]
unsafe extern "C" fn getaddrinfo(
    name: *const c_char,
    port: *const c_char,
    hints: *const libc::addrinfo,
    list: u64,
) -> i32 {
    type Original = unsafe extern "C" fn(*const c_char, *const c_char, *const libc::addrinfo, u64) -> i32;
    // SAFETY: the caller passes valid or null pointers, and an `addrinfo` of zeros means no hints.
    unsafe {
        let original: Original = original(c"getaddrinfo");
        if !super::is_guest() || name.is_null() {
            return original(name, port, hints, list);
        }
        let mut hints = hints.as_ref().copied().unwrap_or(std::mem::zeroed());
        hints.ai_flags = hints.ai_flags & !libc::AI_ADDRCONFIG | libc::AI_NUMERICHOST;
        let address = guest::resolve(&CStr::from_ptr(name).to_string_lossy(), hints.ai_family == libc::AF_INET6);
        let address = address.and_then(|address| CString::new(address.to_string()).ok());
        original(address.as_ref().map_or(name, |address| address.as_ptr()), port, &hints, list)
    }
}

/// Notices a panic even if the program has replaced the panic hook, since tokio would catch it.
#[unsafe(no_mangle)]
unsafe extern "C-unwind" fn _Unwind_RaiseException(exception: *mut c_void) -> i32 {
    if !guest::may_panic() {
        guest::ask(Service::Fail("panicked; its own panic hook took the message"));
    }
    // SAFETY: this is the type of the unwinder's function, and the argument is passed on.
    unsafe { original::<unsafe extern "C-unwind" fn(*mut c_void) -> i32>(c"_Unwind_RaiseException")(exception) }
}
