//! The table of system calls.

#![allow(non_upper_case_globals, reason = "the names are libc's")]

use libc::*;

use super::cell::Cell;
use super::descriptors::Object;
use super::files::HERE;
use super::poll::milliseconds;
use super::{Call, Error, Kernel, Process, Result, Stop, USER, unsupported};
use crate::SECOND;

/// A bit for each of the processors that a host reports. It is the number of workers in a multi-thread runtime.
const PROCESSORS: u64 = 0b11;

impl Kernel {
    pub(super) fn dispatch(&mut self, process: &mut dyn Process, thread: u32, call: Call) -> Result {
        let Call(number, arguments @ [a, b, c, d, e, f]) = call;
        let buffer = [(b, c as usize)];
        if let Some(result) = self.traced.is_some().then(|| self.dispatch_traced(process, thread, call)).flatten() {
            return result;
        }
        match number {
            SYS_clock_gettime => {
                let now = self.clock(a as i32);
                Ok(process.write(b, [now / SECOND, now % SECOND].map(u64::to_ne_bytes).as_flattened()).map(|()| 0)?)
            }
            SYS_clock_getres => process.put_words(b, &[0, 1]),
            SYS_gettimeofday => process.put_words(a, &[self.clock(0) / SECOND, self.clock(0) % SECOND / 1000]),
            SYS_time if a == 0 => Ok((self.clock(0) / SECOND) as i64),
            SYS_time => process.put_words(a, &[self.clock(0) / SECOND]).map(|_| (self.clock(0) / SECOND) as i64),
            SYS_nanosleep => self.sleep(process, CLOCK_MONOTONIC, 0, a),
            SYS_clock_nanosleep => self.sleep(process, a as i32, b as i32, c),
            SYS_futex => self.futex(process, arguments),
            SYS_getrandom => self.fill_randomly(process, (a, b as usize)),

            SYS_read => self.read(process, call, &buffer, None),
            SYS_pread64 => self.read(process, call, &buffer, Some(d)),
            SYS_readv | SYS_preadv => {
                process.buffers(b, c).and_then(|to| self.read(process, call, &to, (number == SYS_preadv).then_some(d)))
            }
            SYS_write => self.write(process, call, &buffer, None),
            SYS_pwrite64 => self.write(process, call, &buffer, Some(d)),
            SYS_writev | SYS_pwritev => process
                .buffers(b, c)
                .and_then(|it| self.write(process, call, &it, (number == SYS_pwritev).then_some(d))),
            SYS_close => self.close(a),
            SYS_dup => self.duplicate(a, 0),
            SYS_pipe => self.pipe(process, a, 0),
            SYS_pipe2 => self.pipe(process, a, b as i32),
            SYS_fcntl => self.fcntl(process, a, b as i32, c),
            SYS_ioctl => self.ioctl(process, a, b, c),

            SYS_epoll_create | SYS_epoll_create1 => {
                self.descriptors.add(Object::Epoll(Default::default()), O_RDWR | a as i32 & O_CLOEXEC)
            }
            SYS_epoll_ctl => self.epoll_ctl(process, arguments),
            SYS_epoll_wait | SYS_epoll_pwait => self.epoll_wait(process, call, milliseconds(d)),
            SYS_epoll_pwait2 => process.duration(d, 1).and_then(|timeout| self.epoll_wait(process, call, timeout)),
            SYS_poll => self.poll(process, call, milliseconds(c)),
            SYS_ppoll => process.duration(c, 1).and_then(|timeout| self.poll(process, call, timeout)),
            SYS_select => process.duration(e, 1000).and_then(|timeout| self.select(process, call, timeout)),
            SYS_pselect6 => process.duration(e, 1).and_then(|timeout| self.select(process, call, timeout)),
            SYS_eventfd2 if b as i32 & EFD_SEMAPHORE == 0 => {
                let event = Object::Event { value: Cell::new((a as u32).into()), writes: Cell::new(0) };
                self.descriptors.add(event, O_RDWR | b as i32)
            }

            SYS_socket => self.socket(a as i32, b as i32, c as i32),
            SYS_socketpair => self.socketpair(process, b as i32, d),
            SYS_bind | SYS_listen | SYS_accept | SYS_accept4 | SYS_connect | SYS_shutdown | SYS_getsockname
            | SYS_getpeername => self.socket_call(process, call),
            SYS_sendto => self.send(process, call, &buffer, d as i32, [e, f]),
            SYS_recvfrom => self.receive(process, call, &buffer, d as i32, [e, f, 0]),
            SYS_sendmsg | SYS_recvmsg => self.message_call(process, call),
            SYS_sendmmsg | SYS_recvmmsg => self.message_calls(process, call),
            SYS_setsockopt => self.setsockopt(process, arguments),
            SYS_getsockopt => self.getsockopt(process, arguments),

            SYS_open => self.open(process, [HERE, a], b as i32),
            SYS_openat => self.open(process, [a, b], c as i32),
            SYS_lseek | SYS_fsync | SYS_fdatasync | SYS_ftruncate | SYS_fallocate | SYS_flock | SYS_getdents64
            | SYS_fadvise64 | SYS_sync_file_range | SYS_fchmod | SYS_fchown | SYS_fchdir => {
                self.file_call(process, call)
            }
            SYS_sync | SYS_syncfs => self.sync(None, 0),
            SYS_truncate => self.resize(self.lookup(process, [HERE, a])?, b),
            SYS_stat | SYS_lstat => self.stat(process, [HERE, a], 0, b),
            SYS_newfstatat => self.stat(process, [a, b], d as i32, c),
            SYS_fstat => self.fstat(process, a, b),
            SYS_access | SYS_chmod => self.lookup(process, [HERE, a]).map(|_| 0),
            SYS_faccessat | SYS_faccessat2 | SYS_fchmodat => self.lookup(process, [a, b]).map(|_| 0),
            SYS_readlink => self.lookup(process, [HERE, a]).and(Err(EINVAL.into())),
            SYS_readlinkat => self.lookup(process, [a, b]).and(Err(EINVAL.into())),
            SYS_mkdir => self.mkdir(process, [HERE, a]),
            SYS_mkdirat => self.mkdir(process, [a, b]),
            SYS_unlink => self.unlink(process, [HERE, a], 0),
            SYS_rmdir => self.unlink(process, [HERE, a], AT_REMOVEDIR),
            SYS_unlinkat => self.unlink(process, [a, b], c as i32),
            SYS_link => self.link(process, [HERE, a], [HERE, b]),
            SYS_linkat => self.link(process, [a, b], [c, d]),
            SYS_rename => self.rename(process, [HERE, a], [HERE, b], 0),
            SYS_renameat => self.rename(process, [a, b], [c, d], 0),
            SYS_renameat2 => self.rename(process, [a, b], [c, d], e as u32),
            SYS_chdir => self.chdir(self.lookup(process, [HERE, a])?),
            SYS_getcwd => self.getcwd(process, (a, b as usize)),
            // Callers fall back on older calls.
            SYS_statx | SYS_copy_file_range | SYS_sendfile | SYS_splice | SYS_membarrier => Err(ENOSYS.into()),

            SYS_gettid => Ok(thread.into()),
            SYS_getpid => Ok((self.machine.first_descriptor >> 12).into()),
            SYS_getuid | SYS_geteuid | SYS_getgid | SYS_getegid => Ok(USER as i64),
            SYS_sched_getaffinity => process.put_words(c, &[PROCESSORS]).map(|_| 8),
            SYS_prlimit64 if c == 0 => {
                process.put_words(d, &[if b as u32 == RLIMIT_STACK { 8 << 20 } else { 4096 }; 2])
            }
            SYS_uname => {
                let fields = ["Linux", &self.machine.name, "6.1.0", "1", "x86_64", ""];
                process
                    .scatter(&[(a, 390)], fields.map(|field| format!("{field:\0<65}")).concat().as_bytes())
                    .map(|_| 0)
            }
            // No signal is ever delivered, and the rest only tunes the real kernel.
            SYS_rt_sigaction if c != 0 => process.put_words(c, &[0; 4]),
            SYS_rt_sigprocmask if c != 0 => process.put_words(c, &[0]),
            SYS_rt_sigaction
            | SYS_rt_sigprocmask
            | SYS_sigaltstack
            | SYS_sched_yield
            | SYS_sched_setaffinity
            | SYS_set_robust_list
            | SYS_rseq => Ok(0),
            SYS_prctl if a as i32 == PR_SET_NAME || a as i32 == PR_SET_VMA => Ok(0),
            SYS_tgkill if c as i32 == SIGABRT => Err(Error::Stop(Stop::Failed("aborted".into()))),
            _ => unsupported(name(number)),
        }
    }
}

