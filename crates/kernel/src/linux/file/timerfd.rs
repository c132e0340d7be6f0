//! timerfd_create(2)

use super::Identity;
use crate::linux::abi::TimerSpec;
use crate::linux::prelude::*;
use crate::linux::time::{Timer, TimerKey};

pub struct TimerFile;

impl Operations for TimerFile {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, _: Option<usize>) -> Result<Vec<u8>> {
        ensure(length >= size_of::<u64>(), EINVAL)?;
        cx.kernel.fire_timers();
        // Its next expiration matters again.
        cx.kernel.scheduler.review_at(0);
        match std::mem::take(&mut cx.kernel.timers[TimerKey::File(file.id)].count) {
            0 => cx.block_on(file),
            count => Ok(bytes_of(&count).into()),
        }
    }

    fn readiness(&self, cx: &Context<'_>, file: File) -> Option<Events> {
        Some(Events::EPOLLIN.when(cx.kernel.timers[TimerKey::File(file.id)].count > 0))
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        kernel.timers.remove(&TimerKey::File(file.id));
    }

    fn identity(&self, _: File) -> Identity {
        Identity::Anonymous("[timerfd]")
    }
}

pub fn sys_timerfd_create(cx: &mut Context<'_>, clock: i32, flags: i32) -> Result<Fd> {
    ensure([libc::CLOCK_REALTIME, libc::CLOCK_MONOTONIC, libc::CLOCK_BOOTTIME].contains(&clock), EINVAL)?;
    let timer = Timer::new(cx.clock(clock)?, None);
    let flags = OpenFlags::of_new_file(flags)?;
    let file = cx.kernel.create_file(Kind::Timer, flags | OpenFlags::O_RDWR, None);
    cx.kernel.timers.insert(TimerKey::File(file.id), timer);
    cx.install(file.id, flags)
}

flags! { SetFlags, unknown: Some(EINVAL); TFD_TIMER_ABSTIME, TFD_TIMER_CANCEL_ON_SET }

pub fn sys_timerfd_settime(
    cx: &mut Context<'_>,
    fd: Fd,
    flags: SetFlags,
    new: Pointer<TimerSpec>,
    old: Pointer<TimerSpec>,
) -> Result {
    let key = TimerKey::File(cx.file(fd)?.id);
    if flags.contains(SetFlags::TFD_TIMER_CANCEL_ON_SET) {
        cx.ignore("TFD_TIMER_CANCEL_ON_SET");
    }
    let new = cx.read(new)?;
    let setting = cx.kernel.set_timer(key, new, flags.contains(SetFlags::TFD_TIMER_ABSTIME))?;
    cx.write_optional(old, setting)
}

pub fn sys_timerfd_gettime(cx: &mut Context<'_>, fd: Fd, result: Pointer<TimerSpec>) -> Result {
    let key = TimerKey::File(cx.file(fd)?.id);
    let setting = cx.kernel.get_timer(key)?;
    cx.write(result, setting)
}
