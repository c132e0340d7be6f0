//! `epoll`, `poll` and `select`.

use std::sync::{Arc, Weak};

use libc::{
    EEXIST, EINVAL, ENOENT, EPERM, EPOLL_CTL_ADD, EPOLL_CTL_DEL, EPOLLERR, EPOLLET, EPOLLHUP, EPOLLIN, EPOLLONESHOT,
    EPOLLOUT, EPOLLRDHUP,
};

use super::descriptors::{Object, Open};
use super::memory::Buffer;
use super::threads::Wait;
use super::{Call, Kernel, Process, Result, unsupported};
use crate::MILLISECOND;

/// The size of an `epoll_event`, which is packed.
const EVENT_BYTES: u64 = 12;

/// A descriptor in an epoll set.
pub(super) struct Interest {
    open: Weak<Open>,
    /// The events that are wanted, or none after a one-shot event.
    events: i32,
    data: u64,
    /// The count of the descriptor's changes when it was last looked at.
    seen: Option<u64>,
}

pub(super) fn milliseconds(timeout: u64) -> Option<u64> {
    u64::try_from(timeout as i32).ok().map(|timeout| timeout * MILLISECOND)
}

impl Kernel {
    /// Returns a descriptor's events, whose values are the same for `poll`, and a count of its changes.
    fn events(&self, open: &Open) -> (i32, u64) {
        let event = |is_set: bool, event: i32| if is_set { event } else { 0 };
        match &open.object {
            Object::Socket(socket) => {
                let (it, changes) = self.network.poll(socket.id);
                let ends =
                    event(it.read_ended, EPOLLRDHUP) | event(it.hung_up, EPOLLHUP) | event(it.has_error, EPOLLERR);
                (event(it.readable, EPOLLIN) | event(it.writable, EPOLLOUT) | ends, changes)
            }
            Object::Event { value, writes } => (event(value.get() > 0, EPOLLIN) | EPOLLOUT, writes.get()),
            Object::Pipe(end) => end.events(),
            Object::Timer(timer) => {
                let timer = timer.get();
                (event(timer.expirations(self.monotonic) > 0, EPOLLIN), timer.next.unwrap_or(0))
            }
            Object::Output(_) => (EPOLLOUT, 0),
            Object::Foreign | Object::Epoll(_) => (0, 0),
            _ => (EPOLLIN | EPOLLOUT, 0),
        }
    }

    pub(super) fn epoll_ctl(
        &mut self,
        process: &dyn Process,
        [epoll, operation, target, event, ..]: [u64; 6],
    ) -> Result {
        let (epoll, open) = (self.descriptors.get(epoll)?, self.descriptors.get(target)?);
        let Object::Epoll(interests) = &epoll.object else { return Err(EINVAL.into()) };
        let mut interests = interests.lock();
        let is_known = interests.get(&(target as i32)).is_some_and(|it| it.open.as_ptr() == Arc::as_ptr(&open));
        match (operation as i32, is_known, &open.object) {
            (.., Object::Node(_) | Object::Null) => return Err(EPERM.into()),
            (.., Object::Epoll(_)) => return unsupported("an epoll set within another"),
            (EPOLL_CTL_ADD, true, _) => return Err(EEXIST.into()),
            (EPOLL_CTL_DEL, true, _) => _ = interests.remove(&(target as i32)),
            (EPOLL_CTL_ADD, ..) | (_, true, _) => {
                let (events, data) = (process.int(event)? | EPOLLERR | EPOLLHUP, process.word(event + 4)?);
                interests.insert(target as i32, Interest { open: Arc::downgrade(&open), events, data, seen: None });
                self.changes += 1;
            }
            _ => return Err(ENOENT.into()),
        }
        Ok(0)
    }

    pub(super) fn epoll_wait(&mut self, process: &mut dyn Process, call: Call, timeout: Option<u64>) -> Result {
        let [epoll, address, capacity, ..] = call.1;
        let (epoll, mut count) = (self.descriptors.get(epoll)?, 0);
        let Object::Epoll(interests) = &epoll.object else { return Err(EINVAL.into()) };
        for interest in interests.lock().values_mut() {
            let Some(open) = interest.open.upgrade().filter(|_| count < u64::from(capacity as u32)) else { continue };
            let (events, changes) = self.events(&open);
            let is_new = interest.seen.replace(changes) != Some(changes);
            if events & interest.events != 0 && (is_new || interest.events & EPOLLET == 0) {
                let event = u128::from((events & interest.events) as u32) | u128::from(interest.data) << 32;
                process.write(address + count * EVENT_BYTES, &event.to_le_bytes()[..EVENT_BYTES as usize])?;
                interest.events = if interest.events & EPOLLONESHOT == 0 { interest.events } else { 0 };
                count += 1;
            }
        }
        if count == 0 { self.block(Wait::Retry(call), timeout, 0) } else { Ok(count as i64) }
    }

    pub(super) fn poll(&mut self, process: &mut dyn Process, call: Call, timeout: Option<u64>) -> Result {
        let mut count = 0;
        for entry in (call.1[0]..).step_by(8).take(call.1[1] as usize) {
            let (descriptor, wanted) = (process.int(entry)?, i16::from_ne_bytes(process.array(entry + 4)?));
            let events = match self.descriptors.get(descriptor as u64) {
                _ if descriptor < 0 => 0,
                Ok(open) => self.events(&open).0 as i16 & (wanted | libc::POLLERR | libc::POLLHUP),
                Err(super::Error::Errno(_)) => libc::POLLNVAL,
                Err(error) => return Err(error),
            };
            process.write(entry + 6, &events.to_ne_bytes())?;
            count += i64::from(events != 0);
        }
        if count == 0 { self.block(Wait::Retry(call), timeout, 0) } else { Ok(count) }
    }

    pub(super) fn select(&mut self, process: &mut dyn Process, call: Call, timeout: Option<u64>) -> Result {
        let (mut results, mut count) = (Vec::new(), 0);
        for ((address, bytes), wanted) in sets(call).zip([EPOLLIN | EPOLLHUP | EPOLLERR, EPOLLOUT | EPOLLERR, 0]) {
            let mut set = process.gather(&[(address, bytes)], bytes)?;
            for descriptor in 0..8 * set.len() {
                let (byte, bit) = (&mut set[descriptor / 8], 1 << (descriptor % 8));
                if *byte & bit != 0 && self.events(&*self.descriptors.get(descriptor as u64)?).0 & wanted != 0 {
                    count += 1;
                } else {
                    *byte &= !bit;
                }
            }
            results.push(((address, bytes), set));
        }
        if count == 0 {
            return self.block(Wait::Retry(call), timeout, 0);
        }
        results.iter().try_for_each(|(buffer, set)| process.scatter(&[*buffer], set).map(drop)).map(|()| count)
    }
}

/// Returns the three sets of a `select`. A missing one has no bytes.
fn sets(Call(_, [count, read, write, errors, ..]): Call) -> impl Iterator<Item = Buffer> {
    [read, write, errors].into_iter().map(move |it| (it, if it == 0 { 0 } else { (count as u16 as usize).div_ceil(8) }))
}

/// Empties the sets of a `select` that has timed out. Does nothing for other calls.
pub(super) fn time_out(process: &mut dyn Process, call: Call) {
    if [libc::SYS_select, libc::SYS_pselect6].contains(&call.0) {
        sets(call).for_each(|set| _ = process.scatter(&[set], &vec![0; set.1]));
    }
}
