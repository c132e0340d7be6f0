//! The phi accrual failure detector: Hayashibara, Défago, Yared and Katayama, SRDS 2004.
//!
//! It outputs a suspicion level instead of a binary verdict. Phi is the negative decimal logarithm of the probability
//! that a live peer's heartbeat arrives even later than now. At phi 8, one in 10^8 heartbeats is that late.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::Instant;
use serde::Serialize;

/// Returns phi after `silence` without a heartbeat: -log10(P(interval > silence)), for intervals that are normally
/// distributed with this `mean` and standard `deviation` (equations 2 to 4 of the paper).
///
/// All arguments are in seconds, and `deviation` must be positive. The result is finite and not negative: where the
/// probability would underflow, its logarithm comes from the first term of the tail's asymptotic series.
#[must_use]
pub fn phi(silence: f64, mean: f64, deviation: f64) -> f64 {
    /// The number of standard deviations above the mean at which `erfc` comes close to underflow.
    const FAR: f64 = 30.0;
    let z = (silence - mean) / deviation;
    if z > FAR {
        // Q(z) is about exp(-z²/2) / (z √(2π)).
        let ln = -z * z / 2.0 - libm::log(z * libm::sqrt(std::f64::consts::TAU));
        return -ln / std::f64::consts::LN_10;
    }
    let later = 0.5 * libm::erfc(z / std::f64::consts::SQRT_2);
    // `max` turns -0.0, which would be printed as "-0", into 0.0.
    (-libm::log10(later)).max(0.0)
}

/// A sliding window of the intervals between one peer's heartbeats.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Arrivals {
    /// The intervals in seconds, oldest first. At most [`PhiConfig::window`].
    intervals: VecDeque<f64>,
    last: Instant,
}

/// The parameters of phi accrual.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct PhiConfig {
    /// The value of phi at which a peer is suspected. 1 to 16, by default 8. At 1, one in ten normally distributed
    /// heartbeats would cause a suspicion.
    pub threshold: f64,
    /// Number of intervals kept, at 8 bytes each. 4 to 1,000, by default 200 (the paper uses 1,000).
    pub window: usize,
    /// Minimum standard deviation, so that a very regular peer is not suspected after a tiny delay.
    pub deviation_min: Duration,
}

impl Default for PhiConfig {
    /// Uses threshold 8, 200 intervals and a minimum deviation of 100 ms.
    fn default() -> Self {
        Self { threshold: 8.0, window: 200, deviation_min: Duration::from_millis(100) }
    }
}

impl Arrivals {
    /// Starts a history as if a heartbeat arrived at `now`, which may be in the future. The initial estimate has a mean
    /// of `interval` and a standard deviation of `interval / 4`.
    #[must_use]
    pub fn new(now: Instant, interval: Duration) -> Self {
        let (mean, spread) = (interval.as_secs_f64(), interval.as_secs_f64() / 4.0);
        Self { intervals: VecDeque::from([mean - spread, mean + spread]), last: now }
    }

    /// Records a heartbeat. One that arrives before the start time given to `new` adds no interval to the window.
    pub fn beat(&mut self, now: Instant, config: &PhiConfig) {
        if now >= self.last {
            self.intervals.push_back(now.since(self.last).as_secs_f64());
        }
        while self.intervals.len() > config.window {
            self.intervals.pop_front();
        }
        self.last = now;
    }

    /// Returns phi for the time since the last heartbeat.
    #[must_use]
    pub fn phi(&self, now: Instant, config: &PhiConfig) -> f64 {
        let (mean, deviation) = self.distribution();
        phi(now.since(self.last).as_secs_f64(), mean, deviation.max(config.deviation_min.as_secs_f64()))
    }

    /// Returns whether phi has reached the threshold.
    #[must_use]
    pub fn is_suspect(&self, now: Instant, config: &PhiConfig) -> bool {
        self.phi(now, config) >= config.threshold
    }

