//! signalfd(2). The file has no signals of its own: it shows those of the thread that asks.

use super::Identity;
use crate::linux::abi::{SignalInfo, SignalRecord};
use crate::linux::prelude::*;
use crate::linux::signal::SignalSet;

pub struct SignalFile;

fn record(info: &SignalInfo) -> SignalRecord {
    let SignalInfo { signal, code, pid_or_timer, user_or_overrun, value_or_status, .. } = *info;
    let mut record = SignalRecord { signal, code, ..Zeroable::zeroed() };
    if code == libc::SI_TIMER {
        (record.timer, record.overrun) = (pid_or_timer, user_or_overrun);
    } else {
        (record.pid, record.user) = (pid_or_timer, user_or_overrun);
    }
    if signal == libc::SIGCHLD && code > 0 {
        record.status = value_or_status as i32;
    } else {
        (record.integer, record.pointer) = (value_or_status as i32, value_or_status);
    }
    record
}

impl Operations for SignalFile {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, _: Option<usize>) -> Result<Vec<u8>> {
        let capacity = length / size_of::<SignalRecord>();
        ensure(capacity > 0, EINVAL)?;
        let wanted = cx.kernel.open.signal_masks[file.id];
        let signals = std::iter::from_fn(|| cx.take_signal(wanted)).take(capacity);
        let records: Vec<SignalRecord> = signals.map(|info| record(&info)).collect();
        if records.is_empty() { cx.block_on(file) } else { Ok(bytemuck::cast_slice(&records).into()) }
    }

    fn readiness(&self, cx: &Context<'_>, file: File) -> Option<Events> {
        Some(Events::EPOLLIN.when(cx.pending_signals().0 & cx.kernel.open.signal_masks[file.id].0 != 0))
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        kernel.open.signal_masks.remove(&file.id);
    }

    fn identity(&self, _: File) -> Identity {
        Identity::Anonymous("[signalfd]")
    }
}

impl Kernel {
    pub(in crate::linux) fn notify_signalfds(&mut self, signal: i32) {
        for file in self.open.signal_masks.keys_where(|mask| mask.contains(signal)) {
            self.notify(file, Events::EPOLLIN);
        }
    }
}

pub fn sys_signalfd(cx: &mut Context<'_>, fd: Fd, mask: Pointer<SignalSet>, size: usize) -> Result<Fd> {
    sys_signalfd4(cx, fd, mask, size, 0)
}

pub fn sys_signalfd4(cx: &mut Context<'_>, fd: Fd, mask: Pointer<SignalSet>, size: usize, flags: i32) -> Result<Fd> {
    let mask = cx.read_signal_set(mask, size)?;
    let flags = OpenFlags::of_new_file(flags)?;
    if fd == Fd(-1) {
        let file = cx.kernel.create_file(Kind::Signals, flags | OpenFlags::O_RDWR, None);
        cx.kernel.open.signal_masks.insert(file.id, mask);
        return cx.install(file.id, flags);
    }
    let file = cx.file(fd)?;
    *cx.kernel.open.signal_masks.get_mut(&file.id).ok_or(EINVAL)? = mask;
    cx.kernel.notify(file.id, Events::EPOLLIN);
    Ok(fd)
}
