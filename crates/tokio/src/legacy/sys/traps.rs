//! Confines a process, and turns its system calls, fatal signals and endless loops into requests to the simulator.

use std::ffi::c_void;
use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI32, AtomicU32};
use std::time::Duration;

use libc::{
    BPF_ABS, BPF_JEQ, BPF_JMP, BPF_JSET, BPF_LD, BPF_RET, REG_R8, REG_R9, REG_R10, REG_RAX, REG_RDI, REG_RDX, REG_RSI,
    sock_filter,
};
use rumormill_kernel::linux::Call;

use super::threads::{CREATED, TICKS};
use super::{Request, Thread, is_guest, request};
use crate::sys::{exit, real, trusted_instruction};

/// The interval, in CPU time, at which a run is checked for an endless loop and for having been abandoned.
pub const TICK: Duration = Duration::from_millis(20);

static TICKS_MAX: AtomicU32 = AtomicU32::new(u32::MAX);
static LONGEST: AtomicU32 = AtomicU32::new(0);

/// The socket to the test's process.
pub(super) static SOCKET: AtomicI32 = AtomicI32::new(-1);

/// Sets the CPU time that a thread may use between two requests.
pub fn limit_steps(limit: Duration) {
    TICKS_MAX.store(limit.div_duration_f64(TICK).ceil() as u32, Relaxed);
}

/// Returns an upper bound on the CPU time of the longest step before the current one.
pub fn longest_step() -> Duration {
    TICK * (LONGEST.load(Relaxed) + 1)
}

/// Installs the signal handlers and the filter, and clears the environment. The process must have one thread.
pub fn confine() -> Result<(), String> {
    const HAS_FSGSBASE: u64 = 2;
    let stack = vec![0_u8; 256 << 10].leak();
    let stack = libc::stack_t { ss_sp: stack.as_mut_ptr().cast(), ss_flags: 0, ss_size: stack.len() };
    let mut filter = filter();
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    // SAFETY: all pointers are to live values of the expected types, and no other thread reads the environment.
    unsafe {
        if libc::getauxval(libc::AT_HWCAP2) & HAS_FSGSBASE == 0 {
            return Err("this machine lacks the FSGSBASE instructions, which Linux enables since version 5.9".into());
        }
        libc::clearenv();
        // With a heap for each thread, the addresses that a program sees do not depend on what the simulator allocates.
        libc::mallopt(libc::M_ARENA_MAX, 1 << 16);
        libc::mallopt(libc::M_MMAP_THRESHOLD, 32 << 20);
        libc::sigaltstack(&stack, std::ptr::null_mut());
        let handle = |signal, handler: Handler, flags| {
            let (sa_sigaction, sa_flags) = (handler as usize, flags | libc::SA_SIGINFO | libc::SA_NODEFER);
            let action = libc::sigaction { sa_sigaction, sa_flags, ..std::mem::zeroed() };
            libc::sigaction(signal, &action, std::ptr::null_mut());
        };
        handle(libc::SIGSYS, on_system_call, 0);
        handle(libc::SIGPROF, on_tick, libc::SA_RESTART | libc::SA_ONSTACK);
        for signal in [libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE, libc::SIGTRAP] {
            handle(signal, on_fatal_signal, libc::SA_ONSTACK);
        }
        if libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1_u64, 0_u64, 0_u64, 0_u64) != 0
            || libc::prctl(libc::PR_SET_SECCOMP, u64::from(libc::SECCOMP_MODE_FILTER), &program) != 0
        {
            return Err(format!("this machine does not allow a seccomp filter: {}", io::Error::last_os_error()));
        }
    }
    Ok(())
}

