//! The parameters of one run with attackers, and their conversion to a run request.

use rumormill_run::RunRequest;
use serde_json::Value;

use super::tally::Tally;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Setting {
    pub(super) peers: u32,
    pub(super) attack: &'static str,
    pub(super) share: f64,
    pub(super) eclipse: bool,
    /// Whether a node pings a known successor that is missing from a neighbor's list before dropping it.
    pub(super) verifies_successors: bool,
    pub(super) signed: bool,
    /// The replication factor. Quorums are majorities.
    pub(super) copies: u64,
    /// The rate limit per peer in bytes per second; 0 is unlimited.
    pub(super) rate_limit: u64,
}

impl Setting {
    /// Returns a run without attackers.
    pub(super) const fn new(peers: u32) -> Self {
        Self {
            peers,
            attack: "none",
            share: 0.0,
            eclipse: false,
            verifies_successors: false,
            signed: false,
            copies: 3,
            rate_limit: 0,
        }
    }

    pub(super) fn order_and_tally(&self) -> (RunRequest, Tally) {
        let mut run_request = RunRequest::new("attacks");
        let quorum = self.copies / 2 + 1;
        let values: [(&str, Value); 10] = [
            ("peers", self.peers.into()),
            ("attack", self.attack.into()),
            ("attackers", if self.attack == "none" { 0.0 } else { self.share }.into()),
            ("eclipsers", if self.eclipse { self.share } else { 0.0 }.into()),
            ("verify_successors", self.verifies_successors.into()),
            ("signed", self.signed.into()),
            ("replication_factor", self.copies.into()),
            ("read_quorum", quorum.into()),
            ("write_quorum", quorum.into()),
            ("rate_limit", self.rate_limit.into()),
        ];
        run_request.values.extend(values.map(|(name, value)| (name.to_string(), value)));
        let honest = self.peers - (f64::from(self.peers) * self.share) as u32;
        (run_request, Tally::new(self.peers, honest))
    }
}
