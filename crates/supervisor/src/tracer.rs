//! The real processes of one host. All their threads are stopped, except while one of them is being resumed.
//!
//! A thread's registers are kept here while it is stopped, so that it can be sent to [the stub](stub) to make real calls.
//!
//! A supervisor thread traces their processes with ptrace, and a seccomp filter [hands it](notified) nearly every system call.
//! The real kernel keeps only memory and registers. To map a file, fork or build a signal frame, the tracer sends a
//! thread through a stub in its process. Real files are read by the tracer, and a mapped file of the host is mirrored
//! in a memfd. A vDSO of our own reads the clocks from a shared page.
//!
//! No real path has a name from an image. The real kernel executes a `skeleton` of each program that names the image's
//! loader, so a container needs no namespace.

mod core_file;
mod coverage;
mod exec;
mod functions;
mod guards;
mod handlers;
mod image;
mod instructions;
mod laps;
mod memory;
mod mirrors;
mod notified;
mod real_files;
mod regions;
mod skeleton;
mod spin;
mod stack;
mod start;
mod stub;
mod switch_points;
mod sys;
pub(crate) mod unwinding;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc::{self, user_regs_struct as Registers};
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid as RealId;
use rumormill_kernel::fs::{Lower, Node};
use rumormill_kernel::linux::{
    Call, ClockPage, Completion, Executable, Handler, MapRequest, Pid, SharedMemory, Source, Spawn, Step, Stop, Tid,
    Tracer,
};

use crate::code_coverage::CodeCoverage;
use crate::deployment::root::Root;
use crate::runner::watchdog::Progress;
use notified::Trap;
use sys::notifications::{Listener, Waiter};

pub(crate) use functions::Function;
pub(crate) use image::FrozenProcesses;
pub(crate) use laps::LOOPS_MAX;
pub(crate) use real_files::Listings;
pub use start::try_tracing;
pub(crate) use switch_points::LockChoice;
pub use sys::has_protection_keys;
pub(crate) use sys::notifications::signal_thread;
pub(crate) use sys::{SDK_OBJECT, faulting, lending};

/// The signal with which the watchdog stops a thread that makes no system call. No program ever sees it.
pub(crate) const PROBE: Signal = Signal::SIGURG;

/// The signals that an instruction can cause.
const FAULTS: [Signal; 5] = [Signal::SIGSEGV, Signal::SIGBUS, Signal::SIGILL, Signal::SIGFPE, Signal::SIGTRAP];

/// A trap that may be ours is a refusal, and never the program's crash.
const COPIED_BREAKPOINT: &str =
    "a breakpoint or a copy of its own code, on a machine without protection keys (pku in /proc/cpuinfo)";

/// The value of `orig_rax` with which the real kernel skips a call, and does not restart it.
const NO_CALL: u64 = u64::MAX;

const OWN_TRACEES: WaitPidFlag = WaitPidFlag::__WALL.union(WaitPidFlag::__WNOTHREAD);

/// The flags of `clone`. A new process becomes the tracer's child, which can then reap it.
const NEW_PROCESS: i32 = libc::CLONE_PARENT | libc::SIGCHLD;
const NEW_THREAD: i32 = libc::CLONE_VM | libc::CLONE_FS | libc::CLONE_FILES | libc::CLONE_SIGHAND | libc::CLONE_THREAD;

/// What the hosts of one supervisor share.
pub(crate) struct Tools {
    progress: Arc<Progress>,
    listings: Listings,
    clocks: sys::SharedClocks,
    /// `None` if all calls are ptrace stops.
    waiter: Option<Waiter>,
    functions: functions::Functions,
    pub code_coverage: Arc<CodeCoverage>,
}

impl Tools {
    pub fn new(progress: Arc<Progress>, listings: Listings, code_coverage: Arc<CodeCoverage>) -> std::io::Result<Self> {
        let clocks = sys::SharedClocks::new()?;
        Ok(Self {
            progress,
            listings,
            clocks,
            waiter: notified::waiter(),
            functions: Default::default(),
            code_coverage,
        })
    }
}

/// What a thread can learn about the time without a system call. Each reading changes it.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Time {
    pub page: ClockPage,
    /// The value of the time stamp counter, in nanoseconds.
    pub counter: u64,
}

