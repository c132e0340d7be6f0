//! Learns from the successful calls of a run which peers can be expected to answer again.
//!
//! Where only a leader answers, no peer can: an earlier leader may rightly stay a follower.

use std::collections::{BTreeMap, BTreeSet};

/// A *switch* is a success that directly follows one at another peer, with no fault in between. Peers serve side by
/// side if a run has at least this many switches.
const SWITCHES_MIN: u64 = 4;

/// At least one in so many pairs of successes must also be a switch. Elections are far rarer than that.
const SWITCHES_ONE_IN: u64 = 4;

/// The successful calls of a run.
#[derive(Clone, Default)]
pub(super) struct Answers {
    /// The peer that has completed each successful call, by the call's id.
    pub peer_of: BTreeMap<u64, u32>,
    /// The peers with a success since the last fault.
    recent: BTreeSet<u32>,
    /// The peer of the latest success since the last fault.
    latest: Option<u32>,
    /// The number of successes that followed another with no fault in between.
    pairs: u64,
    /// The number of those successes that were at another peer than the one before.
    switches: u64,
}

impl Answers {
    pub(super) fn succeeded(&mut self, id: u64, peer: u32) {
        self.peer_of.insert(id, peer);
        self.recent.insert(peer);
        if let Some(previous) = self.latest.replace(peer) {
            self.pairs += 1;
            if previous != peer {
                self.switches += 1;
            }
        }
    }

    /// Records a fault or a recovery.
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
        let is_shared = self.switches >= SWITCHES_MIN && self.switches * SWITCHES_ONE_IN >= self.pairs;
        if is_shared { self.peer_of.values().copied().collect() } else { BTreeSet::new() }
    }
}
