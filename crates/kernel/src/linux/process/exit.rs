//! Ends threads and processes, and tells their parents: see _exit(2) and wait(2).

use std::fmt;

use libc::{ECHILD, SIGCHLD, WEXITSTATUS, WIFCONTINUED, WIFEXITED, WIFSTOPPED, WSTOPSIG, WTERMSIG};
use rumormill_core::facts::ExitStatus;

use super::{INIT, Life, OUTSIDE, Process, limits};
use crate::linux::abi::SignalInfo;
use crate::linux::prelude::*;
use crate::linux::signal::{ActionFlags, Target};
use crate::linux::{Guest, Stop};

/// The wait status of a process that has been continued.
pub const CONTINUED: i32 = 0xffff;

/// How long a busy parent has to [examine](Exit::is_examined) a child.
const EXAMINATION_TIME: u64 = 500 * MILLISECOND;

/// The end of a process.
#[derive(Clone, Copy)]
pub struct Exit {
    pid: Pid,
    time: u64,
    is_first: bool,
    is_examined: bool,
    /// The name of its first thread, padded with zeros.
    name: [u8; 16],
    /// Its wait status.
    status: i32,
}

impl Exit {
    /// Returns the id of the process.
    #[must_use]
    pub fn pid(self) -> Pid {
        self.pid
    }

    /// Returns the name of the process, which is mostly that of its program.
    #[must_use]
    pub fn name(self) -> String {
        self.name.split(|byte| *byte == 0).next().unwrap_or_default().escape_ascii().to_string()
    }

    /// Returns the signal that has killed it, if one has.
    #[must_use]
    pub fn signal(self) -> Option<i32> {
        Some(WTERMSIG(self.status)).filter(|signal| *signal != 0)
    }

    /// Returns how it has ended.
    #[must_use]
    pub fn status(self) -> ExitStatus {
        self.signal().map_or(ExitStatus::Code(WEXITSTATUS(self.status)), ExitStatus::Signal)
    }

    /// Returns its exit code as a shell reports it: after a signal, 128 more than that.
    #[must_use]
    pub fn code(self) -> i32 {
        self.signal().map_or(WEXITSTATUS(self.status), |signal| 128 + signal)
    }

    /// Whether it is the process that the host started with.
    #[must_use]
    pub fn is_of_command(self) -> bool {
        self.is_first
    }

    /// Whether it is the process that the host started with, and has not exited with the code 0.
    #[must_use]
    pub fn fails_the_command(self) -> bool {
        self.is_first && self.status != 0
    }

    /// Whether it ran the same program as its parent, which has asked for just this one's status, as after trying
    /// something risky. Shells and the masters of workers wait for any child.
    #[must_use]
    pub fn is_examined(self) -> bool {
        self.is_examined
    }

    /// Returns the name of the signal, if the process has crashed or aborted.
    #[must_use]
    pub fn crash_signal(self) -> Option<&'static str> {
        self.status().crash_signal()
    }
}

/// What has happened to the host, as in `exited with the code 1`.
impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_first { "" } else { "has a process that " })?;
        self.status().fmt(f)
    }
}

pub fn sys_exit(cx: &mut Context<'_>, code: i32) -> Result {
    if cx.kernel.threads_of(cx.pid).len() == 1 {
        return sys_exit_group(cx, code);
    }
    cx.release_robust_futexes();
    cx.clear_exit_word();
    cx.kernel.remove_thread(cx.tid);
    cx.kernel.offer_signals(cx.pid);
    // PR_SET_PDEATHSIG(2const) warns that the "parent" is the thread.
    for child in cx.kernel.processes.keys_where(|process| process.parent_thread == cx.tid) {
        let signal = cx.kernel.processes[child].settings.parent_death_signal;
        cx.kernel.send_signal(Target::Process(child), SignalInfo::of_kernel(signal));
    }
    if let Some(tracer) = cx.guest.tracer() {
        tracer.end_thread(cx.tid);
    }
    Ok(())
}

pub fn sys_exit_group(cx: &mut Context<'_>, code: i32) -> Result {
    Ok(cx.kernel.end_process(cx.guest, cx.pid, libc::W_EXITCODE(code & 0xff, 0))?)
}

