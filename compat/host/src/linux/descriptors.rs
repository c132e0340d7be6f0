//! The descriptor table, and the calls that apply to several kinds of descriptor.

use std::collections::BTreeMap;
use std::sync::Arc;

use libc::{EAGAIN, EBADF, EINVAL, EMFILE, ENOTTY, ESPIPE, O_APPEND, O_CLOEXEC, O_NONBLOCK, O_RDWR};

use super::cell::Cell;
use super::memory::Buffer;
use super::pipes::{PIPE_BYTES, PipeEnd};
use super::poll::Interest;
use super::signals::Timer;
use super::sockets::OpenSocket;
use super::threads::Wait;
use super::{Call, Error, Kernel, Process, Result, unsupported};
use crate::fs::Node;

/// The maximum number of descriptors of a host.
const DESCRIPTORS_MAX: usize = 4096;

/// An open file description.
pub(super) struct Open {
    pub object: Object,
    pub flags: Cell<i32>,
}

pub(super) enum Object {
    Socket(OpenSocket),
    Epoll(Cell<BTreeMap<i32, Interest>>),
    /// An `eventfd`, with its value and the number of writes to it.
    Event {
        value: Cell<u64>,
        writes: Cell<u64>,
    },
    Node(OpenNode),
    Pipe(PipeEnd),
    Timer(Cell<Timer>),
    /// The standard output (1) or error (2).
    Output(u8),
    Null,
    Random,
    /// A copy of another host's descriptor, which never becomes ready. Each tokio runtime makes one for signals.
    Foreign,
}

pub(super) struct OpenNode {
    pub node: Node,
    pub position: Cell<u64>,
    /// The name of the last directory entry that was read.
    pub last_name: Cell<Vec<u8>>,
    /// The kind of `flock` that is held, or 0.
    pub lock: Cell<i32>,
}

#[derive(Clone)]
struct Entry {
    open: Arc<Open>,
    closes_on_exec: bool,
}

/// The descriptors of a process. New ones are numbered from `first`, unless a standard stream is closed.
#[derive(Clone, Default)]
pub(super) struct Descriptors {
    first: i32,
    table: Vec<Option<Entry>>,
    /// The descriptors below `first`.
    low: BTreeMap<i32, Entry>,
    /// Whether the other descriptors below `first` are real files.
    pub has_real_files: bool,
}

pub(super) fn open(object: Object, flags: i32) -> Arc<Open> {
    Arc::new(Open { object, flags: Cell::new(flags & !O_CLOEXEC) })
}

impl Descriptors {
    pub fn new(first: i32) -> Self {
        let mut descriptors = Self { first, ..Self::default() };
        for (number, object) in (0..).zip([Object::Null, Object::Output(1), Object::Output(2)]) {
            descriptors.set(number, open(object, O_RDWR), 0);
        }
        descriptors
    }

    pub fn add(&mut self, object: Object, flags: i32) -> Result {
        self.insert(open(object, flags), flags)
    }

    pub fn insert(&mut self, open: Arc<Open>, flags: i32) -> Result {
        let index = self.table.iter().position(Option::is_none).unwrap_or(self.table.len());
        if index == DESCRIPTORS_MAX {
            return Err(EMFILE.into());
        }
        let number = (0..3).find(|number| !self.low.contains_key(number)).unwrap_or(self.first + index as i32);
        self.set(number, open, flags);
        Ok(number.into())
    }

    /// Sets a descriptor that is closed.
    pub fn set(&mut self, number: i32, open: Arc<Open>, flags: i32) {
        let entry = Entry { open, closes_on_exec: flags & O_CLOEXEC != 0 };
        match usize::try_from(number - self.first) {
            Ok(index) => {
                self.table.resize(self.table.len().max(index + 1), None);
                self.table[index] = Some(entry);
            }
            Err(_) => _ = self.low.insert(number, entry),
        }
    }

    fn entry(&self, number: i32) -> Option<&Entry> {
        self.table.get(number.wrapping_sub(self.first) as usize).map_or_else(|| self.low.get(&number), Option::as_ref)
    }

    fn remove(&mut self, number: i32) -> Option<Entry> {
        self.table
            .get_mut(number.wrapping_sub(self.first) as usize)
            .map_or_else(|| self.low.remove(&number), Option::take)
    }

