//! Skewed clocks, with an offset and a drift relative to the run's clock.

use std::sync::Arc;

use rumormill_core::plan::{CLOCK_SETBACK_MAX, Fault};
use rumormill_core::time::nanos;
use serde::{Deserialize, Serialize};

use crate::faults::ScheduledFault;

/// A peer's clock, which had the offset `offset_ns` at time `since` and drifts from then on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Clock {
    /// When the skew began, on the run's clock.
    pub(crate) since: u64,
    pub(crate) offset_ns: i64,
    pub(crate) drift_ppm: i32,
}

const MILLION: i128 = 1_000_000;

/// The maximum absolute drift in parts per million.
pub(crate) const DRIFT_PPM_MAX: u32 = 500_000;

/// Returns the sum of the jumps that the applied faults have caused in a peer's clock.
pub(crate) fn steps(timeline: &[Arc<ScheduledFault>], happened: &[bool], peer: u32) -> i64 {
    let applied = timeline.iter().zip(happened).filter_map(|(it, &happened)| match it.fault {
        Fault::Clock { offset_ns, drift_ppm, .. } if happened && it.names(peer) => {
            Some(Clock::new(it.at, offset_ns, drift_ppm))
        }
        _ => None,
    });
    let (mut clocks, mut previous) = (Vec::from_iter(applied), Clock::new(0, 0, 0));
    clocks.sort_by_key(|clock| clock.since);
    clocks.into_iter().fold(0, |sum, clock| {
        let before = std::mem::replace(&mut previous, clock).local_time(clock.since);
        sum.wrapping_add(clock.local_time(clock.since).wrapping_sub(before) as i64)
    })
}

/// Returns the part of a peer's latest offset that reaches back before the run's start, and that a [`Clock`] lacks.
pub(crate) fn setback(timeline: &[Arc<ScheduledFault>], happened: &[bool], peer: u32) -> u64 {
    let (mut since, mut offset) = (0, 0);
    for (scheduled, &has_happened) in timeline.iter().zip(happened) {
        if let Fault::Clock { offset_ns, .. } = scheduled.fault
            && has_happened
            && scheduled.at >= since
            && scheduled.names(peer)
        {
            since = scheduled.at;
            offset = offset_ns;
        }
    }
    offset.min(0).unsigned_abs().saturating_sub(since).min(nanos(CLOCK_SETBACK_MAX))
}

impl Clock {
    /// Creates a clock whose offset is clamped so that local time is never negative.
    pub(crate) fn new(since: u64, offset_ns: i64, drift_ppm: i32) -> Self {
        Self { since, offset_ns: offset_ns.max(-(since as i64)), drift_ppm }
    }

    /// Returns whether the drift is within bounds, which also keeps the clock moving forward.
    pub(crate) fn is_valid(&self) -> bool {
        self.drift_ppm.unsigned_abs() <= DRIFT_PPM_MAX
    }

    /// Converts the run's time to local time, saturating at zero.
    pub(crate) fn local_time(&self, time: u64) -> u64 {
        let passed = i128::from(time.saturating_sub(self.since)) * (MILLION + i128::from(self.drift_ppm)) / MILLION;
        let shown = i128::from(self.since) + i128::from(self.offset_ns) + passed;
        u64::try_from(shown.max(0)).unwrap_or(u64::MAX)
    }

    /// Converts a duration on this clock to a duration in the run's time.
    pub(crate) fn run_duration(&self, span: u64) -> u64 {
        let taken = i128::from(span) * MILLION / (MILLION + i128::from(self.drift_ppm));
        u64::try_from(taken).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skewed_clock_applies_its_offset_and_drift() {
        let fast = Clock { since: 1_000, offset_ns: 500, drift_ppm: 100_000 };
        assert_eq!((fast.local_time(1_000), fast.local_time(2_000)), (1_500, 2_600));
        assert_eq!(fast.run_duration(1_100), 1_000);
        let slow = Clock { since: 1_000, offset_ns: -5_000, drift_ppm: -500_000 };
        assert_eq!((slow.local_time(1_000), slow.local_time(11_000)), (0, 1_000));
        assert_eq!(slow.run_duration(1_000), 2_000);
        assert_eq!(Clock { since: 0, offset_ns: i64::MAX, drift_ppm: 500_000 }.local_time(u64::MAX), u64::MAX);
    }
}
