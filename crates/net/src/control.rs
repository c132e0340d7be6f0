//! The control protocol between a peer process and its supervisor: postcard messages over one loopback TCP connection,
//! each prefixed with its length as a big-endian u32.

use std::io;

use rumormill_core::facts::Complaint;
use rumormill_core::plan::Fault;
use rumormill_core::trace::Event;
use rumormill_core::{Duration, Instant};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// Maximum size of a control message, in bytes.
pub(crate) const MAX_DOCUMENT_BYTES: usize = 4 << 20;

/// Maximum size of the first message, which arrives before the process is authenticated.
pub(crate) const MAX_HELLO_BYTES: usize = 256;

/// A message from a process to its supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Up {
    /// The first message, which authenticates the process.
    Hello { token: [u8; 32], unit: u32, generation: u32 },
    /// All peers of the process have registered with the tracker and can boot.
    Ready,
    /// A batch of trace events. `dropped` counts earlier events lost because the supervisor fell behind.
    Trace { events: Vec<Event>, dropped: u64 },
    /// The progress of the process's peers. Sent after a change, at most once every [`REPORT_EVERY`].
    Status(Vec<PeerStatus>),
    /// A peer has failed.
    Failed { peerid: u32, error: Complaint },
}

/// A message from the supervisor to a process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Down {
    /// The run began at `start_ns` on the machine's monotonic clock. `past` holds the faults injected so far.
    Go { start_ns: u64, past: Vec<TimedFault> },
    /// A fault that the peer process injects itself: a network fault, a slowdown or clock skew.
    Fault(TimedFault),
    /// Crashes one of several peers in a process. A process with a single peer is sent a signal instead.
    Crash { peerid: u32 },
    /// Restarts a crashed peer in a process that hosts several peers.
    Boot { peerid: u32, incarnation: u32 },
    /// Pauses or resumes one peer in a process that hosts several peers.
    Pause { peerid: u32, paused: bool },
    /// A user's request to a peer's protocol.
    Request { peerid: u32, text: String },
    /// Shuts the process down gracefully.
    Stop,
}

/// A fault and its time on the run's clock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct TimedFault {
    pub at: Instant,
    pub fault: Fault,
}

/// The progress of one incarnation of a peer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PeerStatus {
    pub peerid: u32,
    pub incarnation: u32,
    pub done: bool,
    /// The peer's progress targets, as (name, current value, goal).
    pub targets: Vec<(String, u64, u64)>,
    pub counts: Counts,
}

/// The counters of one incarnation of a peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    pub activations: u64,
    pub sent: u64,
    pub delivered: u64,
    pub dropped: u64,
    pub bytes: u64,
    pub bad_frames: u64,
}

/// Minimum interval between a process's periodic reports.
pub(crate) const REPORT_EVERY: Duration = Duration::from_millis(20);

pub(crate) async fn write<T: Serialize>(to: &mut (impl AsyncWrite + Unpin), document: &T) -> io::Result<()> {
    let mut bytes = vec![0; 4];
    bytes = postcard::serialize_with_flavor(document, bytes).map_err(io::Error::other)?;
    let length = bytes.len() - 4;
    if length > MAX_DOCUMENT_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidData, format!("document of {length} bytes")));
    }
    bytes[..4].copy_from_slice(&(length as u32).to_be_bytes());
    to.write_all(&bytes).await
}

/// Reads one message of at most `limit` bytes. Returns `None` at the end of the connection.
pub(crate) async fn read<T: DeserializeOwned>(
    from: &mut (impl AsyncRead + Unpin),
    limit: usize,
) -> io::Result<Option<T>> {
    let mut length = [0; 4];
    match from.read_exact(&mut length).await {
        Ok(_) => {}
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        Err(error) => return Err(error),
    }
    let length = u32::from_be_bytes(length) as usize;
    if length > limit {
        return Err(io::Error::new(io::ErrorKind::InvalidData, format!("document of {length} bytes")));
    }
    // The buffer grows with the bytes received, so that a length prefix alone cannot force a large allocation.
    let mut bytes = Vec::with_capacity(length.min(64 << 10));
    from.take(length as u64).read_to_end(&mut bytes).await?;
    if bytes.len() < length {
        return Ok(None);
    }
    postcard::from_bytes(&bytes).map(Some).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn control_messages_round_trip_within_size_limit() {
        let mut wire = Vec::new();
        write(&mut wire, &Up::Failed { peerid: 3, error: Complaint::failure("disk full") }).await.unwrap();
        let read_back = read::<Up>(&mut wire.as_slice(), MAX_DOCUMENT_BYTES).await.unwrap();
        assert!(matches!(read_back, Some(Up::Failed { peerid: 3, .. })));
        assert!(read::<Up>(&mut wire.as_slice(), 3).await.is_err());
        assert!(read::<Up>(&mut &wire[..6], MAX_DOCUMENT_BYTES).await.unwrap().is_none());
    }
}
