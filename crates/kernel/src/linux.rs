//! Linux 6.1 on x86-64, for one host.
//!
//! One thread runs at a time, until its next system call. `calls` has a row for each call, which names its handler. A
//! handler that cannot finish says what it waits for, and runs again when that has happened.
//!
//! The [`Kernel`] is plain data: processes, open files and inodes refer to each other by numbers. What is not data, such as
//! a program's memory and registers, is behind [`Guest`] and [`Tracer`].
//!
//! Processes, open file descriptions and inodes are rows of tables, and own their state. Each kind of file implements
//! `Operations`, and each family of sockets `Family`. Code that changes a file's readiness calls `notify`, which serves
//! blocked calls, epoll and `SIGIO` alike.

mod abi;
mod boot;
mod calls;
mod container;
mod context;
pub mod elf;
mod file;
mod guest;
mod inspect;
mod memory;
mod omissions;
mod prelude;
mod process;
mod safeguards;
mod scheduler;
mod sharing;
mod signal;
mod sites;
mod socket;
mod strace;
mod synthetic;
mod system;
mod table;
#[cfg(test)]
mod tests;
mod time;
mod vfs;
mod wait;

use rumormill_core::Rng;
use rumormill_core::plan::SiteSet;

use crate::driver::{Clocks, Effects, Input};
use crate::fs::{Contents, FileSystem, Node};
use crate::net::Network;
pub use boot::{DISK_BYTES, HOME, InitialFile, JOB_STREAMS, MachineSpec, Remains, Tenant};
pub use container::{Container, Isolation};
pub use guest::{
    Call, ClockPage, Completion, Executable, Guest, Handler, Layout, MapRequest, SharedMemory, Source, Spawn, Step,
    Stop, Tracer,
};
pub use process::capabilities::Privileges;
pub use process::{Exit, Heritage, INIT, Pid, Tid};
pub use rumormill_core::facts::fault_points::{DISK_ERROR, DISK_FULL, SPLIT_WRITE};
pub use safeguards::{Safeguard, SafeguardsUsed};
pub use sharing::VolumeUpdate;
pub use strace::Names;
use table::Table;
pub use time::{CLOCK_READ_MAX, JIFFY};

/// What programs write to this file is kept only for reading it back. The guest gets it at once, so that no fault or truncation loses it.
pub const REPORT_FILE: &str = "/run/antithesis/sdk.jsonl";
/// The stream with which it gets that.
pub const REPORT_STREAM: u8 = 7;

/// The kernel of one host, from its start to its crash.
#[derive(Clone)]
pub struct Kernel {
    machine: MachineSpec,
    network: Network,
    files: FileSystem,
    clocks: Clocks,
    entropy: Rng,
    /// A random number that lasts as long as the kernel.
    boot_id: u64,
    scheduler: scheduler::Scheduler,
    threads: Table<Tid, process::Thread>,
    processes: Table<Pid, process::Process>,
    /// The process of the host's command, and the latest process or thread.
    first_pid: Pid,
    last_id: Tid,
    open: file::OpenFiles,
    /// The nodes that are open, mapped, bound or some process's working directory.
    inodes: Table<Node, vfs::ActiveInode>,
    timers: Table<time::TimerKey, time::Timer>,
    ipc: memory::Ipc,
    sharing: sharing::Sharing,
    omissions: omissions::Omissions,
    safeguards: safeguards::Safeguards,
    privileges: Privileges,
    isolation: Option<Isolation>,
    /// The [`REPORT_FILE`] and what has been written to it, once there is something.
    reports: Option<(Node, Contents)>,
    losses: Vec<String>,
    exits: Vec<Exit>,
    /// What the program has done that is not simulated, if no call of it was there to refuse.
    refusal: Option<&'static str>,
    watched: SiteSet,
    /// The monotonic time until which a fault leaves the disk no space.
    disk_full_until: u64,
    store_scans: memory::StoreScans,
    call_log: Option<Box<strace::CallLog>>,
}

