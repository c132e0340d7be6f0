//! Advisory locks, which belong to an inode: those of flock(2), and the record locks of fcntl(2).

use std::ops::Range;

use rumormill_core::coverage::hash;

use super::Description;
use crate::fs::volume_of;
use crate::linux::abi::RecordLock;
use crate::linux::prelude::*;
use crate::linux::vfs::Place;
use crate::linux::wait::State;

/// The end of a lock that follows its file as that grows.
const NO_END: usize = i64::MAX as usize + 1;

/// Linux follows a chain of waiting processes this far: see the bugs of fcntl(2).
const DEADLOCK_STEPS_MAX: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    Process(Pid),
    /// An open file description, with `F_OFD_SETLK`.
    Description(FileId),
    /// The same with `flock`, whose locks conflict only with each other.
    Flock(FileId),
    /// Something on another host that mounts the file's volume.
    Host {
        number: u32,
        is_flock: bool,
    },
}

impl Holder {
    fn is_flock(self) -> bool {
        matches!(self, Self::Flock(_) | Self::Host { is_flock: true, .. })
    }
}

/// A lock as the other hosts of a volume know it.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SharedLock {
    node: Node,
    range: Range<usize>,
    is_exclusive: bool,
    is_flock: bool,
}

/// An inode. Devices, pipes and sockets have one too, although it is on no disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lockable {
    Node(Node),
    Other(u64),
}

#[derive(Clone)]
struct Lock {
    holder: Holder,
    range: Range<usize>,
    is_exclusive: bool,
}

#[derive(Clone, Default)]
pub struct Locks(Vec<Lock>);

impl Locks {
    fn conflict(&self, wanted: &Lock) -> Option<Lock> {
        let conflicts = |held: &&Lock| {
            held.holder != wanted.holder
                && held.holder.is_flock() == wanted.holder.is_flock()
                && (held.is_exclusive || wanted.is_exclusive)
                && held.range.start < wanted.range.end
                && wanted.range.start < held.range.end
        };
        self.0.iter().filter(conflicts).min_by_key(|held| held.range.start).cloned()
    }

    /// Cuts a range out of a holder's locks, and returns whether it had any.
    fn release(&mut self, holder: Holder, range: &Range<usize>) -> bool {
        let own: Vec<Lock> = self.0.extract_if(.., |lock| lock.holder == holder).collect();
        for lock in &own {
            let before = lock.range.start..lock.range.end.min(range.start);
            let after = lock.range.start.max(range.end)..lock.range.end;
            self.0.extend([before, after].into_iter().filter(|it| !it.is_empty()).map(|range| Lock { range, ..*lock }));
        }
        !own.is_empty()
    }

    /// Adds a lock where its holder has none, and merges it with neighbours of the same kind.
    fn add(&mut self, mut new: Lock) {
        let Lock { holder, range, is_exclusive } = new.clone();
        let is_alike = |lock: &Lock| lock.holder == holder && lock.is_exclusive == is_exclusive;
        let touches = |lock: &Lock| lock.range.end == range.start || lock.range.start == range.end;
        for neighbour in self.0.extract_if(.., |lock| is_alike(lock) && touches(lock)) {
            new.range = new.range.start.min(neighbour.range.start)..new.range.end.max(neighbour.range.end);
        }
        self.0.push(new);
    }
}

impl Kernel {
    fn lockable(&self, id: FileId) -> Lockable {
        let Description { file, place, .. } = &self.open.descriptions[id];
        match place {
            Some(Place::Node(inode)) => Lockable::Node(*inode),
            Some(Place::Synthetic(path)) => Lockable::Other(hash(path)),
            _ => Lockable::Other(hash(&file.operations().identity(*file))),
        }
    }

    fn conflict(&mut self, inode: Lockable, wanted: &Lock) -> Option<Lock> {
        let held = self.open.locks.get(&inode)?.conflict(wanted)?;
        if let Lockable::Node(node) = inode {
            self.note_contention(node, wanted.range.start);
        }
        Some(held)
    }

    fn unlock(&mut self, inode: Lockable, holder: Holder, range: &Range<usize>) {
        if self.open.locks.get_mut(&inode).is_some_and(|locks| locks.release(holder, range)) {
            self.open.locks.retain(|_, locks| !locks.0.is_empty());
            self.wake(Channel::Locks(inode));
        }
    }

    pub(super) fn release_locks_of_process(&mut self, file: FileId, pid: Pid) {
        self.unlock(self.lockable(file), Holder::Process(pid), &(0..NO_END));
    }

    pub(super) fn release_locks_of_file(&mut self, file: FileId) {
        for holder in [Holder::Description(file), Holder::Flock(file)] {
            self.unlock(self.lockable(file), holder, &(0..NO_END));
        }
    }

    fn locks_in(&self, volume: u32) -> impl Iterator<Item = (Node, &Lock)> {
        let nodes = self.open.locks.iter().filter_map(move |(inode, locks)| match *inode {
            Lockable::Node(node) if volume_of(node) == Some(volume) => Some((node, locks)),
            _ => None,
        });
        nodes.flat_map(|(node, locks)| locks.0.iter().map(move |lock| (node, lock)))
    }

    pub(in crate::linux) fn own_locks_in(&self, volume: u32) -> Vec<SharedLock> {
        let own = self.locks_in(volume).filter(|(_, lock)| !matches!(lock.holder, Holder::Host { .. }));
        let shared = |(node, lock): (Node, &Lock)| SharedLock {
            node,
            range: lock.range.clone(),
            is_exclusive: lock.is_exclusive,
            is_flock: lock.holder.is_flock(),
        };
        own.map(shared).collect()
    }

