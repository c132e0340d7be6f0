//! The system calls of Linux on x86-64, for one host.
//!
//! One thread runs at a time, until its next system call. The kernel then draws the next one from those that are ready.
//! Running takes no virtual time, unless a host never becomes idle.
//!
//! A host usually has one process. With a [`Tracer`] it runs whole programs, which also have child processes, signals and
//! the real machine's read-only files.

mod cell;
mod descriptors;
mod dispatch;
mod files;
mod memory;
mod pipes;
mod poll;
mod processes;
mod real_files;
mod signals;
mod sockets;
mod threads;
mod traced;

use rumormill_core::Rng;

use crate::fs::{FileSystem, Node, ROOT};
use crate::net::Network;
use crate::{Errno, MILLISECOND, SECOND};
use descriptors::Descriptors;
use threads::{Blocked, Thread};
use traced::Traced;
pub use traced::{HOME, INTERRUPTED, NATIVE, Tracer};

/// The fault point at which a connection sends new data in two segments.
pub const SPLIT_WRITE: &str = "TCP splits a write";
/// The fault point at which a write to a file fails with `ENOSPC`.
pub const DISK_FULL: &str = "the disk is full";
/// The fault point at which a read or an `fsync` fails with `EIO`.
pub const DISK_ERROR: &str = "the disk fails";

/// A host that makes this many system calls without becoming idle is charged some virtual time. That time doubles while
/// it stays busy, so that a loop that waits for the clock ends, and one that never ends is cheap to simulate.
const BUSY_CALLS: u32 = 20_000;
const BUSY_TIME_MAX: u64 = 128 * MILLISECOND;

/// What the clocks show when a run starts: 1 January 2025, and one day since the boot.
const REALTIME_START: u64 = 1_735_689_600 * SECOND;
const MONOTONIC_START: u64 = 86_400 * SECOND;

/// The id of the user and of the group.
const USER: u64 = 1000;

/// The program that a kernel runs, and its connection to the simulator.
pub trait Process {
    /// Lets a thread go on with the result of its last step, and returns its next one.
    fn resume(&mut self, thread: u32, result: i64) -> Step;

    /// Copies from the program's memory.
    ///
    /// # Errors
    /// `EFAULT` if the address is invalid.
    fn read(&self, address: u64, buffer: &mut [u8]) -> Result<(), Errno>;

    /// Copies a string from the program's memory, up to its zero byte or at least `limit` bytes.
    ///
    /// # Errors
    /// `EFAULT` if the address is invalid.
    fn string(&self, address: u64, limit: usize) -> Result<Vec<u8>, Errno> {
        let (mut text, mut byte) = (Vec::new(), [0]);
        while text.len() < limit && self.read(address + text.len() as u64, &mut byte).map(|()| byte != [0])? {
            text.extend(byte);
        }
        Ok(text)
    }

    /// Copies to the program's memory.
    ///
    /// # Errors
    /// `EFAULT` if the address is invalid.
    fn write(&mut self, address: u64, bytes: &[u8]) -> Result<(), Errno>;

    /// Returns whether a fault point fires.
    fn fault_point(&mut self, name: &str) -> bool;

    /// Takes what the program has written to its standard output (1) or error (2).
    fn output(&mut self, stream: u8, text: &[u8]);

    /// Returns the control over real processes, for a kernel [that runs them](Kernel::for_programs).
    fn tracer(&mut self) -> Option<&mut dyn Tracer> {
        None
    }
}

/// What a thread did when it was resumed.
pub enum Step {
    /// It made a system call.
    Call(Call),
    /// It started a thread, whose id is its result.
    Spawned(NewThread),
    /// It started a process with this id. With `true`, it waits until that one executes a program or exits.
    Forked(u32, bool),
    /// Its process executes another program.
    Executed,
    /// This signal has killed its process.
    Killed(i32),
    /// It has tried this operation, which is not simulated.
    Unsupported(String),
    /// It waits for [`Kernel::unpark`].
    Parked,
    /// The program cannot go on.
    Failed(String),
}

/// A system call's number and arguments.
#[derive(Clone, Copy)]
pub struct Call(pub i64, pub [u64; 6]);

/// A thread that has not run yet.
#[derive(Clone, Copy)]
pub struct NewThread {
    /// Its positive id.
    pub id: u32,
    /// The address that is cleared when it exits (`CLONE_CHILD_CLEARTID`), or 0.
    pub exit_word: u64,
}

