//! Bandwidth estimation by packet pairs. A node sends a small probe immediately followed by a large one, and the
//! receiver acknowledges each immediately. The longer the gap between the acks, the lower the path's bandwidth
//! (Jacobson's pathchar, 1997).

use std::collections::BTreeMap;

use rumormill_core::{Instant, PeerId};
use serde::Serialize;

/// Extra bytes in the large probe. They fit in a new connection's initial congestion window.
pub(super) const PADDING: usize = 8 << 10;

/// The bandwidth estimate is the median of this many recent samples.
const SAMPLES: usize = 3;

/// Maximum number of packet pairs in flight. The oldest is dropped first.
const IN_FLIGHT_MAX: usize = 64;

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct BandwidthEstimates {
    /// Each peer's recent bandwidth samples in kbit/s, newest first.
    of: BTreeMap<PeerId, Vec<u32>>,
    /// The nodes whose bandwidth remains to be probed in this epoch.
    #[serde(rename = "ahead")]
    pub(super) to_probe: Vec<PeerId>,
    /// The packet pairs in flight, as (receiver, time at which the small probe was acknowledged).
    open: BTreeMap<u32, (PeerId, Option<Instant>)>,
    next: u32,
    /// Total number of samples taken.
    taken: u64,
}

impl BandwidthEstimates {
    /// Records that a packet pair is being sent, and returns its sequence number.
    pub(super) fn begin(&mut self, to: PeerId) -> u32 {
        self.next = self.next.wrapping_add(1);
        self.open.insert(self.next, (to, None));
        if self.open.len() > IN_FLIGHT_MAX {
            self.open.pop_first();
        }
        self.next
    }

    /// Handles the acknowledgement of one probe of a pair.
    pub(super) fn on_ack(&mut self, from: PeerId, pair: u32, is_large: bool, now: Instant) {
        let Some((_, first)) = self.open.get_mut(&pair).filter(|(to, _)| *to == from) else { return };
        if !is_large {
            *first = Some(now);
            return;
        }
        let first = *first;
        self.open.remove(&pair);
        // The gap is unknown if the small probe was not acknowledged first.
        let Some(first) = first else { return };
        let nanos = now.since(first).as_nanos().max(1);
        let kbits = (PADDING as u128 * 8 * 1_000_000 / nanos).clamp(1, u32::MAX.into()) as u32;
        let samples = self.of.entry(from).or_default();
        samples.insert(0, kbits);
        samples.truncate(SAMPLES);
        self.taken += 1;
    }

    /// Returns the estimated bandwidth to a peer in kbit/s, if it has been measured.
    pub(super) fn kbits(&self, peer: PeerId) -> Option<u32> {
        let mut samples = self.of.get(&peer)?.clone();
        samples.sort_unstable();
        samples.get(samples.len() / 2).copied()
    }

    /// Returns the total number of samples taken. Callers use it to detect that the estimates may have changed.
    pub(super) const fn taken(&self) -> u64 {
        self.taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bandwidth_is_estimated_from_the_median_gap_between_acks() {
        let (mut estimates, there, at) =
            (BandwidthEstimates::default(), PeerId(2), |us: u64| Instant::from_nanos(us * 1_000));
        // 8 KiB take 6,554 µs at 10 Mbit/s. One sample is an outlier.
        for (turn, behind) in [6_554, 65_540, 6_554].into_iter().enumerate() {
            let (pair, sent) = (estimates.begin(there), turn as u64 * 1_000_000);
            estimates.on_ack(PeerId(3), pair, false, at(sent));
            estimates.on_ack(there, pair, false, at(sent + 40_000));
            estimates.on_ack(there, pair, true, at(sent + 40_000 + behind));
            estimates.on_ack(there, pair, true, at(sent + 900_000));
        }
        assert_eq!((estimates.kbits(there), estimates.kbits(PeerId(3)), estimates.taken()), (Some(9_999), None, 3));
        let lost = estimates.begin(there);
        (0..IN_FLIGHT_MAX).for_each(|_| _ = estimates.begin(there));
        assert!(estimates.open.len() == IN_FLIGHT_MAX && !estimates.open.contains_key(&lost));
    }
}
