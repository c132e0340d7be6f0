//! Message types, and the four policies that each declares.

use serde::{Deserialize, Serialize};

/// The highest id of an application's message type. Higher ids are reserved for the community protocol and IPv8.
pub(crate) const ID_MAX: u8 = 199;

/// A type of message. All members of a community must declare the same types.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct MessageType {
    /// The type's id on the wire, 0 to 199.
    pub id: u8,
    /// The type's name.
    pub name: &'static str,
    /// The authentication policy: who signs a message.
    pub authentication: Authentication,
    /// The resolution policy: who may create a message.
    pub resolution: Resolution,
    /// The distribution policy: which messages are stored.
    pub distribution: Distribution,
    /// The destination policy: where a new message is sent.
    pub destination: Destination,
    /// The payload validator. It must be deterministic, so that all members always agree.
    pub check: fn(&[u8]) -> bool,
}

/// The authentication policy: who signs a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authentication {
    /// Messages are unsigned. Requires public resolution and direct distribution.
    None,
    /// Signed by the author, whose key is in the message.
    Member,
    /// Signed by the author, whom the message identifies only by the hash of its key. This saves 56 bytes, but a
    /// receiver may have to request the key.
    MemberId,
    /// Messages are signed by two members. Incompatible with sequenced distribution.
    DoubleMember,
}

/// The resolution policy: who may create a message. The master member is always allowed to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// Any member may create messages.
    Public,
    /// Only members that hold [`Permission::Permit`] at a message's global time may create it.
    Linear,
    /// Public or linear, as set by the last [`Member::set_public`](crate::Member::set_public) before the message.
    Dynamic {
        /// Whether the type is public until its resolution is first changed.
        starts_public: bool,
    },
}

/// Which messages are stored and synchronized.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distribution {
    /// All messages are stored and synchronized.
    FullSync,
    /// All messages are stored, and each member's messages are accepted in sequence-number order.
    Sequenced,
    /// Only the newest N messages are stored per author, or per pair of signers for double-member messages.
    Last(u16),
    /// Messages are not stored. Each is sent once, and may be lost.
    Direct,
}

/// The destination policy: where a new message is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination {
    /// A message is sent to the peers that its author specifies. Requires direct distribution.
    Candidate,
    /// A message is pushed to random candidates. Other members receive it by synchronization.
    Community {
        /// The maximum number of candidates that a message is pushed to.
        push: u8,
    },
}

/// A permission that a member holds for one message type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Permission {
    /// May create messages of the type.
    Permit,
    /// May grant permissions, and switch a message type with `Resolution::Dynamic` between public and linear.
    Authorize,
    /// May revoke permissions.
    Revoke,
    /// May undo the messages of other members.
    Undo,
}

impl Permission {
    /// All permissions.
    pub const ALL: [Self; 4] = [Self::Permit, Self::Authorize, Self::Revoke, Self::Undo];

    /// Returns the permission's name in lower case.
    #[must_use]
    pub const fn name(self) -> &'static str {
        ["permit", "authorize", "revoke", "undo"][self as usize]
    }

    /// Returns the permission's bit in a permission bitmask.
    #[must_use]
    pub const fn bit(self) -> u8 {
        1 << self as u8
    }
}

impl MessageType {
    /// Creates a type with the default policies: member-signed, public, fully synchronized, pushed to ten candidates.
    #[must_use]
    pub const fn new(id: u8, name: &'static str) -> Self {
        Self {
            id,
            name,
            authentication: Authentication::Member,
            resolution: Resolution::Public,
            distribution: Distribution::FullSync,
            destination: Destination::Community { push: 10 },
            check: |_| true,
        }
    }

    /// Sets the authentication policy.
    #[must_use]
    pub const fn authentication(self, authentication: Authentication) -> Self {
        Self { authentication, ..self }
    }

    /// Sets the resolution policy.
    #[must_use]
    pub const fn resolution(self, resolution: Resolution) -> Self {
        Self { resolution, ..self }
    }

    /// Sets the distribution policy.
    #[must_use]
    pub const fn distribution(self, distribution: Distribution) -> Self {
        Self { distribution, ..self }
    }

    /// Sets the destination policy.
    #[must_use]
    pub const fn destination(self, destination: Destination) -> Self {
        Self { destination, ..self }
    }

    /// Sets the payload validator.
    #[must_use]
    pub const fn check(self, check: fn(&[u8]) -> bool) -> Self {
        Self { check, ..self }
    }

    pub(crate) fn is_stored(&self) -> bool {
        self.distribution != Distribution::Direct
    }
}

pub(crate) fn find(types: &'static [MessageType], id: u8) -> Option<&'static MessageType> {
    types.iter().find(|kind| kind.id == id)
}

/// Checks that the ids are unique and that each type's policies are compatible.
pub(crate) fn validate(types: &[MessageType]) -> Result<(), String> {
    types.iter().try_for_each(|kind| {
        let why = match (kind.authentication, kind.distribution) {
            _ if kind.id > ID_MAX => "ids above 199 are reserved",
            _ if types.iter().filter(|other| other.id == kind.id).count() > 1 => "another type has the same id",
            (Authentication::None, _) if kind.is_stored() || kind.resolution != Resolution::Public => {
                "without authentication it must be public and direct"
            }
            (Authentication::DoubleMember, Distribution::Sequenced) => "two members cannot share sequence numbers",
            (_, Distribution::Last(0)) => "it must keep at least one message",
            _ if kind.destination == Destination::Candidate && kind.is_stored() => {
                "with a candidate as its destination it must be direct"
            }
            _ => return Ok(()),
        };
        Err(format!("message type {}: {why}", kind.name))
    })
}
