//! The packets in messages between hosts.

use rumormill_core::Wire;
use rumormill_supervisor::Message;

use crate::Packet;
use crate::lock_step::{self, packets::packet_of};

/// Returns the packet in an encoded message between hosts, be they whole programs or the peers of a lock-step program.
#[must_use]
pub fn decode_packet(bytes: &[u8]) -> Option<Packet> {
    match Message::decode(bytes) {
        Ok(message) => message.into_packet(),
        Err(_) => packet_of(&lock_step::Message::decode(bytes).ok()?),
    }
}
