//! The real processes of one host. All their threads are stopped, except while one of them is being resumed.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use nix::errno::Errno;
use nix::libc::{self, user_regs_struct as Registers};
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use rumormill_core::Rng;
use rumormill_host::linux::{Call, INTERRUPTED, NATIVE, NewThread, Step, Tracer};

use super::runner::Progress;
use super::start::{SYSCALL_BYTES, memory_of, with_call};

/// The signals that have no effect without a handler.
const IGNORED: [i32; 4] = [libc::SIGCHLD, libc::SIGURG, libc::SIGWINCH, libc::SIGCONT];

pub(super) struct Tracees {
    /// The threads, and the memory of each process, by their simulated ids. A process has its first thread's id.
    threads: BTreeMap<u32, Thread>,
    memories: BTreeMap<u32, File>,
    selected: u32,
    last_id: u32,
    entropy: Rng,
    /// The value of the time stamp counter, in nanoseconds.
    pub counter: u64,
    progress: Arc<Progress>,
}

struct Thread {
    real: Pid,
    process: u32,
    at: At,
    /// Its registers at the start of its last system call.
    registers: Registers,
    /// The signals that it has yet to send to itself.
    signals: VecDeque<i32>,
}

/// Where a thread has stopped.
#[derive(Clone, Copy, PartialEq)]
enum At {
    /// Its first instruction, or that of a new program.
    Start,
    /// Before a system call.
    Entry,
    /// Within a `clone`, after the new thread has been created.
    Clone,
    /// After a system call whose result is to be replaced.
    Exit,
}

impl Tracees {
    /// Takes a process that [`start`](super::start::start) has returned.
    pub fn new(real: Pid, id: u32, entropy: Rng, progress: Arc<Progress>) -> nix::Result<Self> {
        let (threads, memories) = Default::default();
        let mut tracees = Self { threads, memories, selected: id, last_id: id, entropy, counter: 0, progress };
        tracees.add(id, real, id)?;
        tracees.prepare_program(id).map(|()| tracees)
    }

    fn add(&mut self, id: u32, real: Pid, process: u32) -> nix::Result<()> {
        let thread =
            Thread { real, process, at: At::Start, registers: ptrace::getregs(real)?, signals: VecDeque::new() };
        self.threads.insert(id, thread);
        Ok(())
    }

    fn thread(&mut self, id: u32) -> nix::Result<&mut Thread> {
        self.threads.get_mut(&id).ok_or(Errno::ESRCH)
    }

    /// Returns the memory of the selected process.
    pub fn memory(&self) -> Result<&File, i32> {
        self.memories.get(&self.selected).ok_or(libc::EFAULT)
    }

    /// Hides the vDSO from a new program, so that it asks for the time, and replaces its random bytes.
    fn prepare_program(&mut self, process: u32) -> nix::Result<()> {
        let real = self.thread(process)?.real;
        let (memory, stack) = (memory_of(real)?, ptrace::getregs(real)?.rsp);
        let word = |index: u64| {
            let mut bytes = [0; 8];
            memory.read_exact_at(&mut bytes, stack + 8 * index).map_or(0, |()| u64::from_ne_bytes(bytes))
        };
        // The stack has the number of arguments, the arguments, the environment and the auxiliary vector.
        let vector = (word(0) + 2..).find(|index| word(*index) == 0).unwrap_or(0) + 1;
        for index in (vector..).step_by(2).take_while(|index| word(*index) != libc::AT_NULL) {
            let random = [self.entropy.next_u64(), self.entropy.next_u64()].map(u64::to_ne_bytes);
            match word(index) {
                libc::AT_SYSINFO_EHDR => memory.write_all_at(&libc::AT_IGNORE.to_ne_bytes(), stack + 8 * index),
                libc::AT_RANDOM => memory.write_all_at(random.as_flattened(), word(index + 1)),
                _ => Ok(()),
            }
            .or(Err(Errno::EIO))?;
        }
        self.memories.insert(process, memory);
        Ok(())
    }

