//! Messages between members.

use rumormill_core::{PeerId, Wire};
use serde::{Deserialize, Serialize};

use super::{MemberState, Status};

/// Upper limit of [`Config::piggyback`](super::Config::piggyback), the number of updates piggybacked on a message.
pub const PIGGYBACK_MAX: usize = 64;

/// Maximum number of members in one page of a full state. A larger state takes several messages.
pub const PAGE_MAX: usize = 512;

/// A claim about one member's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MembershipUpdate {
    /// The member that the update is about.
    pub peer: PeerId,
    /// Member state: its status and incarnation number.
    #[doc(alias = "member_state")]
    pub standing: MemberState,
    /// For a suspicion, the member that raised it. `None` stands for the sender.
    pub by: Option<PeerId>,
}

impl MembershipUpdate {
    /// Creates an update that assigns the state `standing` to `peer`.
    #[must_use]
    pub const fn new(peer: PeerId, standing: MemberState) -> Self {
        Self { peer, standing, by: None }
    }

    /// Creates an update stating that `by` suspects this incarnation of `peer`.
    #[must_use]
    pub const fn suspect(peer: PeerId, incarnation: u32, by: PeerId) -> Self {
        Self { peer, standing: MemberState { incarnation, status: Status::Suspect }, by: Some(by) }
    }
}

/// A message between members, with piggybacked membership updates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The sender's incarnation number, if it is a member or is joining. It acts as an implicit alive update.
    pub incarnation: Option<u32>,
    /// The message's kind and its fields.
    pub body: Body,
    /// Membership updates piggybacked on the message. In a [`Body::State`], the sender's membership table.
    pub updates: Vec<MembershipUpdate>,
}

/// The kind of a message, with its fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// A direct probe of the receiver.
    Ping {
        /// The sequence number, which the ack echoes.
        number: u32,
    },
    /// Acknowledges a direct or indirect ping.
    Ack {
        /// The sequence number of the ping or ping-req.
        number: u32,
        /// The member that is alive: the sender, or the target of the ping-req.
        of: PeerId,
    },
    /// Ping-req: asks the receiver to ping `target`, which did not respond to the sender.
    PingReq {
        /// The sequence number, which the ack or nack echoes.
        number: u32,
        /// The member to ping.
        target: PeerId,
    },
    /// The sender is alive, but has no ack from the target of the ping-req.
    Nack {
        /// The sequence number of the [`Body::PingReq`].
        number: u32,
    },
    /// Requests the receiver's full state, to join or to recover from a partition.
    Join,
    /// One page of the sender's full state.
    State {
        /// Whether the sender requests the receiver's state in return. Set only in the last page.
        wants: bool,
    },
    /// A heartbeat, sent once per period.
    Heartbeat {
        /// Whether more heartbeats will follow. False once the receiver is no longer among the sender's monitors.
        again: bool,
    },
    /// Carries only membership updates.
    Gossip,
}

impl Message {
    /// Checks that a correct member could have sent this message.
    pub(super) fn validate(&self) -> Result<(), &'static str> {
        let most = if matches!(self.body, Body::State { .. }) { PAGE_MAX } else { PIGGYBACK_MAX };
        if self.updates.len() > most {
            return Err("too many updates in one message");
        }
        if self.updates.iter().any(|update| update.by == Some(update.peer)) {
            return Err("a member that suspects itself");
        }
        Ok(())
    }
}

impl Wire for Message {
    /// Large enough for a full page of membership updates. An update's four fields take at most 10, 5, 1 and 11 bytes.
    const MAX_BYTES: usize = 16 * 1024;

    fn kind(&self) -> &'static str {
        match self.body {
            Body::Ping { .. } => "ping",
            Body::Ack { .. } => "ack",
            Body::PingReq { .. } => "ping-req",
            Body::Nack { .. } => "nack",
            Body::Join => "join",
            Body::State { .. } => "state",
            Body::Heartbeat { .. } => "heartbeat",
            Body::Gossip => "gossip",
        }
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        match self.body {
            Body::Ack { of: peer, .. } | Body::PingReq { target: peer, .. } => visit(peer),
            _ => {}
        }
        for update in &self.updates {
            visit(update.peer);
            update.by.into_iter().for_each(&mut *visit);
        }
    }

    fn may_be_lost(&self) -> bool {
        // Joins and state pages are sent reliably, because a lost page would be repaired only by the next full sync.
        !matches!(self.body, Body::Join | Body::State { .. })
    }
}
