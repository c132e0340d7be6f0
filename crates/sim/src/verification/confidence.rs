//! How many neighbours must pass before a failure's old rate would have shown.

/// A change that only moves the timing is assumed to leave at least this part of a failure's rate.
const RATE_KEPT: f64 = 0.5;

/// Even a failure that was certain needs this many passes.
pub(super) const RUNS_MIN: u32 = 20;

/// Returns the probability that one of so many runs fails, if `failures` of `runs` earlier ones have.
///
/// The rate is uncertain too. It has the distribution whose quantiles are Clopper and Pearson's lower bounds.
pub(super) fn confidence((failures, runs): (u32, u32), passes: u32) -> f64 {
    const POINTS: u32 = 2_000;
    if failures == 0 || failures > runs {
        return 0.0;
    }
    let (failures, others) = (f64::from(failures), f64::from(runs - failures));
    // Beyond ten times the estimate, the density is negligible.
    let highest = (10.0 * failures / (failures + others)).min(1.0);
    let rates = (0..POINTS).map(|index| highest * (f64::from(index) + 0.5) / f64::from(POINTS));
    let log_density = |rate: f64| (failures - 1.0) * libm::log(rate) + others * libm::log(1.0 - rate);
    let peak = rates.clone().map(log_density).fold(f64::MIN, f64::max);
    let weight = |rate: f64| libm::exp(log_density(rate) - peak);
    let all_pass = |rate: f64| weight(rate) * libm::pow(1.0 - RATE_KEPT * rate, passes.into());
    1.0 - rates.clone().map(all_pass).sum::<f64>() / rates.map(weight).sum::<f64>()
}

/// Returns how many passes give a confidence.
pub(super) fn passes_for(wanted: f64, rate: (u32, u32)) -> u32 {
    let (mut too_few, mut enough) = (RUNS_MIN - 1, u32::MAX);
    while enough - too_few > 1 {
        let middle = too_few.midpoint(enough);
        if confidence(rate, middle) >= wanted { enough = middle } else { too_few = middle }
    }
    enough
}

#[test]
fn a_rarer_failure_and_a_smaller_sample_need_more_passes() {
    // With one failure in one run the rate is uniform, and the integral is elementary.
    let exact = 1.0 - (1.0 - 1.0 / 2_048.0) / (0.5 * 11.0);
    assert!((confidence((1, 1), 10) - exact).abs() < 1e-4);
    let needed = [(20, 20), (20, 200), (2, 20), (20, 20_000)].map(|rate| passes_for(super::CONFIDENCE, rate));
    assert!(needed[0] == RUNS_MIN && needed.is_sorted() && needed[1] > 90, "{needed:?}");
    assert_eq!(confidence((0, 50), 1_000), 0.0);
}
