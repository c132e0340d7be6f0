//! The tracker's configuration. The values are those of egoTracker's API document, whose names are given with each.

use std::time::Duration;

use rumormill_core::membership::Rules;

/// Where nodes find the tracker: `BOOTSTRAP_PORT`.
pub const PORT: u16 = 61_223;

/// A reply that would have this many bytes comes in segments: `PKT_LIMIT`.
pub const PACKET_BYTES: usize = 8_190;

/// The longest line without its end that is read: `MAX_LENGTH`.
pub const LINE_BYTES: usize = 16_384;

/// Updates are numbered modulo this: `PKT_IDS_LIMIT`.
pub const NUMBERS: u16 = 5_000;

/// How a tracker works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// How often nodes announce themselves: `REWIRING_PERIOD`.
    pub epoch: Duration,
    /// How often the tracker looks for nodes that are gone: `REMOVE_PERIOD`.
    pub sweep_every: Duration,
    /// How long a node may take to answer a probe: `PING_TIMEOUT`.
    pub probe_timeout: Duration,
    /// How often it is probed before it counts as silent.
    pub probes: u32,
    /// So long a node that is gone is remembered, and an update that was seen: `ERASE_HASH`.
    pub remember: Duration,
    /// The most nodes of the overlay.
    pub nodes_max: usize,
    /// The most nodes that a newcomer is told of; all without.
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
    /// A node that is silent for longer is suspected, and gone when it does not answer a probe.
    #[must_use]
    pub fn silence(&self) -> Duration {
        self.epoch * 3
    }

    /// By which rules nodes are there, or gone.
    pub(super) fn rules(&self) -> Rules {
        Rules {
            silence: self.silence(),
            reported_silence: self.epoch * 3 / 2,
            remember: self.remember,
            members_max: self.nodes_max,
        }
    }
}
