//! Overwrites the secrets in captured packets.

use std::collections::BTreeMap;

use rumormill_core::secrets::Masks;

use super::{Body, Packet};

/// One direction of a TCP connection: its hosts, its ports, and its random numbers.
type Direction = ([u32; 2], [u16; 2], [u32; 2]);

impl Packet {
    /// Overwrites the secrets in packets, each with the numbers of its sender and its receiver. A secret can span
    /// segments, and a retransmission can cut it elsewhere, so each TCP stream is searched as a whole.
    pub fn overwrite_secrets(packets: &mut [([u32; 2], Self)], masks: &Masks) {
        let mut streams = BTreeMap::<Direction, Vec<u8>>::new();
        for (hosts, packet) in packets.iter() {
            let Body::Segment(segment) = &packet.body else { continue };
            let ports = [packet.source_port, packet.destination_port];
            let stream = streams.entry((*hosts, ports, segment.connection)).or_default();
            let (start, end) = (segment.sequence as usize, segment.sequence as usize + segment.data.len());
            stream.resize(stream.len().max(end), 0);
            stream[start..end].copy_from_slice(&segment.data);
        }
        for stream in streams.values_mut() {
            masks.overwrite(stream);
        }
        for (hosts, packet) in packets {
            let ports = [packet.source_port, packet.destination_port];
            match &mut packet.body {
                Body::Segment(segment) => {
                    let rest = &streams[&(*hosts, ports, segment.connection)][segment.sequence as usize..];
                    segment.data = rest[..segment.data.len()].to_vec().into();
                }
                Body::Datagram { data, .. } | Body::MarkedDatagram { data, .. } | Body::Icmp { data, .. } => {
                    let mut bytes = data.to_vec();
                    masks.overwrite(&mut bytes);
                    *data = bytes.into();
                }
                Body::PortUnreachable => {}
            }
        }
    }
}
