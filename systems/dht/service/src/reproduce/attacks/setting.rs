//! The parameters of one run with attackers, and their conversion to a run request.

use rumormill_run::Order;
use serde_json::Value;

use super::tally::Tally;

/// A hash table, and who attacks it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Setting {
    pub(super) peers: u32,
    /// What attackers do, and which part of all nodes they are.
    pub(super) attack: &'static str,
    pub(super) share: f64,
    /// Do attackers tell their neighbors only of each other?
    pub(super) eclipse: bool,
    /// Do nodes ask successors that their neighbors do not name any more?
    pub(super) doubt: bool,
    /// Do nodes sign what they write?
    pub(super) signed: bool,
    /// Copies of each key: more than half of them must answer.
    pub(super) copies: u64,
    /// Bytes a second that a node keeps for each other one; 0: no limit.
    pub(super) intake: u64,
}

impl Setting {
    /// Nobody attacks.
    pub(super) const fn new(peers: u32) -> Self {
        Self { peers, attack: "none", share: 0.0, eclipse: false, doubt: false, signed: false, copies: 3, intake: 0 }
    }

    /// The run, and what counts in it.
    pub(super) fn ordered(&self) -> (Order, Tally) {
        let mut order = Order::new("attacks");
        let quorum = self.copies / 2 + 1;
        let values: [(&str, Value); 10] = [
            ("peers", self.peers.into()),
            ("attack", self.attack.into()),
            ("attackers", if self.attack == "none" { 0.0 } else { self.share }.into()),
            ("eclipsers", if self.eclipse { self.share } else { 0.0 }.into()),
            ("verify_successors", self.doubt.into()),
            ("signed", self.signed.into()),
            ("replication_factor", self.copies.into()),
            ("read_quorum", quorum.into()),
            ("write_quorum", quorum.into()),
            ("rate_limit", self.intake.into()),
        ];
        order.values.extend(values.map(|(name, value)| (name.to_string(), value)));
        let honest = self.peers - (f64::from(self.peers) * self.share) as u32;
        (order, Tally::new(self.peers, honest))
    }
}
