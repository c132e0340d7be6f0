//! Frames: the payload of overlay packets when nodes carry streams for applications.

use rumormill_core::PeerId;
use serde::{Deserialize, Serialize};

use crate::overlay::LINKS_MAX;

/// Maximum length in bytes of a service name or of the reason for a refusal.
pub const NAME_MAX: usize = 256;

/// The ID of a stream, which both endpoints use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StreamId {
    /// The node that opened the stream.
    pub by: PeerId,
    /// The stream number, unique among the streams that `by` has opened.
    pub number: u64,
}

/// A message between two routers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Frame {
    /// Requests a stream to the named service.
    Open(StreamId, String),
    Accept(StreamId),
    /// Refuses the stream, with a reason.
    Refuse(StreamId, String),
    /// Data at this offset.
    Data(StreamId, u64, #[serde(with = "serde_bytes")] Vec<u8>),
    /// Window update: the recipient of this frame may send data up to this offset.
    Room(StreamId, u64),
    /// The stream ends at this offset.
    End(StreamId, u64),
    /// Aborts the stream.
    Reset(StreamId),
    /// Requests a report of the receiver's links and their utility. Contains the request ID.
    Why(u64),
    /// The response to a `Why` frame. Contains the request ID and the wiring report.
    Because(u64, WiringReport),
}

/// A node's links with the utility of each.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WiringReport {
    /// The node.
    pub node: PeerId,
    /// The node's total path cost to all other nodes in milliseconds, or `None` if some are unreachable.
    pub cost: Option<f64>,
    /// Its links.
    pub links: Vec<LinkUtility>,
}

/// Link utility: the effect of one link on its node's cost of reaching all other nodes. Costs are in milliseconds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkUtility {
    /// The link's target.
    pub to: PeerId,
    /// The link's own cost.
    pub direct: f64,
    /// Number of destinations whose best path starts with this link.
    pub carries: u32,
    /// The node's cost without this link, or `None` if some nodes would be unreachable.
    pub without: Option<f64>,
    /// The best alternative neighbor, and the node's cost if it linked to that neighbor instead.
    pub instead: Option<(PeerId, f64)>,
}

impl Frame {
    /// Decodes a packet's payload, or returns `None` if it is malformed.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let frame: Self = postcard::from_bytes(bytes).ok()?;
        let is_sound = match &frame {
            Self::Open(_, text) | Self::Refuse(_, text) => text.len() <= NAME_MAX,
            Self::Because(_, account) => account.links.len() <= LINKS_MAX,
            _ => true,
        };
        is_sound.then_some(frame)
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        // Encoding plain fields into a vector cannot fail.
        postcard::to_vec(self).unwrap_or_default()
    }
}
