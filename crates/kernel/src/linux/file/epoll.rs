//! epoll(7). As in Linux, a file that may be ready joins a queue, and `epoll_wait` looks only at that.

use std::collections::VecDeque;

use super::Identity;
use super::poll::milliseconds;
use crate::linux::abi::{EpollEvent, Timespec};
use crate::linux::prelude::*;
use crate::linux::signal::SignalSet;

/// How deeply sets may be nested: see `ELOOP` in epoll_ctl(2).
const DEPTH_MAX: usize = 5;

/// An entry is a descriptor's number together with its file. It outlives the descriptor if the file does.
type Key = (Fd, FileId);

pub struct EpollFile;

#[derive(Clone, Default)]
pub struct Epoll {
    interests: Table<Key, Interest>,
    queue: VecDeque<Key>,
}

#[derive(Clone, Copy)]
struct Interest {
    /// The events that are wanted, or none after a one-shot event.
    events: Events,
    data: u64,
    is_queued: bool,
}

impl Epoll {
    /// Queues an entry if it wants one of the events, and returns whether it does.
    pub fn trigger(&mut self, key: Key, events: Events) -> bool {
        let interest = &mut self.interests[key];
        let is_wanted = interest.events.intersects(events);
        if is_wanted && !std::mem::replace(&mut interest.is_queued, true) {
            self.queue.push_back(key);
        }
        is_wanted
    }

    pub fn remove(&mut self, key: Key) {
        self.interests.remove(&key);
        self.queue.retain(|queued| *queued != key);
    }
}

impl Operations for EpollFile {
    fn readiness(&self, cx: &Context<'_>, file: File) -> Option<Events> {
        let mut queue = cx.kernel.open.epolls[file.id].queue.iter();
        Some(Events::READABLE.when(queue.any(|key| !wanted_events(cx, file.id, *key).is_empty())))
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        for (_, watched) in kernel.open.epolls.remove(&file.id).unwrap_or_default().interests.keys() {
            kernel.open.descriptions[*watched].watchers.retain(|(epoll, _)| *epoll != file.id);
        }
    }

    fn identity(&self, _: File) -> Identity {
        Identity::Anonymous("[eventpoll]")
    }
}

fn wanted_events(cx: &Context<'_>, epoll: FileId, key: Key) -> Events {
    cx.kernel.file(key.1).events(cx) & cx.kernel.open.epolls[epoll].interests[key].events
}

/// Whether adding `inner` to `outer` would make a cycle, or too long a chain.
fn would_loop(kernel: &Kernel, outer: FileId, inner: FileId, depth: usize) -> bool {
    kernel.open.epolls.get(&inner).is_some_and(|set| {
        inner == outer
            || depth == DEPTH_MAX
            || set.interests.keys().any(|key| would_loop(kernel, outer, key.1, depth + 1))
    })
}

pub fn sys_epoll_create(cx: &mut Context<'_>, size: i32) -> Result<Fd> {
    ensure(size > 0, EINVAL)?;
    sys_epoll_create1(cx, 0)
}

pub fn sys_epoll_create1(cx: &mut Context<'_>, flags: i32) -> Result<Fd> {
    ensure(flags & !libc::EPOLL_CLOEXEC == 0, EINVAL)?;
    let file = cx.kernel.create_file(Kind::Epoll, OpenFlags::O_RDWR, None);
    cx.kernel.open.epolls.insert(file.id, Epoll::default());
    cx.install(file.id, OpenFlags::of_new_file(flags)?)
}

