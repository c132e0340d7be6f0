//! Executes a program, and prepares it before its first instruction.

use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use rumormill_kernel::linux::{Executable, Source, Tid};

use super::coverage::Coverage;
use super::stub::{self, Arguments};
use super::{FAULTS, Process, Thread, Tracees, memory, wait_for};
use crate::deployment::root::path_of_descriptor;

const WORD: u64 = size_of::<u64>() as u64;

impl Tracees {
    pub(super) fn replace_program(&mut self, id: Tid, executable: &Executable) -> nix::Result<()> {
        // The path of a mirror has a real process id, whose length would move the new stack. That of a descriptor does not.
        let (directory, path) = match &executable.source {
            _ if let Some(layout) = &executable.layout => {
                let skeleton = self.create_skeleton(layout)?;
                (self.thread(id)?.open(path_of_descriptor(&skeleton).as_bytes(), libc::O_RDONLY)?, &b""[..])
            }
            Source::Real(path) if self.root().is_real(path) => (libc::AT_FDCWD as u64, &**path),
            source @ Source::Real(_) => {
                let path = self.real_path(source)?;
                (self.thread(id)?.open(&path, libc::O_RDONLY)?, &b""[..])
            }
            Source::Shared(node) => (self.open_mirror(id, *node, libc::O_RDONLY)?, &b""[..]),
        };
        let Process { real, listener, .. } = self.process_of(id)?;
        let (real, listener) = (*real, listener.clone());
        let caller = self.thread(id)?;
        let mut data = Arguments::default();
        let path = data.text(path);
        let arguments = data.texts(&executable.arguments);
        let environment = data.texts(&executable.environment);
        data.send(caller.real)?;
        caller
            .prepare_call(libc::SYS_execveat, &[directory, path, arguments, environment, libc::AT_EMPTY_PATH as u64])?;
        await_exec(caller).inspect_err(|_| _ = caller.call(libc::SYS_close, &[directory]))?;

        let pid = caller.process;
        let thread = Thread::new(real, pid, caller.registers);
        self.threads.retain(|_, other| other.process != pid);
        let thread = self.threads.entry(pid).or_insert(thread);
        let prepared = prepare(thread, executable);
        self.processor.take_over(thread);
        let vector = prepared.unwrap_or_else(|errno| {
            self.shortage = Some(format!("a program that could not be prepared for tracing ({})", errno.desc()));
            Vec::new()
        });
        let value = |kind| vector.chunks(2).find(|entry| entry[0] == kind).map_or(0, |entry| entry[1]);
        let loader = value(libc::AT_BASE);
        let entry = value(libc::AT_ENTRY);
        let auxiliary_vector = memory::bytes_of(&vector);
        let coverage = Coverage::of(&executable.path);
        self.processes
            .insert(pid, Process { loader, entry, auxiliary_vector, coverage, ..Process::new(real, listener) });
        if let Some(layout) = &executable.layout
            && let Err(errno) = self.fill_skeleton(pid, &executable.source, layout, entry)
        {
            self.shortage =
                Some(format!("a program that could not be mapped, as on a noexec mount ({})", errno.desc()));
        }
        Ok(())
    }
}

/// Linux ends the process's other threads, which must be reaped meanwhile, and gives the caller the id of the first.
fn await_exec(caller: &Thread) -> nix::Result<()> {
    ptrace::cont(caller.real, None)?;
    loop {
        match wait_for(None)? {
            WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXEC) => return Ok(()),
            WaitStatus::Stopped(real, Signal::SIGTRAP) => return stub::result_of(ptrace::getregs(real)?).map(drop),
            WaitStatus::Stopped(_, signal) if FAULTS.contains(&signal) => return Err(Errno::ENOEXEC),
            WaitStatus::Stopped(real, _) | WaitStatus::PtraceEvent(real, ..) => ptrace::cont(real, None)?,
            ended if ended.pid() == Some(caller.real) => return Err(Errno::ESRCH),
            _ => {}
        }
    }
}

/// Returns the program's auxiliary vector: see getauxval(3).
fn prepare(thread: &mut Thread, executable: &Executable) -> nix::Result<Vec<u64>> {
    thread.run_to_call_boundary()?;
    thread.install_stub()?;
    thread.install_clocks()?;
    thread.install_carriers()?;
    memory::write(thread.real, stub::PROGRAM_PATH, &executable.path)?;

    // The stack has the number of arguments, two arrays of pointers that each end with a null one, and the vector.
    let count = memory::word(thread.real, thread.registers.rsp)?;
    let start = thread.registers.rsp + WORD * (1 + count + 1 + executable.environment.len() as u64 + 1);
    let mut vector = Vec::new();
    for address in (start..).step_by(2 * WORD as usize) {
        let kind = memory::word(thread.real, address)?;
        let value = memory::word(thread.real, address + WORD)?;
        vector.extend(match kind {
            libc::AT_SYSINFO_EHDR => [kind, stub::VDSO],
            libc::AT_EXECFN => [kind, stub::PROGRAM_PATH],
            libc::AT_RANDOM => memory::write(thread.real, value, &executable.random).map(|()| [kind, value])?,
            _ => [kind, executable.auxiliary.iter().find(|entry| entry.0 == kind).map_or(value, |entry| entry.1)],
        });
        if kind == libc::AT_NULL {
            break;
        }
    }
    memory::write(thread.real, start, &memory::bytes_of(&vector))?;
    Ok(vector)
}
