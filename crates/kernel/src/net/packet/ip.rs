//! Gives a simulated packet the headers that it would have on a real network.

use std::net::IpAddr;

use etherparse::{
    Icmpv4Type, Icmpv6Type, IpHeaders, PacketBuilder, PacketBuilderStep, TcpHeader, TcpOptionElement, icmpv4, icmpv6,
};

use super::{Body, Flag, Marks, Packet, Segment};
use crate::net::address_of;

/// The window scale of RFC 7323 that every SYN announces. It allows windows of up to 16 MiB.
const WINDOW_SHIFT: u8 = 8;

impl Packet {
    /// Encodes it as an IPv4 or IPv6 packet between the hosts with these numbers. Returns `None` if it is too long.
    #[must_use]
    pub fn to_ip(&self, from: u32, to: u32) -> Option<Vec<u8>> {
        let (group, marks) = match self.body {
            Body::MarkedDatagram { group, marks, .. } => (group, marks),
            Body::Icmp { marks, .. } => (None, marks),
            _ => (None, Marks::USUAL),
        };
        let source = address_of(from, self.is_v6());
        let destination = group.unwrap_or(address_of(to, self.is_v6()));
        let ip = ip_header(source, destination, marks)?;
        let mut bytes = Vec::new();
        let written = match &self.body {
            Body::Datagram { data, .. } | Body::MarkedDatagram { data, .. } => {
                ip.udp(self.source_port, self.destination_port).write_to_vec(&mut bytes, data)
            }
            Body::Segment(segment) => ip.tcp_header(self.tcp_header(segment)?).write_to_vec(&mut bytes, &segment.data),
            Body::Icmp { data, .. } => {
                let (&[kind, code, _, _, ref rest @ ..], payload) = data.split_first_chunk::<8>()?;
                match self.is_v6() {
                    true => ip.icmpv6_raw(kind, code, *rest).write_to_vec(&mut bytes, payload),
                    false => ip.icmpv4_raw(kind, code, *rest).write_to_vec(&mut bytes, payload),
                }
            }
            Body::PortUnreachable => {
                // ICMP quotes the headers of the datagram that it rejects.
                let rejected = ip_header(destination, source, marks)?.udp(self.destination_port, self.source_port);
                let mut quote = Vec::new();
                rejected.write_to_vec(&mut quote, &[]).ok()?;
                if self.is_v6() {
                    let kind = Icmpv6Type::DestinationUnreachable(icmpv6::DestUnreachableCode::Port);
                    ip.icmpv6(kind).write_to_vec(&mut bytes, &quote)
                } else {
                    let kind = Icmpv4Type::DestinationUnreachable(icmpv4::DestUnreachableHeader::Port);
                    ip.icmpv4(kind).write_to_vec(&mut bytes, &quote)
                }
            }
        };
        written.ok().map(|()| bytes)
    }

    fn tcp_header(&self, segment: &Segment) -> Option<TcpHeader> {
        // A segment does not say which end has sent it, so both directions have the same initial sequence number.
        let initial = segment.connection[0];
        let number_of = |position: u64| initial.wrapping_add(1).wrapping_add(position as u32);
        let is_syn = matches!(segment.flag, Flag::Syn | Flag::SynAck);
        let sequence = match segment.flag {
            Flag::Syn | Flag::SynAck => initial,
            Flag::Probe => number_of(segment.sequence).wrapping_sub(1),
            Flag::Ack | Flag::Fin | Flag::Reset | Flag::Unreachable => number_of(segment.sequence),
        };
        let window_unit = if is_syn { 1 } else { 1 << WINDOW_SHIFT };
        let window = segment.window_end.saturating_sub(segment.acknowledged).div_ceil(window_unit);
        let window = window.try_into().unwrap_or(u16::MAX);
        let mut header = TcpHeader::new(self.source_port, self.destination_port, sequence, window);
        header.syn = is_syn;
        header.fin = segment.flag == Flag::Fin;
        header.rst = matches!(segment.flag, Flag::Reset | Flag::Unreachable);
        header.psh = !segment.data.is_empty();
        header.ack = segment.flag != Flag::Syn;
        if header.ack {
            header.acknowledgment_number = number_of(segment.acknowledged);
        }
        if is_syn {
            header.set_options(&[TcpOptionElement::Noop, TcpOptionElement::WindowScale(WINDOW_SHIFT)]).ok()?;
        }
        Some(header)
    }
}

fn ip_header(source: IpAddr, destination: IpAddr, marks: Marks) -> Option<PacketBuilderStep<IpHeaders>> {
    match (source, destination) {
        (IpAddr::V4(from), IpAddr::V4(to)) => Some(PacketBuilder::ipv4(from.octets(), to.octets(), marks.hop_limit)),
        (IpAddr::V6(from), IpAddr::V6(to)) => Some(PacketBuilder::ipv6(from.octets(), to.octets(), marks.hop_limit)),
        _ => None,
    }
}
