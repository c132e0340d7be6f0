//! The rows of the tables of processes and threads.

pub mod capabilities;
pub mod clone;
pub mod credentials;
pub mod exec;
pub mod exit;
pub mod groups;
mod heritage;
pub mod limits;
pub mod prctl;
pub mod priority;

use super::Completion;
use super::file::Descriptors;
use super::memory::Mapping;
use super::prelude::*;
use super::signal::{ProcessSignals, ThreadSignals};
use super::vfs::Place;
use super::wait::{State, Unfinished};
use crate::fs::ROOT;
use credentials::Credentials;
pub use exit::Exit;
pub use heritage::Heritage;
use limits::Limits;

/// The id of a process, which is that of its first thread.
pub type Pid = u32;

/// The id of a thread.
pub type Tid = u32;

/// The parent of the host's command and of orphans. Unless it is a container's command itself, it is not in the table,
/// and reaps its children at once.
pub const INIT: Pid = 1;

/// What a container sees of a parent outside it.
pub const OUTSIDE: Pid = 0;

#[derive(Clone)]
pub struct Process {
    pub parent: Pid,
    /// The thread that has created it.
    pub parent_thread: Tid,
    pub group: Pid,
    pub session: Pid,
    pub life: Life,
    /// The wait status that its parent has yet to see.
    pub report: Option<i32>,
    /// What its parent gets when it ends, or 0.
    pub exit_signal: i32,
    pub credentials: Credentials,
    pub limits: Limits,
    pub descriptors: Descriptors,
    /// Its working directory, and the one that it sees as `/`: see chroot(2).
    pub directory: Place,
    pub root: Place,
    pub umask: u32,
    pub signals: ProcessSignals,
    /// Its mappings of the host's files, and of shared anonymous memory.
    pub mappings: Vec<Mapping>,
    pub program: Program,
    pub has_executed: bool,
    pub settings: prctl::Settings,
    /// The monotonic time of its start.
    pub started: u64,
    pub cpu_time: u64,
    /// The CPU time of the children that it has waited for.
    pub children_cpu_time: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Life {
    Running,
    Stopped,
    Zombie,
}

/// What a process executes, for `/proc`.
#[derive(Clone, Default)]
pub struct Program {
    pub file: Option<Place>,
    pub environment: Vec<Vec<u8>>,
}

impl Process {
    /// Returns the process of a host's command. As if a script had started it, it leads no group and no session, so it
    /// can found either.
    pub fn first(pid: Pid, credentials: Credentials, directory: Node, started: u64) -> Self {
        Self {
            parent: INIT,
            parent_thread: 0,
            group: pid.saturating_sub(1),
            session: pid.saturating_sub(1),
            life: Life::Running,
            report: None,
            exit_signal: libc::SIGCHLD,
            credentials,
            limits: Limits::default(),
            descriptors: Descriptors::default(),
            directory: Place::Node(directory),
            root: Place::Node(ROOT),
            umask: 0o022,
            signals: ProcessSignals::default(),
            mappings: Vec::new(),
            program: Program::default(),
            has_executed: false,
            settings: prctl::Settings::default(),
            started,
            cpu_time: 0,
            children_cpu_time: 0,
        }
    }

    /// Returns the places that it keeps in use besides its open files.
    pub fn places(&self) -> Vec<Place> {
        self.program.file.iter().chain([&self.directory, &self.root]).cloned().collect()
    }
}

#[derive(Clone)]
pub struct Thread {
    pub process: Pid,
    pub state: State,
    pub unfinished: Option<Unfinished>,
    /// Whether its process is stopped.
    pub is_stopped: bool,
    pub signals: ThreadSignals,
    /// The address that is cleared and woken when it ends: see set_tid_address(2).
    pub exit_word: Pointer<u32>,
    pub robust_list: Pointer<abi::RobustList>,
    pub name: [u8; 16],
    pub priority: priority::Priority,
    pub cpu_time: u64,
    /// How many polls without a timeout have found nothing since it last waited or found something.
    pub empty_polls: u32,
    /// How often it has yielded or been found spinning since it last did something else.
    pub yields: u32,
    pub pace: super::sites::Pace,
}

impl Thread {
    pub fn new(process: Pid, exit_word: u64) -> Self {
        Self {
            process,
            state: State::Ready(Completion::Unchanged),
            unfinished: None,
            is_stopped: false,
            signals: ThreadSignals::default(),
            exit_word: Pointer::new(exit_word),
            robust_list: Pointer::NULL,
            name: [0; 16],
            priority: priority::Priority::default(),
            cpu_time: 0,
            empty_polls: 0,
            yields: 0,
            pace: Default::default(),
        }
    }

    /// Returns a new thread with what it inherits from this one.
    pub fn child(&self, process: Pid, exit_word: u64) -> Self {
        let signals = ThreadSignals { mask: self.signals.mask, ..ThreadSignals::default() };
        Self { signals, name: self.name, priority: self.priority, ..Self::new(process, exit_word) }
    }

    pub fn can_run(&self) -> bool {
        !self.is_stopped && self.pace.stalled_until.is_none() && matches!(self.state, State::Ready(_) | State::Retrying)
    }
}

impl Kernel {
    /// Returns a process's parent, if that is in the table.
    pub(super) fn parent_of(&self, process: &Process) -> Option<Pid> {
        match process.parent {
            OUTSIDE => None,
            INIT if !self.has_own_init() => None,
            parent => Some(parent),
        }
    }

    pub(super) fn threads_of(&self, pid: Pid) -> Vec<Tid> {
        self.threads.keys_where(|thread| thread.process == pid)
    }

    /// Returns the process with this id, or that of the thread with it.
    pub(super) fn process_of(&self, id: u32) -> Option<Pid> {
        if self.processes.contains_key(&id) { Some(id) } else { Some(self.threads.get(&id)?.process) }
    }
}

impl Context<'_> {
    /// Returns the process that an argument names, in which 0 is the caller's.
    pub fn named_process(&self, id: i32) -> Result<Pid> {
        if id == 0 { Ok(self.pid) } else { Ok(self.kernel.process_of(id.cast_unsigned()).ok_or(ESRCH)?) }
    }

    /// Returns the thread that an argument names, in which 0 is the caller.
    pub fn named_thread(&self, id: i32) -> Result<Tid> {
        match id.cast_unsigned() {
            0 => Ok(self.tid),
            tid if self.kernel.threads.contains_key(&tid) => Ok(tid),
            pid => Ok(*self.kernel.threads_of(pid).first().ok_or(ESRCH)?),
        }
    }
}
