//! What the kernel needs of the program that it runs. All ids are the simulated ones.

#![allow(clippy::missing_errors_doc, reason = "the errors are those of the corresponding system calls")]

use std::ops::Range;

use rumormill_core::facts::{Site, Symptom};
use rumormill_core::plan::Strike;

use super::{Pid, Tid};
use crate::Errno;
use crate::fs::{Lower, Node};

/// The threads and the memory of a host's program, and its connection to the simulator.
pub trait Guest {
    /// Lets a thread go on, and returns its next step.
    fn resume(&mut self, thread: Tid, completion: Completion) -> Step;

    /// Copies from a process's memory.
    fn read(&self, process: Pid, address: u64, buffer: &mut [u8]) -> Result<(), Errno>;

    /// Copies a string from a process's memory, up to its zero byte or at least `limit` bytes.
    fn string(&self, process: Pid, address: u64, limit: usize) -> Result<Vec<u8>, Errno> {
        let mut text = Vec::new();
        while text.len() < limit {
            let mut byte = [0];
            self.read(process, address + text.len() as u64, &mut byte)?;
            if byte == [0] {
                break;
            }
            text.extend(byte);
        }
        Ok(text)
    }

    /// Copies to a process's memory.
    fn write(&mut self, process: Pid, address: u64, bytes: &[u8]) -> Result<(), Errno>;

    /// Returns whether a fault point fires.
    fn fault_point(&mut self, name: &str) -> bool;

    /// Returns what strikes at a watched site, to which a thread has come.
    fn visit(&mut self, _site: &Site) -> Option<Strike> {
        None
    }

    /// Takes what the program has written to its standard output (1) or error (2).
    fn output(&mut self, stream: u8, text: &[u8]);

    /// Learns that a thread begins to wait on a futex, and whether that wait ends at once without a cause.
    fn waiting_on_futex(&mut self, _thread: Tid, _is_spurious: bool) {}

    /// Learns that a process is about to end, while it still has its memory.
    fn ending(&mut self, _: super::Exit) {}

    /// Returns the page from which the next thread reads the clocks without a call, if the guest has one.
    fn clock_page(&mut self) -> Option<&mut ClockPage> {
        None
    }

    /// Returns the control over real processes, which only the guest of a unit test lacks.
    fn tracer(&mut self) -> Option<&mut dyn Tracer> {
        None
    }

    /// Tells the name server what it must know of another host.
    fn answer(&mut self, _query: crate::net::HostQuery) -> bool {
        false
    }
}

/// The clocks as a vDSO sees them: see vdso(7). Each reading advances both by 1 to
/// [`CLOCK_READ_MAX`](super::CLOCK_READ_MAX) nanoseconds.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
#[repr(C)]
pub struct ClockPage {
    /// What `CLOCK_REALTIME` shows, in nanoseconds.
    pub realtime: u64,
    /// What `CLOCK_MONOTONIC` shows.
    pub monotonic: u64,
    /// The state of the generator that draws how long a reading takes.
    pub noise: u64,
    /// After this many further readings, the next one is a call.
    pub readings_left: u64,
}

/// Controls real processes, all of whose threads are stopped. They have only memory and registers: their descriptors,
/// signals and all else are the simulated kernel's.
pub trait Tracer {
    /// Returns the real files.
    fn lower(&mut self) -> &mut dyn Lower;

    /// Returns the memory that holds the host's mapped files.
    fn shared_memory(&mut self) -> &mut dyn SharedMemory;

    /// Lets the real kernel perform a call that concerns only a thread's own memory.
    fn execute(&mut self, thread: Tid, call: Call) -> Result<u64, Errno>;

    /// Maps a file, and returns its address.
    fn map(&mut self, thread: Tid, source: &Source, request: MapRequest) -> Result<u64, Errno>;

    /// Copies a thread that has stopped at `clone`.
    fn spawn(&mut self, thread: Tid, spawn: Spawn) -> Result<(), Errno>;

    /// Replaces a process's program. Its only thread then has the id of the process.
    fn exec(&mut self, thread: Tid, executable: &Executable) -> Result<(), Errno>;

    /// Completes a thread's last step, saves its state on its stack, and points it at a signal handler.
    fn enter_handler(&mut self, thread: Tid, completion: Completion, handler: &Handler<'_>) -> Result<(), Errno>;

    /// Restores that state for a thread that has stopped at `rt_sigreturn`, and returns the signal mask in it.
    fn leave_handler(&mut self, thread: Tid) -> Result<u64, Errno>;

    /// Sets the soft value of `RLIMIT_STACK`, `RLIMIT_DATA` or `RLIMIT_AS`.
    fn limit_memory(&mut self, process: Pid, resource: u32, bytes: u64) -> Result<(), Errno>;

    /// Returns `/proc/PID/maps`. `name` gives the path of a file in [`SharedMemory`].
    fn memory_map(&self, process: Pid, name: &dyn Fn(Node) -> String) -> String;

    /// Returns `/proc/PID/cmdline`, which a program can overwrite.
    fn command_line(&self, process: Pid) -> Vec<u8>;

    /// Returns `/proc/PID/auxv`.
    fn auxiliary_vector(&self, process: Pid) -> Vec<u8>;

    /// Removes the breakpoint of a thread's [`Step::SwitchPoint`] from its process.
    fn remove_switch_point(&mut self, thread: Tid);

    /// Ends a thread that is not the last of its process.
    fn end_thread(&mut self, thread: Tid);

    /// Ends a process.
    fn end_process(&mut self, process: Pid);
}

/// Real memory that processes can map, with one piece for each mapped node.
pub trait SharedMemory {
    /// Sets the size of a piece, and creates it if necessary.
    fn resize(&mut self, node: Node, size: usize) -> Result<(), Errno>;

