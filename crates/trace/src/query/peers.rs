//! A dense map from peer numbers to `u64` values.

use rumormill_core::MAX_PEERS;

/// A `u64` for each peer, 0 by default. Memory use is proportional to the highest peer number that was set.
#[derive(Default)]
pub(super) struct PerPeer(Vec<u64>);

impl PerPeer {
    pub(super) fn get(&self, peer: u32) -> u64 {
        self.0.get(peer as usize).copied().unwrap_or(0)
    }

    pub(super) fn set(&mut self, peer: u32, value: u64) {
        // Event ids have 24 bits for the peer, so this clamps no valid peer number.
        let index = peer.min(MAX_PEERS) as usize;
        if self.0.len() <= index {
            self.0.resize(index + 1, 0);
        }
        self.0[index] = value;
    }

    /// Iterates over the peers with non-zero values.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u32, u64)> {
        (0..).zip(self.0.iter().copied()).filter(|&(_, value)| value > 0)
    }
}
