//! A precise timer. Tokio's timers fire one or two milliseconds late, and that error would accumulate at each hop of a
//! message. Injected network delays therefore use an operating system timer where one is available.

use std::pin::Pin;

use rumormill_core::Instant;
use tokio::time::{Sleep, sleep_until};

use crate::clock::RunClock;

/// A tokio timer that stays armed when a wait is cancelled and then repeated with the same deadline. Rearming it for
/// every message would take longer than handling most messages.
#[derive(Debug, Default)]
pub(crate) struct ReusableSleep {
    sleep: Option<(Instant, Pin<Box<Sleep>>)>,
}

impl ReusableSleep {
    /// Waits until at least `at`, which must be in the future.
    pub async fn until(&mut self, clock: RunClock, at: Instant) {
        let (set_for, sleep) = self.sleep.get_or_insert_with(|| (at, Box::pin(sleep_until(clock.deadline(at)))));
        if *set_for != at {
            sleep.as_mut().reset(clock.deadline(at));
            *set_for = at;
        }
        sleep.as_mut().await;
        self.sleep = None;
    }
}

/// A precise timer with one deadline at a time.
#[derive(Debug, Default)]
pub(crate) struct PreciseTimer {
    #[cfg(target_os = "linux")]
    timer: Option<linux::Timer>,
}

impl PreciseTimer {
    /// Waits until `at`, which must be in the future.
    pub async fn wait_until(&mut self, clock: RunClock, at: Instant) {
        #[cfg(target_os = "linux")]
        {
            if self.timer.is_none() {
                self.timer = linux::Timer::new().ok();
            }
            if let Some(timer) = &mut self.timer
                && timer.wait_until(clock.monotonic_ns(at)).await.is_ok()
            {
                return;
            }
        }
        tokio::time::sleep_until(clock.deadline(at)).await;
    }
}

#[cfg(target_os = "linux")]
mod linux {
    use std::io;
    use std::os::fd::OwnedFd;

    use rustix::io::Errno;
    use rustix::time::{
        Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime,
    };
    use tokio::io::unix::AsyncFd;

    /// A `timerfd`.
    #[derive(Debug)]
    pub(super) struct Timer {
        fd: AsyncFd<OwnedFd>,
        /// The deadline in nanoseconds on the monotonic clock, or 0 if the timer is not armed.
        set_for: u64,
    }

    impl Timer {
        #[expect(deprecated, reason = "the replacement is unsafe, because descriptors may change; this one does not")]
        pub fn new() -> io::Result<Self> {
            let fd = timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC)?;
            Ok(Self { fd: AsyncFd::new(fd)?, set_for: 0 })
        }

        pub async fn wait_until(&mut self, at_ns: u64) -> io::Result<()> {
            // Waits are often cancelled and repeated with the same deadline, which needs no system call.
            if self.set_for != at_ns {
                let at = Timespec { tv_sec: (at_ns / 1_000_000_000) as i64, tv_nsec: (at_ns % 1_000_000_000) as _ };
                let once = Itimerspec { it_interval: Timespec::default(), it_value: at };
                timerfd_settime(&self.fd, TimerfdTimerFlags::ABSTIME, &once)?;
                self.set_for = at_ns;
            }
            loop {
                let mut ready = self.fd.readable().await?;
                match rustix::io::read(ready.get_inner(), &mut [0; 8]) {
                    Ok(_) => break,
                    Err(Errno::AGAIN) => ready.clear_ready(),
                    Err(Errno::INTR) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            self.set_for = 0;
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn reusable_sleep_resets_to_each_new_deadline() {
        let clock = RunClock::new(crate::clock::monotonic_ns());
        let mut sleeper = ReusableSleep::default();
        let later = |ms| clock.now() + Duration::from_millis(ms);
        let long = later(60_000);
        for _ in 0..3 {
            assert!(tokio::time::timeout(Duration::from_millis(2), sleeper.until(clock, long)).await.is_err());
        }
        for ms in [3, 1, 2] {
            let at = later(ms);
            sleeper.until(clock, at).await;
            assert!(clock.now() >= at);
        }
    }

    #[tokio::test]
    async fn precise_timer_never_fires_early_after_being_rearmed() {
        let clock = RunClock::new(crate::clock::monotonic_ns());
        let mut timer = PreciseTimer::default();
        let later = |ms| clock.now() + Duration::from_millis(ms);
        // The first wait is cancelled, and the following ones have earlier deadlines.
        assert!(tokio::time::timeout(Duration::from_millis(5), timer.wait_until(clock, later(60_000))).await.is_err());
        for ms in [3, 1, 2] {
            let at = later(ms);
            timer.wait_until(clock, at).await;
            assert!(clock.now() >= at);
        }
    }
}
