//! The progress and the final report of a run.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::facts::{Complaint, Refusal, Symptom};
use rumormill_core::property::Violation;
use rumormill_core::{Instant, Outcome};
use serde::{Deserialize, Serialize};

use crate::Digest;

/// For example `1 fault` or `2 faults`.
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The outcome and statistics of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Report {
    /// The outcome, or [`Outcome::Stopped`] if the run has not ended.
    pub outcome: Outcome,
    /// Why the run failed. Also explains a timeout in which peers met their targets but did not call
    /// [`done`](rumormill_core::Context::done).
    pub failure: Option<String>,
    /// The virtual time at which the last peer finished or the time limit was reached, or else the current time.
    pub virtual_time: Duration,
    /// The number of activations: starts, messages, timers and requests.
    pub events: u64,
    /// Message counts.
    pub messages: Messages,
    /// The progress targets that peers reported, by name.
    pub targets: BTreeMap<String, TargetReport>,
    /// The number of peers that are up.
    pub up: u32,
    /// The number of peers that are up, have declared themselves done, and meet all their progress targets.
    pub done: u32,
    /// The digest of the run.
    pub digest: Digest,
    /// The number of planned or injected faults that were applied. Those due after the run ended are not counted.
    #[serde(default)]
    pub faults: u64,
    /// The violation that ended the run, or all violations found at its end.
    pub violations: Vec<Violation>,
    /// The event count at which the violated global invariant was last seen to hold. Set only if the invariant was
    /// checked periodically rather than after every event (see [`EXACT_PEERS`](crate::EXACT_PEERS)). Rerun with
    /// [`Checks::exactly_from`](crate::Checks::exactly_from) to find the exact event.
    pub well_at: Option<u64>,
    /// The facts of each of the `violations`, and then those of the `failure`.
    #[serde(default)]
    pub complaints: Vec<Complaint>,
}

impl Report {
    /// Returns the error of the harness that ended the run, such as a client that hangs. It is no bug of the service.
    #[must_use]
    pub fn refusal(&self) -> Option<&str> {
        if self.complaints.is_empty() {
            // A report that an earlier release has stored has only texts.
            return Refusal::in_stored(self.failure_text());
        }
        self.refused().map(Refusal::why)
    }

    /// Like [`Report::refusal`], with its kind.
    #[must_use]
    pub fn refused(&self) -> Option<&Refusal> {
        self.complaints.iter().find_map(|complaint| match complaint {
            Complaint::Refused(refusal) => Some(refusal),
            _ => None,
        })
    }

    /// Returns how the first violation shows, or else the failure.
    pub fn symptom(&self) -> &Symptom {
        self.complaints.first().and_then(Complaint::symptom).unwrap_or(&Symptom::Other)
    }

    /// Returns the text of that one.
    pub fn failure_text(&self) -> &str {
        let of_violation = self.violations.first().map(|violation| &violation.text);
        of_violation.or(self.failure.as_ref()).map_or("", String::as_str)
    }

    /// Returns how the violation of a property shows, if there is one.
    pub fn symptom_of(&self, property: &str) -> Option<&Symptom> {
        let index = self.violations.iter().position(|violation| violation.property == property)?;
        self.complaints.get(index)?.symptom()
    }
}

/// Message counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Messages {
    /// Messages that protocols sent.
    pub sent: u64,
    /// Messages delivered to protocols. A duplicated message counts twice.
    pub delivered: u64,
    /// Messages dropped by the network, by a full queue, or at a peer that was down.
    pub dropped: u64,
    /// Duplicates created by the network.
    pub duplicated: u64,
    /// The total size of the bodies of all sent messages in bytes.
    pub bytes: u64,
}

/// How many peers have reached one progress target, which they report with `Context::progress`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetReport {
    /// The number of peers that currently meet the target.
    pub met: u32,
    /// The number of peers that have ever reported progress towards the target.
    pub peers: u32,
}

/// The progress of a run. It is cheap to query between any two steps.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Status {
    /// Virtual time.
    pub now: Instant,
    /// See [`Report::events`].
    pub events: u64,
    /// The number of peers in the run.
    pub peers: u32,
    /// The number of peers that are up.
    pub up: u32,
    /// The number of peers that are up, have declared themselves done, and meet all their progress targets.
    pub done: u32,
    /// The number of peers that must be done for the run to complete: all except those that are permanently down.
    pub expected: u32,
    /// Message counts.
    pub messages: Messages,
    /// The progress targets that peers reported, by name.
    pub targets: BTreeMap<String, TargetReport>,
}

impl Messages {
    pub(crate) fn join(self, other: Self) -> Self {
        Self {
            sent: self.sent + other.sent,
            delivered: self.delivered + other.delivered,
            dropped: self.dropped + other.dropped,
            duplicated: self.duplicated + other.duplicated,
            bytes: self.bytes + other.bytes,
        }
    }
}
