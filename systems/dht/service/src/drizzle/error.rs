//! Errors of a node that speaks BitDrizzle's wire protocol.

use std::io;
use std::net::SocketAddr;

use super::contact::Contact;
use super::id::Key;
use super::message::VALUE_BYTES_MAX;

/// Why a node does not do what it was asked.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DrizzleError {
    /// An address cannot be listened on.
    #[error("cannot listen on {address}: {source}; is something else using it?")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// What went wrong.
        source: io::Error,
    },
    /// The address is that of every interface, and other nodes need one that leads here.
    #[error("{0} is not an address that other nodes can dial; use this machine's reachable address")]
    Anywhere(SocketAddr),
    /// There is no node to join by.
    #[error("no BitDrizzle node answers at {0}; is one running there?")]
    NoNetwork(String),
    /// The node is in a network already.
    #[error("this node is a member of a network already; it can leave that one first")]
    Member,
    /// The node has left its network.
    #[error("this node is in no network")]
    Out,
    /// The network did not take the node in.
    #[error("the network did not take this node in: {0}")]
    NotPlaced(&'static str),
    /// A key leads to no node that answers.
    #[error("no node answers for the key {0}: part of the network is down")]
    Unanswered(Key),
    /// The node that should keep a value has no room for it.
    #[error("{0} has no room for the value")]
    Full(Contact),
    /// A node of BitDrizzle has the key, and would take only the part of the value that is before its first `|`.
    #[error("{0} is a node of BitDrizzle, and cannot keep a value with a | in it")]
    Bar(String),
    /// A node does not write what it was sent.
    #[error("the value was not written: {0}")]
    Refused(String),
    /// There is no value for a key.
    #[error("there is no value for the key {0}")]
    Missing(Key),
    /// A value is longer than travels in one message.
    #[error("the value has {0} bytes, and {VALUE_BYTES_MAX} fit into a message; write it in pieces")]
    TooLong(usize),
    /// Values could not be handed over: they are lost with this node.
    #[error("left, but nobody could be given {0} of the values that lay here")]
    Kept(usize),
}
