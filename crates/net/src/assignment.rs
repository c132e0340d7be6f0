//! The startup configuration of a peer process, which it reads from standard input.

use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use rumormill_core::plan::Network;
use rumormill_core::{Parameters, Topology};
use serde::{Deserialize, Serialize};

use crate::PeerKey;

/// Maximum size of an encoded assignment, in bytes.
pub const MAX_ASSIGNMENT_BYTES: usize = 64 << 20;

/// A peer process's startup configuration. The binary calls [`crate::peer_main`] with the type named by `protocol`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Assignment {
    /// The name of the protocol to run.
    pub protocol: String,
    /// The run's parameters.
    pub parameters: Parameters,
    /// The run's seed.
    pub seed: u64,
    /// The topology, which determines each peer's neighbors.
    pub topology: Topology,
    /// The network conditions that the link layer emulates.
    pub network: Network,
    /// The keys of all peers of the run; the first is peer number 1.
    pub members: Vec<PeerKey>,
    /// The peers that this process runs.
    pub seats: Vec<AssignedSeat>,
    /// The address to bind sockets to: loopback, unless the run spans machines.
    pub listen: IpAddr,
    /// The tracker through which the peers discover each other.
    pub tracker: TrackerAddress,
    /// The supervisor's control endpoint.
    pub control: ControlAddress,
    /// Whether the run records a trace.
    pub recording: bool,
    /// The parent's process ID. This process exits if it is reparented.
    pub parent: u32,
}

/// One peer of a process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssignedSeat {
    /// The peer's 1-based number in the experiment.
    pub peerid: u32,
    /// The number of times that the peer has booted before.
    pub incarnation: u32,
    /// The folder with the peer's key and disk.
    pub folder: PathBuf,
}

/// A tracker's address, and the key with which it must authenticate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrackerAddress {
    /// The tracker's UDP address.
    pub address: SocketAddr,
    /// The tracker's public key.
    pub key: PeerKey,
}

/// The supervisor's control endpoint and the process's credentials for it.
#[derive(Clone, Serialize, Deserialize)]
pub struct ControlAddress {
    /// The supervisor's TCP address.
    pub address: SocketAddr,
    /// The run's shared secret.
    pub token: [u8; 32],
    /// The index of this process within the run.
    pub unit: u32,
    /// The number of times that this process has been started before.
    pub generation: u32,
}

impl std::fmt::Debug for ControlAddress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ControlAddress")
            .field("address", &self.address)
            .field("unit", &self.unit)
            .field("generation", &self.generation)
            .finish_non_exhaustive()
    }
}

/// Why an assignment could not be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AssignmentError {
    /// Standard input could not be read.
    #[error("cannot read the assignment: {0}")]
    Read(#[from] std::io::Error),
    /// The input was empty or is not an assignment.
    #[error("no assignment on standard input; peer processes are started by a lab, not by hand")]
    Malformed,
    /// The input is longer than [`MAX_ASSIGNMENT_BYTES`].
    #[error("assignment of more than {MAX_ASSIGNMENT_BYTES} bytes")]
    TooLong,
}

impl Assignment {
    /// Reads `input`, normally standard input, to EOF and decodes it as an assignment.
    ///
    /// # Errors
    /// When the input cannot be read, is too long or is malformed.
    pub fn read(input: impl Read) -> Result<Self, AssignmentError> {
        let mut bytes = Vec::new();
        input.take(MAX_ASSIGNMENT_BYTES as u64 + 1).read_to_end(&mut bytes)?;
        if bytes.len() > MAX_ASSIGNMENT_BYTES {
            return Err(AssignmentError::TooLong);
        }
        postcard::from_bytes(&bytes).map_err(|_| AssignmentError::Malformed)
    }

    /// Encodes the assignment for [`Assignment::read`].
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        match postcard::to_vec(self) {
            Ok(bytes) => bytes,
            Err(error) => unreachable!("an assignment is always serializable: {error}"),
        }
    }
}