/// `EPOLLEXCLUSIVE` wakes all sets, which its "one or more" allows.
pub fn sys_epoll_ctl(cx: &mut Context<'_>, epoll: Fd, operation: i32, fd: Fd, event: Pointer<EpollEvent>) -> Result {
    let event = if operation == libc::EPOLL_CTL_DEL { Zeroable::zeroed() } else { cx.read(event)? };
    let events = Events::from_bits_truncate(event.events) | Events::ALWAYS;
    let epoll = cx.file(epoll)?.id;
    let file = cx.file(fd)?;
    let current = file.operations().readiness(cx, file).ok_or(EPERM)?;
    ensure(file.id != epoll, EINVAL)?;
    let key = (fd, file.id);
    let old = cx.kernel.open.epolls.get(&epoll).ok_or(EINVAL)?.interests.get(&key).copied();
    match operation {
        libc::EPOLL_CTL_ADD => {
            ensure(!events.contains(Events::EPOLLEXCLUSIVE | Events::EPOLLONESHOT), EINVAL)?;
            ensure(!would_loop(cx.kernel, epoll, file.id, 1), ELOOP)?;
            ensure(old.is_none(), EEXIST)?;
            cx.kernel.open.descriptions[file.id].watchers.push((epoll, fd));
        }
        libc::EPOLL_CTL_MOD => ensure(!(old.ok_or(ENOENT)?.events | events).contains(Events::EPOLLEXCLUSIVE), EINVAL)?,
        libc::EPOLL_CTL_DEL => {
            old.ok_or(ENOENT)?;
            cx.kernel.open.descriptions[file.id].watchers.retain(|watcher| *watcher != (epoll, fd));
            cx.kernel.open.epolls[epoll].remove(key);
            return Ok(());
        }
        _ => return Err(EINVAL.into()),
    }
    let set = &mut cx.kernel.open.epolls[epoll];
    set.interests.insert(key, Interest { events, data: event.data, is_queued: old.is_some_and(|old| old.is_queued) });
    if set.trigger(key, current) {
        cx.kernel.notify(epoll, Events::READABLE);
    }
    Ok(())
}

fn wait(
    cx: &mut Context<'_>,
    epoll: Fd,
    result: Pointer<EpollEvent>,
    capacity: i32,
    timeout: Timeout,
) -> Result<usize> {
    ensure(capacity > 0, EINVAL)?;
    cx.fail_after_stop()?;
    let epoll = cx.file(epoll)?.id;
    let mut found = Vec::new();
    for _ in 0..cx.kernel.open.epolls.get(&epoll).ok_or(EINVAL)?.queue.len() {
        let Some(key) = cx.kernel.open.epolls[epoll].queue.pop_front_if(|_| found.len() < capacity as usize) else {
            break;
        };
        let events = wanted_events(cx, epoll, key);
        let set = &mut cx.kernel.open.epolls[epoll];
        let interest = &mut set.interests[key];
        interest.is_queued = false;
        if events.is_empty() {
            continue;
        }
        found.push(EpollEvent { events: events.bits(), data: interest.data });
        if interest.events.contains(Events::EPOLLONESHOT) {
            interest.events = Events::empty();
        } else if !interest.events.contains(Events::EPOLLET) {
            // It goes to the back, so that ready files take turns: see the notes of epoll_wait(2).
            set.trigger(key, events);
        }
    }
    cx.finish_poll(found.len(), &[Channel::File(epoll)], timeout)?;
    cx.kernel.shuffle_ready(&mut found);
    cx.write_array(result, &found)?;
    Ok(found.len())
}

pub fn sys_epoll_wait(
    cx: &mut Context<'_>,
    epoll: Fd,
    result: Pointer<EpollEvent>,
    capacity: i32,
    timeout: i32,
) -> Result<usize> {
    wait(cx, epoll, result, capacity, milliseconds(timeout))
}

pub fn sys_epoll_pwait(
    cx: &mut Context<'_>,
    epoll: Fd,
    result: Pointer<EpollEvent>,
    capacity: i32,
    timeout: i32,
    mask: Pointer<SignalSet>,
    mask_size: usize,
) -> Result<usize> {
    cx.wait_with_mask(mask, mask_size)?;
    wait(cx, epoll, result, capacity, milliseconds(timeout))
}

pub fn sys_epoll_pwait2(
    cx: &mut Context<'_>,
    epoll: Fd,
    result: Pointer<EpollEvent>,
    capacity: i32,
    timeout: Pointer<Timespec>,
    mask: Pointer<SignalSet>,
    mask_size: usize,
) -> Result<usize> {
    cx.wait_with_mask(mask, mask_size)?;
    wait(cx, epoll, result, capacity, cx.read_timeout(timeout)?)
}
