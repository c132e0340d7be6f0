//! Runs a handler or a property again at other times, to see whether it depends on the time.
//!
//! A handler that does needs a model with clocks. A property reads the time from a field, so only a different result can
//! show that it has done so.

use std::collections::BTreeSet;

use rumormill_core::Rng;

use crate::model::SAMPLES;
use crate::space::{Id, Space, Stop};
use crate::step::{Action, Choice};

/// A time after every deadline, in nanoseconds: about 13 days.
const LATE: u64 = 1 << 50;

/// The first inputs are also tried at many early times. Doing so for all would dominate the time of a check.
const THOROUGH_INPUTS: u32 = 100;
const EARLY_TIMES: usize = 32;

pub(crate) struct Probes {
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

impl Space<'_> {
    /// Stops the check if a step that gave `result` reads the clock. Returns whether it depends on random numbers without
    /// having drawn from the context's own generator, as it can through a clone.
    pub fn probe(
        &mut self,
        id: Id,
        action: &Action,
        choice: &Choice,
        result: &(Vec<u8>, Vec<u8>),
        has_drawn: bool,
    ) -> Result<bool, Stop> {
        // Another process reports exactly whether a handler has read the clock.
        if self.model.is_remote {
            return Err(Stop::ReadsClock);
        }
        let mut times = self.probes.times();
        times.extend(BTreeSet::from_iter(self.local(id).rest.timers.iter().map(|timer| timer.after)));
        let differs = |sample: usize, skew: u64| -> Result<bool, Stop> {
            let (after, output) =
                self.model.step(self.local(id), action, &Choice { sample, ..choice.clone() }, skew)?;
            Ok((after.rest.key(), output.key()) != *result)
        };
        let mut has_drawn_unseen = false;
        for (number, skew) in (1..).zip(times) {
            let sample = if has_drawn { choice.sample } else { (choice.sample + number) % SAMPLES };
            if differs(sample, skew)? {
                if differs(choice.sample, skew)? {
                    return Err(Stop::ReadsClock);
                }
                has_drawn_unseen = true;
            }
        }
        Ok(has_drawn_unseen)
    }
}
