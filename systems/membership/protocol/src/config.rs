//! Configuration shared by all members.

use std::time::Duration;

use super::message::PIGGYBACK_MAX;
use super::phi::PhiConfig;
use super::suspicion::SuspicionTime;

/// The configuration that all members share. [`Config::check`] validates it.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Protocol period: the interval between a member's probes. 10 ms to 10 minutes, by default 1 s.
    pub period: Duration,
    /// Timeout of a direct ping, after which indirect pings start. It should exceed a typical round trip, and is at
    /// most half the period so that the indirect pings have the other half.
    pub ping_timeout: Duration,
    /// Number of indirect pings, k in the SWIM paper. 0 to 16, by default 3.
    pub indirect: usize,
    /// Whether the suspicion mechanism is on. Without it, an unanswered probe declares its target failed immediately.
    pub suspicion: bool,
    /// Suspicion multiplier: the minimum timeout is `suspicion_factor`·log₂(n + 1) periods. 1 to 100, by default 3. It
    /// must leave time for the suspicion to reach the suspect, and for the refutation to reach all other members.
    pub suspicion_factor: u32,
    /// Retransmit multiplier, λ in the SWIM paper: an update is sent about λ·log₂(n) times. 1 to 20, by default 3.
    pub retransmit_multiplier: u32,
    /// Maximum number of updates piggybacked on one message. 1 to [`PIGGYBACK_MAX`], by default 8.
    pub piggyback: usize,
    /// Lifeguard's extensions, which reduce the false positives that slow members cause.
    pub lifeguard: Lifeguard,
    /// The failure detector.
    pub detector: Detector,
    /// Mean interval between full state synchronizations. 0 disables them. By default 30 periods.
    pub sync_every: Duration,
    /// Mean interval between partition recovery attempts. 0 disables them. By default 10 periods.
    #[doc(alias = "partition_recovery")]
    pub reconnect_every: Duration,
    /// How long failed and departed members are remembered, so that stale updates cannot revive them. It must exceed
    /// the dissemination time and the longest partition that should heal automatically. By default 10 minutes.
    pub remember: Duration,
    /// Maximum size of the membership table; further peers are not admitted. 2 to 1,000,000, by default 100,000.
    pub members_max: usize,
}

/// Lifeguard's extensions (Dadgar, Phillips and Currey, DSN Workshops 2018), which can be enabled separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lifeguard {
    /// LHA-Probe: the maximum local health score. A member multiplies its probe interval and timeout by its score plus
    /// one. 0 disables this and nacks. By default 8.
    pub health_max: u32,
    /// LHA-Suspicion: the initial suspicion timeout as a multiple of the minimum. The timeout shrinks with each
    /// independent confirmation. 1 disables this. At most 100, by default 6.
    pub suspicion_max: u32,
    /// Number of confirmations that reduce the suspicion timeout to its minimum. 1 to 16, by default 3.
    pub confirmations: u32,
    /// Buddy system: a ping to a suspected member carries that suspicion before all other updates.
    pub buddy: bool,
}

/// A failure detector.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Detector {
    /// SWIM's direct and indirect pings.
    Probes,
    /// Heartbeats, with timeouts set by phi accrual.
    Heartbeats {
        /// Number of members to which each member sends heartbeats. 1 to 16, typically 4.
        watchers: usize,
        /// The parameters of phi accrual.
        phi: PhiConfig,
    },
}

impl Lifeguard {
    /// Enables all of Lifeguard's extensions.
    pub const ALL: Self = Self { health_max: 8, suspicion_max: 6, confirmations: 3, buddy: true };

    /// No extensions: SWIM as published.
    pub const NONE: Self = Self { health_max: 0, suspicion_max: 1, confirmations: 3, buddy: false };
}

impl Config {
    /// Returns the defaults for this protocol period, with all of Lifeguard enabled.
    #[must_use]
    pub fn new(period: Duration) -> Self {
        Self {
            period,
            ping_timeout: period * 3 / 10,
            indirect: 3,
            suspicion: true,
            suspicion_factor: 3,
            retransmit_multiplier: 3,
            piggyback: 8,
            lifeguard: Lifeguard::ALL,
            detector: Detector::Probes,
            sync_every: period * 30,
            reconnect_every: period * 10,
            remember: Duration::from_secs(600),
            members_max: 100_000,
        }
    }

