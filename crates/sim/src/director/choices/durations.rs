//! How long the fault of a choice lasts.

use rumormill_core::Rng;

use super::{Context, Move};
use crate::draws::{draw, part_of};

/// Ranges of lengths as multiples of a timeout that the program has set, with their weights: just below the timeout,
/// just above it, and enough for a few retries. `None` ignores the timeout.
const TIMEOUT_MULTIPLES: [(Option<[f64; 2]>, u32); 4] =
    [(None, 8), (Some([0.8, 1.0]), 1), (Some([1.0, 1.3]), 2), (Some([1.3, 4.0]), 2)];

/// A length that ignores the timeout lies between 1/60 and the whole of the nemesis's duration.
const PARTS: [u64; 2] = [60, 1];

/// In a run with outages, a crash, a pause or a fault of the network lasts for at least a quarter.
const PARTS_OF_OUTAGES: [u64; 2] = [4, 1];

/// The stall of one thread lasts between 1/1000 and 1/10 of that duration. Short stalls leave time for more of them.
const PARTS_OF_STALLS: [u64; 2] = [1000, 10];

/// Draws the duration of the context's fault, in nanoseconds.
pub(super) fn draw_length(rng: &mut Rng, context: &Context<'_>) -> u64 {
    let Context { scope, timeout, fault } = *context;
    if fault.is_instant() {
        return 1;
    }
    if let Some(timeout) = timeout
        && let Some([low, high]) = draw(rng, &TIMEOUT_MULTIPLES)
    {
        let multiple = low + (high - low) * rng.unit();
        return (timeout.min(scope.duration) as f64 * multiple) as u64;
    }
    let parts = match fault {
        Move::Inject(_) if scope.has_outages => PARTS_OF_OUTAGES,
        _ if fault.is_stall() => PARTS_OF_STALLS,
        _ => PARTS,
    };
    part_of(rng, scope.duration, parts)
}
