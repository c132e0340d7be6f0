//! Summary statistics of a run.

mod file;
mod progress;
mod tally;
mod timeline;

use std::collections::BTreeMap;

use rumormill_core::trace::Kind;
use serde::{Deserialize, Serialize};

use crate::scan::Scan;
use crate::{Link, Run};

pub(crate) use tally::Tally;
pub use timeline::Activity;

/// Summary statistics of a run, computed from its events.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Summary {
    /// The number of events read.
    pub events: u64,
    /// Notes that explain which events were left out of the counts.
    pub notes: Vec<String>,
    /// The number of peers that have at least one event.
    pub peers: u64,
    /// The number of peers that meet all their progress targets at the end of the run.
    pub done: u64,
    /// Time of the last event, in seconds.
    pub last_s: f64,
    /// Time of the first delivery, in seconds.
    pub first_delivery_s: Option<f64>,
    /// Time of the last delivery, in seconds.
    pub last_delivery_s: Option<f64>,
    /// The count of each event kind that occurred, in `Kind::ALL` order.
    pub kinds: Vec<(Kind, u64)>,
    /// Message counts by name.
    pub messages: BTreeMap<String, MessageCount>,
    /// Counts of lost messages by reason.
    pub lost: BTreeMap<String, u64>,
    /// Targets by name.
    pub targets: BTreeMap<String, TargetCount>,
    /// The first thousand faults, crashes and restarts, in order.
    pub faults: Vec<FaultLine>,
    /// The ten links with the most messages.
    pub top_links: Vec<Link>,
    /// The number of links that carried messages.
    pub links: u64,
    /// Up to ten of the slowest peers: first the unfinished ones, then the last to finish.
    pub slowest: Vec<Slow>,
    /// The activity over time.
    pub activity: Activity,
}

/// The counts for one kind of message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MessageCount {
    /// The number of messages sent.
    pub sent: u64,
    /// The number of messages delivered.
    pub delivered: u64,
    /// The number of messages dropped.
    pub dropped: u64,
    /// The total size of the sent messages' bodies.
    pub bytes: u64,
}

/// How many peers met one progress target, and when.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TargetCount {
    /// The number of peers that met the target.
    pub met: u64,
    /// Number of peers that reported a goal for this target.
    pub peers: u64,
    /// Sum of the peers' values.
    pub value: u64,
    /// Sum of the peers' goals.
    pub goal: u64,
    /// The earliest time at which a peer met the target, in seconds.
    pub first_met_s: Option<f64>,
    /// The latest time at which a peer met the target, in seconds.
    pub last_met_s: Option<f64>,
}

/// A fault, a crash or a restart.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FaultLine {
    /// The time, in seconds.
    pub at_s: f64,
    /// The affected peer, or 0 for the network as a whole.
    pub peer: u64,
    /// The kind of event.
    pub kind: Kind,
    /// Name of the fault.
    pub name: String,
    /// A description of the fault.
    pub text: String,
}

/// One of the slowest peers.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Slow {
    /// The peer's number.
    pub peer: u64,
    /// When the peer finished, in seconds, or `None` if it is not done.
    pub done_s: Option<f64>,
}

impl Summary {
    /// Summarizes all readable events of a run. A simulation that has ended has its summary stored.
    #[must_use]
    pub fn of(run: &Run) -> Self {
        if let Some(stored) = Self::stored(run) {
            return stored;
        }
        let (mut scan, mut tally) = (Scan::new(run), Tally::default());
        while let Some(event) = scan.next() {
            tally.add(&event);
        }
        let mut summary = tally.summary();
        summary.notes.splice(0..0, scan.notes);
        summary
    }

    /// Returns the number of events of this kind.
    #[must_use]
    pub fn count(&self, kind: Kind) -> u64 {
        self.kinds.iter().find(|&&(known, _)| known == kind).map_or(0, |&(_, count)| count)
    }
}
