//! The descriptor table, and the calls that apply to several kinds of descriptor.

use std::collections::BTreeMap;
use std::sync::Arc;

use libc::{EAGAIN, EBADF, EINVAL, EMFILE, ENOTTY, ESPIPE, O_APPEND, O_NONBLOCK, O_RDWR};

use super::cell::Cell;
use super::memory::Buffer;
use super::poll::Interest;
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
    Output,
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

pub(super) struct Descriptors {
    first: i32,
    table: Vec<Option<Arc<Open>>>,
}

fn open(object: Object, flags: i32) -> Arc<Open> {
    Arc::new(Open { object, flags: Cell::new(flags) })
}

impl Descriptors {
    pub fn new(first: i32) -> Self {
        Self { first, table: Vec::new() }
    }

    pub fn add(&mut self, object: Object, flags: i32) -> Result {
        self.insert(open(object, flags))
    }

    fn insert(&mut self, open: Arc<Open>) -> Result {
        let index = self.table.iter().position(Option::is_none).unwrap_or(self.table.len());
        if index == DESCRIPTORS_MAX {
            return Err(EMFILE.into());
        }
        self.table.resize(self.table.len().max(index + 1), None);
        self.table[index] = Some(open);
        Ok(i64::from(self.first) + index as i64)
    }

    fn is_foreign(&self, descriptor: i32) -> bool {
        descriptor > 2 && !(self.first..self.first + DESCRIPTORS_MAX as i32).contains(&descriptor)
    }

    pub fn get(&self, descriptor: u64) -> Result<Arc<Open>> {
        match descriptor as i32 {
            0 => Ok(open(Object::Null, O_RDWR)),
            1 | 2 => Ok(open(Object::Output, O_RDWR)),
            other if self.is_foreign(other) => {
                unsupported("a descriptor that it has not opened, such as another host's in a static or a shared value")
            }
            other => Ok(self.table.get(other.wrapping_sub(self.first) as usize).cloned().flatten().ok_or(EBADF)?),
        }
    }

    pub fn all(&self) -> impl Iterator<Item = &Arc<Open>> {
        self.table.iter().flatten()
    }
}

impl Kernel {
    pub(super) fn close(&mut self, descriptor: u64) -> Result {
        drop(self.descriptors.get(descriptor)?);
        let index = (descriptor as i32).wrapping_sub(self.descriptors.first) as usize;
        let last = self.descriptors.table.get_mut(index).and_then(Option::take).and_then(Arc::into_inner);
        match last.map(|open| open.object) {
            Some(Object::Socket(socket)) => self.network.close(socket.id),
            _ => self.changes += 1,
        }
        Ok(0)
    }

    pub(super) fn close_all(&mut self) {
        (self.descriptors.first as u64..).take(self.descriptors.table.len()).for_each(|it| _ = self.close(it));
    }

    pub(super) fn duplicate(&mut self, descriptor: u64) -> Result {
        if self.descriptors.is_foreign(descriptor as i32) {
            return self.descriptors.add(Object::Foreign, O_RDWR);
        }
        self.descriptors.insert(self.descriptors.get(descriptor)?)
    }

    pub(super) fn fcntl(&mut self, descriptor: u64, command: i32, argument: u64) -> Result {
        const SETTABLE: i32 = O_APPEND | O_NONBLOCK;
        let open = match command {
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => return self.duplicate(descriptor),
            _ => self.descriptors.get(descriptor)?,
        };
        match command {
            libc::F_GETFD => return Ok(libc::FD_CLOEXEC.into()),
            libc::F_GETFL => return Ok(open.flags.get().into()),
            libc::F_SETFL => open.flags.update(|flags| flags & !SETTABLE | argument as i32 & SETTABLE),
            // A process's own record locks never conflict.
            libc::F_SETFD | libc::F_SETLK | libc::F_SETLKW => {}
            _ => return unsupported(format!("fcntl command {command}")),
        }
        Ok(0)
    }

    pub(super) fn ioctl(&mut self, process: &dyn Process, descriptor: u64, request: u64, argument: u64) -> Result {
        let open = self.descriptors.get(descriptor)?;
        match request as u32 as u64 {
            libc::FIONBIO if process.int(argument)? == 0 => open.flags.update(|flags| flags & !O_NONBLOCK),
            libc::FIONBIO => open.flags.update(|flags| flags | O_NONBLOCK),
            libc::FIOCLEX => {}
            libc::TCGETS | libc::TIOCGWINSZ => return Err(ENOTTY.into()),
            other => return unsupported(format!("ioctl request {other:#x}")),
        }
        Ok(0)
    }

    /// Turns `EAGAIN` into a wait, unless the descriptor is non-blocking.
    pub(super) fn or_wait(&self, result: Result, open: &Open, call: Call, timeout: Option<u64>) -> Result {
        match result {
            Err(Error::Errno(EAGAIN)) if open.flags.get() & O_NONBLOCK == 0 => {
                self.block(Wait::Retry(call), timeout, (-EAGAIN).into())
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
            Object::Event { .. } | Object::Foreign => self.or_wait(Err(EAGAIN.into()), &open, call, None),
            Object::Random => to.iter().map(|buffer| self.fill_randomly(process, *buffer)).sum(),
            Object::Null | Object::Output => Ok(0),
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
            Object::Output => process.output(&process.gather(from, usize::MAX)?),
            Object::Null | Object::Random => {}
            Object::Foreign => return unsupported("a copy of another host's descriptor"),
            Object::Epoll(_) => return Err(EINVAL.into()),
        }
        Ok(from.iter().map(|buffer| buffer.1 as i64).sum())
    }

    pub(super) fn fill_randomly(&mut self, process: &mut dyn Process, buffer: Buffer) -> Result {
        let words = (0..buffer.1.div_ceil(8)).flat_map(|_| self.entropy.next_u64().to_ne_bytes());
        process.scatter(&[buffer], &words.collect::<Vec<u8>>())
    }
}