impl Kernel {
    /// Returns the ends of whole programs' processes since the last call. The caller decides which are failures.
    pub fn take_exits(&mut self) -> Vec<Exit> {
        // While the host stands still, a parent may be about to examine its child.
        let mut exits = std::mem::take(&mut self.exits);
        let is_busy = |pid: Pid| self.threads.values().any(|thread| thread.process == pid && thread.can_run());
        let is_open = |exit: &mut Exit| {
            let is_recent = self.clocks.monotonic < exit.time + EXAMINATION_TIME;
            is_recent && self.processes.get(&exit.pid).is_some_and(|it| self.is_copy(it) && is_busy(it.parent))
        };
        self.exits = exits.extract_if(.., is_open).collect();
        exits
    }

    /// Whether a process runs the same program as its parent.
    fn is_copy(&self, process: &Process) -> bool {
        self.processes.get(&process.parent).is_some_and(|parent| parent.program.file == process.program.file)
    }

    pub(in crate::linux) fn remove_thread(&mut self, tid: Tid) {
        if let Some(unfinished) = self.threads.remove(&tid).and_then(|thread| thread.unfinished) {
            for file in unfinished.progress.held_files() {
                self.release_file(file);
            }
        }
    }

    /// Forgets a process's memory, and releases a parent that has lent it.
    pub(in crate::linux) fn leave_memory(&mut self, guest: &mut dyn Guest, pid: Pid) {
        self.unmap(guest, pid, 0..u64::MAX);
        self.destroy_aio_of(pid);
        self.wake(Channel::Vfork(pid));
    }

    /// Ends a process with a wait status, unless it has ended.
    pub(in crate::linux) fn end_process(&mut self, guest: &mut dyn Guest, pid: Pid, status: i32) -> Result<(), Stop> {
        if self.processes.get(&pid).is_none_or(|process| process.life == Life::Zombie) {
            return Ok(());
        }
        let name = self.threads.get(&pid).map(|thread| thread.name).unwrap_or_default();
        let exit = Exit {
            pid,
            time: self.clocks.monotonic,
            is_first: pid == self.first_pid,
            is_examined: false,
            name,
            status,
        };
        self.exits.push(exit);
        guest.ending(exit);
        self.log_end(exit);
        for tid in self.threads_of(pid) {
            Context::new(self, guest, pid, tid).release_robust_futexes();
            self.remove_thread(tid);
        }
        if let Some(tracer) = guest.tracer() {
            tracer.end_process(pid);
        }
        let stopped_groups = self.stopped_groups();
        self.processes[pid].life = Life::Zombie;
        self.leave_memory(guest, pid);
        self.close_descriptors(pid, |_, _| true);
        self.undo_semaphores(pid);
        self.timers.retain(|key, _| key.process() != Some(pid));
        for place in self.processes[pid].places() {
            self.let_go(&place);
        }
        // pid_namespaces(7): no process outlives its init.
        if pid == INIT && self.has_own_init() {
            self.kill_unnoticed(guest, self.processes.keys().copied().filter(|other| *other != INIT).collect());
        }
        self.hand_over_children(pid);
        self.hang_up_orphaned(stopped_groups);
        self.notify_pidfds(pid);
        self.report_to_parent(pid, status);
        Ok(())
    }

    /// Gives orphans to the nearest subreaper, or to init: see prctl(2).
    fn hand_over_children(&mut self, pid: Pid) {
        let parent_of = |pid: &Pid| self.parent_of(&self.processes[*pid]);
        let mut ancestors = std::iter::successors(parent_of(&pid), parent_of);
        let reaper = ancestors.find(|it| self.processes[*it].settings.is_subreaper).unwrap_or(INIT);
        for child in self.processes.keys_where(|process| process.parent == pid && pid != INIT) {
            let process = &mut self.processes[child];
            process.parent = reaper;
            process.exit_signal = SIGCHLD;
            let signal = process.settings.parent_death_signal;
            match process.report {
                Some(status) if process.life == Life::Zombie => self.report_to_parent(child, status),
                _ => self.send_signal(Target::Process(child), SignalInfo::of_kernel(signal)),
            }
        }
    }