    /// Returns the mean and standard deviation of the intervals, in seconds.
    fn distribution(&self) -> (f64, f64) {
        let count = self.intervals.len() as f64;
        let mean = self.intervals.iter().sum::<f64>() / count;
        let variance = self.intervals.iter().map(|interval| (interval - mean) * (interval - mean)).sum::<f64>() / count;
        (mean, libm::sqrt(variance))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Compares with tabulated tail probabilities of the normal distribution, to six digits.
    #[test]
    fn phi_matches_the_tail_of_the_normal_distribution() {
        let tails = [
            (0.0, 0.5),
            (1.0, 0.158_655_254),
            (1.281_551_566, 0.1),
            (2.326_347_874, 0.01),
            (3.090_232_306, 0.001),
            (5.612_001_244, 1e-8),
            (6.361_340_902, 1e-10),
        ];
        for (z, tail) in tails {
            let expected = -f64::log10(tail);
            let ours = phi(10.0 + 2.0 * z, 10.0, 2.0);
            assert!((ours - expected).abs() < 1e-6, "{z}: {ours} for {expected}");
        }
        assert_eq!(phi(0.0, 100.0, 1.0), 0.0, "a heartbeat has just arrived");
    }

    #[test]
    fn phi_stays_monotonic_and_finite_where_the_probability_underflows() {
        let steps: Vec<f64> = (0..2_000).map(|step| phi(1.0 + f64::from(step) * 0.1, 1.0, 1.0)).collect();
        assert!(steps.windows(2).all(|pair| pair[0] <= pair[1]), "phi is monotonic");
        assert!(steps.windows(2).all(|pair| pair[1] - pair[0] < 10.0), "phi is continuous");
        assert!(phi(1e9, 1.0, 1e-3).is_finite());
    }

    #[test]
    fn a_peer_is_suspected_soon_after_its_heartbeats_stop() {
        let config = PhiConfig::default();
        let mut arrivals = Arrivals::new(Instant::ZERO, Duration::from_secs(1));
        let mut now = Instant::ZERO;
        for beat in 0..100_u32 {
            now = now + Duration::from_millis(950 + u64::from(beat % 5) * 25);
            assert!(!arrivals.is_suspect(now, &config), "beat {beat}: {}", arrivals.phi(now, &config));
            arrivals.beat(now, &config);
        }
        assert!(!arrivals.is_suspect(now + Duration::from_millis(1_300), &config));
        // Phi reaches 8 at 5.6 standard deviations above the mean: 1 s + 5.6 · 0.1 s.
        assert!(arrivals.is_suspect(now + Duration::from_millis(1_600), &config));
    }

    #[test]
    fn heartbeat_jitter_lowers_phi() {
        let config = PhiConfig::default();
        let phi_for = |spread: u64| {
            let (mut now, mut arrivals) = (Instant::ZERO, Arrivals::new(Instant::ZERO, Duration::from_secs(1)));
            for beat in 0..100 {
                now = now + Duration::from_millis(if beat % 2 == 0 { 1_000 - spread } else { 1_000 + spread });
                arrivals.beat(now, &config);
            }
            arrivals.phi(now + Duration::from_millis(1_800), &config)
        };
        assert!(phi_for(10) > 8.0 && phi_for(400) < 2.0, "{} {}", phi_for(10), phi_for(400));
    }

    proptest! {
        #[test]
        fn phi_stays_finite_and_the_heartbeat_history_stays_bounded(
            beats in prop::collection::vec(0_u64..10_000_000_000, 0..300),
            silence in 0_u64..1_000_000_000_000,
            window in 4_usize..64,
        ) {
            let config = PhiConfig { window, ..PhiConfig::default() };
            let (mut now, mut arrivals) = (Instant::ZERO, Arrivals::new(Instant::ZERO, Duration::from_secs(1)));
            for beat in beats {
                now = now + Duration::from_nanos(beat);
                arrivals.beat(now, &config);
                prop_assert!(arrivals.intervals.len() <= window);
            }
            let phi = arrivals.phi(now + Duration::from_nanos(silence), &config);
            prop_assert!(phi.is_finite() && phi >= 0.0, "{phi}");
        }
    }
}
