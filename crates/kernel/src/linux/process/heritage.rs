//! A `fork` whose child is the first process of another kernel. Many hosts can then share one start of a program.

use super::{Process, Program, Thread};
use crate::linux::prelude::*;
use crate::linux::wait::State;
use crate::linux::{Call, Completion, Guest};

/// What a child gets from its parent besides memory: see fork(2).
#[derive(Clone)]
pub struct Heritage {
    process: Process,
    thread: Thread,
    /// Where the C library keeps the id of the thread.
    id_word: u64,
}

impl Call {
    /// Whether this is the call that glibc's `fork` makes.
    #[must_use]
    pub fn is_fork(self) -> bool {
        const FLAGS: i32 = libc::CLONE_CHILD_SETTID | libc::CLONE_CHILD_CLEARTID | libc::SIGCHLD;
        self.0 == libc::SYS_clone && self.1[0] == FLAGS as u64
    }
}

impl Kernel {
    /// Returns what the child of the first process would inherit from this [fork](Call::is_fork).
    ///
    /// # Errors
    /// When the process has something that cannot follow it to another kernel. The text names that.
    pub fn heritage(&self, fork: Call) -> Result<Heritage, &'static str> {
        let thread = self.threads.get(&self.first_pid).filter(|_| self.threads.len() == 1);
        let thread = thread.ok_or("another thread or process")?.clone();
        let process = self.processes[self.first_pid].clone();
        if process.descriptors.all().map(|(fd, _)| fd).ne([0, 1, 2].map(Fd)) {
            Err("an open file")
        } else if !self.files.journal.is_empty() {
            Err("changed a file")
        } else if !process.mappings.is_empty() {
            Err("shared memory")
        } else {
            let [_, _, _, id_word, ..] = fork.1;
            Ok(Heritage { process, thread, id_word })
        }
    }

    /// Like [`Kernel::start_command`], for a process `pid` that is the child of a fork by the program at `path`.
    ///
    /// # Errors
    /// When that program is gone.
    pub fn start_child(&mut self, guest: &mut dyn Guest, pid: Pid, path: &str, parent: &Heritage) -> Result<(), Errno> {
        self.add_command_process(pid);
        let file = Context::new(self, guest, pid, pid).find(Fd::HERE, path.as_bytes(), AtFlags::empty());
        let file = file.map_err(Error::errno)?;
        self.hold(&file);

        let child = &mut self.processes[pid];
        child.program = Program { file: Some(file), environment: parent.process.program.environment.clone() };
        child.signals = parent.process.signals.clone();
        child.limits = parent.process.limits.clone();
        child.umask = parent.process.umask;
        child.settings = parent.process.settings.inherited();
        let state = State::Ready(Completion::Return(0));
        self.threads.insert(pid, Thread { state, ..parent.thread.child(pid, parent.id_word) });
        guest.write(pid, parent.id_word, bytes_of(&pid))
    }
}
