//! The program's threads, as coroutines of the simulator's thread.

use std::arch::naked_asm;
use std::cell::Cell;
use std::ffi::c_void;
use std::mem::{ManuallyDrop, MaybeUninit};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};

use libc::{CLONE_CHILD_CLEARTID, CLONE_PARENT_SETTID, CLONE_THREAD};
use rumormill_kernel::linux::{Call, NewThread};

use crate::guest::Service;
use crate::sys::MAIN_STACK_BYTES;

/// The simulator's stack pointer while a thread of the program runs, and 0 at all other times.
static SIMULATOR: AtomicU64 = AtomicU64::new(0);

/// The stack pointer of the thread that has just stopped.
static STOPPED: AtomicU64 = AtomicU64::new(0);

/// The number of ticks of CPU time since the running thread was resumed.
pub(super) static TICKS: AtomicU32 = AtomicU32::new(0);

thread_local! {
    /// The thread that the simulator has just created.
    pub(super) static CREATED: Cell<Option<Thread>> = const { Cell::new(None) };
}

/// A thread that is not running. Dropping it runs no destructors and frees nothing, like a crash.
pub struct Thread {
    pub identity: NewThread,
    stack: u64,
}

/// Why a thread has stopped.
pub enum Request<'a> {
    Call(Call),
    Spawned(Thread),
    Service(Service<'a>),
    /// It has caused this fatal signal.
    Signal(i32),
    /// It has run for too long.
    Hung,
}

/// Saves the registers and the thread pointer on this stack and its top in `save`, and restores those of `stack`. The
/// call that saved these then returns `value`.
#[unsafe(naked)]
unsafe extern "C" fn switch(save: *mut u64, stack: u64, value: u64) -> u64 {
    naked_asm!(
        "push rbp; push rbx; push r12; push r13; push r14; push r15; push qword ptr fs:[0]",
        "mov [rdi], rsp; mov rsp, rsi; mov rax, rdx",
        "pop rcx; wrfsbase rcx; pop r15; pop r14; pop r13; pop r12; pop rbx; pop rbp",
        "pop rcx; jmp rcx",
    )
}

/// Restores the remaining registers of a new thread, and returns 0 from `clone`.
#[unsafe(naked)]
unsafe extern "C" fn start() {
    naked_asm!("pop rdi; pop rsi; pop rdx; pop r8; pop r9; pop r10; xor eax, eax; ret")
}

/// Whether the caller is a thread of a simulated host.
#[inline]
pub fn is_guest() -> bool {
    SIMULATOR.load(Relaxed) != 0
}

/// Stops the calling thread until the simulator resumes it with a result. Returns `None` outside a host.
#[inline]
pub fn request(request: Request<'_>) -> Option<i64> {
    let (simulator, request) = (Some(SIMULATOR.load(Relaxed)).filter(|stack| *stack != 0)?, ManuallyDrop::new(request));
    SIMULATOR.store(0, Relaxed);
    // SAFETY: `resume` saved that stack on this process's only real thread, and waits in `switch`.
    Some(unsafe { switch(STOPPED.as_ptr(), simulator, &raw const request as u64) } as i64)
}

impl Thread {
    /// Creates a thread that will call [`guest::main`](crate::guest::main). The process must be confined.
    pub fn main(host: usize) -> Option<Self> {
        extern "C" fn main(host: *mut c_void) -> *mut c_void {
            crate::guest::main(host as usize);
            host
        }

        let mut attributes = MaybeUninit::uninit();
        // SAFETY: the attributes are initialized before their use. The filter traps `clone`, so no real thread starts.
        unsafe {
            libc::pthread_attr_init(attributes.as_mut_ptr());
            libc::pthread_attr_setstacksize(attributes.as_mut_ptr(), MAIN_STACK_BYTES);
            libc::pthread_create(&mut 0, attributes.as_ptr(), main, host as *mut c_void);
        }
        CREATED.take()
    }

    /// Does what `clone` or `clone3` does for a thread. Returns `None` for any other call.
    ///
    /// # Safety
    /// The call must be valid, and `registers` must be those with which it was made.
    pub(super) unsafe fn cloned(Call(number, [a, b, c, d, e, _]): Call, registers: &[i64]) -> Option<Self> {
        static LAST_ID: AtomicU32 = AtomicU32::new(1);
        let [flags, top, id_word, exit_word, storage] = match number {
            libc::SYS_clone => [a, b, c, d, e],
            libc::SYS_clone3 => {
                // SAFETY: the first argument points to a `clone_args`.
                let it = unsafe { *(a as *const [u64; 8]) };
                [it[0], it[5] + it[6], it[3], it[2], it[7]]
            }
            _ => return None,
        };
        let needed = (CLONE_THREAD | libc::CLONE_SETTLS | CLONE_PARENT_SETTID | CLONE_CHILD_CLEARTID) as u64;
        let id = (flags & needed == needed).then(|| LAST_ID.fetch_add(1, Relaxed) + 1)?;
        let frame = {
            use libc::{REG_R8, REG_R9, REG_R10, REG_R12, REG_R13, REG_R14, REG_R15};
            use libc::{REG_RBP, REG_RBX, REG_RDI, REG_RDX, REG_RIP, REG_RSI};
            let value = |register: i32| registers[register as usize] as u64;
            let saved = [REG_R15, REG_R14, REG_R13, REG_R12, REG_RBX, REG_RBP].map(value);
            let others = [REG_RDI, REG_RSI, REG_RDX, REG_R8, REG_R9, REG_R10, REG_RIP].map(value);
            [&[storage][..], &saved, &[start as *const () as u64], &others].concat()
        };
        let stack = top - size_of_val(&*frame) as u64;
        // SAFETY: the new stack is unused, and the caller asked for the id at that address.
        unsafe {
            frame.as_ptr().copy_to(stack as *mut u64, frame.len());
            *(id_word as *mut u32) = id;
        }
        Some(Self { identity: NewThread { id, exit_word }, stack })
    }

    /// Runs the thread until its next request, which may borrow from its stack.
    #[inline]
    pub fn resume(&mut self, result: i64) -> Request<'_> {
        TICKS.store(0, Relaxed);
        // SAFETY: `cloned` or `request` laid out the stack for `switch`, and `request` passes a value that it gives up.
        unsafe {
            let request = switch(SIMULATOR.as_ptr(), self.stack, result as u64);
            self.stack = STOPPED.load(Relaxed);
            (request as *const Request<'_>).read()
        }
    }
}
