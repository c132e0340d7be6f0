//! The messages and timers of a supervised host.

use std::any::Any;
use std::fmt::{self, Debug};
use std::sync::Arc;

use rumormill_core::Wire;
use rumormill_core::facts::Payload;
use rumormill_core::secrets::Masks;
use rumormill_kernel::net::Packet;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::texts::intern;

/// A packet, or a line of JSON between nodes. It has a hash of its sender's system calls, so that the digest covers them.
#[derive(Clone, Serialize, Deserialize)]
pub struct Message(pub(crate) Body, pub(crate) u64);

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Body {
    Packet(Packet),
    /// The type and the line of a message between nodes.
    Json(String, String),
}

impl From<Packet> for Message {
    fn from(packet: Packet) -> Self {
        Self(Body::Packet(packet), 0)
    }
}

impl Message {
    /// Returns the packet that it is, unless it is a message between Maelstrom nodes.
    #[must_use]
    pub const fn packet(&self) -> Option<&Packet> {
        match &self.0 {
            Body::Packet(packet) => Some(packet),
            Body::Json(..) => None,
        }
    }

    /// See [`Packet::with_masks`].
    #[must_use]
    pub fn with_masks(self, masks: &Masks) -> Self {
        match self.0 {
            Body::Packet(packet) => Self(Body::Packet(packet.with_masks(masks)), self.1),
            Body::Json(..) => self,
        }
    }

    /// Returns its packet, if it is one.
    pub fn into_packet(self) -> Option<Packet> {
        if let Body::Packet(packet) = self.0 { Some(packet) } else { None }
    }
}

impl Wire for Message {
    const MAX_BYTES: usize = 17 << 20;

    fn packet_payload(&self) -> Option<Payload> {
        match &self.0 {
            Body::Packet(packet) => packet.packet_payload(),
            Body::Json(..) => None,
        }
    }

    fn kind(&self) -> &'static str {
        match &self.0 {
            Body::Packet(packet) => packet.kind(),
            Body::Json(kind, _) => intern(kind).unwrap_or("message"),
        }
    }
}

impl Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Body::Packet(packet) => packet.fmt(f),
            Body::Json(_, line) => f.write_str(body_of(line)),
        }
    }
}

/// Returns a message without its envelope, since a trace shows the sender and the receiver anyway.
fn body_of(line: &str) -> &str {
    #[derive(Deserialize)]
    struct Envelope<'a> {
        #[serde(borrow)]
        body: &'a RawValue,
    }
    serde_json::from_str(line).map_or(line, |Envelope { body }| body.get())
}

/// A timer that only the [role](crate::Role) which has set it understands.
pub trait RoleTimer: Any + Debug + Send + Sync {}

/// A timer of a host.
#[derive(Clone, Serialize, Deserialize)]
pub enum Timer {
    /// The kernel's, with its monotonic time.
    Kernel(u64),
    /// That of a node's role.
    #[serde(skip)]
    Node(Arc<dyn RoleTimer>),
    /// The restart policy starts the command again.
    Restart,
    /// A graceful stop has taken too long.
    StopTimeout,
    /// A graceful stop is over. The host halts only now, so that the effects of its last step stand.
    Stopped,
    /// Looks at the host's health and tests, unless a timer with a higher number has replaced it.
    Recovery(u32),
}

impl Debug for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // Explanations do not show the payload of a timer that has none.
            Self::Kernel(_) => ().fmt(f),
            Self::Node(timer) => timer.fmt(f),
            Self::Restart => f.write_str("restart"),
            Self::StopTimeout => f.write_str("SIGKILL, since SIGTERM has not ended it"),
            Self::Recovery(_) => f.write_str("a look at its health"),
            Self::Stopped => f.write_str("stopped"),
        }
    }
}
