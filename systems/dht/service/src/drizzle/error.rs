//! Errors of a node that speaks BitDrizzle's wire protocol.

use std::io;
use std::net::SocketAddr;

use super::contact::Contact;
use super::id::Key;
use super::message::VALUE_BYTES_MAX;

/// Why a node's operation failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DrizzleError {
    /// An address cannot be bound.
    #[error("cannot listen on {address}: {source}; is something else using it?")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
    /// The address is a wildcard, which other nodes cannot dial.
    #[error("{0} is not an address that other nodes can dial; use this machine's reachable address")]
    Anywhere(SocketAddr),
    /// No node responds at the address.
    #[error("no BitDrizzle node answers at {0}; is one running there?")]
    NoNetwork(String),
    /// The node has already joined a ring.
    #[error("this node is already a member of a network; leave that one first")]
    Member,
    /// The node has left the ring.
    #[error("this node has not joined a network")]
    Out,
    /// The join failed.
    #[error("this node could not join the network: {0}")]
    NotPlaced(&'static str),
    /// No responsive owner of the key was found.
    #[error("no node answers for the key {0}: part of the network is down")]
    Unanswered(Key),
    /// The key's owner has no room for the value.
    #[error("{0} has no room for the value")]
    Full(Contact),
    /// The value contains a `|`, and the key's owner is a BitDrizzle node, which would truncate it there.
    #[error("{0} is a BitDrizzle node, which cannot store a value that contains |")]
    Bar(String),
    /// A node refused the write.
    #[error("the value was not written: {0}")]
    Refused(String),
    /// The key has no value.
    #[error("there is no value for the key {0}")]
    Missing(Key),
    /// The value does not fit in one message.
    #[error("the value has {0} bytes, but a message holds at most {VALUE_BYTES_MAX}; write it in pieces")]
    TooLong(usize),
    /// Some values could not be handed off and are lost when this node leaves. Contains their count.
    #[error("left the ring, but could not hand off {0} of its values")]
    Kept(usize),
}
