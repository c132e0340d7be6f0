//! Which of its many possible timings a run has.

use serde::{Deserialize, Serialize};

/// The argument of [`Fault::Retime`](super::Fault::Retime). The default is the timing of the run's own seed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Timing(pub u32);

/// So many consecutive timings have the same [shared start](super::Fault::SharedStart), which can cost as much as a run.
const TIMINGS_PER_START: u32 = 4;

/// The increment of SplitMix64. It spreads a small number over all bits.
const GOLDEN_GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

impl Timing {
    /// Returns the seed that takes the place of another. The default changes nothing.
    #[must_use]
    #[inline]
    pub const fn vary(self, seed: u64) -> u64 {
        seed ^ (self.0 as u64).wrapping_mul(GOLDEN_GAMMA)
    }

    /// Like [`Timing::vary`], for the seed of a shared start.
    #[must_use]
    #[inline]
    pub const fn vary_start(self, seed: u64) -> u64 {
        Self(self.0.div_ceil(TIMINGS_PER_START)).vary(seed)
    }
}
