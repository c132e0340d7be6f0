//! Messages between overlay nodes.

use std::sync::Arc;

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::coordinates::Coordinates;

/// Links that a node may say that it has, at most.
pub const LINKS_MAX: usize = 1_024;

/// The links of a node as it says them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LinkState {
    /// Whose they are.
    pub node: PeerId,
    /// Grows with each change, also over its lives.
    pub number: u64,
    /// To whom, and what each costs, in thousandths: microseconds, of a load, or how many kbit/s it carries.
    pub links: SmallVec<[(PeerId, u32); 4]>,
}

/// A message between two nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Asks for an answer at once, to see how long that takes.
    Ping {
        /// Which of the sender's rounds.
        round: u32,
        /// A sum of the link states that it has, said to those whom it has links to.
        sum: Option<u64>,
    },
    /// The answer.
    Pong {
        /// As asked.
        round: u32,
        /// Where the sender is.
        coordinates: Coordinates,
    },
    /// Asks for an answer, to see how much the way carries: a small one, and a large one right behind it.
    Probe {
        /// Which of the sender's pairs.
        pair: u32,
        /// Nothing in the small one.
        #[serde(with = "serde_bytes")]
        filling: Vec<u8>,
    },
    /// The answer.
    Probed {
        /// As asked.
        pair: u32,
        /// Was it the large one?
        is_large: bool,
    },
    /// Link states, new ones or those that were missed.
    Links(Vec<Arc<LinkState>>),
    /// Which link states the sender has.
    Have {
        /// Of whom, and their numbers.
        states: Vec<(PeerId, u64)>,
        /// It answers another one, and is not answered with a further one.
        is_answer: bool,
    },
    /// Packet: source-routed data.
    #[doc(alias = "packet")]
    Parcel {
        /// Who sent it, and its number there.
        of: (PeerId, u64),
        /// Whom it still goes to, the next one first and the receiver last.
        path: SmallVec<[PeerId; 4]>,
        /// Its content.
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
    /// A parcel has arrived.
    Arrived {
        /// Its number.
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
            Self::Parcel { .. } => "packet",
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
            Self::Parcel { of, path, .. } => {
                visit(of.0);
                path.iter().for_each(|peer| visit(*peer));
            }
            Self::Ping { .. } | Self::Pong { .. } | Self::Probe { .. } | Self::Probed { .. } | Self::Arrived { .. } => {
            }
        }
    }
}
