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
use rumormill_programs::HostState;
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
    /// The peers are not whole programs on simulated hosts.
    #[error("only the hosts of servers(..) and maelstrom(..) show their files, processes and connections")]
    NoHosts,
    /// The peers exchange messages, and no packets.
    #[error("the run has no packets that can be captured")]
    NoPackets,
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

    /// Returns a host's processes, sockets and files after all events up to `time`, or why its programs could not be
    /// brought there.
    ///
    /// # Errors
    /// When there is no such peer, or it is not a host.
    fn host(&mut self, peer: u32, time: Instant, latest: Instant) -> Result<Result<HostState, String>, RewindError> {
        let _ = (peer, time, latest);
        Err(RewindError::NoHosts)
    }

    /// Repeats a run of hosts, and passes its events to `sink`. The `body` of a send is the whole encoded message.
    ///
    /// # Errors
    /// When the run has no hosts, or cannot be repeated.
    fn capture(&mut self, latest: Instant, sink: &mut dyn FnMut(&Event)) -> Result<(), RewindError> {
        let _ = (latest, sink);
        Err(RewindError::NoPackets)
    }

    /// Runs to the end and returns the [`rumormill_sim::Report`].
    #[cfg(test)]
    fn report(&mut self) -> rumormill_sim::Report;
}

#[cfg(test)]
mod tests;