    /// Replaces the locks that another host holds in a volume.
    pub(in crate::linux) fn set_locks_of(&mut self, host: u32, volume: u32, locks: &[SharedLock]) {
        for (node, holder) in Vec::from_iter(self.locks_in(volume).map(|(node, lock)| (node, lock.holder))) {
            if matches!(holder, Holder::Host { number, .. } if number == host) {
                self.unlock(Lockable::Node(node), holder, &(0..NO_END));
            }
        }
        for SharedLock { node, range, is_exclusive, is_flock } in locks.iter().cloned() {
            let lock = Lock { holder: Holder::Host { number: host, is_flock }, range, is_exclusive };
            self.open.locks.entry(Lockable::Node(node)).or_default().0.push(lock);
        }
    }

    /// Returns the process for whose record lock this one waits.
    fn blocker_of(&self, pid: Pid) -> Option<Pid> {
        self.threads.values().filter(|thread| thread.process == pid).find_map(|thread| match &thread.state {
            State::Waiting(wait) if let [_, Channel::LockHolder(holder)] = wait.channels[..] => Some(holder),
            _ => None,
        })
    }
}

fn acquire(cx: &mut Context<'_>, inode: Lockable, lock: Lock, waits: bool) -> Result {
    if matches!(inode, Lockable::Node(node) if cx.kernel.ignores_lock(node, lock.range.start)) {
        return Ok(());
    }
    let Some(held) = cx.kernel.conflict(inode, &lock) else {
        cx.kernel.unlock(inode, lock.holder, &lock.range);
        cx.kernel.open.locks.entry(inode).or_default().add(lock);
        return Ok(());
    };
    ensure(waits, EAGAIN)?;
    let mut channels = vec![Channel::Locks(inode)];
    if let (Holder::Process(waiter), Holder::Process(holder)) = (lock.holder, held.holder) {
        let mut chain = std::iter::successors(Some(holder), |pid| cx.kernel.blocker_of(*pid)).take(DEADLOCK_STEPS_MAX);
        ensure(chain.all(|pid| pid != waiter), libc::EDEADLK)?;
        channels.push(Channel::LockHolder(holder));
    }
    cx.block(&channels, Timeout::Never, EAGAIN)
}

/// The lock belongs to the open file description, so it survives `fork` and `dup`.
pub fn sys_flock(cx: &mut Context<'_>, fd: Fd, operation: i32) -> Result {
    let kind = operation & !libc::LOCK_NB;
    ensure([libc::LOCK_SH, libc::LOCK_EX, libc::LOCK_UN].contains(&kind), EINVAL)?;
    let file = cx.file(fd)?;
    let inode = cx.kernel.lockable(file.id);
    let lock = Lock { holder: Holder::Flock(file.id), range: 0..NO_END, is_exclusive: kind == libc::LOCK_EX };
    // Linux gives up the old lock first, so a conversion is not atomic.
    cx.kernel.unlock(inode, lock.holder, &lock.range);
    if kind == libc::LOCK_UN { Ok(()) } else { acquire(cx, inode, lock, operation & libc::LOCK_NB == 0) }
}

fn decode(cx: &Context<'_>, file: File, holder: Holder, request: &RecordLock) -> Result<(Lockable, Lock)> {
    let inode = cx.kernel.lockable(file.id);
    let size = cx.kernel.node_of(file.id).map_or(0, |it| cx.kernel.size_of(it));
    let start = cx.kernel.offset_in(file, size, request.start, request.whence.into())?;
    let length = request.length.unsigned_abs() as usize;
    let range = match request.length {
        0 => start..NO_END,
        1.. => start..start + length,
        _ => start.checked_sub(length).ok_or(EINVAL)?..start,
    };
    ensure(range.end <= NO_END, libc::EOVERFLOW)?;
    ensure(matches!(holder, Holder::Process(_)) || request.pid == 0, EINVAL)?;
    Ok((inode, Lock { holder, range, is_exclusive: i32::from(request.kind) == libc::F_WRLCK }))
}

/// `F_SETLK`, `F_SETLKW` and their variants for descriptions.
pub fn set_record_lock(
    cx: &mut Context<'_>,
    file: File,
    holder: Holder,
    request: Pointer<RecordLock>,
    waits: bool,
) -> Result {
    let request = cx.read(request)?;
    let (inode, lock) = decode(cx, file, holder, &request)?;
    match request.kind.into() {
        libc::F_RDLCK => ensure(file.flags.reads(), EBADF)?,
        libc::F_WRLCK => ensure(file.flags.writes(), EBADF)?,
        libc::F_UNLCK => {
            cx.kernel.unlock(inode, holder, &lock.range);
            return Ok(());
        }
        _ => return Err(EINVAL.into()),
    }
    acquire(cx, inode, lock, waits)
}

/// `F_GETLK` and `F_OFD_GETLK`.
pub fn get_record_lock(cx: &mut Context<'_>, file: File, holder: Holder, pointer: Pointer<RecordLock>) -> Result {
    let request = cx.read(pointer)?;
    ensure([libc::F_RDLCK, libc::F_WRLCK].contains(&request.kind.into()), EINVAL)?;
    let (inode, lock) = decode(cx, file, holder, &request)?;
    let answer = match cx.kernel.conflict(inode, &lock) {
        None => RecordLock { kind: libc::F_UNLCK as i16, ..request },
        Some(Lock { holder, range, is_exclusive }) => RecordLock {
            kind: if is_exclusive { libc::F_WRLCK } else { libc::F_RDLCK } as i16,
            whence: libc::SEEK_SET as i16,
            start: range.start as i64,
            length: if range.end == NO_END { 0 } else { range.len() as i64 },
            pid: if let Holder::Process(pid) = holder { pid.cast_signed() } else { -1 },
            ..request
        },
    };
    cx.write(pointer, answer)
}
