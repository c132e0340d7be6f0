//! What a handler works with: the kernel, the calling thread and its memory.

use bytemuck::Pod;

use super::file::SyncJob;
use super::prelude::*;
use super::process::{Process, Thread};
use super::wait::{Progress, Wait};
use super::{Guest, Stop, Tracer};
use crate::fs::{Lower, NoLower};

/// Why a system call has no result.
pub enum Error {
    Errno(Errno),
    /// A signal has come, whose handler decides whether the call is made again (Linux's `ERESTARTSYS`).
    Interrupted,
    Blocked(Wait),
    Stop(Stop),
}

pub type Result<T = (), E = Error> = std::result::Result<T, E>;

impl From<Errno> for Error {
    fn from(errno: Errno) -> Self {
        Self::Errno(errno)
    }
}

impl From<Stop> for Error {
    fn from(stop: Stop) -> Self {
        Self::Stop(stop)
    }
}

impl Error {
    /// Returns the error number, for an operation that cannot wait.
    pub fn errno(self) -> Errno {
        if let Self::Errno(errno) = self { errno } else { libc::EIO }
    }
}

/// Fails with an error number unless a condition holds.
pub fn ensure(condition: bool, errno: Errno) -> Result {
    if condition { Ok(()) } else { Err(errno.into()) }
}

/// Ends the search without a verdict, because the program has used something that is not simulated.
pub fn refuse<T>(what: impl Into<String>) -> Result<T> {
    Err(Stop::Unsupported(what.into()).into())
}

pub struct Context<'a> {
    pub kernel: &'a mut Kernel,
    pub guest: &'a mut dyn Guest,
    pub pid: Pid,
    pub tid: Tid,
    pub progress: Progress,
    /// What must reach the disk before the call returns.
    pub syncs: Vec<SyncJob>,
}

/// Returns the layer beneath a guest's own files.
pub fn lower_of(guest: &mut dyn Guest) -> &mut dyn Lower {
    // A box of nothing allocates nothing.
    guest.tracer().map_or(Box::leak(Box::new(NoLower)), |tracer| tracer.lower())
}

impl<'a> Context<'a> {
    pub fn new(kernel: &'a mut Kernel, guest: &'a mut dyn Guest, pid: Pid, tid: Tid) -> Self {
        Self { progress: Progress::new(kernel.clocks.monotonic), syncs: Vec::new(), kernel, guest, pid, tid }
    }

    pub fn process(&self) -> &Process {
        &self.kernel.processes[self.pid]
    }

    pub fn process_mut(&mut self) -> &mut Process {
        &mut self.kernel.processes[self.pid]
    }

    pub fn thread(&self) -> &Thread {
        &self.kernel.threads[self.tid]
    }

    pub fn thread_mut(&mut self) -> &mut Thread {
        &mut self.kernel.threads[self.tid]
    }

    /// Returns the control over real processes, or refuses `what` if the guest has none.
    pub fn tracer(&mut self, what: &str) -> Result<&mut dyn Tracer> {
        self.guest.tracer().map_or_else(|| refuse(what), Ok)
    }

    /// Answers as a kernel that lacks a facility, so that the program takes its fallback.
    pub fn decline<T>(&mut self, what: &str, errno: Errno) -> Result<T> {
        self.kernel.omit(format!("declined {what}"));
        Err(errno.into())
    }

    /// Records that a request is accepted, although a real kernel would do more.
    pub fn ignore(&mut self, what: &str) {
        self.kernel.omit(format!("ignored {what}"));
    }

    pub fn read_into(&self, address: Address, buffer: &mut [u8]) -> Result {
        if buffer.is_empty() { Ok(()) } else { Ok(self.guest.read(self.pid, address.0, buffer)?) }
    }

    pub fn write_bytes(&mut self, address: Address, bytes: &[u8]) -> Result {
        if bytes.is_empty() { Ok(()) } else { Ok(self.guest.write(self.pid, address.0, bytes)?) }
    }

    pub fn read<T: Pod>(&self, pointer: Pointer<T>) -> Result<T> {
        let mut value = T::zeroed();
        self.read_into(pointer.cast(), bytemuck::bytes_of_mut(&mut value))?;
        Ok(value)
    }

    /// Reads a value unless the pointer is null.
    pub fn read_optional<T: Pod>(&self, pointer: Pointer<T>) -> Result<Option<T>> {
        if pointer.is_null() { Ok(None) } else { self.read(pointer).map(Some) }
    }

    /// The caller bounds `count`.
    pub fn read_array<T: Pod>(&self, pointer: Pointer<T>, count: usize) -> Result<Vec<T>> {
        let mut values = vec![T::zeroed(); count];
        self.read_into(pointer.cast(), bytemuck::cast_slice_mut(&mut values))?;
        Ok(values)
    }

    pub fn write<T: Pod>(&mut self, pointer: Pointer<T>, value: T) -> Result {
        self.write_bytes(pointer.cast(), bytes_of(&value))
    }

    /// Writes a value unless the pointer is null.
    pub fn write_optional<T: Pod>(&mut self, pointer: Pointer<T>, value: T) -> Result {
        if pointer.is_null() { Ok(()) } else { self.write(pointer, value) }
    }

    pub fn write_array<T: Pod>(&mut self, pointer: Pointer<T>, values: &[T]) -> Result {
        self.write_bytes(pointer.cast(), bytemuck::cast_slice(values))
    }

    /// Reads a string, and fails with `too_long` unless it fits `limit` bytes with its zero.
    pub fn read_text(&self, text: Text, limit: usize, too_long: Errno) -> Result<Vec<u8>> {
        let text = self.guest.string(self.pid, text.0, limit)?;
        ensure(text.len() < limit, too_long)?;
        Ok(text)
    }

    pub fn read_path(&self, path: Text) -> Result<Vec<u8>> {
        self.read_text(path, libc::PATH_MAX as usize, ENAMETOOLONG)
    }
}
