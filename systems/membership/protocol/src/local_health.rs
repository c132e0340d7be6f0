//! Lifeguard's local health multiplier: a member's estimate of its own slowness (Dadgar, Phillips and Currey, DSN
//! Workshops 2018, section IV-A).

use std::time::Duration;

use serde::Serialize;

/// The local health score, from 0 (healthy) to the limit given to [`Health::new`].
///
/// A slow member misses acks and would suspect healthy members. A higher score makes it wait longer instead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Health {
    score: u32,
    limit: u32,
}

/// An event that changes the local health multiplier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HealthEvent {
    /// A probe was acknowledged.
    Answered,
    /// A probe failed.
    Unanswered,
    /// The number of ping-reqs that got neither an ack nor a nack.
    MissedNacks(u32),
    /// This member had to refute a suspicion.
    Refuted,
}

impl Health {
    /// Creates a score of 0 (healthy). A `limit` of 0 disables the multiplier.
    pub(super) const fn new(limit: u32) -> Self {
        Self { score: 0, limit }
    }

    pub(super) fn note(&mut self, event: HealthEvent) {
        let score = match event {
            HealthEvent::Answered => self.score.saturating_sub(1),
            HealthEvent::Unanswered | HealthEvent::Refuted => self.score.saturating_add(1),
            HealthEvent::MissedNacks(count) => self.score.saturating_add(count),
        };
        self.score = score.min(self.limit);
    }

    pub(super) const fn score(self) -> u32 {
        self.score
    }

    /// Multiplies an interval or timeout by the score plus one.
    pub(super) fn stretch(self, span: Duration) -> Duration {
        span.saturating_mul(self.score + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_scale_with_the_local_health_score() {
        let mut health = Health::new(8);
        let second = Duration::from_secs(1);
        health.note(HealthEvent::Answered);
        assert_eq!(health.stretch(second), second);
        health.note(HealthEvent::Unanswered);
        health.note(HealthEvent::MissedNacks(3));
        health.note(HealthEvent::Refuted);
        assert_eq!((health.score(), health.stretch(second)), (5, 6 * second));
        health.note(HealthEvent::MissedNacks(u32::MAX));
        assert_eq!(health.stretch(second), 9 * second, "no more than the limit");
        (0..20).for_each(|_| health.note(HealthEvent::Answered));
        assert_eq!(health.score(), 0);
    }

    #[test]
    fn a_limit_of_zero_disables_the_local_health_multiplier() {
        let mut health = Health::new(0);
        health.note(HealthEvent::Unanswered);
        assert_eq!(health.stretch(Duration::from_secs(1)), Duration::from_secs(1));
    }
}
