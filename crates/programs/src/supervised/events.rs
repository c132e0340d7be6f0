//! The messages and timers of a supervised host.

use std::fmt::{self, Debug};

use rumormill_core::Wire;
use rumormill_kernel::net::Packet;
use serde::{Deserialize, Serialize};

use crate::lock_step::machine::packet_of;
use crate::lock_step::{self, intern};
use crate::maelstrom::simulated::{NodeTimer, describe};

/// A packet or a Maelstrom message. It has a hash of its sender's system calls, so that the digest covers them.
#[derive(Clone, Serialize, Deserialize)]
pub struct Message(pub(super) Body, pub(super) u64);

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Body {
    Packet(Packet),
    /// The type and the line of a Maelstrom message.
    Json(String, String),
}

impl From<Packet> for Message {
    fn from(packet: Packet) -> Self {
        Self(Body::Packet(packet), 0)
    }
}

impl Message {
    pub(super) fn into_packet(self) -> Option<Packet> {
        if let Body::Packet(packet) = self.0 { Some(packet) } else { None }
    }
}

/// Returns the packet in an encoded message between hosts, be they whole programs or the peers of a lock-step program.
#[must_use]
pub fn decode_packet(bytes: &[u8]) -> Option<Packet> {
    let of_lock_step = || packet_of(&lock_step::Message::decode(bytes).ok()?);
    Message::decode(bytes).map_or_else(|_| of_lock_step(), Message::into_packet)
}

impl Wire for Message {
    const MAX_BYTES: usize = 17 << 20;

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
            Body::Json(_, line) => f.write_str(describe(line).1),
        }
    }
}

/// A timer of a host.
#[derive(Clone, Serialize, Deserialize)]
pub enum Timer {
    /// The kernel's, with its monotonic time.
    Kernel(u64),
    /// The harness's, for a Maelstrom node.
    #[serde(skip)]
    Node(NodeTimer),
    /// The restart policy starts the command again.
    Restart,
    /// A graceful stop has taken too long.
    StopTimeout,
    /// A graceful stop is over. The host halts only now, so that the effects of its last step stand.
    Stopped,
    /// Looks whether the host has recovered, unless a timer with a higher number has replaced it.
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
            Self::Recovery(_) => f.write_str("has it recovered?"),
            Self::Stopped => f.write_str("stopped"),
        }
    }
}
