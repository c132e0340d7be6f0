//! Frames: the payload of overlay packets when nodes carry streams for applications.

use rumormill_core::PeerId;
use serde::{Deserialize, Serialize};

use crate::overlay::LINKS_MAX;

/// Bytes of a service's name, or of the reason why there is none, at most.
pub const NAME_MAX: usize = 256;

/// A stream, as both its ends call it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StreamId {
    /// Who has opened it.
    pub by: PeerId,
    /// Its number there.
    pub number: u64,
}

/// What one end of a stream says to the other, or one node to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Frame {
    /// Wants a stream to what is called this there.
    Open(StreamId, String),
    /// It is open.
    Accept(StreamId),
    /// It is not, because of this.
    Refuse(StreamId, String),
    /// Bytes, and where they belong.
    Data(StreamId, u64, #[serde(with = "serde_bytes")] Vec<u8>),
    /// There is room for so many bytes in all.
    Room(StreamId, u64),
    /// Nothing comes after so many bytes.
    End(StreamId, u64),
    /// There is no such stream any more.
    Reset(StreamId),
    /// Why has the receiver the links that it has? With a number for the answer.
    Why(u64),
    /// The answer.
    Because(u64, WiringReport),
}

/// A node's links with the utility of each.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WiringReport {
    /// Whose they are.
    pub node: PeerId,
    /// What it costs the node to reach all others, in milliseconds; none when it does not reach all.
    pub cost: Option<f64>,
    /// Its links.
    pub links: Vec<LinkUtility>,
}

/// The utility of a link to the node that has it. Costs are in milliseconds, for reaching all other nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkUtility {
    /// To whom it leads.
    pub to: PeerId,
    /// What the link itself costs.
    pub direct: f64,
    /// For how many others it is the first hop.
    pub carries: u32,
    /// What it would cost without it; none when some could not be reached then.
    pub without: Option<f64>,
    /// The best other link in its place, and what it would cost with that.
    pub instead: Option<(PeerId, f64)>,
}

impl Frame {
    /// The frame in a parcel; none when no correct node could have sent it.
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
        // It has only plain fields, and a vector takes all that comes.
        postcard::to_stdvec(self).unwrap_or_default()
    }
}