pub(crate) struct Tracees {
    threads: BTreeMap<Tid, Thread>,
    processes: BTreeMap<Pid, Process>,
    real_files: real_files::RealFiles,
    mirrors: mirrors::Mirrors,
    processor: instructions::Processor,
    tools: Rc<Tools>,
    /// What the real machine has denied. The next step reports it, so that the program is not blamed.
    shortage: Option<String>,
    /// An address in the loop of the thread that has got stuck.
    pub loop_head: Option<u64>,
    /// How many more [laps] the running thread may make.
    laps_left: Option<u32>,
    is_covered: bool,
    /// The [code](coverage) that the last step has reached.
    pub reached: Vec<u64>,
}

#[derive(Clone)]
struct Thread {
    real: RealId,
    process: Pid,
    /// Its registers as the program has left them. `orig_rax` is the number of its call.
    registers: Registers,
    /// The notification of that call, if the thread is not stopped. Only the registers of the call are then known.
    notification: Option<u64>,
    /// The loop in which it was last found spinning.
    lap: spin::Lap,
}

#[derive(Clone)]
struct Process {
    real: RealId,
    /// `None` if its calls are ptrace stops.
    listener: Option<Rc<Listener>>,
    /// Whether it runs in its parent's memory, as after `vfork`.
    borrows_memory: bool,
    /// The address of its dynamic loader, or 0.
    loader: u64,
    /// The address of its program's first instruction.
    entry: u64,
    /// Its only real descriptor besides that of the clock page, with the file's path. A loader maps each library several times in a row.
    open_file: Option<(Vec<u8>, u64)>,
    auxiliary_vector: Vec<u8>,
    switch_points: switch_points::SwitchPoints,
    coverage: coverage::Coverage,
}

impl Process {
    fn new(real: RealId, listener: Option<Rc<Listener>>) -> Self {
        Self {
            real,
            listener,
            borrows_memory: false,
            loader: 0,
            entry: 0,
            open_file: None,
            auxiliary_vector: Vec::new(),
            switch_points: Default::default(),
            coverage: Default::default(),
        }
    }

    /// If its first thread has been reaped, that id may be another process's by now.
    fn is_alive(&self) -> bool {
        waitpid(self.real, Some(OWN_TRACEES | WaitPidFlag::WNOHANG)) == Ok(WaitStatus::StillAlive)
    }
}

impl Thread {
    fn new(real: RealId, process: Pid, registers: Registers) -> Self {
        Self { real, process, registers, notification: None, lap: spin::Lap::default() }
    }

    /// Returns a new thread or process, which is stopped.
    fn clone_real(&self, flags: i32) -> nix::Result<RealId> {
        let real = RealId::from_raw(self.call(libc::SYS_clone, &[flags as u64])? as i32);
        wait_for(Some(real)).map(|_| real)
    }

    fn step_of_call(&self) -> Step {
        let it = &self.registers;
        Step::Call(Call(it.orig_rax.cast_signed(), [it.rdi, it.rsi, it.rdx, it.r10, it.r8, it.r9]))
    }

    fn complete(&mut self, completion: Completion) {
        let registers = &mut self.registers;
        match completion {
            Completion::Return(value) => registers.rax = value.cast_unsigned(),
            Completion::Restart => {
                registers.rip -= stub::SYSCALL_BYTES;
                registers.rax = registers.orig_rax;
            }
            Completion::Unchanged => {}
        }
        registers.orig_rax = NO_CALL;
    }
}

fn wait_for(thread: Option<RealId>) -> nix::Result<WaitStatus> {
    loop {
        match waitpid(thread, Some(OWN_TRACEES)) {
            Err(Errno::EINTR) => {}
            status => return status,
        }
    }
}

/// Only something outside the simulation, such as a lack of memory, can end a thread that we wait for.
fn alive(status: WaitStatus) -> nix::Result<WaitStatus> {
    if matches!(status, WaitStatus::Exited(..) | WaitStatus::Signaled(..)) { Err(Errno::ESRCH) } else { Ok(status) }
}

fn reap(thread: RealId) {
    while !matches!(wait_for(Some(thread)), Ok(WaitStatus::Exited(..) | WaitStatus::Signaled(..)) | Err(Errno::ECHILD))
    {
        _ = ptrace::cont(thread, None);
    }
}

