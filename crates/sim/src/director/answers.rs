//! Learns from the successful calls of a run which peers can be expected to answer again.
//!
//! Where only a leader answers, no peer can: an earlier leader may rightly stay a follower.

use std::collections::{BTreeMap, BTreeSet};

/// Peers serve side by side if successes have passed from one to another this often without a fault in between, and in at
/// least one case of so many. Elections are far rarer.
const TURNS_MIN: u64 = 4;
const TURNS_ONE_IN: u64 = 4;

#[derive(Clone, Default)]
pub(super) struct Answers {
    /// The peer that has completed each successful call.
    pub peer_of: BTreeMap<u64, u32>,
    /// The peers with a success since the last fault, and the latest of them.
    recent: BTreeSet<u32>,
    latest: Option<u32>,
    /// The number of successes that followed another with no fault in between, and how many were at another peer.
    pairs: u64,
    turns: u64,
}

impl Answers {
    pub(super) fn succeeded(&mut self, id: u64, peer: u32) {
        self.peer_of.insert(id, peer);
        self.recent.insert(peer);
        if let Some(previous) = self.latest.replace(peer) {
            self.pairs += 1;
            if previous != peer {
                self.turns += 1;
            }
        }
    }

    pub(super) fn disturbed(&mut self) {
        self.recent.clear();
        self.latest = None;
    }

    /// Returns whether this peer has had a success since the last fault.
    pub(super) fn has_recovered(&self, peer: u32) -> bool {
        self.recent.contains(&peer)
    }

    /// Returns the peers that have answered, if they did so side by side.
    pub(super) fn servers(&self) -> BTreeSet<u32> {
        let is_shared = self.turns >= TURNS_MIN && self.turns * TURNS_ONE_IN >= self.pairs;
        self.peer_of.values().copied().filter(|_| is_shared).collect()
    }
}