    /// Whether a descriptor is left to the real kernel. [`Object::Foreign`] marks a standard stream that is.
    pub fn is_real(&self, descriptor: u64) -> bool {
        let number = descriptor as i32;
        self.has_real_files
            && (0..self.first).contains(&number)
            && self.low.get(&number).map_or(number > 2, |entry| matches!(entry.open.object, Object::Foreign))
    }

    fn is_foreign(&self, descriptor: i32) -> bool {
        let is_own = (self.first..self.first + DESCRIPTORS_MAX as i32).contains(&descriptor);
        descriptor > 2 && !is_own && !self.has_real_files
    }

    pub fn get(&self, descriptor: u64) -> Result<Arc<Open>> {
        match self.entry(descriptor as i32) {
            _ if self.is_real(descriptor) => Ok(open(Object::Null, O_RDWR)),
            Some(entry) => Ok(Arc::clone(&entry.open)),
            None if self.is_foreign(descriptor as i32) => {
                unsupported("a descriptor that it has not opened, such as another host's in a static or a shared value")
            }
            None => Err(EBADF.into()),
        }
    }

    fn entries(&self) -> impl Iterator<Item = (i32, &Entry)> {
        let high = (self.first..).zip(&self.table).filter_map(|(number, entry)| Some((number, entry.as_ref()?)));
        self.low.iter().map(|(number, entry)| (*number, entry)).chain(high)
    }

    pub fn all(&self) -> impl Iterator<Item = &Arc<Open>> {
        self.entries().map(|(_, entry)| &entry.open)
    }

    pub fn set_closes_on_exec(&mut self, number: i32, flags: i32) {
        self.remove(number).into_iter().for_each(|entry| self.set(number, entry.open, flags));
    }

    /// Returns the numbers of the descriptors, each with whether `execve` closes it.
    pub fn numbers(&self) -> Vec<(i32, bool)> {
        self.entries().map(|(number, entry)| (number, entry.closes_on_exec)).collect()
    }
}

impl Kernel {
    pub(super) fn close(&mut self, descriptor: u64) -> Result {
        drop(self.descriptors.get(descriptor)?);
        let last = self.descriptors.remove(descriptor as i32).and_then(|entry| Arc::into_inner(entry.open));
        match last.map(|open| open.object) {
            Some(Object::Socket(socket)) => self.network.close(socket.id),
            _ => self.changes += 1,
        }
        Ok(0)
    }

    /// Closes all descriptors, or only those that `execve` closes.
    pub(super) fn close_all(&mut self, is_exec: bool) {
        let numbers = self.descriptors.numbers().into_iter().filter(|(_, closes)| *closes || !is_exec);
        numbers.for_each(|(number, _)| _ = self.close(number as u64));
    }

    pub(super) fn duplicate(&mut self, descriptor: u64, flags: i32) -> Result {
        if self.descriptors.is_foreign(descriptor as i32) {
            return self.descriptors.add(Object::Foreign, O_RDWR);
        }
        self.descriptors.insert(self.descriptors.get(descriptor)?, flags)
    }

    pub(super) fn fcntl(&mut self, process: &mut dyn Process, descriptor: u64, command: i32, argument: u64) -> Result {
        const SETTABLE: i32 = O_APPEND | O_NONBLOCK;
        let (number, open) = match command {
            libc::F_DUPFD => return self.duplicate(descriptor, 0),
            libc::F_DUPFD_CLOEXEC => return self.duplicate(descriptor, O_CLOEXEC),
            _ => (descriptor as i32, self.descriptors.get(descriptor)?),
        };
        match command {
            libc::F_GETFD => return Ok(self.descriptors.entry(number).is_some_and(|it| it.closes_on_exec).into()),
            libc::F_SETFD => self.descriptors.set_closes_on_exec(number, (argument as i32 & 1) * O_CLOEXEC),
            libc::F_GETFL => return Ok(open.flags.get().into()),
            libc::F_SETFL => open.flags.update(|flags| flags & !SETTABLE | argument as i32 & SETTABLE),
            libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ => return Ok(PIPE_BYTES as i64),
            // Record locks never conflict, as within one process.
            libc::F_GETLK | libc::F_OFD_GETLK => process.write(argument, &(libc::F_UNLCK as u16).to_ne_bytes())?,
            libc::F_SETLK | libc::F_SETLKW | libc::F_OFD_SETLK | libc::F_OFD_SETLKW => {}
            _ => return unsupported(format!("fcntl command {command}")),
        }
        Ok(0)
    }