fn raw<T>(result: nix::Result<T>) -> Result<T, i32> {
    result.map_err(|errno| errno as i32)
}

impl Tracees {
    pub fn new(tools: Rc<Tools>, root: Arc<Root>, is_covered: bool) -> Self {
        Self {
            threads: BTreeMap::new(),
            processes: BTreeMap::new(),
            real_files: real_files::RealFiles::new(Arc::clone(&tools.listings), root),
            mirrors: Default::default(),
            processor: Default::default(),
            tools,
            shortage: None,
            loop_head: None,
            laps_left: None,
            is_covered,
            reached: Vec::new(),
        }
    }

    pub fn root(&self) -> &Arc<Root> {
        &self.real_files.root
    }

    /// Returns a thread, which is then stopped.
    fn thread(&mut self, id: Tid) -> nix::Result<&mut Thread> {
        let thread = self.thread_as_it_is(id)?;
        thread.stop().map(|()| thread)
    }

    fn thread_as_it_is(&mut self, id: Tid) -> nix::Result<&mut Thread> {
        self.threads.get_mut(&id).ok_or(Errno::ESRCH)
    }

    fn stop_threads(&mut self) -> nix::Result<()> {
        self.threads.values_mut().try_for_each(Thread::stop)
    }

    /// Returns the id of a thread's process, or 0.
    pub fn process_id(&self, id: Tid) -> Pid {
        self.threads.get(&id).map_or(0, |thread| thread.process)
    }

    pub fn borrows_memory(&mut self, id: Tid) -> bool {
        self.process_of(id).is_ok_and(|process| process.borrows_memory)
    }

    fn process_of(&mut self, id: Tid) -> nix::Result<&mut Process> {
        let pid = self.thread_as_it_is(id)?.process;
        self.processes.get_mut(&pid).ok_or(Errno::ESRCH)
    }

    /// Gives the only process, which has one thread, another id.
    pub fn renumber(&mut self, pid: Pid) {
        self.processes = std::mem::take(&mut self.processes).into_values().map(|process| (pid, process)).collect();
        let threads = std::mem::take(&mut self.threads).into_values();
        self.threads = threads.map(|thread| (pid, Thread { process: pid, ..thread })).collect();
    }

    /// Completes a thread's last step, and runs it until its next one. Also returns where that one is.
    pub fn resume(&mut self, id: Tid, completion: Completion, time: &mut Time) -> nix::Result<(Step, u64)> {
        if let Some(what) = self.shortage.take() {
            return Ok((Step::Stopped(Stop::Unsupported(what)), 0));
        }
        faulting::match_tracees();
        self.reached.clear();
        self.cover_new_code(id)?;
        let real = self.thread_as_it_is(id)?.real;
        self.tools.clocks.set(time.page);
        self.tools.progress.begin_step(real);
        let step = self.run_to_step(id, completion, &mut time.counter);
        // A reply that crossed the probe's signal could be lost: see the bugs in seccomp_unotify(2).
        if self.tools.progress.end_step() {
            self.thread(id)?;
        }
        time.page = self.tools.clocks.get();
        self.take_edges(id)?;
        self.note_server(id, step.as_ref().ok())?;
        Ok((step?, self.thread_as_it_is(id)?.registers.rip))
    }

    /// Completes a thread's last step. Returns `None` if it then runs, and otherwise how far it has come.
    fn leave_step(&mut self, id: Tid, completion: Completion, counter: &mut u64) -> nix::Result<Option<spin::Found>> {
        if self.reply(id, completion)? {
            return Ok(None);
        }
        let thread = self.thread(id)?;
        thread.complete(completion);
        ptrace::setregs(thread.real, thread.registers)?;
        self.leave_switch_point(id, counter)?.map_or_else(|| self.repeat_lap(id), Ok).map(Some)
    }

