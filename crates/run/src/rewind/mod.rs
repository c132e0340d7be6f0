//! Time travel in a simulated run: its state at any time, and its encoded messages.
//!
//! None of this is recorded. A simulation is deterministic, so it is replayed from `run.json`, and checkpoints are kept
//! along the way. Any time is a short replay from the nearest checkpoint.

mod cache;
mod seen;

use rumormill_core::Instant;
use rumormill_core::trace::{Event, EventId};
use rumormill_sim::Body;

pub use cache::Rewinder;
pub use rumormill_sim::tree::Tree;
pub use seen::Seen;

/// A moment of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum At {
    /// After everything that happens up to this time.
    Time(Instant),
    /// Right after the activation that recorded this event.
    Event(EventId),
}

/// Why a moment cannot be shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RewindError {
    /// Nobody has this number.
    #[error("there is no peer {peer}; they are numbered 1 to {peers}")]
    Peer {
        /// The number.
        peer: u32,
        /// How many there are.
        peers: u32,
    },
    /// The run has no such event, or not yet.
    #[error("the run has no event {}", .event.0)]
    Event {
        /// Its id.
        event: EventId,
    },
    /// The event is about no message.
    #[error("event {} has no message", .event.0)]
    NoMessage {
        /// Its id.
        event: EventId,
    },
}

/// A run that can be gone back in, whatever its protocol. `latest` is how far the run itself is: beyond
/// that there is nothing to see.
pub trait Rewind: Send {
    /// A peer at a moment.
    ///
    /// # Errors
    /// When there is no such peer or event.
    fn state(&mut self, peer: u32, at: At, latest: Instant) -> Result<Seen, RewindError>;

    /// The event as it is recorded, and its message.
    ///
    /// # Errors
    /// When there is no such event, or it is about no message.
    fn message(&mut self, event: EventId, latest: Instant) -> Result<(Event, Body), RewindError>;

    /// When a fault happens that comes right after this moment.
    ///
    /// # Errors
    /// When there is no such event.
    fn fault_time(&mut self, at: At, latest: Instant) -> Result<Instant, RewindError>;

    /// How the whole run ended, and how far it went: see [`rumormill_sim::Report`].
    #[cfg(test)]
    fn report(&mut self) -> rumormill_sim::Report;
}

#[cfg(test)]
mod tests;
