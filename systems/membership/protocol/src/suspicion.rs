//! The suspicion timeout: fixed (SWIM), or shrinking with each independent confirmation (Lifeguard, section IV-B).

use std::time::Duration;

use rumormill_core::{Instant, PeerId};
use serde::Serialize;
use smallvec::SmallVec;

/// The suspicion timeout, as a function of the number of confirmations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct SuspicionTime {
    /// The timeout once there are `wanted` confirmations.
    pub min: Duration,
    /// The timeout without any confirmation.
    pub max: Duration,
    /// Number of confirmations needed to reach `min`. With 0, the timeout is always `min`.
    pub wanted: u32,
}

impl SuspicionTime {
    /// Returns the timeout for this number of confirmations. It falls logarithmically from `max` to `min`, so the first
    /// confirmation counts most.
    #[must_use]
    pub fn after(&self, confirmations: u32) -> Duration {
        if confirmations >= self.wanted || self.max <= self.min {
            return self.min;
        }
        let share = libm::log(f64::from(confirmations) + 1.0) / libm::log(f64::from(self.wanted) + 1.0);
        let span = (self.max - self.min).as_nanos() as f64;
        self.max - Duration::from_nanos((span * share) as u64)
    }
}

/// A suspicion that has not been refuted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Suspicion {
    /// The suspected incarnation.
    pub(super) incarnation: u32,
    since: Instant,
    time: SuspicionTime,
    /// The member that raised the suspicion, followed by up to `wanted` members that confirmed it.
    by: SmallVec<PeerId, 4>,
}

impl Suspicion {
    pub(super) fn new(now: Instant, incarnation: u32, by: PeerId, time: SuspicionTime) -> Self {
        Self { incarnation, since: now, time, by: SmallVec::from([by]) }
    }

    /// Records a confirmation. Returns whether it counted and should be disseminated.
    pub(super) fn confirm(&mut self, by: PeerId) -> bool {
        let is_new = self.confirmations() < self.time.wanted && !self.by.contains(&by);
        if is_new {
            self.by.push(by);
        }
        is_new
    }

    pub(super) fn deadline(&self) -> Instant {
        self.since + self.time.after(self.confirmations())
    }

    /// Returns the member that raised the suspicion.
    pub(super) fn first(&self) -> Option<PeerId> {
        self.by.first().copied()
    }

    fn confirmations(&self) -> u32 {
        self.by.len() as u32 - 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIME: SuspicionTime = SuspicionTime { min: Duration::from_secs(5), max: Duration::from_secs(30), wanted: 3 };

    #[test]
    fn the_timeout_falls_logarithmically_with_confirmations() {
        // 30 - 25 · log(1 + c) / log(4).
        let expected = [30.0, 17.5, 10.188, 5.0, 5.0];
        for (confirmations, expected) in (0..).zip(expected) {
            let ours = TIME.after(confirmations).as_secs_f64();
            assert!((ours - expected).abs() < 1e-3, "{confirmations}: {ours}");
        }
        assert_eq!(SuspicionTime { wanted: 0, ..TIME }.after(0), TIME.min);
        assert_eq!(SuspicionTime { max: Duration::ZERO, ..TIME }.after(1), TIME.min);
    }

    #[test]
    fn duplicate_and_excess_confirmations_are_ignored() {
        let mut suspicion = Suspicion::new(Instant::from_nanos(7), 2, PeerId(1), TIME);
        assert!(!suspicion.confirm(PeerId(1)), "the same member cannot confirm its own suspicion");
        assert_eq!(suspicion.deadline(), Instant::from_nanos(7) + TIME.max);
        assert!(suspicion.confirm(PeerId(2)));
        assert!(!suspicion.confirm(PeerId(2)));
        assert!(suspicion.confirm(PeerId(3)) && suspicion.confirm(PeerId(4)));
        assert!(!suspicion.confirm(PeerId(5)), "further confirmations do not count");
        assert_eq!(suspicion.deadline(), Instant::from_nanos(7) + TIME.min);
        assert_eq!(suspicion.first(), Some(PeerId(1)));
    }
}
