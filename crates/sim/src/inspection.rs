//! The state that the simulator keeps for a peer (timers, queued input, clock and disk), excluding protocol state.

use rumormill_core::trace::Event;
use rumormill_core::{Instant, PeerId};

use crate::shard::probe::Body;

/// The runtime state of one peer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Inspection {
    /// Whether the peer is up and receives its input.
    pub status: PeerStatus,
    /// The number of activations, summed over all of the peer's incarnations.
    pub activations: u32,
    /// The number of trace events from this peer, or 0 if events are not counted.
    pub recorded: u64,
    /// The peer's clock.
    pub clock: Clock,
    /// Pending timers, earliest first.
    pub timers: Listed<Pending>,
    /// Messages in flight to the peer, earliest first.
    pub inbox: Listed<Pending>,
    /// Input that is queued because the peer is paused or slow, in arrival order.
    pub waiting: Listed<Pending>,
    /// The peer's disk.
    pub disk: DiskView,
}

/// The status of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PeerStatus {
    /// The peer is running.
    Up,
    /// The peer is suspended, and its input is queued.
    Paused,
    /// The peer is running, with a delay for each input.
    Slow,
    /// The peer has crashed.
    Down,
    /// The peer left through churn and will return.
    Away,
    /// The peer has not started yet.
    Absent,
}

impl PeerStatus {
    /// Returns the name shown in the lab.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Paused => "paused",
            Self::Slow => "slow",
            Self::Down => "down",
            Self::Away => "away",
            Self::Absent => "absent",
        }
    }
}

/// A peer's clock relative to the run's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clock {
    /// The offset in nanoseconds; negative if the peer's clock is behind.
    pub offset_ns: i64,
    /// The drift in parts per million; negative if the peer's clock is slow.
    pub drift_ppm: i32,
}

/// A truncated list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed<T> {
    /// The first items.
    pub items: Vec<T>,
    /// The number of omitted items.
    pub more: u64,
}

impl<T> Default for Listed<T> {
    fn default() -> Self {
        Self { items: Vec::new(), more: 0 }
    }
}

impl<T> Listed<T> {
    /// Collects the first `limit` items and counts the rest.
    pub(crate) fn of(mut all: impl Iterator<Item = T>, limit: usize) -> Self {
        let items = all.by_ref().take(limit).collect();
        Self { items, more: all.count() as u64 }
    }
}

/// An input that a peer has yet to handle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// The arrival time, or `None` if the input is already queued at the peer.
    pub at: Option<Instant>,
    /// The kind of input.
    pub what: What,
    /// The sender of a message.
    pub from: Option<PeerId>,
    /// The message kind or the timer's name.
    pub name: String,
    /// A human-readable description.
    pub text: String,
    /// The size of a message's body in bytes.
    pub bytes: u32,
}

/// The kind of a pending input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum What {
    /// A message.
    Message,
    /// A timer.
    Timer,
    /// A request.
    Request,
}

/// A peer's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskView {
    /// The pending writes, then the durable entries in key order.
    pub entries: Listed<DiskEntry>,
    /// The total size of the durable keys and values in bytes.
    pub bytes: u64,
}

/// An entry on a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskEntry {
    /// The key.
    pub key: Vec<u8>,
    /// The value, or `None` for a pending removal.
    pub value: Option<Vec<u8>>,
    /// The time at which a pending write becomes durable, or `None` if the entry is durable.
    pub durable_at: Option<Instant>,
}

/// The event at which a replay stopped.
#[derive(Clone, Debug, PartialEq)]
pub struct Found {
    /// The event, as it appears in a recording.
    pub event: Event,
    /// The event's message, if it has one.
    pub message: Option<Body>,
}
