//! Distributions for faults and delays.

use rumormill_core::Rng;

pub(crate) fn pick<T: Copy, const N: usize>(rng: &mut Rng, options: [T; N]) -> T {
    options[rng.below(N as u64) as usize]
}

/// Samples a log-uniform duration between `low` and `high`.
pub(crate) fn log_uniform(rng: &mut Rng, low: u64, high: u64) -> u64 {
    let (low, high) = (low.max(1) as f64, high.max(1) as f64);
    (low * libm::pow(high / low, rng.unit())) as u64
}
