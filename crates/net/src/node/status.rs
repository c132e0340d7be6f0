//! The status of a node, for monitoring.

use std::collections::BTreeMap;

use rumormill_core::PeerId;

use crate::Refusal;

/// The status of a node. All counters reset when the node starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// Messages that the protocol sent.
    pub sent: u64,
    /// Bytes sent, excluding framing.
    pub sent_bytes: u64,
    /// Messages that the protocol received.
    pub delivered: u64,
    /// Messages dropped because a queue was full or a member was unreachable.
    pub dropped: u64,
    /// Connections closed because of an invalid frame or message.
    pub misbehaved: u64,
    /// Protocol handler invocations.
    pub activations: u64,
    /// The number of group commits. Each includes all writes that arrived during the previous commit.
    pub commits: u64,
    /// Writes in these commits.
    pub writes: u64,
    /// Refused incoming connections, by reason.
    pub refused: BTreeMap<Refusal, u64>,
    /// The links, in the order of their peers' ids.
    pub links: Vec<LinkStatus>,
}

/// The status of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LinkStatus {
    /// The remote peer.
    pub peer: PeerId,
    /// The peer's number, if it is a member.
    pub number: Option<u32>,
    /// Whether the link is connected. An unresponsive peer is detected only after several seconds.
    pub connected: bool,
    /// The number of messages queued for the link.
    pub waiting: usize,
    /// Why the last connection was refused. Cleared when a message arrives from the peer.
    pub refusal: Option<Refusal>,
}