    /// Checks that all values are in range.
    ///
    /// # Errors
    /// Names the first invalid field and its allowed range.
    pub fn check(&self) -> Result<(), ConfigError> {
        let ensure = |holds: bool, field, why| if holds { Ok(()) } else { Err(ConfigError { field, why }) };
        let millis = Duration::from_millis;
        ensure((millis(10)..=millis(600_000)).contains(&self.period), "period", "must be 10ms to 10m")?;
        let timeout = millis(1)..=self.period / 2;
        ensure(timeout.contains(&self.ping_timeout), "ping_timeout", "must be 1ms to half the period")?;
        ensure(self.indirect <= 16, "indirect", "must be 0 to 16")?;
        ensure((1..=100).contains(&self.suspicion_factor), "suspicion_factor", "must be 1 to 100")?;
        ensure((1..=20).contains(&self.retransmit_multiplier), "spread", "must be 1 to 20")?;
        ensure((1..=PIGGYBACK_MAX).contains(&self.piggyback), "piggyback", "must be 1 to 64")?;
        ensure((2..=1_000_000).contains(&self.members_max), "members_max", "must be 2 to 1000000")?;
        ensure(self.lifeguard.health_max <= 100, "health_max", "must be 0 to 100")?;
        ensure((1..=100).contains(&self.lifeguard.suspicion_max), "suspicion_max", "must be 1 to 100")?;
        ensure((1..=16).contains(&self.lifeguard.confirmations), "confirmations", "must be 1 to 16")?;
        if let Detector::Heartbeats { watchers, phi } = self.detector {
            ensure((1..=16).contains(&watchers), "watchers", "must be 1 to 16")?;
            ensure((1.0..=16.0).contains(&phi.threshold), "threshold", "must be 1 to 16")?;
            ensure((4..=1_000).contains(&phi.window), "window", "must be 4 to 1000")?;
            ensure(phi.deviation_min >= millis(1), "deviation_min", "must be at least 1ms")?;
        }
        Ok(())
    }

    /// Returns the retransmit limit of an update, λ·⌈log₂(`members` + 1)⌉.
    #[must_use]
    pub fn times(&self, members: usize) -> u32 {
        self.retransmit_multiplier * (members as u64 + 1).next_power_of_two().trailing_zeros().max(1)
    }

    /// Returns the suspicion timeout for a group of this size.
    #[must_use]
    pub fn suspicion_time(&self, members: usize) -> SuspicionTime {
        let scale = libm::log2(members as f64 + 1.0).max(1.0);
        let min = self.period.mul_f64(f64::from(self.suspicion_factor) * scale);
        // Neither the first suspecting member nor the suspect can confirm the suspicion.
        let others = u32::try_from(members.saturating_sub(2)).unwrap_or(u32::MAX);
        match self.lifeguard.suspicion_max {
            1 => SuspicionTime { min, max: min, wanted: 0 },
            factor => SuspicionTime { min, max: min * factor, wanted: self.lifeguard.confirmations.min(others) },
        }
    }

    /// Whether a member sends a nack when an indirect ping goes unanswered.
    pub(super) const fn has_nacks(&self) -> bool {
        self.lifeguard.health_max > 0
    }
}

impl Default for Config {
    /// Uses a protocol period of 1 s.
    fn default() -> Self {
        Self::new(Duration::from_secs(1))
    }
}

/// A configuration value is out of range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {why}")]
pub struct ConfigError {
    /// The name of the field.
    pub field: &'static str,
    /// Why the value was rejected.
    pub why: &'static str,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retransmissions_grow_with_the_group_size() {
        let config = Config { retransmit_multiplier: 3, ..Config::default() };
        assert_eq!([0, 1, 2, 3, 4, 15, 16, 1_000].map(|members| config.times(members)), [3, 3, 6, 6, 9, 12, 15, 30]);
    }

    #[test]
    fn the_suspicion_timeout_grows_logarithmically_with_the_group_size() {
        let config = Config::default();
        let plain = Config { lifeguard: Lifeguard::NONE, ..Config::default() };
        let seconds = |members| {
            let [ours, fixed] = [&config, &plain].map(|config| config.suspicion_time(members));
            assert_eq!(fixed.after(0), ours.min);
            (ours.min.as_secs(), ours.max.as_secs(), ours.wanted)
        };
        assert_eq!(
            [1, 3, 7, 127, 1_023].map(seconds),
            [(3, 18, 0), (6, 36, 1), (9, 54, 3), (21, 126, 3), (30, 180, 3)]
        );
        assert_eq!(
            config.suspicion_time(2).after(0),
            config.suspicion_time(2).min,
            "no other member could confirm the suspicion"
        );
    }

    #[test]
    fn validation_names_the_field_that_is_out_of_range() {
        assert_eq!(Config::default().check(), Ok(()));
        let field = |config: Config| config.check().unwrap_err().field;
        assert_eq!(field(Config::new(Duration::ZERO)), "period");
        assert_eq!(field(Config { ping_timeout: Duration::from_millis(501), ..Config::default() }), "ping_timeout");
        assert_eq!(field(Config { piggyback: 65, ..Config::default() }), "piggyback");
        let phi = PhiConfig { threshold: f64::NAN, ..PhiConfig::default() };
        assert_eq!(
            field(Config { detector: Detector::Heartbeats { watchers: 4, phi }, ..Config::default() }),
            "threshold"
        );
    }
}