    /// Tells a parent that a process has ended, stopped or continued.
    pub(in crate::linux) fn report_to_parent(&mut self, pid: Pid, status: i32) {
        let process = &mut self.processes[pid];
        process.report = Some(status);
        let parent = process.parent;
        let has_ended = process.life == Life::Zombie;
        let signal = if has_ended { process.exit_signal } else { SIGCHLD };
        let mut is_awaited = false;
        if self.parent_of(&self.processes[pid]).is_some() {
            let action = self.processes[parent].signals.action(SIGCHLD);
            // wait(2): a parent that ignores SIGCHLD, or sets SA_NOCLDWAIT, gets no zombies.
            is_awaited = signal != SIGCHLD || !action.is_ignore() && !action.has(ActionFlags::SA_NOCLDWAIT);
            if has_ended || !action.has(ActionFlags::SA_NOCLDSTOP) {
                self.send_signal(Target::Process(parent), SignalInfo { signal, ..self.child_info(pid, status) });
            }
            self.wake(Channel::Children(parent));
        }
        if has_ended && !is_awaited {
            self.processes.remove(&pid);
        }
    }

    fn child_info(&self, pid: Pid, status: i32) -> SignalInfo {
        let (code, value) = match status {
            _ if WIFCONTINUED(status) => (libc::CLD_CONTINUED, libc::SIGCONT),
            _ if WIFSTOPPED(status) => (libc::CLD_STOPPED, WSTOPSIG(status)),
            _ if WIFEXITED(status) => (libc::CLD_EXITED, WEXITSTATUS(status)),
            _ => (libc::CLD_KILLED, WTERMSIG(status)),
        };
        SignalInfo { value_or_status: value as u64, ..self.signal_from(pid, SIGCHLD, code) }
    }

    pub(in crate::linux) fn kill_all(&mut self, guest: &mut dyn Guest) -> Result<(), Stop> {
        // The status is 0, because it is not the program that has failed.
        self.processes.keys_where(|_| true).into_iter().try_for_each(|pid| self.end_process(guest, pid, 0))
    }

    /// Kills and reaps processes, so that their parents learn nothing of it.
    fn kill_unnoticed(&mut self, guest: &mut dyn Guest, victims: Vec<Pid>) {
        victims.iter().for_each(|pid| self.processes[*pid].parent = OUTSIDE);
        for pid in victims {
            _ = self.end_process(guest, pid, libc::SIGKILL);
            self.processes.remove(&pid);
        }
    }

    /// Ends a job's process, and all others of its session.
    pub fn kill_job(&mut self, guest: &mut dyn Guest, job: Pid) {
        let members = self.processes.keys_where(|process| process.session == job);
        // PostgreSQL, as process 1, would take a killed orphan for a crash of its own.
        if self.has_own_init() {
            return self.kill_unnoticed(guest, members);
        }
        for pid in members {
            _ = self.end_process(guest, pid, libc::SIGKILL);
        }
    }

    /// Sends a signal to the process of the host's command or, if that has ended, to the daemons that it has left.
    pub fn signal_command(&mut self, signal: i32, is_job: impl Fn(Pid) -> bool) {
        if self.has_own_init() {
            return match signal {
                // pid_namespaces(7): from outside, this one is forced on it.
                libc::SIGKILL => self.scheduler.doomed.push((INIT, signal)),
                _ => self.send_signal(Target::Process(INIT), SignalInfo { signal, ..Zeroable::zeroed() }),
            };
        }
        let mut receivers = self.processes.keys_where(|process| process.parent == INIT);
        let has_first = receivers.contains(&self.first_pid);
        receivers.retain(|pid| if has_first { *pid == self.first_pid } else { !is_job(*pid) });
        for pid in receivers {
            self.send_signal(Target::Process(pid), SignalInfo { signal, pid_or_timer: INIT, ..Zeroable::zeroed() });
        }
    }

    /// Like systemd, this also continues the processes that are stopped.
    pub(in crate::linux) fn terminate_all(&mut self) {
        for pid in self.processes.keys_where(|_| true) {
            let info = SignalInfo { signal: libc::SIGTERM, pid_or_timer: INIT, ..Zeroable::zeroed() };
            self.send_signal(Target::Process(pid), info);
            if self.processes[pid].life == Life::Stopped {
                self.send_signal(Target::Process(pid), SignalInfo { signal: libc::SIGCONT, ..info });
            }
        }
    }
}

flags! {
    WaitFlags, unknown: Some(EINVAL);
    WNOHANG, WSTOPPED, WEXITED, WCONTINUED, WNOWAIT, __WNOTHREAD, __WALL, __WCLONE,
}

#[derive(Clone, Copy)]
enum Children {
    All,
    One(Pid),
    Group(Pid),
}

