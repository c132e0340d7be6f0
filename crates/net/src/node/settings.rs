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

/// The most members that a node starts with.
pub const MAX_MEMBERS: usize = 4_096;

/// Somebody whom a node talks to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its number in the system.
    pub number: u32,
    /// The key that it proves.
    pub key: PeerKey,
    /// Where to dial it, in this order; empty when it dials and is not dialled.
    pub addresses: Vec<SocketAddr>,
}

impl Member {
    pub(super) fn contact(&self) -> Contact {
        Contact { key: self.key, addresses: self.addresses.clone() }
    }
}

/// What a node is started with.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NodeSettings {
    /// The protocol's name; members with another are not talked to.
    pub protocol: String,
    /// The node's folder: its key, its disk, and how often it has booted. Made if need be, and used by one
    /// process at a time.
    pub folder: PathBuf,
    /// The node's own number.
    pub number: u32,
    /// Where it listens; port 0 for any.
    pub listen: SocketAddr,
    /// Where others shall dial it, when that is not where it listens. Empty: where it listens.
    pub advertise: Vec<SocketAddr>,
    /// Whom it talks to, at most [`MAX_MEMBERS`]; all others are refused unless it is open. The node itself may
    /// be among them.
    pub members: Vec<Member>,
    /// Talks to whoever proves a key; the members are then only those whom it dials by itself.
    pub open: bool,
    /// Of an open node: talks only to the owners of these keys.
    pub allow: Option<BTreeSet<PeerKey>>,
    /// Admission policy of an open node: it accepts only peers with a capability chain of its network.
    #[doc(alias = "admission_policy")]
    pub gate: Option<AdmissionPolicy>,
    /// Of its random numbers; without, the system's randomness.
    pub seed: Option<u64>,
    /// Indications that wait for the layer above, at most. When there are as many, the node takes no more messages, timers and
    /// requests until some are read: whoever sends requests must also read.
    pub indications: usize,
    /// The version of the protocol's messages, from 1. Peers of another version are refused, with a warning.
    pub version: u8,
    /// The version of the folder's contents, from 1. A folder of a newer format is refused. An older one is marked with
    /// this format, so the protocol must read all earlier ones.
    pub format: u32,
    /// Whether the node starts when its disk has lost durable commits. Set this only if other nodes hold copies and the
    /// protocol handles [`Context::is_rolled_back`](rumormill_core::Context::is_rolled_back).
    pub accepts_lost_commits: bool,
    /// The bytes of the database's read cache, and of its write buffer.
    pub cache_bytes: usize,
    /// Whether the protocol stores many values of several kilobytes. A new database then keeps them apart from its index,
    /// and the node compacts its database when much of it was overwritten or removed.
    pub has_large_values: bool,
}

impl NodeSettings {
    /// A node without members.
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
            gate: None,
            seed: None,
            indications: MAX_INDICATIONS,
            version: 1,
            format: 1,
            accepts_lost_commits: false,
            cache_bytes: 64 << 20,
            has_large_values: false,
        }
    }

    /// The addresses of the node's record when its socket is bound to `bound`.
    pub(super) fn advertised(&self, bound: SocketAddr) -> Vec<SocketAddr> {
        if self.advertise.is_empty() { vec![bound] } else { self.advertise.clone() }
    }
}

/// Why a node does not start, or cannot go on.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// Another process, or another node of this one, uses the folder.
    #[error("folder {} is in use by process {process}; stop that process, or choose another folder", folder.display())]
    InUse {
        /// The folder.
        folder: PathBuf,
        /// Which process says that it uses it.
        process: String,
    },
    /// A file in the folder cannot be read or written.
    #[error("{}: {source}; is the folder writable, and is there free space?", path.display())]
    Folder {
        /// The file.
        path: PathBuf,
        /// What went wrong.
        source: io::Error,
    },
    /// The key cannot be read or made.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The disk failed. What was acknowledged is safe; the node cannot go on.
    #[error("{0}")]
    Disk(String),
    /// The database does not hold what was written. It is left as it was found.
    #[error("{} is damaged: {why}", path.display())]
    Damaged {
        /// The database.
        path: PathBuf,
        /// What is wrong.
        why: String,
    },
    /// A newer program wrote the folder.
    #[error("{} has format {found}, and this program reads up to {known}; upgrade it", folder.display())]
    NewerFormat {
        /// The folder.
        folder: PathBuf,
        /// Its format.
        found: u32,
        /// The newest format that this program reads.
        known: u32,
    },
    /// The protocol [halted](rumormill_core::Context::halt), for this reason.
    #[error("{0}")]
    Halted(String),
    /// No socket, or no encryption.
    #[error("{0}")]
    Socket(String),
    /// The members say that this node's key or its number is another's.
    #[error("the member list does not give this folder's key, {key}, the number {number}")]
    OtherNumber {
        /// The node's number.
        number: u32,
        /// Its key.
        key: PeerKey,
    },
    /// Two members share a number or a key.
    #[error("member {number} ({key}) has the number or the key of another; both must be unique")]
    Twice {
        /// The number of the second.
        number: u32,
        /// Its key.
        key: PeerKey,
    },
    /// More than [`MAX_MEMBERS`] members.
    #[error("{0} members exceed the limit of {MAX_MEMBERS}")]
    TooManyMembers(usize),
    /// The protocol panicked.
    #[error("the protocol panicked: {0}")]
    Panicked(String),
    /// It has stopped already.
    #[error("the node has stopped")]
    Stopped,
    /// No thread or no runtime for the node.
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