    /// Gives a thread the result of its last step, and runs it until its next one. Also returns where that one is.
    pub fn resume(&mut self, id: u32, result: i64) -> nix::Result<(Step, u64)> {
        let real = self.thread(id)?.real;
        self.progress.thread.store(real.as_raw(), Relaxed);
        self.progress.steps.fetch_add(1, Relaxed);
        self.finish_call(id, result)?;
        let mut signal = None;
        loop {
            ptrace::cont(real, signal.take())?;
            let step = match self.wait(id)? {
                WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_SECCOMP) => {
                    let (thread, it) = (self.thread(id)?, ptrace::getregs(real)?);
                    (thread.at, thread.registers) = (At::Entry, it);
                    let call = Call(it.orig_rax as i64, [it.rdi, it.rsi, it.rdx, it.r10, it.r8, it.r9]);
                    if !thread.signals.is_empty() {
                        self.finish_call(id, NATIVE)?;
                        continue;
                    }
                    let is_clone = [libc::SYS_clone, libc::SYS_fork, libc::SYS_vfork].contains(&call.0);
                    return Ok((if is_clone { self.clone_thread(id, call)? } else { Step::Call(call) }, it.rip));
                }
                WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXEC) => {
                    self.thread(id)?.at = At::Start;
                    self.prepare_program(id).map(|()| Step::Executed)?
                }
                WaitStatus::Stopped(..) if self.progress.is_stuck.load(Relaxed) => {
                    Step::Unsupported(format!("{:#x}", ptrace::getregs(real)?.rip))
                }
                WaitStatus::Stopped(_, stop) => {
                    signal = (stop != Signal::SIGSEGV || !self.emulate_rdtsc(real)?).then_some(stop);
                    continue;
                }
                WaitStatus::Signaled(_, signal, _) => Step::Killed(signal as i32),
                _ => continue,
            };
            return Ok((step, 0));
        }
    }

    /// Waits for a thread to stop, or for any thread of its process to be killed.
    fn wait(&mut self, id: u32) -> nix::Result<WaitStatus> {
        let Thread { real, process, .. } = *self.thread(id)?;
        // The end of a process's first thread is not reported before those of the others.
        let has_others = id == process && self.threads.values().filter(|it| it.process == process).count() > 1;
        loop {
            let status = waitpid((!has_others).then_some(real), Some(WaitPidFlag::__WALL | WaitPidFlag::__WNOTHREAD));
            let is_killed = |pid| self.threads.values().any(|it| it.real == pid && it.process == process);
            match status {
                Ok(WaitStatus::Signaled(pid, ..)) if is_killed(pid) => return status,
                Ok(other) if other.pid() != Some(real) => {}
                Err(Errno::EINTR) => {}
                _ => return status,
            }
        }
    }

    /// Prepares a thread to go on with a result, after it has sent itself a signal if one is due.
    fn finish_call(&mut self, id: u32, result: i64) -> nix::Result<()> {
        let thread = self.thread(id)?;
        let Thread { real, process, at, registers, .. } = *thread;
        match (at, thread.signals.pop_front_if(|_| at == At::Entry)) {
            (At::Start, _) => return Ok(()),
            (At::Entry, None) if result == NATIVE => return Ok(()),
            (At::Clone, _) => ptrace::syscall(real, None).and_then(|()| waitpid(real, None)).map(drop)?,
            (_, Some(signal)) => {
                let [process, thread] = [self.thread(process)?.real, real].map(|pid| pid.as_raw() as u64);
                self.execute(id, Call(libc::SYS_tgkill, [process, thread, signal as u64, 0, 0, 0]));
            }
            _ => {}
        }
        let Registers { rip, orig_rax, .. } = registers;
        let (rip, rax, orig_rax) = match result {
            NATIVE => (rip - SYSCALL_BYTES, orig_rax, u64::MAX),
            INTERRUPTED if self.thread(id)?.at == At::Exit => (rip, result as u64, orig_rax),
            _ => (rip, result as u64, u64::MAX),
        };
        ptrace::setregs(real, Registers { rip, rax, orig_rax, ..registers })
    }

    /// Performs a `clone`, `fork` or `vfork`. A new process becomes the tracer's child, which can then reap it.
    fn clone_thread(&mut self, id: u32, Call(number, arguments): Call) -> nix::Result<Step> {
        let [flags, stack, parent_word, child_word, storage, _] = match number {
            libc::SYS_clone => arguments,
            libc::SYS_fork => [libc::SIGCHLD as u64, 0, 0, 0, 0, 0],
            _ => [(libc::CLONE_VM | libc::CLONE_VFORK | libc::SIGCHLD) as u64, 0, 0, 0, 0, 0],
        };
        let has = |flag: i32| flags as i32 & flag != 0;
        if has(libc::CLONE_PIDFD | libc::CLONE_UNTRACED | libc::CLONE_NEWUSER)
            || has(libc::CLONE_FILES) != has(libc::CLONE_THREAD)
        {
            return Ok(Step::Unsupported(format!("clone with the flags {flags:#x}")));
        }
        let Thread { real, process, registers, .. } = *self.thread(id)?;
        let all_flags = flags | if has(libc::CLONE_THREAD) { 0 } else { libc::CLONE_PARENT as u64 };
        let call = Call(libc::SYS_clone, [all_flags, stack, parent_word, child_word, storage, registers.r9]);
        ptrace::setregs(real, with_call(registers, call)).and_then(|()| ptrace::syscall(real, None))?;
        if !matches!(waitpid(real, None)?, WaitStatus::PtraceEvent(..)) {
            return Err(Errno::from_raw(-(ptrace::getregs(real)?.rax as i32)));
        }
        let (new, child) = (Pid::from_raw(ptrace::getevent(real)? as i32), self.last_id + 1);
        (self.thread(id)?.at, self.last_id) = (At::Clone, child);
        waitpid(new, Some(WaitPidFlag::__WALL))?;
        ptrace::setregs(new, with_call(ptrace::getregs(new)?, Call(-1, arguments)))?;
        let owner = if has(libc::CLONE_THREAD) { process } else { child };
        self.add(child, new, owner)?;
        if owner == child {
            self.memories.insert(child, memory_of(new)?);
        }
        for (flag, process, word) in
            [(libc::CLONE_PARENT_SETTID, process, parent_word), (libc::CLONE_CHILD_SETTID, owner, child_word)]
        {
            _ = has(flag).then(|| self.memories[&process].write_all_at(&child.to_ne_bytes(), word));
        }
        let exit_word = if has(libc::CLONE_CHILD_CLEARTID) { child_word } else { 0 };
        Ok(if owner == child {
            Step::Forked(child, has(libc::CLONE_VFORK))
        } else {
            Step::Spawned(NewThread { id: child, exit_word })
        })
    }

    /// Performs the instruction that has caused a `SIGSEGV`, if it is `rdtsc` or `rdtscp`.
    fn emulate_rdtsc(&mut self, real: Pid) -> nix::Result<bool> {
        let (registers, mut code) = (ptrace::getregs(real)?, [0; 3]);
        _ = self.memory().map(|memory| memory.read_at(&mut code, registers.rip));
        let (length, rcx) = match code {
            [0x0f, 0x31, _] => (2, registers.rcx),
            [0x0f, 0x01, 0xf9] => (3, 0),
            _ => return Ok(false),
        };
        self.counter += 100;
        let (rax, rdx) = (self.counter & u64::from(u32::MAX), self.counter >> 32);
        ptrace::setregs(real, Registers { rip: registers.rip + length, rax, rcx, rdx, ..registers }).map(|()| true)
    }

    /// Returns sets of signals from a thread's status, such as `SigBlk`.
    fn signal_sets<const N: usize>(&self, id: u32, names: [&str; N]) -> [u64; N] {
        let status =
            self.threads.get(&id).and_then(|it| std::fs::read_to_string(format!("/proc/{}/status", it.real)).ok());
        names.map(|name| {
            let text =
                status.iter().flat_map(|it| it.lines()).find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
            text.and_then(|text| u64::from_str_radix(text.trim(), 16).ok()).unwrap_or(0)
        })
    }
}

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

