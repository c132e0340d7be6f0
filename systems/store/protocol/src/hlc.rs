//! Hybrid logical clock (HLC) timestamps, which order concurrent updates.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::CallId;

/// An update's position in the total order that resolves concurrent writes: the greater timestamp wins.
///
/// It is a hybrid logical clock (Kulkarni et al., OPODIS 2014) with the call id as tie-breaker. An update that may have
/// observed another has the greater timestamp.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HlcTimestamp {
    /// The caller's clock in nanoseconds, or the greatest HLC time that it had seen plus one, whichever is greater.
    pub time: u64,
    /// Breaks ties between updates with the same time.
    pub call: CallId,
}

impl fmt::Debug for HlcTimestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.6}s {:?}", self.time as f64 / 1e9, self.call)
    }
}
