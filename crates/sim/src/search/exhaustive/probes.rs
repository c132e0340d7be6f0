//! The times at which a handler or a property is run again, to see whether it depends on the time.
//!
//! Rust code reads the time from a field, so only a different result can show that it has done so.

use rumormill_core::Rng;

/// A time after every deadline, in nanoseconds: about 13 days.
const LATE: u64 = 1 << 50;

/// The first inputs are also tried at many early times. Doing so for all would dominate the time of a check.
const THOROUGH_INPUTS: u32 = 100;
const EARLY_TIMES: usize = 32;

pub(super) struct Probes {
    rng: Rng,
    thorough_left: u32,
}

impl Default for Probes {
    fn default() -> Self {
        Self { rng: Rng::new(0), thorough_left: THOROUGH_INPUTS }
    }
}

impl Probes {
    /// Returns the times for one input, in nanoseconds. They are random, so that no period divides them all.
    pub fn times(&mut self) -> Vec<u64> {
        let count = if self.thorough_left > 0 { EARLY_TIMES } else { 0 };
        self.thorough_left = self.thorough_left.saturating_sub(1);
        let late = LATE + self.rng.below(LATE);
        // Each order of magnitude from 1 ms to 18 minutes is equally likely.
        let early = (0..count).map(|_| self.rng.next_u64() >> (24 + self.rng.below(21)));
        [late].into_iter().chain(early).collect()
    }
}