    fn run_to_step(&mut self, id: Tid, completion: Completion, counter: &mut u64) -> nix::Result<Step> {
        let real = self.thread_as_it_is(id)?.real;
        let Process { loader, listener, .. } = self.process_of(id)?;
        let (loader, listener) = (*loader, listener.clone());
        let mut next = self.leave_step(id, completion, counter)?;
        let mut probes = 0;
        let step = loop {
            let trap = match next {
                Some(spin::Found::Spinning) => break Step::Spinning,
                Some(spin::Found::Stop(status)) => Trap::Stopped(status),
                Some(spin::Found::Nothing) => {
                    self.proceed(real)?;
                    self.await_trap(real, listener.as_deref())?
                }
                None => self.await_trap(real, listener.as_deref())?,
            };
            let status = match trap {
                Trap::Stopped(status) => status,
                Trap::Notified(notification) => {
                    let thread = self.thread_as_it_is(id)?;
                    thread.note_call(notification);
                    break thread.step_of_call();
                }
            };
            let it = self.fetch_registers(id)?;
            let mut found = spin::Found::Nothing;
            match status {
                WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_SECCOMP) => break self.thread(id)?.step_of_call(),
                _ if self.tools.progress.is_stuck.load(Relaxed) => {
                    self.loop_head = self.find_loop_head(id);
                    break Step::Stopped(Stop::Unsupported(self.describe_address(real, it.rip)));
                }
                WaitStatus::Stopped(_, PROBE) => {
                    found = self.look_for_spin(id, probes)?;
                    probes += 1;
                }
                WaitStatus::Stopped(_, Signal::SIGTRAP) if let Some(laps_left) = self.count_lap(real)? => {
                    found = if laps_left == 0 { spin::Found::Spinning } else { spin::Found::Nothing };
                }
                WaitStatus::Stopped(_, Signal::SIGTRAP) if self.pass_coverage_trap(id)? => {}
                WaitStatus::Stopped(_, Signal::SIGTRAP) if let Some(step) = self.arrive_at_switch_point(id)? => {
                    break step;
                }
                WaitStatus::Stopped(_, Signal::SIGSEGV)
                    if self.processor.emulate(real, it, loader, counter, &self.tools.clocks)? => {}
                WaitStatus::Stopped(_, Signal::SIGSEGV) if self.lift_guard(id)? => {}
                WaitStatus::Stopped(_, Signal::SIGTRAP) if self.has_unguarded_breakpoints(id) => {
                    break Step::Stopped(Stop::Unsupported(COPIED_BREAKPOINT.into()));
                }
                WaitStatus::Stopped(_, signal) if FAULTS.contains(&signal) => {
                    break Step::Fault { signal: signal as i32, code: ptrace::getsiginfo(real)?.si_code };
                }
                // Any other real signal comes from outside the simulation.
                _ => {}
            }
            next = Some(found);
        };
        Ok(step)
    }

    /// If the last step has ended because its thread made no system call, returns for how long.
    pub fn take_stuck(&self) -> Option<Duration> {
        self.tools.progress.is_stuck.swap(false, Relaxed).then_some(self.tools.progress.timeout)
    }

    fn fetch_registers(&mut self, id: Tid) -> nix::Result<Registers> {
        let thread = self.thread(id)?;
        thread.registers = ptrace::getregs(thread.real)?;
        Ok(thread.registers)
    }

    /// Prepares for a call that unmaps or replaces a range of a thread's memory.
    fn give_up_range(&mut self, id: Tid, address: u64, length: u64) -> Result<(), i32> {
        if stub::overlaps(address, length) {
            self.shortage = Some(format!("the addresses around {:#x}, where the simulator has its pages", stub::VDSO));
            return Err(libc::EINVAL);
        }
        let process = raw(self.process_of(id))?;
        process.switch_points.forget(address..address.saturating_add(length));
        process.coverage.forget(address..address.saturating_add(length));
        Ok(())
    }

    fn clone_thread(&mut self, id: Tid, spawn: Spawn) -> nix::Result<()> {
        let parent = self.thread(id)?;
        let real = parent.clone_real(match spawn {
            Spawn { is_thread: true, .. } => NEW_THREAD,
            Spawn { shares_memory: true, .. } => NEW_PROCESS | libc::CLONE_VM,
            Spawn { .. } => NEW_PROCESS,
        })?;
        let registers = Registers {
            rax: 0,
            rsp: spawn.stack.unwrap_or(parent.registers.rsp),
            fs_base: spawn.storage.unwrap_or(parent.registers.fs_base),
            ..parent.registers
        };
        let pid = if spawn.is_thread { parent.process } else { spawn.id };
        self.threads.insert(spawn.id, Thread::new(real, pid, registers));
        if !spawn.is_thread {
            let child = Process { real, borrows_memory: spawn.shares_memory, ..self.process_of(id)?.clone() };
            self.processes.insert(pid, child);
        }
        Ok(())
    }
}

