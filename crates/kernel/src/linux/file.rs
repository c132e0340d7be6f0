//! Open file descriptions, and the interface of every kind of file.
//!
//! A description lives as long as a descriptor, a message in a Unix socket or a blocked call refers to it.

pub mod aio;
pub mod control;
pub mod descriptors;
pub mod device;
pub mod directory;
pub mod epoll;
pub mod eventfd;
pub mod generated;
pub mod inotify;
pub mod io;
pub mod locks;
pub mod pidfd;
pub mod pipe;
pub mod poll;
pub mod regular;
pub mod signalfd;
pub mod splice;
pub mod sync;
pub mod timerfd;

use super::abi::SignalInfo;
use super::prelude::*;
use super::signal::{SignalSet, Target};
use super::socket;
use super::vfs::Place;
pub use descriptors::Descriptors;
pub use sync::SyncJob;

/// The number of an open file description. Numbers are not reused.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileId(pub u64);

/// What a handler needs to use an open file.
#[derive(Clone, Copy)]
pub struct File {
    pub id: FileId,
    pub kind: Kind,
    pub flags: OpenFlags,
}

#[derive(Clone, Copy)]
pub enum Kind {
    Regular(regular::Regular),
    Directory,
    /// A file of `/proc` or `/sys`.
    Generated,
    Device(device::Device),
    Pipe(pipe::PipeEnd),
    Socket(socket::Socket),
    Epoll,
    Event,
    Timer,
    Signals,
    Inotify,
    Process(pidfd::ProcessFile),
}

/// What every kind of file can do. The defaults are those of a file that lacks the operation.
pub trait Operations {
    /// Returns up to `length` bytes. An `offset` is given only to a file that [has a position](Operations::seek).
    fn read(&self, _: &mut Context<'_>, _: File, _length: usize, _offset: Option<usize>) -> Result<Vec<u8>> {
        Err(EINVAL.into())
    }

    /// Takes some of the bytes, or blocks if it can take none.
    fn write(&self, _: &mut Context<'_>, _: File, _data: &[u8], _offset: Option<usize>) -> Result<usize> {
        Err(EINVAL.into())
    }

    /// Whether it is a stream of bytes, to which a blocking write goes on until it is whole.
    fn is_stream(&self) -> bool {
        false
    }

    /// Moves its position as lseek(2) does, and returns it.
    fn seek(&self, _: &mut Context<'_>, _: File, _offset: i64, _whence: i32) -> Result<usize> {
        Err(ESPIPE.into())
    }

    /// Returns its events, or `None` if it never makes anyone wait. Code that changes them calls [`Kernel::notify`].
    fn readiness(&self, _: &Context<'_>, _: File) -> Option<Events> {
        None
    }

    /// Returns the result of `FIONREAD`.
    fn unread(&self, _: &Kernel, _: File) -> Result<usize> {
        Err(libc::ENOTTY.into())
    }

    /// Gives up its state, after the last reference to it has gone.
    fn close(&self, _: &mut Kernel, _: File) {}

    /// Returns the type bits of its mode and what `/proc/PID/fd` shows, for a file without a path.
    fn identity(&self, _: File) -> Identity {
        Identity::Anonymous("file")
    }
}

/// What a file without a path is, with the number of its inode.
#[derive(Hash)]
pub enum Identity {
    Pipe(u64),
    Socket(u64),
    Anonymous(&'static str),
}

impl File {
    pub fn operations(&self) -> &dyn Operations {
        match &self.kind {
            Kind::Regular(regular) => regular,
            Kind::Directory => &directory::Directory,
            Kind::Generated => &generated::Generated,
            Kind::Device(device) => device,
            Kind::Pipe(end) => end,
            Kind::Socket(socket) => socket,
            Kind::Epoll => &epoll::EpollFile,
            Kind::Event => &eventfd::EventFile,
            Kind::Timer => &timerfd::TimerFile,
            Kind::Signals => &signalfd::SignalFile,
            Kind::Inotify => &inotify::InotifyFile,
            Kind::Process(process) => process,
        }
    }

    pub fn is_blocking(self) -> bool {
        !self.flags.contains(OpenFlags::O_NONBLOCK)
    }

    /// Adds a flag for one call, as `MSG_DONTWAIT` does.
    pub fn with(self, flag: OpenFlags, condition: bool) -> Self {
        if condition { Self { flags: self.flags | flag, ..self } } else { self }
    }

    pub fn regular(self, otherwise: Errno) -> Result<Node> {
        if let Kind::Regular(regular) = self.kind { Ok(regular.0) } else { Err(otherwise.into()) }
    }

