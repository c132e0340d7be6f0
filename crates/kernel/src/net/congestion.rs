//! When a TCP sender retransmits (RFC 6298), and how much it may have in flight (Reno, RFC 5681).
//!
//! Simulated packets overtake each other freely, so a loss is told by time and not by three duplicate acknowledgements,
//! as in RACK (RFC 8985). Positions are those of the stream, and times are in nanoseconds.

use std::collections::VecDeque;

use super::SEGMENT_BYTES;
use crate::{MILLISECOND, SECOND};

/// The window of a new connection (RFC 6928).
const INITIAL_WINDOW: u64 = 10 * SEGMENT_BYTES;

/// Linux's `TCP_RTO_MIN`, which it adds to the round-trip time at least.
const MARGIN_MIN: u64 = 200 * MILLISECOND;

/// The sender's side of congestion control.
#[derive(Clone)]
pub(super) struct Congestion {
    round_trip: Option<RoundTrip>,
    window: Window,
    /// The window before a timeout, until the next acknowledgement shows whether that was spurious.
    before_timeout: Option<Window>,
    /// The end of each unacknowledged segment, and when it was first sent.
    in_flight: VecDeque<(u64, u64)>,
    /// The end of the data that has been retransmitted, and when that last happened.
    retransmitted: (u64, u64),
    /// The window has been reduced for all losses before this position.
    recovery_end: u64,
}

#[derive(Clone, Copy)]
struct RoundTrip {
    mean: u64,
    deviation: u64,
}

#[derive(Clone, Copy)]
struct Window {
    bytes: u64,
    /// Slow start ends at this size.
    threshold: u64,
}

impl Congestion {
    pub fn new() -> Self {
        Self {
            round_trip: None,
            window: Window { bytes: INITIAL_WINDOW, threshold: u64::MAX },
            before_timeout: None,
            in_flight: VecDeque::new(),
            retransmitted: (0, 0),
            recovery_end: 0,
        }
    }

    /// Returns how many bytes may be in flight.
    pub fn window(&self) -> u64 {
        self.window.bytes
    }

    /// Returns the time before the first retransmission.
    pub fn timeout(&self) -> u64 {
        match self.round_trip {
            Some(RoundTrip { mean, deviation }) => mean + MARGIN_MIN.max(4 * deviation),
            None => SECOND,
        }
    }

    /// Takes in one measurement of the round-trip time.
    pub fn measure(&mut self, sample: u64) {
        self.round_trip = Some(match self.round_trip {
            Some(RoundTrip { mean, deviation }) => {
                RoundTrip { mean: (7 * mean + sample) / 8, deviation: (3 * deviation + mean.abs_diff(sample)) / 4 }
            }
            None => RoundTrip { mean: sample, deviation: sample / 2 },
        });
    }

    /// Records that the data up to `end` has been sent.
    pub fn on_send(&mut self, end: u64, is_new: bool, now: u64) {
        if is_new {
            self.in_flight.push_back((end, now));
        } else {
            self.retransmitted = (end.max(self.retransmitted.0), now);
        }
    }

    /// Handles an acknowledgement that moves from `before` to `acknowledged`, while the data up to `sent` is in flight.
    /// Returns whether it shows that the last timeout was spurious, as in F-RTO (RFC 5682).
    pub fn on_progress(&mut self, before: u64, acknowledged: u64, sent: u64, now: u64) -> bool {
        let mut first_sent_at = None;
        while let Some((_, time)) = self.in_flight.pop_front_if(|(end, _)| *end <= acknowledged) {
            first_sent_at = Some(time);
        }
        let (retransmitted_end, retransmitted_at) = self.retransmitted;
        if before < retransmitted_end {
            // Nobody knows which copy has arrived (Karn's rule), but the round trip took at least this long.
            let least = now - retransmitted_at;
            if self.round_trip.is_none_or(|known| least > known.mean) {
                self.measure(least);
            }
        } else if let Some(time) = first_sent_at {
            self.measure(now - time);
        }

        if let Some(window) = self.before_timeout.take()
            && acknowledged > sent
        {
            self.window = window;
            self.recovery_end = 0;
            return true;
        }
        // A window that the program does not fill says nothing about the network.
        if 2 * (sent - before) >= self.window.bytes {
            self.window.grow(acknowledged - before);
        }
        false
    }

    /// Returns the end of the first unacknowledged segment if that is overdue, although later ones arrive. It then
    /// counts as lost, and the caller retransmits it.
    pub fn take_loss(&mut self, acknowledged: u64, highest: u64, now: u64) -> Option<u64> {
        let RoundTrip { mean, deviation } = self.round_trip?;
        let &(end, first_sent_at) = self.in_flight.front()?;
        let (retransmitted_end, retransmitted_at) = self.retransmitted;
        let sent_at = if acknowledged < retransmitted_end { retransmitted_at } else { first_sent_at };
        if now - sent_at <= mean + mean / 4 + 4 * deviation {
            return None;
        }
        if !self.is_recovering(acknowledged) {
            self.reduce(acknowledged, highest);
            self.window.bytes = self.window.threshold;
        }
        Some(end)
    }

    /// Whether data is still unacknowledged that was in flight at the last loss.
    pub fn is_recovering(&self, acknowledged: u64) -> bool {
        acknowledged < self.recovery_end
    }

    /// Handles a timeout, after which the sender begins again with one segment.
    pub fn on_timeout(&mut self, acknowledged: u64, highest: u64) {
        if self.before_timeout.is_none() {
            self.before_timeout = Some(self.window);
            self.reduce(acknowledged, highest);
        }
        self.window.bytes = SEGMENT_BYTES;
    }

    fn reduce(&mut self, acknowledged: u64, highest: u64) {
        let in_flight = self.window.bytes.min(highest - acknowledged);
        self.window.threshold = (in_flight / 2).max(2 * SEGMENT_BYTES);
        self.recovery_end = highest;
    }
}

impl Window {
    fn grow(&mut self, acknowledged: u64) {
        if self.bytes < self.threshold {
            self.bytes = self.threshold.min(self.bytes + acknowledged);
        } else {
            self.bytes += (SEGMENT_BYTES * acknowledged).div_ceil(self.bytes);
        }
    }
}
