//! The state of signals, and what sending one does: see signal(7).

mod delivery;
pub mod masks;
pub mod sending;

use std::collections::BTreeMap;

use bytemuck::Pod;
use libc::{SIGCHLD, SIGCONT, SIGKILL, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU, SIGURG, SIGWINCH};
use rumormill_core::facts::ExitStatus;

use super::abi::{SignalAction, SignalInfo};
use super::prelude::*;
use super::process::Life;
use super::process::exit::CONTINUED;

pub const SIGNAL_MAX: i32 = 64;

/// From this number on, each signal is queued. Of a lower one, only one can be pending.
const FIRST_REAL_TIME: i32 = 32;

const STOP_SIGNALS: [i32; 4] = [SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU];

#[derive(Clone, Copy, Default, PartialEq, Eq, Pod, Zeroable)]
#[repr(transparent)]
pub struct SignalSet(pub u64);

impl SignalSet {
    pub fn contains(self, signal: i32) -> bool {
        self.with(signal) == self
    }

    pub fn with(self, signal: i32) -> Self {
        Self(self.0 | 1 << (signal - 1))
    }

    /// Removes the two signals that cannot be blocked or waited for.
    pub fn blockable(self) -> Self {
        Self(self.0 & !Self(0).with(SIGKILL).with(SIGSTOP).0)
    }
}

flags! {
    ActionFlags, unknown: None;
    SA_NOCLDSTOP, SA_NOCLDWAIT, SA_ONSTACK, SA_RESTART, SA_NODEFER, SA_RESETHAND,
}

impl SignalAction {
    pub fn has(self, flag: ActionFlags) -> bool {
        self.flags & u64::from(flag.bits()) != 0
    }

    pub fn is_ignore(self) -> bool {
        self.handler == libc::SIG_IGN as u64
    }
}

