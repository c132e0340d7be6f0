//! The system calls that only whole programs need, which run as real processes under a tracer.

#![allow(non_upper_case_globals, reason = "the names are libc's")]

use std::collections::BTreeMap;
use std::sync::Weak;

use libc::*;

use super::descriptors::{Object, Open, open};
use super::pipes::PipeEnd;
use super::processes::Task;
use super::real_files::Mapping;
use super::threads::Wait;
use super::{Call, Kernel, Process, Result, USER, unsupported};
use crate::fs::ROOT;

/// The result of a call that the real kernel is to perform.
pub const NATIVE: i64 = i64::MIN;

/// The result of a call that a signal has interrupted, and that its handler may restart (`ERESTARTSYS`).
pub const INTERRUPTED: i64 = -512;

/// The folder in which a program starts.
pub const HOME: &str = "/host";

/// The most nanoseconds that reading the clock takes. Programs seed their timeouts from it, so hosts must differ.
const CLOCK_READ_MAX: u64 = 2_000;

/// Controls the real processes of a host. All ids are the simulated ones, and all threads but one are stopped.
pub trait Tracer {
    /// Chooses the process whose memory is read and written.
    fn select(&mut self, process: u32);

    /// Lets the real kernel perform a call in place of the one at which a thread has stopped, and returns its result.
    fn execute(&mut self, thread: u32, call: Call) -> i64;

    /// Makes a signal pending, unless it is ignored. Returns whether the thread will get it when it is next resumed.
    fn signal(&mut self, thread: u32, signal: i32) -> bool;

    /// Whether a thread blocks a signal.
    fn blocks(&self, thread: u32, signal: i32) -> bool;

    /// Returns the set of a thread's pending signals.
    fn pending(&self, thread: u32) -> u64;

    /// Ends a thread that has stopped at `exit`, and is not the last of its process.
    fn end_thread(&mut self, thread: u32);

    /// Kills a process.
    fn end_process(&mut self, process: u32);
}

pub(super) struct Traced {
    /// The processes that are running or have not been waited for, and the id of the first.
    pub tasks: BTreeMap<u32, Task>,
    pub first: u32,
    pub mappings: Vec<Mapping>,
    pub next_mapping: u64,
    /// The `timerfd`s, and the monotonic time up to which threads have seen their expirations.
    pub timers: Vec<Weak<Open>>,
    pub reviewed_at: u64,
    input: PipeEnd,
}

impl Kernel {
    /// Makes this the kernel of a real process, for which [`Process::tracer`] exists. Descriptors between 2 and the
    /// machine's first are real files.
    #[must_use]
    pub fn for_programs(mut self) -> Self {
        let ([reader, input], first) = (PipeEnd::pair(), self.process);
        self.descriptors.set(0, open(Object::Pipe(reader), O_RDONLY), 0);
        self.descriptors.has_real_files = true;
        self.directory = self.files.lookup(ROOT, HOME.as_bytes()).ok();
        let (tasks, (mappings, timers)) = ([(first, Task::default())].into(), Default::default());
        Self {
            traced: Some(Traced { tasks, first, mappings, next_mapping: 1 << 45, timers, reviewed_at: 0, input }),
            ..self
        }
    }

    /// Adds to the program's standard input, and returns the number of bytes that it has yet to read.
    pub fn input(&mut self, bytes: &[u8]) -> usize {
        self.traced.as_ref().inspect(|traced| traced.input.push(bytes)).map_or(0, |traced| traced.input.unread())
    }

