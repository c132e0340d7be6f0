//! Messages between overlay nodes.

use std::sync::Arc;

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::coordinates::Coordinates;

/// Maximum number of links in a link state.
pub const LINKS_MAX: usize = 1_024;

/// A link-state advertisement: a node's links and their costs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LinkState {
    /// The origin.
    pub node: PeerId,
    /// The sequence number, which increases with each change, even across restarts.
    pub number: u64,
    /// Each link's target and cost: delay in microseconds, load in thousandths, or bandwidth in kbit/s.
    pub links: SmallVec<(PeerId, u32), 4>,
}

/// A message between two nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Requests an immediate response, to measure the delay.
    Ping {
        /// The sender's ping round.
        round: u32,
        /// The digest of the sender's link-state database, for anti-entropy. Normally set only in pings to neighbors.
        sum: Option<u64>,
    },
    /// The response to a ping.
    Pong {
        /// The round of the ping.
        round: u32,
        /// The sender's Vivaldi coordinates.
        coordinates: Coordinates,
    },
    /// One probe of a packet pair, which measures bandwidth: a small probe immediately followed by a large one.
    Probe {
        /// The number of the pair.
        pair: u32,
        /// Padding, which is empty in the small probe.
        #[serde(with = "serde_bytes")]
        filling: Vec<u8>,
    },
    /// Probe acknowledgement.
    Probed {
        /// The number of the pair.
        pair: u32,
        /// Whether this acknowledges the large probe.
        is_large: bool,
    },
    /// Link states, either flooded or sent to repair missed updates.
    Links(Vec<Arc<LinkState>>),
    /// Link-state summary: the link states that the sender has.
    Have {
        /// The origin and sequence number of each link state.
        states: Vec<(PeerId, u64)>,
        /// Whether this is the reply to another summary. If so, the receiver does not reply with a summary of its own.
        is_answer: bool,
    },
    /// Packet: source-routed data.
    Packet {
        /// The packet ID: the source node and its sequence number.
        of: (PeerId, u64),
        /// The remaining hops, from the next one to the destination.
        path: SmallVec<PeerId, 4>,
        /// The payload.
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
    /// Packet acknowledgement.
    Arrived {
        /// The packet's sequence number.
        number: u64,
    },
}

impl Wire for Message {
    const MAX_BYTES: usize = 1 << 20;

    fn kind(&self) -> &'static str {
        match self {
            Self::Ping { .. } => "ping",
            Self::Pong { .. } => "pong",
            Self::Probe { .. } => "probe",
            Self::Probed { .. } => "probe_ack",
            Self::Links(_) => "link_state",
            Self::Have { .. } => "link_state_summary",
            Self::Packet { .. } => "packet",
            Self::Arrived { .. } => "packet_ack",
        }
    }

    fn may_be_lost(&self) -> bool {
        matches!(self, Self::Ping { .. } | Self::Pong { .. } | Self::Probe { .. } | Self::Probed { .. })
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        match self {
            Self::Links(states) => {
                for state in states {
                    visit(state.node);
                    state.links.iter().for_each(|(to, _)| visit(*to));
                }
            }
            Self::Have { states, .. } => states.iter().for_each(|(node, _)| visit(*node)),
            Self::Packet { of, path, .. } => {
                visit(of.0);
                path.iter().for_each(|peer| visit(*peer));
            }
            Self::Ping { .. } | Self::Pong { .. } | Self::Probe { .. } | Self::Probed { .. } | Self::Arrived { .. } => {
            }
        }
    }
}