impl Kernel {
    /// Sets the clocks. The monotonic one never goes back, although a program's readings may have moved it ahead.
    pub fn set_clocks(&mut self, clocks: Clocks) {
        let lead = self.clocks.monotonic.saturating_sub(clocks.monotonic);
        let offset = |it: Clocks| i128::from(it.realtime) - i128::from(it.monotonic);
        if offset(self.clocks).abs_diff(offset(clocks)) > crate::MILLISECOND.into() {
            self.wake(wait::Channel::WallClock);
        }
        self.clocks = clocks;
        self.spend(lead);
        self.forward_network_events();
        self.network.advance(self.clocks.monotonic);
    }

    /// Handles an input, and runs the threads until all of them wait.
    ///
    /// # Errors
    /// When the program cannot go on.
    pub fn run(&mut self, guest: &mut dyn Guest, input: Input) -> Result<(), Stop> {
        self.scan_stores(guest);
        match input {
            Input::Time => {}
            Input::Packet(from, packet) => self.network.receive(from, packet),
            Input::Text(text) => self.add_input(text.as_bytes()),
            Input::Unpark => self.wake(wait::Channel::Parked),
            Input::Terminate => self.terminate_all(),
            Input::Kill => self.kill_all(guest)?,
            Input::ResetConnections => self.network.reset_connections(),
            Input::ForgetConnections => self.network.forget_connections(),
        }
        loop {
            self.run_threads(guest)?;
            if let Some(what) = self.refusal {
                return Err(Stop::Unsupported(what.into()));
            }
            self.network.answer_queries(&mut |query| guest.answer(query));
            self.network.flush(&mut || guest.fault_point(SPLIT_WRITE));
            // A delayed packet on the loopback interface arrives only now.
            if !self.forward_network_events() {
                self.store_scans.ran_until = self.clocks.monotonic;
                return Ok(());
            }
        }
    }

    /// Returns what the kernel has done since the last call.
    pub fn take_effects(&mut self) -> Effects {
        Effects {
            losses: std::mem::take(&mut self.losses),
            omissions: std::mem::take(&mut self.omissions.new),
            journal: std::mem::take(&mut self.files.journal),
            packets: std::mem::take(&mut self.network.outbox),
            deadline: self.deadline(),
        }
    }

    /// Returns the monotonic time at which it must run again at the latest.
    #[must_use]
    pub fn deadline(&self) -> Option<u64> {
        self.next_deadline().into_iter().chain(self.network.deadline()).chain(self.next_look_at_volumes()).min()
    }

    /// Returns the monotonic time, which its programs' work may have moved ahead of the simulator's.
    #[must_use]
    pub fn now(&self) -> u64 {
        self.clocks.monotonic
    }

    /// Whether all threads have ended.
    #[must_use]
    pub fn has_exited(&self) -> bool {
        self.threads.is_empty()
    }

    /// Whether the host has listened for connections, or for datagrams at a port of its choice.
    #[must_use]
    pub fn has_served(&self) -> bool {
        self.network.has_served()
    }

    /// Returns about how much memory a copy can keep in use.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.files.memory_bytes() + self.unread_input()
    }

    /// Makes all files durable.
    pub fn sync(&mut self) {
        self.files.sync(None);
    }

    /// Begins a set-up. One that is interrupted begins anew, so only its result needs to be in the journal.
    pub fn begin_setup(&mut self) {
        self.safeguards.is_in_setup = true;
        self.files.stop_recording();
    }

    /// Makes the result of a set-up durable, and returns it for the [`Remains`]. Different results need different fingerprints.
    pub fn keep_setup(&mut self, fingerprint: u128) -> crate::fs::SetUpFiles {
        self.safeguards.is_in_setup = false;
        self.sync();
        self.files.keep_checkpoint(fingerprint)
    }

    fn is_report_file(&self, node: Node) -> bool {
        let path = REPORT_FILE.as_bytes();
        path.ends_with(self.files.inode(node).name()) && self.files.path_of(node) == path
    }
}