impl Tracer for Tracees {
    fn lower(&mut self) -> &mut dyn Lower {
        &mut self.real_files
    }

    fn shared_memory(&mut self) -> &mut dyn SharedMemory {
        &mut self.mirrors
    }

    fn execute(&mut self, id: Tid, Call(number, arguments): Call) -> Result<u64, i32> {
        let [address, length, _, flags, ..] = arguments;
        if number == libc::SYS_munmap || number == libc::SYS_mmap && flags & libc::MAP_FIXED as u64 != 0 {
            self.give_up_range(id, address, length)?;
        }
        raw(self.thread(id).and_then(|thread| thread.call(number, &arguments)))
    }

    fn map(&mut self, id: Tid, source: &Source, request: MapRequest) -> Result<u64, i32> {
        if request.flags & libc::MAP_FIXED as u32 != 0 {
            self.give_up_range(id, request.address, request.length)?;
        }
        if request.protection & libc::PROT_EXEC as u32 != 0 {
            let process = raw(self.process_of(id))?;
            process.switch_points.note_new_code();
            process.coverage.note_mapping(source);
        }
        raw(self.map_file(id, source, request))
    }

    fn spawn(&mut self, id: Tid, spawn: Spawn) -> Result<(), i32> {
        raw(self.clone_thread(id, spawn).inspect_err(|errno| {
            self.shortage = Some(format!("more threads or processes than this machine allows ({})", errno.desc()));
        }))
    }

    fn exec(&mut self, id: Tid, executable: &Executable) -> Result<(), i32> {
        raw(self.replace_program(id, executable))
    }

    fn enter_handler(&mut self, id: Tid, completion: Completion, handler: &Handler<'_>) -> Result<(), i32> {
        raw(self.thread(id).and_then(|thread| thread.enter_handler(completion, handler)))
    }

    fn leave_handler(&mut self, id: Tid) -> Result<u64, i32> {
        raw(self.thread(id).and_then(Thread::leave_handler))
    }

    fn limit_memory(&mut self, process: Pid, resource: u32, bytes: u64) -> Result<(), i32> {
        memory::limit(self.processes.get(&process).ok_or(libc::ESRCH)?.real, resource, bytes)
    }

    fn memory_map(&self, process: Pid, name: &dyn Fn(Node) -> String) -> String {
        self.processes
            .get(&process)
            .map(|process| regions::describe(process.real, self.root(), name))
            .unwrap_or_default()
    }

    fn command_line(&self, process: Pid) -> Vec<u8> {
        self.processes
            .get(&process)
            .and_then(|traced| std::fs::read(format!("/proc/{}/cmdline", traced.real)).ok())
            .unwrap_or_default()
    }

    fn auxiliary_vector(&self, process: Pid) -> Vec<u8> {
        self.processes.get(&process).map(|process| process.auxiliary_vector.clone()).unwrap_or_default()
    }

    fn remove_switch_point(&mut self, id: Tid) {
        if let Err(errno) = self.clear_switch_point(id) {
            self.note_unchangeable_code(errno);
        }
    }

    fn end_thread(&mut self, id: Tid) {
        // The first thread stands for its process, and so stays.
        if !self.processes.contains_key(&id)
            && let Some(mut thread) = self.threads.remove(&id)
        {
            _ = thread.stop().and_then(|()| thread.call(libc::SYS_exit, &[]));
        }
    }

    fn end_process(&mut self, process: Pid) {
        let Some(ended) = self.processes.remove(&process) else { return };
        let threads: Vec<_> =
            self.threads.extract_if(.., |_, thread| thread.process == process).map(|(_, thread)| thread.real).collect();
        if ended.is_alive() {
            _ = kill(ended.real, Signal::SIGKILL);
            threads.into_iter().rev().for_each(reap);
        }
    }
}

impl Drop for Tracees {
    fn drop(&mut self) {
        while let Some(&process) = self.processes.keys().next() {
            self.end_process(process);
        }
    }
}