/// Returns a filter that allows the management of anonymous memory and the trusted instruction, and traps all else.
fn filter() -> Vec<sock_filter> {
    let statement = |code: u32, k: u32| sock_filter { code: code as u16, jt: 0, jf: 0, k };
    let load = |offset| statement(BPF_LD | BPF_ABS, offset);
    let skip_unless = |test: u32, k: u32, jf| sock_filter { jf, ..statement(BPF_JMP | test, k) };
    let allow = statement(BPF_RET, libc::SECCOMP_RET_ALLOW);
    // The offsets are those of `seccomp_data`, which has the address after the instruction.
    let (trusted, mut filter) = (trusted_instruction as *const () as u64 + 2, vec![load(0)]);
    for call in [libc::SYS_brk, libc::SYS_munmap, libc::SYS_mremap, libc::SYS_mprotect, libc::SYS_madvise] {
        filter.extend([skip_unless(BPF_JEQ, call as u32, 1), allow]);
    }
    filter.extend([skip_unless(BPF_JEQ, libc::SYS_rt_sigreturn as u32, 1), allow]);
    filter.extend([skip_unless(BPF_JEQ, libc::SYS_mmap as u32, 3), load(40)]);
    filter.extend([skip_unless(BPF_JSET, libc::MAP_ANONYMOUS as u32, 1), allow]);
    filter.extend([load(8), skip_unless(BPF_JEQ, trusted as u32, 3)]);
    filter.extend([load(12), skip_unless(BPF_JEQ, (trusted >> 32) as u32, 1), allow]);
    filter.push(statement(BPF_RET, libc::SECCOMP_RET_TRAP));
    filter
}

type Handler = unsafe extern "C" fn(i32, *mut c_void, *mut libc::ucontext_t);

/// Runs in place of the system call, so it may do whatever its caller could have done.
unsafe extern "C" fn on_system_call(_: i32, _: *mut c_void, context: *mut libc::ucontext_t) {
    // SAFETY: the kernel passes the interrupted context, and the code that made the call vouches for its arguments.
    unsafe {
        let registers = &mut (*context).uc_mcontext.gregs;
        let arguments = [REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9].map(|it| registers[it as usize] as u64);
        let call = Call(registers[REG_RAX as usize], arguments);
        registers[REG_RAX as usize] = match Thread::cloned(call, registers) {
            Some(thread) if is_guest() => request(Request::Spawned(thread)).unwrap_or(0),
            Some(thread) => {
                let id = thread.identity.id;
                CREATED.set(Some(thread));
                id.into()
            }
            None => request(Request::Call(call)).unwrap_or_else(|| real(call)),
        };
    }
}

/// The simulator never resumes a thread that stops in this handler, or in `on_tick`.
extern "C" fn on_fatal_signal(signal: i32, _: *mut c_void, _: *mut libc::ucontext_t) {
    request(Request::Signal(signal));
    exit();
}

extern "C" fn on_tick(_: i32, _: *mut c_void, _: *mut libc::ucontext_t) {
    static PREVIOUS: AtomicU32 = AtomicU32::new(0);
    let mut socket = libc::pollfd { fd: SOCKET.load(Relaxed), events: libc::POLLRDHUP, revents: 0 };
    // SAFETY: the pointer is to one `pollfd`.
    if unsafe { real(Call(libc::SYS_poll, [&raw mut socket as u64, 1, 0, 0, 0, 0])) } > 0 {
        exit();
    }
    let ticks = if is_guest() { TICKS.fetch_add(1, Relaxed) + 1 } else { 0 };
    let previous = PREVIOUS.swap(ticks, Relaxed);
    LONGEST.fetch_max(if ticks <= previous { previous } else { 0 }, Relaxed);
    if ticks > TICKS_MAX.load(Relaxed) {
        request(Request::Hung);
    }
}

/// Starts the ticks, which a fork does not inherit.
pub(super) fn start_ticks() {
    let times = [0, TICK.as_micros() as u64, 0, TICK.as_micros() as u64];
    // SAFETY: the pointer is to the four words of an `itimerval`.
    unsafe { real(Call(libc::SYS_setitimer, [libc::ITIMER_PROF as u64, &raw const times as u64, 0, 0, 0, 0])) };
}