    pub fn events(self, cx: &Context<'_>) -> Events {
        self.operations().readiness(cx, self).unwrap_or(Events::READABLE | Events::WRITABLE)
    }
}

#[derive(Clone)]
pub struct Description {
    pub file: File,
    pub place: Option<Place>,
    pub position: usize,
    /// The process, or the negated group, that gets `SIGIO`.
    owner: i32,
    references: u32,
    /// The epoll sets that it is in, each with the descriptor under which it was added.
    watchers: Vec<(FileId, Fd)>,
}

/// All open file descriptions, and the state of each kind.
#[derive(Clone, Default)]
pub struct OpenFiles {
    locks: Table<locks::Lockable, locks::Locks>,
    pub descriptions: Table<FileId, Description>,
    last_id: FileId,
    listings: Table<FileId, Vec<directory::Listed>>,
    texts: Table<FileId, Vec<u8>>,
    pipes: Table<pipe::PipeId, pipe::Pipe>,
    pub sockets: socket::Sockets,
    epolls: Table<FileId, epoll::Epoll>,
    counters: Table<FileId, eventfd::Counter>,
    signal_masks: Table<FileId, SignalSet>,
    inotifies: Table<FileId, inotify::Inotify>,
    aio: Table<(Pid, u64), aio::AioContext>,
    /// The writing end of a whole program's standard input.
    input: Option<File>,
}

impl Kernel {
    /// Opens a file, with one reference, which is the caller's. The caller also adds the state of its kind.
    pub(super) fn create_file(&mut self, kind: Kind, flags: OpenFlags, place: Option<Place>) -> File {
        use OpenFlags as F;
        self.open.last_id.0 += 1;
        let only_for_opening = F::O_CREAT | F::O_EXCL | F::O_NOCTTY | F::O_TRUNC | F::O_CLOEXEC;
        let file = File { id: self.open.last_id, kind, flags: flags - only_for_opening };
        if let Some(place) = &place {
            self.hold(place);
        }
        let description = Description { file, place, position: 0, owner: 0, references: 1, watchers: Vec::new() };
        self.open.descriptions.insert(file.id, description);
        file
    }

    pub(super) fn file(&self, id: FileId) -> File {
        self.open.descriptions[id].file
    }

    /// Returns what a descriptor's link in `/proc/PID/fd` leads to.
    pub(super) fn place_of(&self, id: FileId) -> Place {
        self.open.descriptions[id].place.clone().unwrap_or(Place::Open(id))
    }

    pub(super) fn node_of(&self, id: FileId) -> Option<Node> {
        self.open.descriptions[id].place.as_ref()?.node()
    }

    pub(super) fn retain_file(&mut self, id: FileId) {
        self.open.descriptions[id].references += 1;
    }

    pub(super) fn release_file(&mut self, id: FileId) {
        self.open.descriptions[id].references -= 1;
        if self.open.descriptions[id].references > 0 {
            return;
        }
        self.release_locks_of_file(id);
        let Some(Description { file, place, watchers, .. }) = self.open.descriptions.remove(&id) else { return };
        for (epoll, fd) in watchers {
            self.open.epolls[epoll].remove((fd, id));
        }
        file.operations().close(self, file);
        if let Some(place @ Place::Node(node)) = place {
            self.announce_close(node, file.flags);
            self.let_go(&place);
        }
    }

    /// Tells those who wait for a file that these events may have occurred. Does nothing if it is closed.
    pub(super) fn notify(&mut self, id: FileId, events: Events) {
        let Some(&Description { file, owner, ref watchers, .. }) = self.open.descriptions.get(&id) else { return };
        for index in 0..watchers.len() {
            let (epoll, fd) = self.open.descriptions[id].watchers[index];
            if self.open.epolls[epoll].trigger((fd, id), events) {
                self.notify(epoll, Events::READABLE);
            }
        }
        self.wake(Channel::File(id));
        if file.flags.contains(OpenFlags::O_ASYNC) && events.contains(Events::READABLE) {
            let receivers = match owner {
                ..0 => self.processes.keys_where(|process| process.group == owner.unsigned_abs()),
                _ => vec![owner.unsigned_abs()],
            };
            for pid in receivers {
                self.send_signal(Target::Process(pid), SignalInfo::of_kernel(libc::SIGIO));
            }
        }
    }

    /// Moves a position by `SEEK_SET`, `SEEK_CUR` or `SEEK_END`.
    fn seek_within(&mut self, file: File, size: usize, offset: i64, whence: i32) -> Result<usize> {
        let position = self.offset_in(file, size, offset, whence)?;
        self.open.descriptions[file.id].position = position;
        Ok(position)
    }

    fn offset_in(&self, file: File, size: usize, offset: i64, whence: i32) -> Result<usize> {
        let base = match whence {
            libc::SEEK_SET => 0,
            libc::SEEK_CUR => self.open.descriptions[file.id].position,
            libc::SEEK_END => size,
            _ => return Err(EINVAL.into()),
        };
        io::offset(offset.checked_add(base as i64).ok_or(EINVAL)?)
    }

    /// Returns where a transfer starts.
    fn start_of(&self, file: File, offset: Option<usize>) -> usize {
        offset.unwrap_or(self.open.descriptions[file.id].position)
    }

    /// Moves the position to the end of a transfer, unless that had an offset of its own.
    fn advance(&mut self, file: File, offset: Option<usize>, end: usize) {
        if offset.is_none() {
            self.open.descriptions[file.id].position = end;
        }
    }
}
