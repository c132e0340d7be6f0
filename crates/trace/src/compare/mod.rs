//! Finds the first divergence between two runs.

mod by_event;
mod by_peer;

use rumormill_core::trace::Event;
use serde::Serialize;

use crate::{Mode, Run};

/// Maximum number of matching events shown as context before a difference.
const BEFORE_MAX: usize = 5;

/// The result of comparing two runs.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Comparison {
    /// How the events were aligned.
    pub aligned: Aligned,
    /// The number of matching events before the difference. In a per-peer comparison, it is summed over all peers.
    pub same: u64,
    /// The first difference, if there is one.
    pub difference: Option<Difference>,
    /// Notes on what was not compared, and why.
    pub notes: Vec<String>,
}

/// The first event that differs.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Difference {
    /// The number of matching events before the difference, in the whole run or at the affected peer.
    pub n: u64,
    /// The left run's event, or `None` if that run has no more.
    pub left: Option<Event>,
    /// The right run's event, or `None` if that run has no more.
    pub right: Option<Event>,
    /// Up to five preceding matching events of the left run, oldest first.
    pub before: Vec<Event>,
}

/// How the events of two runs are aligned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub enum Aligned {
    /// Event by event in recorded order, comparing all fields. Used for two simulations.
    #[serde(rename = "event by event")]
    Events,
    /// Per peer, comparing kind, name and remote peer. Used if either run has real peers, because times, sizes and
    /// contents may then differ, and nearly simultaneous events of different peers have no fixed order.
    #[serde(rename = "peer by peer")]
    Peers,
}

impl Aligned {
    /// Returns a human-readable name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Events => "event by event",
            Self::Peers => "peer by peer",
        }
    }
}

/// Finds the first divergence between two runs.
///
/// Two simulations are compared event by event. Otherwise each peer's events are compared in order by kind, name and
/// remote peer, ignoring times. If several peers differ, the difference that is earliest in the left run is reported,
/// because no other can have caused it. The per-peer comparison skips drops, faults, notes and measurements, and also
/// progress, which real peers report less often. It buffers up to two million events while one run is ahead.
#[must_use]
pub fn compare(left: &Run, right: &Run) -> Comparison {
    if left.file().mode == Mode::Sim && right.file().mode == Mode::Sim {
        by_event::compare(left, right)
    } else {
        by_peer::compare(left, right)
    }
}