impl Tracer for Tracees {
    fn select(&mut self, process: u32) {
        self.selected = process;
    }

    fn execute(&mut self, id: u32, call: Call) -> i64 {
        let result = self.thread(id).and_then(|Thread { real, registers, at, .. }| {
            *at = At::Exit;
            ptrace::setregs(*real, with_call(*registers, call)).and_then(|()| ptrace::syscall(*real, None))?;
            waitpid(*real, None).and_then(|_| ptrace::getregs(*real))
        });
        result.map_or_else(|errno| -(errno as i64), |registers| registers.rax as i64)
    }

    fn signal(&mut self, id: u32, signal: i32) -> bool {
        let [blocked, ignored, caught] =
            self.signal_sets(id, ["SigBlk", "SigIgn", "SigCgt"]).map(|it| it & bit(signal) != 0);
        let is_kept = blocked || caught || !ignored && !IGNORED.contains(&signal);
        if let Ok(thread) = self.thread(id)
            && is_kept
            && !thread.signals.contains(&signal)
        {
            // A signal that ends a wait must be the next one.
            thread.signals.insert(if blocked { thread.signals.len() } else { 0 }, signal);
        }
        is_kept && !blocked
    }

    fn blocks(&self, id: u32, signal: i32) -> bool {
        self.signal_sets(id, ["SigBlk"])[0] & bit(signal) != 0
    }

    fn pending(&self, id: u32) -> u64 {
        let queued = self.threads.get(&id).into_iter().flat_map(|thread| &thread.signals);
        queued.fold(self.signal_sets(id, ["SigPnd"])[0], |set, signal| set | bit(*signal))
    }

    fn end_thread(&mut self, id: u32) {
        // The first thread stands for its process, and so stays.
        if self.thread(id).is_ok_and(|thread| thread.process != id)
            && let Some(Thread { real, .. }) = self.threads.remove(&id)
        {
            _ = ptrace::cont(real, None).map(|()| reap(real));
        }
    }

    fn end_process(&mut self, process: u32) {
        self.memories.remove(&process);
        let threads: Vec<_> = self.threads.extract_if(.., |_, it| it.process == process).map(|it| it.1.real).collect();
        // If the first thread has been reaped, its id may be another process's by now.
        let flags = WaitPidFlag::WNOHANG | WaitPidFlag::__WALL;
        if let Some(&first) = threads.first().filter(|it| waitpid(**it, Some(flags)) == Ok(WaitStatus::StillAlive)) {
            _ = kill(first, Signal::SIGKILL);
            threads.into_iter().rev().for_each(reap);
        }
    }
}

fn reap(thread: Pid) {
    let flags = Some(WaitPidFlag::__WALL | WaitPidFlag::__WNOTHREAD);
    while !matches!(waitpid(thread, flags), Ok(WaitStatus::Exited(..) | WaitStatus::Signaled(..)) | Err(Errno::ECHILD))
    {
    }
}

impl Drop for Tracees {
    fn drop(&mut self) {
        while let Some(process) = self.threads.values().next().map(|thread| thread.process) {
            self.end_process(process);
        }
    }
}
