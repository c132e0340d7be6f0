//! Time travel in a simulated run: its state at any time, and its encoded messages.
//!
//! States and message bodies are not recorded. Simulations are deterministic, so the run is replayed from `run.json`,
//! with periodic checkpoints. A query then needs only a short replay from the nearest checkpoint. States that
//! cannot be cloned have no checkpoints, so going back replays the run from its start.

mod cache;
mod opaque;
mod peer_view;

use rumormill_core::Instant;
use rumormill_core::trace::{Event, EventId};
use rumormill_sim::Body;

pub use cache::Rewinder;
pub(crate) use opaque::rerunning;
pub use peer_view::Seen;
pub use rumormill_sim::tree::Tree;

/// A point in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum At {
    /// After all events up to and including this time.
    Time(Instant),
    /// Right after the activation that recorded this event.
    Event(EventId),
}

/// Why a point in a run cannot be inspected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RewindError {
    /// The peer does not exist.
    #[error("there is no peer {peer}; they are numbered 1 to {peers}")]
    Peer {
        /// The requested peer.
        peer: u32,
        /// The number of peers.
        peers: u32,
    },
    /// The event does not exist, or has not happened yet.
    #[error("the run has no event with this id")]
    Event {
        /// The requested event.
        event: EventId,
    },
    /// The event has no message.
    #[error("the event has no message")]
    NoMessage {
        /// The requested event.
        event: EventId,
    },
    /// The protocol's external program could not be restarted.
    #[error("the run cannot be repeated; if its program has changed, start a new run")]
    Restart,
}

/// A rewindable run of any protocol. No query goes beyond `latest`, the time that the original run has reached.
pub trait Rewind: Send {
    /// Returns a view of `peer` at `at`.
    ///
    /// # Errors
    /// When there is no such peer or event.
    fn state(&mut self, peer: u32, at: At, latest: Instant) -> Result<Seen, RewindError>;

    /// Returns a trace event and the body of the message that it refers to.
    ///
    /// # Errors
    /// When the event does not exist or has no message.
    fn message(&mut self, event: EventId, latest: Instant) -> Result<(Event, Body), RewindError>;

    /// Returns the time at which a fault would apply if it were injected right after `at`.
    ///
    /// # Errors
    /// When there is no such event.
    fn fault_time(&mut self, at: At, latest: Instant) -> Result<Instant, RewindError>;

    /// Runs to the end and returns the [`rumormill_sim::Report`].
    #[cfg(test)]
    fn report(&mut self) -> rumormill_sim::Report;
}

#[cfg(test)]
mod tests;
