//! The packets of simulated hosts as the messages of a lock-step program.
#![cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), allow(dead_code))]

use rumormill_core::secrets::Masks;
use rumormill_core::{Measure, Wire};
use rumormill_kernel::net::Packet;
use rumormill_search::lock_step::wire::{Description, Octets};
use serde_json::value::to_raw_value;

use super::values::Message;

pub(crate) fn packet_of(message: &Message) -> Option<Packet> {
    let Octets(bytes) = serde_json::from_str(message.body().get()).ok()?;
    Packet::decode(&bytes).ok()
}

pub(super) fn message(packet: Packet, masks: &Masks) -> Message {
    let Measure { bytes, hash } = packet.measure();
    let mut encoded = Vec::new();
    packet.encode(&mut encoded);
    let body = to_raw_value(&Octets(encoded)).expect("a string is JSON");
    Message::new(packet.kind(), body, Some(Description { text: format!("{packet:?}"), bytes, hash }), Some(masks))
        .expect("packets have only a few kinds")
}

/// The maximum number of hosts.
pub(super) const HOSTS_MAX: u32 = 250;