    pub(super) fn dispatch_traced(&mut self, process: &mut dyn Process, thread: u32, call: Call) -> Option<Result> {
        let Call(number, [a, b, c, d, ..]) = call;
        let zeros = |process: &mut dyn Process, at, length| process.scatter(&[(at, length)], &[0; 144]).map(|_| 0);
        Some(match number {
            SYS_clock_gettime | SYS_gettimeofday | SYS_time => {
                let time = 1 + self.schedule.0.below(CLOCK_READ_MAX);
                (self.monotonic, self.realtime) = (self.monotonic + time, self.realtime + time);
                return None;
            }
            SYS_clock_getres if b == 0 => Ok(0),
            SYS_execve if self.threads_of(self.process).count() > 1 => unsupported("execve with several threads"),
            SYS_execve => Ok(NATIVE),
            SYS_wait4 | SYS_waitid => self.wait(process, call),
            SYS_kill => self.kill(process, a as i32, b as i32, false),
            SYS_tkill => self.kill(process, a as i32, b as i32, true),
            SYS_tgkill => self.kill(process, b as i32, c as i32, true),
            SYS_pause => self.block(Wait::Sleep, None, 0),
            SYS_rt_sigsuspend | SYS_rt_sigtimedwait => self.await_signal(process, thread, call),
            SYS_alarm | SYS_setitimer | SYS_getitimer => self.alarm(process, call),
            SYS_timerfd_create | SYS_timerfd_settime | SYS_timerfd_gettime => self.timerfd(process, call),
            SYS_socket if a as i32 == AF_UNIX => {
                let id = self.network.socket(false, true);
                self.add_socket(id, false, b as i32)
            }
            SYS_socket if a as i32 == AF_NETLINK => Err(EAFNOSUPPORT.into()),

            SYS_set_tid_address => {
                self.thread(thread)?.identity.exit_word = a;
                Ok(thread.into())
            }
            SYS_getpid | SYS_setsid => Ok(self.process.into()),
            SYS_getppid => Ok(self.task(self.process)?.parent.max(1).into()),
            SYS_getpgrp | SYS_getpgid | SYS_getsid => Ok(self.traced.as_ref()?.first.into()),
            SYS_getresuid | SYS_getresgid => {
                [a, b, c].into_iter().map(|at| process.scatter(&[(at, 4)], &USER.to_ne_bytes()).map(|_| 0)).sum()
            }
            SYS_umask => Ok(0o022),
            SYS_getpriority => Ok(20),
            SYS_getrusage => zeros(process, b, 144),
            SYS_times => zeros(process, a, if a == 0 { 0 } else { 32 }),
            SYS_getcpu => zeros(process, a, if a == 0 { 0 } else { 4 }),
            SYS_sched_getparam => zeros(process, b, 4),
            SYS_prctl if a as i32 == PR_GET_NAME => zeros(process, b, 16),
            // A day of uptime, and 4 GiB of memory of which half is free.
            SYS_sysinfo => process.put_words(a, &[86_400, 0, 0, 0, 4 << 30, 2 << 30, 0, 0, 0, 0, 1, 0, 0, 1]),
            SYS_getrlimit => process.put_words(b, &[limit(a); 2]),
            SYS_prlimit64 if d != 0 => process.put_words(d, &[limit(b); 2]),
            SYS_prlimit64
            | SYS_setrlimit
            | SYS_prctl
            | SYS_setpgid
            | SYS_setpriority
            | SYS_getgroups
            | SYS_mlock
            | SYS_munlock
            | SYS_mlockall
            | SYS_sched_getscheduler
            | SYS_sched_setscheduler
            | SYS_sched_get_priority_min
            | SYS_sched_get_priority_max
            | SYS_utimensat => Ok(0),
            SYS_getxattr | SYS_lgetxattr | SYS_fgetxattr | SYS_listxattr | SYS_llistxattr | SYS_flistxattr => {
                Err(EOPNOTSUPP.into())
            }
            // Programs do without these, as on an older kernel.
            SYS_rseq | SYS_clone3 | SYS_io_uring_setup | SYS_timer_create | SYS_pidfd_open | SYS_close_range
            | SYS_memfd_create | SYS_get_mempolicy | SYS_capget | SYS_openat2 | SYS_mincore | SYS_pkey_alloc => {
                Err(ENOSYS.into())
            }
            _ => match (self.real_file_call(process, thread, call), number) {
                // A disk of 64 GiB with ext4, of which half is free.
                (None, SYS_statfs | SYS_fstatfs) => {
                    process.put_words(b, &[0xef53, 4096, 1 << 24, 1 << 23, 1 << 23, 1 << 20, 1 << 19, 0, 255, 4096, 0])
                }
                (result, _) => result?,
            },
        })
    }
}

fn limit(resource: u64) -> u64 {
    match resource as u32 {
        RLIMIT_STACK => 8 << 20,
        RLIMIT_NOFILE => 4096,
        RLIMIT_CORE => 0,
        _ => u64::MAX,
    }
}
