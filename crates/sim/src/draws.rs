//! Distributions for faults and delays.

use rumormill_core::Rng;

pub(crate) fn pick<T: Copy, const N: usize>(rng: &mut Rng, options: [T; N]) -> T {
    options[rng.below(N as u64) as usize]
}

pub(crate) fn toss(rng: &mut Rng) -> bool {
    pick(rng, [true, false])
}

/// Samples a log-uniform duration between `low` and `high`.
pub fn log_uniform(rng: &mut Rng, low: u64, high: u64) -> u64 {
    let (low, high) = (low.max(1) as f64, high.max(1) as f64);
    (low * libm::pow(high / low, rng.unit())) as u64
}

/// Picks an option with a probability in proportion to its weight. Returns `None` if all weights are zero.
pub fn weighted<T: Copy>(rng: &mut Rng, options: &[(T, u32)]) -> Option<T> {
    let total: u64 = options.iter().map(|(_, weight)| u64::from(*weight)).sum();
    let mut rest = rng.below(total.max(1));
    let mut is_drawn = |weight: u32| rest.checked_sub(weight.into()).map(|less| rest = less).is_none();
    options.iter().find(|(_, weight)| is_drawn(*weight)).map(|(option, _)| *option)
}

/// Like [`weighted`], for a fixed table.
pub(crate) fn draw<T: Copy>(rng: &mut Rng, options: &[(T, u32)]) -> T {
    weighted(rng, options).unwrap_or(options[0].0)
}

/// Samples a log-uniform part of a duration. For `[100, 2]`, it lies between a hundredth and a half.
pub fn part_of(rng: &mut Rng, duration: u64, [smallest, largest]: [u64; 2]) -> u64 {
    log_uniform(rng, duration / smallest, duration / largest)
}
