//! Request pipelining: the number of outstanding block requests to one neighbor.
//!
//! The window is large enough that the neighbor never idles, and small enough that requests do not queue for long on
//! its uplink, which other traffic shares. As in LEDBAT (RFC 6817), the signal is queuing delay: a block's latency
//! above the observed minimum.

use std::time::Duration;

use rumormill_core::Instant;
use serde::Serialize;

/// Maximum number of outstanding block requests to one peer.
pub(super) const WINDOW_MAX: usize = 64;

const LOWER_BOUND: f64 = 2.0;
const UPPER_BOUND: f64 = WINDOW_MAX as f64;

/// The target queuing delay.
const TARGET: Duration = Duration::from_millis(200);

/// The bounds of the retransmission timeout.
const TIMEOUT_MIN: Duration = Duration::from_secs(2);
const TIMEOUT_MAX: Duration = Duration::from_secs(30);

/// The request window and latency estimate for one neighbor.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Window {
    blocks: f64,
    best: Duration,
    /// The smoothed block latency. `deviation` is its mean deviation, as in RFC 6298.
    #[serde(rename = "usual")]
    smoothed_latency: Duration,
    #[serde(rename = "spread")]
    deviation: Duration,
    /// When the window last shrank. The loss of a request sent before this time does not shrink it again.
    shrunk_until: Instant,
}

impl Default for Window {
    fn default() -> Self {
        let deviation = Duration::from_millis(500);
        Self {
            blocks: 2.0 * LOWER_BOUND,
            best: Duration::MAX,
            smoothed_latency: Duration::ZERO,
            deviation,
            shrunk_until: Instant::ZERO,
        }
    }
}

impl Window {
    /// Returns the number of requests that may be outstanding.
    pub(super) const fn blocks(&self) -> usize {
        self.blocks as usize
    }

    /// Updates the window for a block that arrived `after` it was requested.
    pub(super) fn arrived(&mut self, after: Duration) {
        if self.best == Duration::MAX {
            (self.smoothed_latency, self.deviation) = (after, after / 2);
        }
        self.best = self.best.min(after);
        self.deviation = (self.deviation * 3 + self.smoothed_latency.abs_diff(after)) / 4;
        self.smoothed_latency = (self.smoothed_latency * 7 + after) / 8;
        let waited = (after - self.best).as_secs_f64() / TARGET.as_secs_f64();
        self.blocks = (self.blocks + (1.0 - waited).max(-1.0) / self.blocks).clamp(LOWER_BOUND, UPPER_BOUND);
    }

    /// Halves the window after the loss of a request sent at `asked`.
    pub(super) fn lost(&mut self, asked: Instant, now: Instant) {
        // Shrink only once for lost requests that were in flight at the same time.
        if asked >= self.shrunk_until {
            self.blocks = (self.blocks / 2.0).max(LOWER_BOUND);
            self.shrunk_until = now;
        }
    }

    pub(super) fn timeout(&self) -> Duration {
        (self.smoothed_latency + 4 * self.deviation).clamp(TIMEOUT_MIN, TIMEOUT_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the steady-state window on a link that takes `each` to transmit one block.
    fn steady_window(round_trip: Duration, each: Duration) -> usize {
        let mut window = Window::default();
        for arrived in 1..2_000 {
            // The queue is empty at first, and grows by one block per arrival up to the window size.
            let queued = each * arrived.min(window.blocks() as u32);
            window.arrived(queued.max(round_trip + each));
        }
        window.blocks()
    }

    #[test]
    fn window_tracks_the_bandwidth_delay_product() {
        let ms = Duration::from_millis;
        assert_eq!(steady_window(ms(20), ms(300)), LOWER_BOUND as usize);
        // The 100 ms round trip holds ten blocks, and the target queuing delay allows twenty more.
        assert!((25..=32).contains(&steady_window(ms(100), ms(10))), "{}", steady_window(ms(100), ms(10)));
        assert!(steady_window(ms(1), Duration::from_micros(30)) >= WINDOW_MAX - 1);
    }

    #[test]
    fn simultaneous_losses_shrink_the_window_once() {
        let mut window = Window { blocks: 40.0, ..Window::default() };
        let at = |seconds: u64| Instant::ZERO + Duration::from_secs(seconds);
        (0..5).for_each(|_| window.lost(at(1), at(3)));
        assert_eq!(window.blocks(), 20);
        window.lost(at(4), at(6));
        assert_eq!(window.blocks(), 10);
    }
}
