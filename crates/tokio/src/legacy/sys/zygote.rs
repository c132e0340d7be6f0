//! The zygote: the test's executable, started again and stopped before `main`. Each run is a fork of it, so that no
//! run sees the statics, thread-locals or locks that another run or another test has left behind.

use std::io::{self, Read, Write};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::Ordering::Relaxed;

use rumormill_kernel::linux::Call;

use super::traps;
use crate::Setup;
use crate::sys::entry::{ZYGOTE_MARK, offset_of};
use crate::sys::{exit, real};

/// A running zygote. It exits when its socket is closed.
pub struct Zygote {
    socket: UnixStream,
    process: Child,
}

impl Zygote {
    pub fn start(setup: Setup) -> io::Result<Self> {
        let (socket, theirs) = UnixStream::pair()?;
        let mut command = Command::new("/proc/self/exe");
        command.args([ZYGOTE_MARK, &offset_of(setup)]).stdin(OwnedFd::from(theirs)).stdout(Stdio::null());
        // Some hashers seed themselves with addresses. Where this is refused, such programs repeat only in one search.
        // SAFETY: `personality` is async-signal-safe.
        unsafe { command.pre_exec(|| Ok(_ = libc::personality(libc::ADDR_NO_RANDOMIZE as u64))) };
        Ok(Self { socket, process: command.spawn()? })
    }

    /// Returns a socket to a new fork, which calls [`runs::serve`](crate::legacy::runs::serve).
    pub fn fork(&self) -> io::Result<UnixStream> {
        let (socket, theirs) = UnixStream::pair()?;
        pass(libc::SYS_sendmsg, self.socket.as_raw_fd(), theirs.as_raw_fd()).map(|_| socket)
    }
}

impl Drop for Zygote {
    fn drop(&mut self) {
        _ = (self.socket.shutdown(std::net::Shutdown::Both), self.process.wait());
    }
}

/// Sends or receives one byte with a descriptor, and returns the descriptor.
fn pass(call: i64, socket: i32, descriptor: i32) -> io::Result<i32> {
    #[repr(C)]
    struct Control(libc::cmsghdr, i32);

    let header = libc::cmsghdr { cmsg_len: 20, cmsg_level: libc::SOL_SOCKET, cmsg_type: libc::SCM_RIGHTS };
    let (mut control, mut byte) = (Control(header, descriptor), 0_u8);
    let mut buffer = [&raw mut byte as u64, 1];
    let mut message = [0, 0, &raw mut buffer as u64, 1, &raw mut control as u64, size_of::<Control>() as u64, 0];
    // SAFETY: the words are those of a `msghdr` and an `iovec`, and point to live buffers of the given sizes.
    match unsafe { real(Call(call, [socket as u64, &raw mut message as u64, libc::MSG_NOSIGNAL as u64, 0, 0, 0])) } {
        1 => Ok(control.1),
        error => Err(io::Error::from_raw_os_error(-error as i32)),
    }
}

/// Forks a process with one real thread. Returns whether this is the child, or `None` if there is none.
fn fork_process() -> Option<bool> {
    // SAFETY: no other thread holds a lock. Skipping the `pthread_atfork` handlers keeps the program from noticing.
    let child = unsafe { real(Call(libc::SYS_fork, [0; 6])) };
    (child == 0).then(traps::start_ticks);
    (child >= 0).then_some(child == 0)
}

/// Waits for a child that has ended or, unless `flags` has `WNOHANG`, for the next one. Returns whether there was one.
fn reap(flags: i32) -> bool {
    // SAFETY: the pointers are null.
    unsafe { real(Call(libc::SYS_wait4, [u64::MAX, 0, flags as u64, 0, 0, 0])) > 0 }
}

/// Calls a function in a copy of a run's process, and returns its result.
pub fn fork(work: &mut dyn FnMut() -> Vec<u8>) -> Option<Vec<u8>> {
    let ((mut ours, mut theirs), mut result) = (UnixStream::pair().ok()?, Vec::new());
    if fork_process()? {
        _ = rumormill_sim::catch_panic(|| theirs.write_all(&work()));
        exit();
    }
    drop(theirs);
    (ours.read_to_end(&mut result).is_ok() & reap(0)).then_some(result)
}

pub fn main(setup: Setup) -> ! {
    let problem = crate::legacy::runs::prepare(setup).err();
    while let Ok(descriptor) = pass(libc::SYS_recvmsg, 0, -1) {
        // SAFETY: the descriptor has just been received.
        let socket = unsafe { UnixStream::from_raw_fd(descriptor) };
        if fork_process() == Some(true) {
            traps::SOCKET.store(descriptor, Relaxed);
            crate::legacy::runs::serve(socket, problem.as_deref());
            exit();
        }
        while reap(libc::WNOHANG) {}
    }
    while reap(0) {}
    exit()
}
