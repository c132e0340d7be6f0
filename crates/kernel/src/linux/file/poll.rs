//! poll(2) and select(2).

use crate::linux::abi::{PollEntry, Timespec, Timeval};
use crate::linux::prelude::*;
use crate::linux::signal::SignalSet;

/// A set of descriptors, with a bit for each.
type Set = Pointer<u64>;
const WORD_BITS: usize = u64::BITS as usize;

/// The events that count for each set of select(2).
const SELECTED: [Events; 3] =
    [Events::READABLE.union(Events::ALWAYS), Events::WRITABLE.union(Events::EPOLLERR), Events::EPOLLPRI];

pub fn milliseconds(timeout: i32) -> Timeout {
    u64::try_from(timeout).map_or(Timeout::Never, |timeout| Timeout::After(timeout * MILLISECOND))
}

impl Context<'_> {
    /// Blocks a poll that has found nothing, until its time is up. By signal(7), no poll is restarted after a handler.
    pub(super) fn finish_poll(&mut self, found: usize, channels: &[Channel], timeout: Timeout) -> Result {
        if found > 0 {
            self.thread_mut().empty_polls = 0;
            return Ok(());
        }
        ensure(!self.kernel.has_signal_to_handle(self.tid), EINTR)?;
        let timeout = self.slow_down_polling(timeout);
        self.wait(channels, timeout).map(drop)
    }

    /// Returns the time that is left for the calls that report it, once they end.
    fn time_to_report(&self, timeout: Timeout, result: &Result<usize>) -> Option<u64> {
        let has_ended = !matches!(result, Err(Error::Blocked(_)));
        self.time_left(timeout).filter(|_| has_ended && timeout != Timeout::After(0))
    }
}

fn poll(cx: &mut Context<'_>, array: Pointer<PollEntry>, count: u32, timeout: Timeout) -> Result<usize> {
    ensure(u64::from(count) <= cx.process().limits.soft(libc::RLIMIT_NOFILE), EINVAL)?;
    let mut entries = cx.read_array(array, count as usize)?;
    let mut channels = Vec::new();
    for entry in &mut entries {
        let events = match cx.any_file(entry.fd) {
            _ if entry.fd.0 < 0 => Events::empty(),
            Ok(file) if !file.flags.contains(OpenFlags::O_PATH) => {
                channels.push(Channel::File(file.id));
                file.events(cx) & (Events::from_bits_truncate(entry.wanted.into()) | Events::ALWAYS)
            }
            Ok(_) | Err(Error::Errno(_)) => Events::POLLNVAL,
            Err(error) => return Err(error),
        };
        entry.found = events.bits() as u16;
    }
    let found = entries.iter().filter(|entry| entry.found != 0).count();
    let result = cx.finish_poll(found, &channels, timeout);
    if !matches!(result, Err(Error::Blocked(_))) {
        cx.write_array(array, &entries)?;
    }
    result.map(|()| found)
}

pub fn sys_poll(cx: &mut Context<'_>, array: Pointer<PollEntry>, count: u32, timeout: i32) -> Result<usize> {
    poll(cx, array, count, milliseconds(timeout))
}

pub fn sys_ppoll(
    cx: &mut Context<'_>,
    array: Pointer<PollEntry>,
    count: u32,
    time: Pointer<Timespec>,
    mask: Pointer<SignalSet>,
    mask_size: usize,
) -> Result<usize> {
    let timeout = cx.read_timeout(time)?;
    cx.wait_with_mask(mask, mask_size)?;
    let result = poll(cx, array, count, timeout);
    if let Some(left) = cx.time_to_report(timeout, &result) {
        _ = cx.write(time, Timespec::new(left));
    }
    result
}

fn select(cx: &mut Context<'_>, count: i32, sets: [Set; 3], timeout: Timeout) -> Result<usize> {
    // Like Linux, this looks no further than the table of descriptors reaches, since programs pass their limit.
    let highest = cx.process().descriptors.all().last().map_or(0, |(fd, _)| fd.0 as usize);
    let count = usize::try_from(count).or(Err(EINVAL))?.min((highest + 1).next_power_of_two().max(libc::FD_SETSIZE));
    let mut channels = Vec::new();
    let mut results = Vec::new();
    let mut found = 0;
    for (set, events) in sets.into_iter().zip(SELECTED).filter(|(set, _)| !set.is_null()) {
        let wanted = cx.read_array(set, count.div_ceil(WORD_BITS))?;
        let mut ready = vec![0; wanted.len()];
        for number in (0..count).filter(|number| wanted[number / WORD_BITS] & 1 << (number % WORD_BITS) != 0) {
            let file = cx.any_file(Fd(number as i32))?;
            channels.push(Channel::File(file.id));
            if file.events(cx).intersects(events) {
                ready[number / WORD_BITS] |= 1 << (number % WORD_BITS);
                found += 1;
            }
        }
        results.push((set, ready));
    }
    cx.finish_poll(found, &channels, timeout)?;
    results.iter().try_for_each(|(set, ready)| cx.write_array(*set, ready))?;
    Ok(found)
}

pub fn sys_select(
    cx: &mut Context<'_>,
    count: i32,
    read: Set,
    write: Set,
    urgent: Set,
    time: Pointer<Timeval>,
) -> Result<usize> {
    // Unlike other calls, this one accepts a million microseconds and more.
    let nanos = |it: Timeval| i128::from(it.seconds) * i128::from(SECOND) + i128::from(it.microseconds) * 1000;
    let timeout = cx.read_optional(time)?.map(|time| Timespec::new(nanos(time)).nanos()).transpose()?;
    let timeout = timeout.map_or(Timeout::Never, Timeout::After);
    let result = select(cx, count, [read, write, urgent], timeout);
    if let Some(left) = cx.time_to_report(timeout, &result) {
        _ = cx.write(time, Timeval::new(left));
    }
    result
}

pub fn sys_pselect6(
    cx: &mut Context<'_>,
    count: i32,
    read: Set,
    write: Set,
    urgent: Set,
    time: Pointer<Timespec>,
    mask: Pointer<abi::Buffer>,
) -> Result<usize> {
    let timeout = cx.read_timeout(time)?;
    if let Some(mask) = cx.read_optional(mask)? {
        cx.wait_with_mask(mask.address.cast(), mask.length)?;
    }
    let result = select(cx, count, [read, write, urgent], timeout);
    if let Some(left) = cx.time_to_report(timeout, &result) {
        _ = cx.write(time, Timespec::new(left));
    }
    result
}
