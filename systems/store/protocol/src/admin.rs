//! Administrative commands that a front end forwards to replicas, and the status that peers report.

use rumormill_core::PeerId;
use serde::{Deserialize, Serialize};

use super::{Service, Timestamp};

/// An administrative command that a front end forwards to a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminCommand {
    /// Reports the replica's status.
    Status,
    /// Sets whether the replica serves calls.
    Switch(Service),
    /// Gossips to the other replicas at once.
    Gossip,
    /// Adds this peer as a replica. Only the primary accepts this. The change is complete when a [`Status`] lists the
    /// peer as a member and the peer's own status is not fenced.
    Add(PeerId),
    /// Removes this replica after it has handed over its updates. Only the primary accepts this.
    Remove(PeerId),
    /// Evicts this unresponsive replica, losing the updates that only it held. Only the primary accepts this.
    Evict(PeerId),
}

/// The role of a peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Holds the state and executes calls.
    #[default]
    Replica,
    /// Issues calls on behalf of clients.
    FrontEnd,
}

/// The status of a replica or a front end.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// The peer's role.
    pub role: Role,
    /// The vector timestamp of the updates that the replica has received.
    pub replica_timestamp: Timestamp,
    /// The vector timestamp of the updates that the replica has executed.
    pub value_timestamp: Timestamp,
    /// Number of updates in the replica's log.
    pub log: u64,
    /// Number of client sessions: those in the call table at a replica, or the open ones at a front end.
    pub calls: u64,
    /// Number of calls waiting for updates or replies.
    pub waiting: u64,
    /// Gossip messages sent.
    pub gossip_sent: u64,
    /// Gossip messages received.
    pub gossip_received: u64,
    /// Number of updates that a replica has executed, or that a front end has completed.
    pub executed: u64,
    /// Queries answered.
    pub queries: u64,
    /// Whether the peer serves calls.
    pub service: Service,
    /// The members of the store, as known to this peer.
    pub members: Vec<PeerId>,
    /// The version of `members`: the number of membership changes so far.
    pub version: u64,
    /// Whether the replica refuses calls because it is not a member, or has not caught up after a restart.
    pub fenced: bool,
    /// Whether the replica's lease has expired: it refuses calls because it may have been evicted.
    pub out_of_touch: bool,
    /// Whether the replica has briefly stopped serving calls, for the global barrier of an immediate operation.
    pub stopped: bool,
    /// The primary, which orders forced updates, as known to this peer.
    pub primary: Option<PeerId>,
}