struct Report {
    status: i32,
    info: SignalInfo,
}

/// Returns the next report of these children, or none with `WNOHANG`.
fn wait(
    cx: &mut Context<'_>,
    wanted: Children,
    flags: WaitFlags,
    usage: Pointer<abi::Usage>,
) -> Result<Option<Report>> {
    let children = cx.kernel.processes.iter().filter(|(pid, child)| {
        let is_wanted = match wanted {
            Children::All => true,
            Children::One(one) => one == **pid,
            Children::Group(group) => group == child.group,
        };
        let is_clone = child.exit_signal != SIGCHLD;
        let is_of_kind = flags.contains(WaitFlags::__WALL) || is_clone == flags.contains(WaitFlags::__WCLONE);
        child.parent == cx.pid && **pid != cx.pid && is_wanted && is_of_kind
    });
    ensure(children.clone().next().is_some(), ECHILD)?;
    let is_asked_for = |life: Life| match life {
        Life::Zombie => flags.contains(WaitFlags::WEXITED),
        Life::Stopped => flags.contains(WaitFlags::WSTOPPED),
        Life::Running => flags.contains(WaitFlags::WCONTINUED),
    };
    let found = children.filter(|(_, it)| is_asked_for(it.life)).find_map(|(pid, it)| Some((*pid, it.report?)));
    let Some((pid, status)) = found else {
        let waits = !flags.contains(WaitFlags::WNOHANG);
        return if waits { cx.block(&[Channel::Children(cx.pid)], Timeout::Never, EAGAIN) } else { Ok(None) };
    };
    let info = cx.kernel.child_info(pid, status);
    let is_copy = cx.kernel.is_copy(&cx.kernel.processes[pid]);
    let child = &mut cx.kernel.processes[pid];
    let cpu_time = child.cpu_time + child.children_cpu_time;
    if let Some(exit) = cx.kernel.exits.iter_mut().rfind(|exit| exit.pid == pid) {
        exit.is_examined = matches!(wanted, Children::One(_)) && is_copy;
    }
    if !flags.contains(WaitFlags::WNOWAIT) {
        child.report = None;
        if child.life == Life::Zombie {
            cx.kernel.processes.remove(&pid);
            cx.process_mut().children_cpu_time += cpu_time;
        }
    }
    cx.write_optional(usage, limits::usage(cpu_time))?;
    Ok(Some(Report { status, info }))
}

pub fn sys_wait4(
    cx: &mut Context<'_>,
    pid: i32,
    status: Pointer<i32>,
    flags: WaitFlags,
    usage: Pointer<abi::Usage>,
) -> Result<Pid> {
    ensure(!flags.intersects(WaitFlags::WEXITED | WaitFlags::WNOWAIT), EINVAL)?;
    let wanted = match pid {
        -1 => Children::All,
        0 => Children::Group(cx.process().group),
        1.. => Children::One(pid.unsigned_abs()),
        _ => Children::Group(pid.unsigned_abs()),
    };
    let Some(report) = wait(cx, wanted, flags | WaitFlags::WEXITED, usage)? else { return Ok(0) };
    cx.write_optional(status, report.status)?;
    Ok(report.info.pid_or_timer)
}

pub fn sys_waitid(
    cx: &mut Context<'_>,
    id_type: u32,
    id: u32,
    info: Pointer<SignalInfo>,
    flags: WaitFlags,
    usage: Pointer<abi::Usage>,
) -> Result {
    ensure(flags.intersects(WaitFlags::WEXITED | WaitFlags::WSTOPPED | WaitFlags::WCONTINUED), EINVAL)?;
    let mut may_block = true;
    let wanted = match id_type {
        libc::P_ALL => Children::All,
        libc::P_PID => Children::One(id),
        libc::P_PGID => Children::Group(if id == 0 { cx.process().group } else { id }),
        libc::P_PIDFD => {
            let file = cx.file(Fd(id.cast_signed()))?;
            let Kind::Process(process) = file.kind else { return Err(EBADF.into()) };
            may_block = file.is_blocking();
            Children::One(process.0)
        }
        _ => return Err(EINVAL.into()),
    };
    match wait(cx, wanted, flags, usage) {
        Err(Error::Blocked(_)) if !may_block => Err(EAGAIN.into()),
        report => cx.write_optional(info, report?.map_or(Zeroable::zeroed(), |report| report.info)),
    }
}
