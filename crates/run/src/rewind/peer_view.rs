//! The view of a peer at one time, as the lab shows it.

use rumormill_core::Instant;
use rumormill_core::trace::EventId;
use rumormill_sim::tree::{Tree, bytes_text};
use rumormill_sim::{DiskView, Inspection, Listed, PeerStatus, Pending, What};
use serde::Serialize;

/// A view of a peer at one point in a run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Seen {
    peer: u32,
    /// Virtual time in seconds.
    t: f64,
    /// The id of the event after which this view was taken, as a decimal string.
    event: Option<String>,
    up: bool,
    status: &'static str,
    activations: u32,
    clock: Clock,
    /// The peer's state.
    pub state: Tree,
    /// The peer's state before its last activation.
    pub before: Option<Tree>,
    /// The dotted paths at which the two states differ.
    pub changed: Vec<String>,
    timers: Vec<Waiting>,
    timers_more: u64,
    inbox: Vec<Waiting>,
    inbox_more: u64,
    waiting: Vec<Waiting>,
    waiting_more: u64,
    disk: Disk,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
struct Clock {
    offset_ns: i64,
    drift_ppm: i32,
}

/// A pending message, timer or request.
#[derive(Clone, Debug, PartialEq, Serialize)]
struct Waiting {
    /// The due time in seconds, or `None` if it is already queued at the peer.
    at: Option<f64>,
    what: &'static str,
    from: Option<u64>,
    kind: String,
    text: String,
    bytes: u32,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
struct Disk {
    entries: Vec<DiskEntry>,
    /// The total size of all durable keys and values.
    bytes: u64,
    more: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
struct DiskEntry {
    key: String,
    /// The value as text, or `removed` for a pending deletion.
    value: String,
    bytes: usize,
    durable: bool,
    /// The time in seconds at which a pending write becomes durable.
    durable_at: Option<f64>,
}

pub(super) const fn is_up(status: PeerStatus) -> bool {
    matches!(status, PeerStatus::Up | PeerStatus::Paused | PeerStatus::Slow)
}

impl Seen {
    /// The maximum length of each list: timers, messages, queued inputs and disk keys.
    pub const LISTED_MAX: usize = 100;

    /// The virtual time of this view, in seconds.
    #[must_use]
    pub const fn seconds(&self) -> f64 {
        self.t
    }

    pub(super) fn new(
        peer: u32,
        now: Instant,
        event: Option<EventId>,
        state: Tree,
        before: Option<Tree>,
        kept: Inspection,
    ) -> Self {
        let (timers, timers_more) = listed(kept.timers);
        let (inbox, inbox_more) = listed(kept.inbox);
        let (waiting, waiting_more) = listed(kept.waiting);
        Self {
            peer,
            t: now.as_secs_f64(),
            event: event.map(|event| event.0.to_string()),
            up: is_up(kept.status),
            status: kept.status.name(),
            activations: kept.activations,
            clock: Clock { offset_ns: kept.clock.offset_ns, drift_ppm: kept.clock.drift_ppm },
            changed: before.as_ref().map(|before| state.differs_from(before)).unwrap_or_default(),
            state,
            before,
            timers,
            timers_more,
            inbox,
            inbox_more,
            waiting,
            waiting_more,
            disk: disk(kept.disk),
        }
    }
}

/// Returns the listed items, and the number of those that the list leaves out.
fn listed(list: Listed<Pending>) -> (Vec<Waiting>, u64) {
    (list.items.into_iter().map(waiting).collect(), list.more)
}

fn waiting(pending: Pending) -> Waiting {
    Waiting {
        at: pending.at.map(Instant::as_secs_f64),
        what: match pending.what {
            What::Timer => "timer",
            What::Request => "request",
            _ => "message",
        },
        from: pending.from.map(|from| from.0),
        kind: pending.name,
        text: pending.text,
        bytes: pending.bytes,
    }
}

fn disk(disk: DiskView) -> Disk {
    Disk {
        entries: disk.entries.items.into_iter().map(disk_entry).collect(),
        bytes: disk.bytes,
        more: disk.entries.more,
    }
}

fn disk_entry(entry: rumormill_sim::DiskEntry) -> DiskEntry {
    DiskEntry {
        key: bytes_text(&entry.key),
        bytes: entry.value.as_ref().map_or(0, Vec::len),
        value: match &entry.value {
            Some(value) => bytes_text(value),
            None => "removed".into(),
        },
        durable: entry.durable_at.is_none(),
        durable_at: entry.durable_at.map(Instant::as_secs_f64),
    }
}
