//! The machine-wide run clock, and each peer's local clock: either run time skewed by faults, or wall-clock time.

use std::cell::Cell;
use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::time::nanos;
use rustix::time::{ClockId, clock_gettime};

/// Returns nanoseconds on the monotonic clock, which all processes of a machine share.
pub(crate) fn monotonic_ns() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec as u64 * 1_000_000_000 + now.tv_nsec as u64
}

/// Returns nanoseconds since the Unix epoch on the wall clock, which can be set back.
pub(crate) fn epoch_ns() -> u64 {
    let now = clock_gettime(ClockId::Realtime);
    u64::try_from(now.tv_sec).unwrap_or(0) * 1_000_000_000 + now.tv_nsec as u64
}

/// A monotonic clock that counts from the start of the run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RunClock {
    start_ns: u64,
}

impl RunClock {
    /// Creates the clock of a run that began when [`monotonic_ns`] was `start_ns`.
    pub fn new(start_ns: u64) -> Self {
        Self { start_ns }
    }

    pub fn now(self) -> Instant {
        Instant::from_nanos(monotonic_ns().saturating_sub(self.start_ns))
    }

    /// Converts a run time to nanoseconds on the machine's monotonic clock.
    #[cfg(target_os = "linux")]
    pub fn monotonic_ns(self, moment: Instant) -> u64 {
        self.start_ns.saturating_add(moment.as_nanos())
    }

    /// Converts a run time to a deadline for tokio's timers.
    pub fn deadline(self, moment: Instant) -> tokio::time::Instant {
        tokio::time::Instant::now() + moment.since(self.now())
    }
}

/// The clock that a protocol reads. Timers always use the [`RunClock`].
#[derive(Debug)]
pub(crate) enum PeerClock {
    /// The run's time, skewed by clock faults.
    Run(Skew),
    /// Nanoseconds since the Unix epoch. Monotonic within a process: it stalls if the wall clock is set back.
    Epoch {
        /// The latest reading.
        latest: Cell<u64>,
    },
}

impl PeerClock {
    pub fn epoch() -> Self {
        Self::Epoch { latest: Cell::new(0) }
    }

    /// Reads the clock. `moment` must be the current run time.
    pub fn read(&self, moment: Instant) -> Instant {
        match self {
            Self::Run(skew) => skew.local(moment),
            Self::Epoch { latest } => {
                latest.set(epoch_ns().max(latest.get()));
                Instant::from_nanos(latest.get())
            }
        }
    }

    /// Converts a duration on the peer's clock to one on the run's clock.
    pub fn real(&self, span: Duration) -> Duration {
        match self {
            Self::Run(skew) => skew.real(span),
            Self::Epoch { .. } => span,
        }
    }
}

/// The offset and drift of a peer's clock from the run's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Skew {
    since: Instant,
    offset_ns: i64,
    drift_ppm: i32,
}

impl Skew {
    /// Creates a skew that replaces any earlier one: from `since` on, the clock is `offset_ns` ahead and runs
    /// `drift_ppm` parts per million faster.
    pub fn new(since: Instant, offset_ns: i64, drift_ppm: i32) -> Self {
        // Clamp the offset so that the clock never reads less than zero.
        let offset_ns = offset_ns.max(-(since.as_nanos() as i64));
        Self { since, offset_ns, drift_ppm: drift_ppm.max(-999_999) }
    }

    /// Converts a run time to the peer's time.
    pub fn local(self, moment: Instant) -> Instant {
        let elapsed = i128::from(moment.as_nanos().saturating_sub(self.since.as_nanos()));
        let drifted = elapsed * i128::from(self.drift_ppm) / 1_000_000;
        let local = i128::from(moment.as_nanos()) + i128::from(self.offset_ns) + drifted;
        Instant::from_nanos(u64::try_from(local.max(0)).unwrap_or(u64::MAX))
    }

    /// Converts a duration on the peer's clock to one on the run's clock.
    pub fn real(self, span: Duration) -> Duration {
        let scaled = u128::from(nanos(span)) * 1_000_000 / (1_000_000 + i128::from(self.drift_ppm)) as u128;
        Duration::from_nanos(u64::try_from(scaled).unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skew_applies_offset_and_drift() {
        let at = |seconds: u64| Instant::from_nanos(seconds * 1_000_000_000);
        let skew = Skew::new(at(10), -2_000_000_000, 100_000);
        assert_eq!(skew.local(at(10)), at(8));
        assert_eq!(skew.local(at(20)), at(19), "ten seconds at a drift of ten percent");
        assert_eq!(skew.real(Duration::from_secs(11)), Duration::from_secs(10));
        assert_eq!(Skew::default().local(at(3)), at(3));
        assert_eq!(Skew::new(at(2), -5_000_000_000, 0).local(at(3)), at(1), "the offset is clamped at time zero");
    }

    #[test]
    fn the_epoch_clock_never_goes_backwards() {
        let now = epoch_ns();
        let latest = PeerClock::epoch().read(Instant::ZERO).as_nanos();
        assert!(latest >= now && latest < now + 60_000_000_000);
        let ahead = now + 3_600_000_000_000;
        assert_eq!(
            PeerClock::Epoch { latest: Cell::new(ahead) }.read(Instant::ZERO).as_nanos(),
            ahead,
            "the wall clock was set back by an hour"
        );
    }
}