/// Names a system call that is not simulated.
fn name(number: i64) -> String {
    macro_rules! named {
        ($($call:ident)*) => { [$(($call, stringify!($call))),*] };
    }
    let calls = named!(
        SYS_ptrace SYS_mount SYS_unshare SYS_shmget SYS_semget SYS_mknodat SYS_dup2 SYS_dup3 SYS_kill SYS_tgkill SYS_wait4 SYS_waitid SYS_execve
        SYS_symlink SYS_symlinkat SYS_chown SYS_chroot SYS_utimensat SYS_statfs SYS_fstatfs SYS_umask SYS_mknod
        SYS_signalfd SYS_inotify_init SYS_timerfd_create SYS_signalfd4 SYS_inotify_init1 SYS_memfd_create SYS_io_uring_setup
        SYS_io_setup SYS_getrusage SYS_sysinfo SYS_prctl SYS_prlimit64 SYS_eventfd2 SYS_mlock SYS_pidfd_open SYS_getppid
    );
    match calls.into_iter().find(|call| call.0 == number) {
        Some((_, name)) => format!("the system call {}", &name[4..]),
        None if number == SYS_mmap => "mmap of a file".into(),
        None if [SYS_clone, SYS_clone3, SYS_fork, SYS_vfork].contains(&number) => "a child process".into(),
        None => format!("the system call with the number {number}"),
    }
}
