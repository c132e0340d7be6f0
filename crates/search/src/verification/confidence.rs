//! How many neighbours must pass before a failure's old rate would have shown.

/// The part of a failure's rate that is assumed to remain after a change that only moves the timing.
const RATE_KEPT: f64 = 0.5;

/// The minimum number of passes, even for a failure that all its neighbours have shown.
pub(super) const RUNS_MIN: u32 = 20;

/// The number of points at which the distribution of a rate is evaluated.
const POINTS: u32 = 2_000;

/// How often the neighbours of a failure failed when it was saved.
#[derive(Clone, Copy)]
pub(super) struct Rate {
    pub(super) failures: u32,
    pub(super) runs: u32,
}

impl Rate {
    /// Returns the probability that one of `passes` runs would have failed, if the bug were still there.
    ///
    /// The true rate is uncertain too. It has the beta distribution whose quantiles are Clopper and Pearson's lower
    /// bounds, over which this function integrates with the midpoint rule.
    pub(super) fn confidence(self, passes: u32) -> f64 {
        if self.failures == 0 || self.failures > self.runs {
            return 0.0;
        }
        // Beyond ten times the estimate, the density is negligible.
        let highest = (10.0 * f64::from(self.failures) / f64::from(self.runs)).min(1.0);
        let rates: Vec<f64> = (0..POINTS).map(|index| highest * (f64::from(index) + 0.5) / f64::from(POINTS)).collect();
        // The densities are divided by their peak, or else they would underflow.
        let peak = rates.iter().map(|&rate| self.log_density(rate)).fold(f64::MIN, f64::max);

        let mut total_weight = 0.0;
        let mut all_pass = 0.0;
        for rate in rates {
            let weight = libm::exp(self.log_density(rate) - peak);
            total_weight += weight;
            all_pass += weight * libm::pow(1.0 - RATE_KEPT * rate, passes.into());
        }
        1.0 - all_pass / total_weight
    }

    /// Returns the smallest number of passes that gives the wanted confidence, and at least [`RUNS_MIN`].
    pub(super) fn passes_for(self, wanted: f64) -> u32 {
        let mut too_few = RUNS_MIN - 1;
        let mut enough = u32::MAX;
        while enough - too_few > 1 {
            let middle = too_few.midpoint(enough);
            if self.confidence(middle) >= wanted {
                enough = middle;
            } else {
                too_few = middle;
            }
        }
        enough
    }

    /// Returns the logarithm of the density of a true rate, up to a constant.
    fn log_density(self, rate: f64) -> f64 {
        let failures = f64::from(self.failures);
        let passes = f64::from(self.runs - self.failures);
        (failures - 1.0) * libm::log(rate) + passes * libm::log(1.0 - rate)
    }
}

#[test]
fn a_rarer_failure_and_a_smaller_sample_need_more_passes() {
    // With one failure in one run the rate is uniform, and the integral is elementary.
    let exact = 1.0 - (1.0 - 1.0 / 2_048.0) / (0.5 * 11.0);
    assert!((Rate { failures: 1, runs: 1 }.confidence(10) - exact).abs() < 1e-4);
    let needed = [(20, 20), (20, 200), (2, 20), (20, 20_000)]
        .map(|(failures, runs)| Rate { failures, runs }.passes_for(super::CONFIDENCE));
    assert!(needed[0] == RUNS_MIN && needed.is_sorted() && needed[1] > 90, "{needed:?}");
    assert_eq!(Rate { failures: 0, runs: 50 }.confidence(1_000), 0.0);
}