    pub(super) fn ioctl(&mut self, process: &dyn Process, descriptor: u64, request: u64, argument: u64) -> Result {
        let open = self.descriptors.get(descriptor)?;
        match request as u32 as u64 {
            libc::FIONBIO if process.int(argument)? == 0 => open.flags.update(|flags| flags & !O_NONBLOCK),
            libc::FIONBIO => open.flags.update(|flags| flags | O_NONBLOCK),
            libc::FIOCLEX => self.descriptors.set_closes_on_exec(descriptor as i32, O_CLOEXEC),
            libc::FIONCLEX => self.descriptors.set_closes_on_exec(descriptor as i32, 0),
            libc::TCGETS | libc::TCGETS2 | libc::TIOCGWINSZ | libc::TIOCGPGRP | libc::FICLONE | libc::FIONREAD => {
                return Err(ENOTTY.into());
            }
            other => return unsupported(format!("ioctl request {other:#x}")),
        }
        Ok(0)
    }

    /// Turns `EAGAIN` into a wait, unless the descriptor is non-blocking.
    pub(super) fn or_wait(&self, result: Result, open: &Open, call: Call, timeout: impl Fn() -> Option<u64>) -> Result {
        match result {
            Err(Error::Errno(EAGAIN)) if open.flags.get() & O_NONBLOCK == 0 => {
                self.block(Wait::Retry(call), timeout(), (-EAGAIN).into())
            }
            result => result,
        }
    }

    /// `read`, `readv` or, with an offset, `pread`.
    pub(super) fn read(&mut self, process: &mut dyn Process, call: Call, to: &[Buffer], offset: Option<u64>) -> Result {
        let open = self.descriptors.get(call.1[0])?;
        match &open.object {
            Object::Node(file) => self.read_file(process, file, open.flags.get(), to, offset),
            _ if offset.is_some() => Err(ESPIPE.into()),
            Object::Socket(_) => self.receive(process, call, to, 0, [0; 3]),
            Object::Event { value, .. } if value.get() > 0 => process.scatter(to, &value.take().to_ne_bytes()),
            Object::Pipe(end) => {
                let result = self.read_pipe(process, end, to);
                self.or_wait(result, &open, call, || None)
            }
            Object::Timer(timer) if timer.get().expirations(self.monotonic) > 0 => {
                process.scatter(to, &timer.lock().take_expirations(self.monotonic).to_ne_bytes())
            }
            Object::Event { .. } | Object::Timer(_) | Object::Foreign => {
                self.or_wait(Err(EAGAIN.into()), &open, call, || None)
            }
            Object::Random => to.iter().map(|buffer| self.fill_randomly(process, *buffer)).sum(),
            Object::Null | Object::Output(_) => Ok(0),
            Object::Epoll(_) => Err(EINVAL.into()),
        }
    }

    /// `write`, `writev` or, with an offset, `pwrite`.
    pub(super) fn write(
        &mut self,
        process: &mut dyn Process,
        call: Call,
        from: &[Buffer],
        offset: Option<u64>,
    ) -> Result {
        let open = self.descriptors.get(call.1[0])?;
        match &open.object {
            Object::Node(file) => return self.write_file(process, file, open.flags.get(), from, offset),
            _ if offset.is_some() => return Err(ESPIPE.into()),
            Object::Socket(_) => return self.send(process, call, from, 0, [0; 2]),
            Object::Event { value, writes } => {
                value.set(value.get().saturating_add(process.word(from.first().ok_or(EINVAL)?.0)?));
                writes.update(|writes| writes + 1);
                self.changes += 1;
            }
            Object::Pipe(end) => {
                let result = self.write_pipe(process, end, from);
                return self.or_wait(result, &open, call, || None);
            }
            Object::Output(stream) => process.output(*stream, &process.gather(from, usize::MAX)?),
            Object::Null | Object::Random => {}
            Object::Foreign => return unsupported("a copy of another host's descriptor"),
            Object::Epoll(_) | Object::Timer(_) => return Err(EINVAL.into()),
        }
        Ok(from.iter().map(|buffer| buffer.1 as i64).sum())
    }

    pub(super) fn fill_randomly(&mut self, process: &mut dyn Process, buffer: Buffer) -> Result {
        let words = (0..buffer.1.div_ceil(8)).flat_map(|_| self.entropy.next_u64().to_ne_bytes());
        process.scatter(&[buffer], &words.collect::<Vec<u8>>())
    }
}
