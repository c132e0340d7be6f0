//! The raw calls of seccomp_unotify(2), and a wait that ends at a notification or at a ptrace stop, whichever is first.
//!
//! Linux has no call that waits for both. But it refuses to receive a notification into a buffer that is not all zeros.
//! So io_uring runs a `waitid` that reports into that buffer. A stop then interrupts the wait, and its restart fails.

use std::cell::RefCell;
use std::os::fd::{AsRawFd, OwnedFd};

use io_uring::{IoUring, Probe, opcode};
use nix::errno::Errno;
use nix::libc::{self, seccomp_notif as Notification};

/// Lets a sender and its receiver take turns on one core, as in a call.
const SYNC_WAKE_UP: u64 = 1;

/// Any change in a child or a tracee of this thread. It stays there for `waitpid`.
const ANY_CHANGE: i32 = libc::WEXITED | libc::WSTOPPED | libc::WNOWAIT | libc::__WALL | libc::__WNOTHREAD;

/// Our end of one filter, which serves a process and all of its descendants.
pub struct Listener(pub OwnedFd);

impl Listener {
    pub fn new(descriptor: OwnedFd) -> Self {
        // SAFETY: the call touches no memory.
        unsafe { libc::ioctl(descriptor.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SET_FLAGS, SYNC_WAKE_UP) };
        Self(descriptor)
    }

    /// Makes a call return. This fails if something has interrupted it.
    pub fn reply(&self, id: u64, value: i64) -> nix::Result<()> {
        let mut reply = libc::seccomp_notif_resp { id, val: value, error: 0, flags: 0 };
        // SAFETY: Linux reads one structure of this type.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut reply) };
        Errno::result(result).map(drop)
    }

    /// Waits for nothing but a notification.
    pub fn receive(&self) -> nix::Result<Notification> {
        let mut buffer = EMPTY;
        // SAFETY: the buffer is ours alone, and any bytes are a notification.
        unsafe { self.receive_into(&raw mut buffer).map(|()| buffer.notification) }
    }

    /// # Safety
    /// The buffer must be valid, and no reference to it may exist.
    unsafe fn receive_into(&self, buffer: *mut Buffer) -> nix::Result<()> {
        // SAFETY: Linux writes one notification.
        Errno::result(unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, buffer) }).map(drop)
    }
}

#[derive(Clone, Copy)]
#[repr(C)]
union Buffer {
    notification: Notification,
    bytes: [u8; size_of::<libc::siginfo_t>()],
}

const EMPTY: Buffer = Buffer { bytes: [0; _] };

pub enum Wake {
    Notified(Notification),
    /// Some child or tracee of this thread has stopped or ended.
    Changed,
    /// Both have happened, and the notification is lost.
    Both,
}

/// Belongs to one thread, in which alone Linux writes to the buffer.
pub struct Waiter {
    ring: RefCell<IoUring>,
    /// It is never freed, since Linux cancels a `waitid` only some time after its ring is closed.
    buffer: *mut Buffer,
}

impl Waiter {
    /// Returns `None` before Linux 6.7, and where io_uring is forbidden.
    pub fn new() -> Option<Self> {
        let (ring, mut probe) = (IoUring::new(1).ok()?, Probe::new());
        ring.submitter().register_probe(&mut probe).ok()?;
        if !probe.is_supported(opcode::WaitId::CODE) {
            return None;
        }
        let waiter = Self { ring: ring.into(), buffer: Box::leak(Box::new(EMPTY)) };
        waiter.submit().ok().map(|()| waiter)
    }

    /// Forgets the changes that `waitpid` has taken. Must precede each wait, and is cheap if there has been none.
    pub fn prepare(&self) -> nix::Result<()> {
        self.clear();
        if self.ring.borrow_mut().completion().next().is_none() {
            return Ok(());
        }
        self.clear();
        self.submit()
    }

    pub fn wait(&self, listener: &Listener) -> nix::Result<Wake> {
        let has_changed = || !self.ring.borrow_mut().completion().is_empty();
        while !has_changed() {
            // SAFETY: the buffer lives forever, and is used only through this pointer.
            let (result, buffer) = unsafe { (listener.receive_into(self.buffer), self.buffer.read_volatile()) };
            match result {
                Ok(()) if has_changed() => return Ok(Wake::Both),
                // SAFETY: any bytes are a notification.
                Ok(()) => return Ok(Wake::Notified(unsafe { buffer.notification })),
                Err(_) if has_changed() => {}
                // A signal has come to this thread, or has withdrawn the notification.
                Err(Errno::EINTR | Errno::ENOENT) => {}
                Err(errno) => return Err(errno),
            }
        }
        Ok(Wake::Changed)
    }

    fn clear(&self) {
        // SAFETY: as in `wait`.
        unsafe { self.buffer.write_volatile(EMPTY) };
    }

    fn submit(&self) -> nix::Result<()> {
        let request = opcode::WaitId::new(libc::P_ALL, 0, ANY_CHANGE).infop(self.buffer.cast()).build();
        let mut ring = self.ring.borrow_mut();
        // SAFETY: the buffer lives forever, and has room for a `siginfo_t`.
        unsafe { ring.submission().push(&request) }.map_err(|_| Errno::EBUSY)?;
        ring.submit().map(drop).map_err(|error| error.try_into().unwrap_or(Errno::EIO))
    }
}

/// Sends a signal that no other thread of the process can take.
pub fn signal_thread(thread: i32, signal: i32) {
    // SAFETY: the call touches no memory.
    unsafe { libc::syscall(libc::SYS_tkill, thread, signal) };
}
