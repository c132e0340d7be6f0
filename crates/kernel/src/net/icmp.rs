//! Echo requests and replies (RFC 792 and RFC 4443), through raw sockets and those of `ping`: see raw(7) and icmp(7).

use std::net::{IpAddr, SocketAddr};

use libc::EINVAL;

use super::packet::{Body, Marks};
use super::{Datagram, Network, SocketId};
use crate::Errno;

/// An echo message has a type, a code, a checksum, an identifier and a sequence number.
const HEADER_BYTES: usize = 8;
const CHECKSUM: std::ops::Range<usize> = 2..4;
const IDENTIFIER: std::ops::Range<usize> = 4..6;

const IP_HEADER_BYTES: usize = 20;

/// How a socket takes part in ICMP.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Icmp {
    /// It sends only requests, with its port as their identifier, and gets their replies.
    Ping,
    /// It gets every message, and in version 4 the IP header too.
    Raw,
}

/// Returns the types of a request and of a reply.
pub(super) const fn echo_types(is_v6: bool) -> [u8; 2] {
    if is_v6 { [128, 129] } else { [8, 0] }
}

/// Stores the checksum of RFC 1071 at this place. That of version 6 is the kernel's concern, and no program checks it.
fn set_checksum(bytes: &mut [u8], place: std::ops::Range<usize>) {
    bytes[place.clone()].fill(0);
    let word = |pair: &[u8]| u32::from(u16::from_be_bytes([pair[0], pair.get(1).copied().unwrap_or(0)]));
    let sum = bytes.chunks(2).map(word).fold(0, |sum: u32, word| (sum + word) % 0x1_0000 + (sum + word) / 0x1_0000);
    bytes[place].copy_from_slice(&(!(sum as u16)).to_be_bytes());
}

fn with_ip_header(Datagram { data, from, to, marks, .. }: &Datagram) -> Vec<u8> {
    let (IpAddr::V4(from), IpAddr::V4(to)) = (from.ip(), to.ip()) else { return data.to_vec() };
    let [high, low] = ((IP_HEADER_BYTES + data.len()) as u16).to_be_bytes();
    let fields = [0x45, marks.traffic_class, high, low, 0, 0, 0, 0, marks.hop_limit, libc::IPPROTO_ICMP as u8, 0, 0];
    let mut header = [&fields[..], &from.octets(), &to.octets()].concat();
    set_checksum(&mut header, 10..12);
    [&header, &**data].concat()
}

impl Network {
    pub(super) fn send_icmp(
        &mut self,
        style: Icmp,
        Datagram { data, from, to, marks, .. }: Datagram,
    ) -> Result<(), Errno> {
        let (mut data, [request, _]) = (data.to_vec(), echo_types(to.is_ipv6()));
        if data.len() < HEADER_BYTES || style == Icmp::Ping && data[0] != request {
            return Err(EINVAL);
        }
        if style == Icmp::Ping {
            data[IDENTIFIER].copy_from_slice(&from.port().to_be_bytes());
            set_checksum(&mut data, CHECKSUM);
        }
        self.emit((from.ip(), 0).into(), (to.ip(), 0).into(), Body::Icmp { data: data.into(), marks });
        Ok(())
    }

    pub(super) fn deliver_icmp(&mut self, message: Datagram) {
        let Datagram { ref data, from, to, .. } = message;
        let ([request, reply], Some(header)) = (echo_types(to.is_ipv6()), data.get(..HEADER_BYTES)) else { return };
        let requester =
            SocketAddr::new(to.ip(), u16::from_be_bytes([header[IDENTIFIER.start], header[IDENTIFIER.end - 1]]));
        let receivers = self.sockets.iter().filter(|(_, it)| it.is_v6 == to.is_ipv6()).filter_map(|(id, socket)| {
            let copy = match socket.tuning.icmp? {
                Icmp::Ping => (header[0] == reply && socket.listens_at(requester)).then(|| data.clone())?,
                Icmp::Raw => {
                    socket.remote.is_none_or(|it| it.ip() == from.ip()).then(|| with_ip_header(&message).into())?
                }
            };
            Some((*id, Datagram { data: copy, ..message.clone() }))
        });
        for (id, copy) in receivers.collect::<Vec<(SocketId, Datagram)>>() {
            self.enqueue(id, copy);
        }
        if header[0] == request {
            let mut echo = data.to_vec();
            echo[0] = reply;
            set_checksum(&mut echo, CHECKSUM);
            self.emit(to, from, Body::Icmp { data: echo.into(), marks: Marks::USUAL });
        }
    }
}
