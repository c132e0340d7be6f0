//! The tracker's configuration. The values come from egoTracker's API document; each comment gives the name used there.

use std::time::Duration;

use rumormill_core::membership::Rules;

/// The tracker's default port (egoTracker's `BOOTSTRAP_PORT`).
pub const PORT: u16 = 61_223;

/// A reply of this many bytes or more is split into segments (egoTracker's `PKT_LIMIT`).
pub const PACKET_BYTES: usize = 8_190;

/// Maximum length of a received line, without its terminator (egoTracker's `MAX_LENGTH`).
pub const LINE_BYTES: usize = 16_384;

/// The modulus of update sequence numbers (egoTracker's `PKT_IDS_LIMIT`).
pub const NUMBERS: u16 = 5_000;

/// The configuration of a tracker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// Interval between a node's announcements (egoTracker's `REWIRING_PERIOD`).
    pub epoch: Duration,
    /// Interval between sweeps for failed nodes (egoTracker's `REMOVE_PERIOD`).
    pub sweep_every: Duration,
    /// Timeout of a probe (egoTracker's `PING_TIMEOUT`).
    pub probe_timeout: Duration,
    /// Number of failed probes after which a node counts as unresponsive.
    pub probes: u32,
    /// How long removed nodes and the hashes of received updates are remembered (egoTracker's `ERASE_HASH`).
    pub remember: Duration,
    /// Maximum number of nodes in the overlay.
    pub nodes_max: usize,
    /// Maximum number of nodes in the reply to a registration, or `None` for all.
    pub told_max: Option<usize>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            epoch: Duration::from_secs(60),
            sweep_every: Duration::from_secs(50),
            probe_timeout: Duration::from_secs(3),
            probes: 3,
            remember: Duration::from_secs(300),
            nodes_max: 10_000,
            told_max: None,
        }
    }
}

impl Config {
    /// Returns how long a node may be silent before it is suspected. A suspect that fails its probes is removed.
    #[must_use]
    pub fn silence(&self) -> Duration {
        self.epoch * 3
    }

    /// Returns the timeouts and the size limit of the membership table.
    pub(super) fn rules(&self) -> Rules {
        Rules {
            silence: self.silence(),
            reported_silence: self.epoch * 3 / 2,
            remember: self.remember,
            members_max: self.nodes_max,
        }
    }
}