    /// Returns bytes that lie within a piece.
    fn read(&self, node: Node, range: Range<usize>) -> Result<Vec<u8>, Errno>;

    /// Writes to a piece, and extends it if necessary.
    fn write(&mut self, node: Node, offset: usize, data: &[u8]) -> Result<(), Errno>;

    /// Sets bytes to zero, and keeps the size.
    fn punch(&mut self, node: Node, range: Range<usize>) -> Result<(), Errno>;

    /// Returns the next range from `offset` on that has been touched. All else is zeros.
    fn next_data(&self, node: Node, offset: usize) -> Option<Range<usize>>;

    /// Frees a piece.
    fn remove(&mut self, node: Node);
}

/// Where the bytes of a mapped or executed file are.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Source {
    /// In the real file with this path.
    Real(Vec<u8>),
    /// In [`SharedMemory`].
    Shared(Node),
}

/// The arguments of `mmap`.
#[derive(Clone, Copy, Hash)]
#[allow(missing_docs, reason = "mmap(2) describes them")]
pub struct MapRequest {
    pub address: u64,
    pub length: u64,
    pub protection: u32,
    pub flags: u32,
    pub offset: u64,
    /// Whether stores may reach the source, now or after an `mprotect`.
    pub may_write: bool,
}

/// A thread or a process to be created.
#[derive(Clone, Copy, Hash)]
pub struct Spawn {
    /// The id of the new thread.
    pub id: Tid,
    /// Whether it belongs to the caller's process.
    pub is_thread: bool,
    /// Whether a new process uses the caller's memory, as after `vfork`.
    pub shares_memory: bool,
    /// Its stack pointer, if that differs from the caller's.
    pub stack: Option<u64>,
    /// Its thread-local storage, if that differs from the caller's.
    pub storage: Option<u64>,
}

/// An ELF file to be executed.
#[derive(Clone, Hash)]
pub struct Executable {
    /// Where its bytes are.
    pub source: Source,
    /// Set if the real kernel would look for the dynamic loader in another root.
    pub layout: Option<Layout>,
    /// The path that the caller has named, for `AT_EXECFN`.
    pub path: Vec<u8>,
    /// Its arguments, starting with its name.
    pub arguments: Vec<Vec<u8>>,
    /// Its variables, as `NAME=value`.
    pub environment: Vec<Vec<u8>>,
    /// The bytes for `AT_RANDOM`.
    pub random: Vec<u8>,
    /// The types and values of further entries that replace those of the auxiliary vector.
    pub auxiliary: Vec<(u64, u64)>,
}

/// What the real kernel reads of an executable before it maps it.
#[derive(Clone, Hash)]
pub struct Layout {
    /// The size of the file.
    pub size: u64,
    /// The ELF header.
    pub header: super::elf::Header,
    /// The program headers.
    pub segments: Vec<super::elf::Segment>,
    /// The dynamic loader, if the program has one.
    pub loader: Option<Source>,
}

/// A call of a signal handler.
pub struct Handler<'a> {
    /// The signal's number.
    pub signal: i32,
    /// Its `siginfo_t`.
    pub info: &'a [u8],
    /// Whether it stands for the thread's last [`Step::Fault`], whose address the tracer must add to `info`.
    pub is_fault: bool,
    /// The address of the handler.
    pub address: u64,
    /// The address to which the handler returns.
    pub restorer: u64,
    /// Whether it runs on the thread's alternate stack.
    pub is_on_stack: bool,
    /// The signal mask to restore afterwards.
    pub mask: u64,
}

/// How a thread's last step ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Completion {
    /// Its call returns this value, or this negated error number.
    Return(i64),
    /// It makes its call again.
    Restart,
    /// It is at no call.
    Unchanged,
}

impl Completion {
    /// Returns the call's result, for a guest without signal handlers, whose calls are never restarted.
    #[must_use]
    pub fn value(self) -> i64 {
        if let Self::Return(value) = self { value } else { 0 }
    }
}

/// What a thread did when it was resumed.
#[derive(Clone)]
pub enum Step {
    /// It made a system call.
    Call(Call),
    /// An instruction has caused a signal.
    Fault {
        /// The signal's number.
        signal: i32,
        /// Its `si_code`.
        code: i32,
    },
    /// It is in a loop that only another thread or a signal can end.
    Spinning,
    /// It is about to use memory that other threads may share, at a place where the tracer has a breakpoint.
    SwitchPoint {
        /// Which of the tracer's points it is.
        index: usize,
        /// How often its process has come here.
        passes: u32,
    },
    /// It is about to enter a function, where this fault strikes.
    Struck(Strike),
    /// It waits for [`Input::Unpark`](crate::driver::Input::Unpark).
    Parked,
    /// The program cannot go on.
    Stopped(Stop),
}

/// A system call's number and arguments.
#[derive(Clone, Copy, Hash)]
pub struct Call(pub i64, pub [u64; 6]);

impl Call {
    /// Creates a call whose further arguments are zero.
    #[must_use]
    pub fn new(number: i64, arguments: &[u64]) -> Self {
        Self(number, std::array::from_fn(|index| arguments.get(index).copied().unwrap_or(0)))
    }
}

/// Why a program cannot go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// It has failed with this symptom. The text continues a sentence that begins with its host's name.
    Failed(Box<Symptom>, String),
    /// It has tried this operation, which is not simulated.
    Unsupported(String),
}
