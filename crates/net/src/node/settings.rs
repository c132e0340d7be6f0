//! The settings of a node, and the errors that prevent it from starting or continuing.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::MAX_INDICATIONS;
use crate::book::Contact;
use crate::disk::{DiskError, ErrorKind};
use crate::link::LinkError;
use crate::peer::PeerFailure;
use crate::{AdmissionPolicy, IdentityError, PeerKey};

/// Maximum number of members with which a node can start.
pub const MAX_MEMBERS: usize = 4_096;

/// A member of the node's system.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The member's number in the system.
    pub number: u32,
    /// The key with which the member must authenticate.
    pub key: PeerKey,
    /// The addresses to dial, in order. If empty, the node waits for the member to connect.
    pub addresses: Vec<SocketAddr>,
}

impl Member {
    pub(super) fn contact(&self) -> Contact {
        Contact { key: self.key, addresses: self.addresses.clone() }
    }
}

/// The configuration of a node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NodeSettings {
    /// The protocol's name. Peers that run a different protocol are refused.
    pub protocol: String,
    /// The folder for the node's key, database and boot number. It is created if missing and locked while in use.
    pub folder: PathBuf,
    /// This node's member number.
    pub number: u32,
    /// The address to listen on. Port 0 selects a free port.
    pub listen: SocketAddr,
    /// The addresses at which other nodes should dial this one. If empty, the listen address is advertised.
    pub advertise: Vec<SocketAddr>,
    /// Up to [`MAX_MEMBERS`] members, optionally including this node. Non-members are refused unless `open` is set.
    pub members: Vec<Member>,
    /// Whether the node accepts any authenticated peer. If so, `members` only lists the peers to keep dialling.
    pub open: bool,
    /// An optional allow list for a node with open membership. If set, only these keys may connect.
    pub allow: Option<BTreeSet<PeerKey>>,
    /// The admission policy, if `open` is set. Peers must then present a valid capability chain for the network.
    pub admission_policy: Option<AdmissionPolicy>,
    /// The seed of the protocol's random numbers. If `None`, the operating system provides one.
    pub seed: Option<u64>,
    /// Maximum number of indications queued for the application. At the limit the node handles no messages, timers or
    /// requests until some are read, so an application that sends requests must also read indications.
    pub indications: usize,
    /// The wire protocol version, starting at 1. Peers with a different version are refused, with a warning.
    pub version: u8,
    /// The on-disk format version, starting at 1. A folder with a newer format is refused. An older folder is
    /// relabelled without conversion, so the protocol must be able to read all earlier formats.
    pub format: u32,
    /// Whether the node may start after its disk has lost durable commits. Set this only if other nodes hold copies and
    /// the protocol handles [`Context::is_rolled_back`](rumormill_core::Context::is_rolled_back).
    pub accepts_lost_commits: bool,
    /// The size of the database's read cache, and of its write buffer, in bytes.
    pub cache_bytes: usize,
    /// Whether the protocol stores many multi-kilobyte values. If so, a new database uses key-value separation, and is
    /// compacted once enough data has been overwritten or removed.
    pub has_large_values: bool,
}

impl NodeSettings {
    /// Creates settings without members.
    #[must_use]
    pub fn new(protocol: impl Into<String>, folder: impl Into<PathBuf>, number: u32, listen: SocketAddr) -> Self {
        let (protocol, folder) = (protocol.into(), folder.into());
        Self {
            protocol,
            folder,
            number,
            listen,
            advertise: Vec::new(),
            members: Vec::new(),
            open: false,
            allow: None,
            admission_policy: None,
            seed: None,
            indications: MAX_INDICATIONS,
            version: 1,
            format: 1,
            accepts_lost_commits: false,
            cache_bytes: 64 << 20,
            has_large_values: false,
        }
    }

    /// Returns the addresses to advertise, defaulting to the socket's `bound` address.
    pub(super) fn advertised(&self, bound: SocketAddr) -> Vec<SocketAddr> {
        if self.advertise.is_empty() { vec![bound] } else { self.advertise.clone() }
    }
}

/// An error that prevents a node from starting or continuing.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// The folder is in use by another process, or by another node in this process.
    #[error("folder {} is in use by process {process}; stop that process, or choose another folder", folder.display())]
    InUse {
        /// The folder.
        folder: PathBuf,
        /// The process id in the folder's lock file.
        process: String,
    },
    /// A file in the folder cannot be read or written.
    #[error("{}: {source}; is the folder writable, and is there free space?", path.display())]
    Folder {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The key cannot be loaded or generated.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The disk failed. Acknowledged writes are safe, but the node cannot continue.
    #[error("{0}")]
    Disk(String),
    /// The database is corrupt. Its files are left unchanged.
    #[error("{} is damaged: {why}", path.display())]
    Damaged {
        /// The database.
        path: PathBuf,
        /// A description of the damage.
        why: String,
    },
    /// The folder was written by a newer version of the program.
    #[error("{} has format {found}, and this program reads up to {known}; upgrade it", folder.display())]
    NewerFormat {
        /// The folder.
        folder: PathBuf,
        /// The folder's format version.
        found: u32,
        /// The newest format that this program reads.
        known: u32,
    },
    /// The protocol [halted](rumormill_core::Context::halt), for this reason.
    #[error("{0}")]
    Halted(String),
    /// The socket cannot be opened, or encryption cannot be set up.
    #[error("{0}")]
    Socket(String),
    /// The member list conflicts with this node's own number or key.
    #[error("the member list does not give this folder's key, {key}, the number {number}")]
    OtherNumber {
        /// The node's number.
        number: u32,
        /// The node's key.
        key: PeerKey,
    },
    /// Two members share a number or a key.
    #[error("member {number} ({key}) has the number or the key of another; both must be unique")]
    Twice {
        /// The second member's number.
        number: u32,
        /// The second member's key.
        key: PeerKey,
    },
    /// There are more than [`MAX_MEMBERS`] members.
    #[error("{0} members exceed the limit of {MAX_MEMBERS}")]
    TooManyMembers(usize),
    /// The protocol panicked.
    #[error("the protocol panicked: {0}")]
    Panicked(String),
    /// The node has already stopped.
    #[error("the node has stopped")]
    Stopped,
    /// The node's thread or runtime cannot be started.
    #[error("cannot start a thread: {0}")]
    Thread(io::Error),
}

impl From<PeerFailure> for NodeError {
    fn from(failure: PeerFailure) -> Self {
        match failure {
            PeerFailure::Identity(error) => error.into(),
            PeerFailure::Disk(error) => error.into(),
            PeerFailure::Halted(why) => Self::Halted(why),
            failure => Self::Socket(failure.to_string()),
        }
    }
}

impl From<DiskError> for NodeError {
    fn from(error: DiskError) -> Self {
        match error.kind {
            ErrorKind::BadJournal | ErrorKind::Damaged => Self::Damaged { path: error.path, why: error.why },
            ErrorKind::InUse | ErrorKind::Other => Self::Disk(error.to_string()),
        }
    }
}

impl From<LinkError> for NodeError {
    fn from(error: LinkError) -> Self {
        Self::Socket(error.to_string())
    }
}