impl SignalInfo {
    pub fn of_kernel(signal: i32) -> Self {
        Self { signal, code: libc::SI_KERNEL, ..Zeroable::zeroed() }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Disposition {
    Ignore,
    Handle,
    Stop,
    Terminate,
}

#[derive(Clone, Default)]
pub struct ProcessSignals {
    actions: BTreeMap<i32, SignalAction>,
    /// pid_namespaces(7): process 1 gets only the signals for which it has a handler.
    pub is_of_init: bool,
    pub pending: Vec<SignalInfo>,
}

impl ProcessSignals {
    pub fn action(&self, signal: i32) -> SignalAction {
        self.actions.get(&signal).copied().unwrap_or(Zeroable::zeroed())
    }

    fn disposition(&self, signal: i32) -> Disposition {
        match self.action(signal).handler as libc::sighandler_t {
            libc::SIG_IGN => Disposition::Ignore,
            // On Linux, abort(3) would go on to provoke a fault. Its own signal says better what has happened.
            libc::SIG_DFL if self.is_of_init && ExitStatus::Signal(signal).crash_signal().is_none() => {
                Disposition::Ignore
            }
            libc::SIG_DFL if [SIGCHLD, SIGCONT, SIGURG, SIGWINCH].contains(&signal) => Disposition::Ignore,
            libc::SIG_DFL if STOP_SIGNALS.contains(&signal) => Disposition::Stop,
            libc::SIG_DFL => Disposition::Terminate,
            _ => Disposition::Handle,
        }
    }

    /// execve(2): ignored signals stay so, and all others return to their default.
    pub fn reset_handlers(&mut self) {
        self.actions.retain(|_, action| action.is_ignore());
    }
}

#[derive(Clone, Default)]
pub struct ThreadSignals {
    pub mask: SignalSet,
    /// The mask to return to after a call that waits with another, such as `ppoll`.
    pub saved_mask: Option<SignalSet>,
    pub pending: Vec<SignalInfo>,
}

#[derive(Clone, Copy)]
pub enum Target {
    Process(Pid),
    Thread(Tid),
}

/// Removes the lowest signal that is wanted, and of equal ones the first.
fn take_lowest(pending: &mut Vec<SignalInfo>, wanted: SignalSet) -> Option<SignalInfo> {
    let candidates = pending.iter().enumerate().filter(|(_, info)| wanted.contains(info.signal));
    let (index, _) = candidates.min_by_key(|(_, info)| info.signal)?;
    Some(pending.remove(index))
}

impl Kernel {
    pub(super) fn signal_from(&self, sender: Pid, signal: i32, code: i32) -> SignalInfo {
        let user = self.processes[sender].credentials.user.real;
        SignalInfo { signal, code, pid_or_timer: sender, user_or_overrun: user, ..Zeroable::zeroed() }
    }

    pub(super) fn process_with(&self, target: Target) -> Option<Pid> {
        match target {
            Target::Process(pid) => self.processes.contains_key(&pid).then_some(pid),
            Target::Thread(tid) => Some(self.threads.get(&tid)?.process),
        }
    }

    pub(super) fn pending_of(&mut self, target: Target) -> Option<&mut Vec<SignalInfo>> {
        match target {
            Target::Process(pid) => Some(&mut self.processes.get_mut(&pid)?.signals.pending),
            Target::Thread(tid) => Some(&mut self.threads.get_mut(&tid)?.signals.pending),
        }
    }

    /// Returns the thread that would handle a signal now. Like Linux, this prefers a process's first.
    fn taker(&self, target: Target, signal: i32) -> Option<Tid> {
        let mut willing = self.threads.iter().filter(|(_, thread)| !thread.signals.mask.contains(signal));
        let found = willing.find(|(tid, thread)| match target {
            Target::Process(pid) => thread.process == pid,
            Target::Thread(only) => **tid == only,
        });
        found.map(|(tid, _)| *tid)
    }

    /// Sends a signal, unless its number is 0 or its target has ended.
    pub(super) fn send_signal(&mut self, target: Target, info: SignalInfo) {
        let signal = info.signal;
        let is_alive = |pid: &Pid| self.processes[*pid].life != Life::Zombie;
        let Some(pid) = self.process_with(target).filter(|pid| signal != 0 && is_alive(pid)) else { return };
        // POSIX: a stop and a continuation cancel each other, whatever their dispositions.
        if signal == SIGCONT {
            self.discard_pending(pid, &STOP_SIGNALS);
            self.change_life(pid, Life::Running, CONTINUED);
        } else if STOP_SIGNALS.contains(&signal) {
            self.discard_pending(pid, &[SIGCONT]);
        }
        let process = &self.processes[pid];
        let disposition = process.signals.disposition(signal);
        // A blocked signal stays pending even if it is ignored, since that may change before it is unblocked.
        let is_blocked = match (target, self.threads.get(&pid)) {
            (Target::Process(_), Some(first)) if disposition == Disposition::Ignore => {
                first.signals.mask.contains(signal)
            }
            _ => self.taker(target, signal).is_none(),
        };
        let must_wait = is_blocked || process.life == Life::Stopped && signal != SIGKILL;
        if disposition != Disposition::Handle && !must_wait {
            return self.take_default_action(pid, signal, disposition);
        }
        let Some(pending) = self.pending_of(target) else { return };
        if signal >= FIRST_REAL_TIME || pending.iter().all(|it| it.signal != signal) {
            pending.push(info);
        }
        self.offer_signals(pid);
        self.wake(Channel::Signals(pid));
        self.notify_signalfds(signal);
    }

    fn take_default_action(&mut self, pid: Pid, signal: i32, disposition: Disposition) {
        match disposition {
            Disposition::Terminate => self.scheduler.doomed.insert(0, (pid, signal)),
            Disposition::Stop => self.change_life(pid, Life::Stopped, libc::W_STOPCODE(signal)),
            Disposition::Ignore | Disposition::Handle => {}
        }
    }

    /// Stops or continues a process, and reports that with a wait status.
    fn change_life(&mut self, pid: Pid, life: Life, status: i32) {
        if std::mem::replace(&mut self.processes[pid].life, life) != life {
            for tid in self.threads_of(pid) {
                let thread = &mut self.threads[tid];
                thread.is_stopped = life == Life::Stopped;
                if let Some(unfinished) = &mut thread.unfinished {
                    unfinished.progress.was_stopped = true;
                    thread.state.interrupt();
                }
            }
            self.report_to_parent(pid, status);
        }
    }

    fn discard_pending(&mut self, pid: Pid, signals: &[i32]) {
        let threads = self.threads.values_mut().filter(|it| it.process == pid).map(|it| &mut it.signals.pending);
        for pending in threads.chain([&mut self.processes[pid].signals.pending]) {
            pending.retain(|info| !signals.contains(&info.signal));
        }
    }

    /// Interrupts the threads of a process that have a signal to handle.
    pub(super) fn offer_signals(&mut self, pid: Pid) {
        for tid in self.threads_of(pid) {
            if self.has_signal_to_handle(tid) {
                self.threads[tid].state.interrupt();
            }
        }
    }

    /// Returns the pending signals that are this thread's to take now.
    fn deliverable(&self, tid: Tid) -> impl Iterator<Item = i32> {
        let thread = &self.threads[tid];
        let own = thread.signals.pending.iter().filter(|info| !thread.signals.mask.contains(info.signal));
        let shared = self.processes[thread.process].signals.pending.iter();
        let shared = shared.filter(move |info| self.taker(Target::Process(thread.process), info.signal) == Some(tid));
        own.chain(shared).map(|info| info.signal)
    }

    pub(super) fn has_signal_to_handle(&self, tid: Tid) -> bool {
        let signals = &self.processes[self.threads[tid].process].signals;
        self.deliverable(tid).any(|signal| signals.disposition(signal) != Disposition::Ignore)
    }
}

impl Context<'_> {
    /// Returns the signals that are pending for the caller or its process.
    pub fn pending_signals(&self) -> SignalSet {
        let pending = self.thread().signals.pending.iter().chain(&self.process().signals.pending);
        pending.map(|info| info.signal).fold(SignalSet(0), SignalSet::with)
    }

    /// Takes one of those. The thread's own come first.
    pub fn take_signal(&mut self, wanted: SignalSet) -> Option<SignalInfo> {
        let info = take_lowest(&mut self.thread_mut().signals.pending, wanted)
            .or_else(|| take_lowest(&mut self.process_mut().signals.pending, wanted))?;
        self.note_overrun(&info);
        Some(info)
    }

    /// Sends the caller a signal that its call has caused, such as `SIGPIPE`.
    pub fn raise(&mut self, signal: i32) {
        self.kernel.send_signal(Target::Thread(self.tid), self.kernel.signal_from(self.pid, signal, libc::SI_USER));
    }
}
