//! Faults that target selected messages, or a trigger point in the protocol.

use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize};

use super::{Fault, Peers, Timed};

/// A selection of messages. A peer's messages to itself are selected only for [`Intercept::DelayNext`],
/// and only if `from` and `to` both name just that peer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Messages {
    /// The senders.
    pub from: Peers,
    /// The receivers.
    pub to: Peers,
    /// The [message kind](crate::Wire::kind) to select, or `None` for all kinds.
    pub kind: Option<String>,
}

impl Messages {
    /// All messages.
    pub const ALL: Self = Self { from: Peers::All, to: Peers::All, kind: None };

    /// Selects all messages of this kind, between any peers.
    #[must_use]
    pub fn of_kind(kind: &str) -> Self {
        Self { kind: Some(kind.into()), ..Self::ALL }
    }
}

/// The action applied to selected messages on arrival. "Next" means the next message at each selected receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Intercept {
    /// Drops the next message.
    DropNext,
    /// Delays the next message by the given duration.
    DelayNext(Duration),
    /// Delivers the next message, and a duplicate after the given delay.
    DuplicateNext(Duration),
    /// Drops all selected messages for the given duration.
    DropFor(Duration),
    /// Holds all selected messages for the given duration, then delivers them.
    HoldFor(Duration),
    /// Holds all selected messages until [`Intercept::Release`].
    Hold,
    /// Releases the messages held with the same selection, and stops holding them. [`Messages::ALL`] releases all.
    Release,
}

/// A point in a peer's execution at which faults can be injected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Trigger {
    /// Just after a handler that wrote to the disk, before the write is durable.
    AfterWrite,
    /// Just before a message of this kind (any kind for `None`) is sent. Earlier writes are durable. The message is
    /// lost, as are the peer's subsequent messages at the same instant.
    BeforeSend(Option<String>),
    /// Just after a handler that called [`Context::reach`](crate::Context::reach) with this name.
    Reached(String),
    /// Just after a handler that [entered](crate::Context::enter) this state.
    Entered(String),
}

/// Deserializes the faults of [`Fault::When`]. Rejects binary formats, because postcard has no depth limit.
pub(super) fn nested<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Timed>, D::Error> {
    if !deserializer.is_human_readable() {
        return Err(serde::de::Error::custom("nested faults in a binary format"));
    }
    Vec::deserialize(deserializer)
}

impl Fault {
    /// Returns whether the fault's effect or its target peers are determined at run time.
    #[must_use]
    pub fn is_adaptive(&self) -> bool {
        matches!(self, Self::Nemesis(_) | Self::Clients(_) | Self::When { .. })
            || self.peers().into_iter().any(|peers| matches!(peers, Peers::Role(_) | Peers::Triggering))
    }

    /// Returns whether the simulator generates entries for this one as the run proceeds. Unlike adaptive faults, final
    /// reads stay in a concrete plan, so that they still follow the last fault after shrinking or a fix.
    #[doc(hidden)]
    #[must_use]
    pub fn needs_director(&self) -> bool {
        let is_nobody = |peers: &Peers| matches!(peers, Peers::Numbers(numbers) if numbers.is_empty());
        match self {
            Self::FinalReads(super::FinalReads { peers, .. }) | Self::AwaitReady { peers } => !is_nobody(peers),
            _ => self.is_adaptive(),
        }
    }
}

/// Defines an accessor for a fault's peer selections, by shared or by mutable reference.
macro_rules! selections {
    ($(#[$doc:meta])* $name:ident $(, $mutable:tt)?) => {
        $(#[$doc])*
        #[must_use]
        pub fn $name(&$($mutable)? self) -> Vec<&$($mutable)? Peers> {
            match self {
                Self::Partition { groups } => groups.into_iter().collect(),
                Self::Cut { from, to, .. }
                | Self::Link { from, to, .. }
                | Self::Intercept { messages: Messages { from, to, .. }, .. } => vec![from, to],
                Self::Crash { peers }
                | Self::Restart { peers, .. }
                | Self::Kill { peers }
                | Self::Shutdown { peers }
                | Self::ResetConnections { peers }
                | Self::ForgetConnections { peers }
                | Self::Recreate { peers }
                | Self::Disk { peers, .. }
                | Self::Pause { peers }
                | Self::Resume { peers }
                | Self::Slow { peers, .. }
                | Self::Clock { peers, .. }
                | Self::Join { peers }
                | Self::Request { peers, .. }
                | Self::When { peers, .. }
                | Self::Nat { peers, .. }
                | Self::FaultPoint { peers, .. }
                | Self::Reseed { peers, .. }
                | Self::AwaitReady { peers }
                | Self::SetCommand { peers, .. }
                | Self::Strike { peers, .. }
                | Self::FinalReads(super::FinalReads { peers, .. })
                | Self::Clients(super::Clients { peers, .. }) => vec![peers],
                Self::Nemesis(super::Nemesis { peers, lose_disks, .. }) => vec![peers, lose_disks],
                Self::Heal | Self::Conditions(_) | Self::Set { .. } | Self::DropInFlight | Self::Wait => Vec::new(),
                Self::HostFormat(_) | Self::FirstStart(_) | Self::Convergence(_) | Self::Retime(_) | Self::Stress(_) => Vec::new(),
                Self::Sessions { .. } | Self::FileSystem(_) | Self::EventLimit { .. } | Self::SharedStart { .. } => {
                    Vec::new()
                }
            }
        }
    };
}

impl Fault {
    selections!(
        /// Returns the fault's peer selections in order, excluding those of nested faults.
        peers
    );
    selections!(
        /// Like [`Fault::peers`], but returns mutable references.
        peers_mut,
        mut
    );
}