/// Why a program cannot go on.
pub enum Stop {
    /// It has failed in this way.
    Failed(String),
    /// It has tried this operation, which is not simulated.
    Unsupported(String),
}

/// Why a system call has no result.
enum Error {
    Errno(Errno),
    Blocked(Blocked),
    Stop(Stop),
}

type Result<T = i64, E = Error> = std::result::Result<T, E>;

impl From<Errno> for Error {
    fn from(errno: Errno) -> Self {
        Self::Errno(errno)
    }
}

fn unsupported<T>(operation: impl Into<String>) -> Result<T> {
    Err(Error::Stop(Stop::Unsupported(operation.into())))
}

/// The identity of a host, and its differences from others.
pub struct Machine {
    /// The host's number, from 1.
    pub number: u32,
    /// The number of hosts.
    pub hosts: u32,
    /// The host's name.
    pub name: String,
    /// The lowest descriptor after the standard streams. Hosts that share memory need ranges of their own.
    pub first_descriptor: i32,
    /// Whether the disk has the fault points [`DISK_FULL`] and [`DISK_ERROR`].
    pub has_disk_errors: bool,
}

/// The kernel of one host, from its start to its crash.
pub struct Kernel {
    /// The sockets.
    pub network: Network,
    /// The files.
    pub files: FileSystem,
    machine: Machine,
    /// The clocks, in nanoseconds since the run's start.
    monotonic: u64,
    realtime: u64,
    entropy: Rng,
    /// The source of the schedule, and the probability that a thread keeps running after a system call.
    schedule: (Rng, f64),
    threads: Vec<Thread>,
    /// The id of the current process, with its descriptors and its working directory, which is `None` if it is real.
    process: u32,
    descriptors: Descriptors,
    directory: Option<Node>,
    traced: Option<Traced>,
    /// Counts the changes, apart from those of sockets, that may end a wait.
    changes: u64,
    busy_until: u64,
    busy_time: u64,
}

impl Kernel {
    /// Boots a kernel whose only thread is `main`.
    #[must_use]
    pub fn new(machine: Machine, files: FileSystem, mut rng: Rng, main: NewThread) -> Self {
        Self {
            network: Network::new(machine.number, machine.hosts, Rng::new(rng.next_u64())),
            files,
            monotonic: 0,
            realtime: 0,
            entropy: Rng::new(rng.next_u64()),
            schedule: (Rng::new(rng.next_u64()), [0.0, 0.8, 0.99][rng.below(3) as usize]),
            threads: vec![Thread::new(main, main.id)],
            process: main.id,
            traced: None,
            descriptors: Descriptors::new(machine.first_descriptor),
            directory: Some(ROOT),
            changes: 0,
            busy_until: 0,
            busy_time: 0,
            machine,
        }
    }

    /// Lets each thread run until it waits, for programs that may hold real locks during their other calls.
    #[must_use]
    pub fn without_preemption(mut self) -> Self {
        self.schedule.1 = 1.0;
        self
    }

    /// Sets the clocks, in nanoseconds since the run's start. The monotonic one never goes back.
    pub fn set_clocks(&mut self, monotonic: u64, realtime: u64) {
        self.monotonic = self.monotonic.max(monotonic);
        self.realtime = realtime + (self.monotonic - monotonic);
        self.files.now = self.realtime;
        self.network.advance(self.monotonic);
    }

    /// Runs the threads until all of them wait. Returns the monotonic time at which to run them again at the latest.
    ///
    /// # Errors
    /// When the program cannot go on.
    pub fn run(&mut self, process: &mut dyn Process) -> Result<Option<u64>, Stop> {
        self.fire_alarms(process);
        if self.monotonic >= self.busy_until {
            let is_busy = self.run_threads(process)?;
            self.busy_time = if is_busy { (2 * self.busy_time).clamp(MILLISECOND, BUSY_TIME_MAX) } else { 0 };
            self.busy_until = self.monotonic + self.busy_time;
        }
        self.network.flush(&mut || process.fault_point(SPLIT_WRITE));
        let threads = self.threads.iter().filter_map(Thread::deadline).chain(self.timer_deadline()).min();
        let threads = if self.busy_until > self.monotonic { Some(self.busy_until) } else { threads };
        Ok(threads.into_iter().chain(self.network.deadline()).min())
    }
}
