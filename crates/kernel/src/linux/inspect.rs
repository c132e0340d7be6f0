//! Looks at a kernel without changing it.

use super::process::Life;
use super::wait::{State, Then, Wait};
use super::{Call, Guest, Kernel, Pid, Tid};
use crate::driver::Clocks;
use crate::fs::FileSystem;
use crate::state::{HostState, ProcessState, ThreadState};

impl Kernel {
    /// Returns the clocks as they were when it last ran.
    #[must_use]
    pub fn clocks(&self) -> Clocks {
        self.clocks
    }

    /// Whether a program accepts connections or datagrams at this port, from the other hosts if there are any.
    #[must_use]
    pub fn listens_at(&self, port: u16) -> bool {
        self.network.listens_at(port)
    }

    /// Returns the sorted TCP ports at which other hosts can connect.
    #[must_use]
    pub fn open_ports(&self) -> Vec<u16> {
        self.network.open_ports()
    }

    /// Returns the ports of all its sockets, if it [shares its network](crate::net::Addresses::shared).
    #[must_use]
    pub fn shared_ports(&self) -> Vec<crate::net::Port> {
        self.network.shared_ports()
    }

    /// Whether a thread is blocked in a read of its standard input.
    #[must_use]
    pub fn awaits_input(&self) -> bool {
        let mut calls = self.threads.values().filter_map(|thread| thread.unfinished).map(|it| it.call);
        calls.any(|Call(number, [descriptor, ..])| number == libc::SYS_read && descriptor == 0)
    }

    /// Returns a copy of the files, with what the processes have stored in mapped ones.
    pub fn files(&self, guest: &mut dyn Guest) -> FileSystem {
        let mut copy = self.clone();
        copy.write_back_all(guest);
        copy.files
    }

    /// Returns the host's processes, sockets and files.
    pub fn state(&self, guest: &mut dyn Guest) -> HostState {
        let living = self.processes.keys_where(|process| process.life != Life::Zombie);
        HostState {
            is_up: true,
            processes: living.into_iter().map(|pid| self.process_state(guest, pid)).collect(),
            sockets: self.network.states(),
            files: self.files(guest).states(),
        }
    }

    fn process_state(&self, guest: &mut dyn Guest, pid: Pid) -> ProcessState {
        let line = guest.tracer().map(|tracer| tracer.command_line(pid)).unwrap_or_default();
        // A server that sets its title pads it.
        let words = line.split(|byte| *byte == 0).map(<[u8]>::trim_ascii_end).filter(|word| !word.is_empty());
        ProcessState {
            pid,
            parent: self.processes[pid].parent,
            command: words.map(|word| String::from_utf8_lossy(word).into()).collect(),
            threads: self.threads_of(pid).into_iter().map(|tid| self.thread_state(tid)).collect(),
        }
    }

    fn thread_state(&self, tid: Tid) -> ThreadState {
        let thread = &self.threads[tid];
        let is_syncing = matches!(thread.state, State::Waiting(Wait { then: Then::Sync(..), .. }));
        let call = thread.unfinished.map(|it| it.call.name()).or(is_syncing.then_some("a sync"));
        ThreadState { tid, call: call.map(String::from) }
    }
}
