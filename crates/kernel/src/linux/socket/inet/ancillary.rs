//! The control messages of TCP and UDP sockets: see ip(7) and RFC 3542.

use std::net::{IpAddr, SocketAddr};

use libc::{IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};

use crate::linux::abi::{Timespec, Timeval};
use crate::linux::prelude::*;
use crate::linux::socket::{Control, integer, interfaces};
use crate::linux::time::Clock;
use crate::net::{Datagram, Marks, SocketId};

/// Both an option and a control message: see udp(7).
const SEGMENT: (i32, i32) = (libc::IPPROTO_UDP, libc::UDP_SEGMENT);

/// Returns the size of the datagrams into which a send is cut, or 0.
pub fn segment_bytes(kernel: &Kernel, file: File, control: &[Control]) -> Result<usize> {
    match control.iter().rfind(|message| message.key == SEGMENT) {
        Some(message) => abi::parse::<u16>(&message.data).map(usize::from),
        None => Ok(kernel.option::<u16>(file.id, SEGMENT).unwrap_or(0).into()),
    }
}

/// Returns the fields of a datagram's header, from the socket's options and the sender's control messages.
pub fn marks(kernel: &mut Kernel, file: File, to: Option<SocketAddr>, control: &[Control]) -> Result<Marks> {
    let is_multicast = to.is_some_and(|to| to.ip().is_multicast());
    let (level, hops, class) = match to {
        Some(SocketAddr::V6(_)) if is_multicast => (IPPROTO_IPV6, libc::IPV6_MULTICAST_HOPS, libc::IPV6_TCLASS),
        Some(SocketAddr::V6(_)) => (IPPROTO_IPV6, libc::IPV6_UNICAST_HOPS, libc::IPV6_TCLASS),
        _ if is_multicast => (IPPROTO_IP, libc::IP_MULTICAST_TTL, libc::IP_TOS),
        _ => (IPPROTO_IP, libc::IP_TTL, libc::IP_TOS),
    };
    let mut marks = Marks {
        hop_limit: kernel.option(file.id, (level, hops)).unwrap_or(if is_multicast {
            1
        } else {
            Marks::USUAL.hop_limit
        }),
        traffic_class: kernel.option(file.id, (level, class)).unwrap_or(Marks::USUAL.traffic_class),
    };
    for Control { key, data } in control {
        let field = match *key {
            (IPPROTO_IP, libc::IP_TTL) | (IPPROTO_IPV6, libc::IPV6_HOPLIMIT) => &mut marks.hop_limit,
            (IPPROTO_IP, libc::IP_TOS) | (IPPROTO_IPV6, libc::IPV6_TCLASS) => &mut marks.traffic_class,
            // A host has only one address from which it can reach each destination.
            (IPPROTO_IP, libc::IP_PKTINFO) | (IPPROTO_IPV6, libc::IPV6_PKTINFO) => continue,
            SEGMENT => continue,
            (level, kind) => {
                kernel.omit(format!("declined the control message {kind} of level {level}"));
                return Err(EINVAL.into());
            }
        };
        match data[..] {
            // -1 stands for the default.
            [0xff, 0xff, 0xff, 0xff] => {}
            [value] | [value, 0, 0, 0] => *field = value,
            _ => return Err(EINVAL.into()),
        }
    }
    Ok(marks)
}

/// Returns the control messages that a receiver has asked for, in Linux's order.
pub fn of_datagram(kernel: &Kernel, file: File, datagram: &Datagram) -> Vec<Control> {
    let mut messages = Vec::new();
    let mut offer = |level: i32, option: i32, kind: i32, parts: &[&[u8]]| {
        if kernel.has_option(file.id, (level, option)) {
            messages.push(Control { key: (level, kind), data: parts.concat() });
        }
    };
    let arrival = kernel.read_clock(Clock::Realtime) - (kernel.clocks.monotonic - datagram.time);
    offer(SOL_SOCKET, libc::SO_TIMESTAMP, libc::SCM_TIMESTAMP, &[bytes_of(&Timeval::new(arrival))]);
    offer(SOL_SOCKET, libc::SO_TIMESTAMPNS, libc::SCM_TIMESTAMPNS, &[bytes_of(&Timespec::new(arrival))]);

    let to = datagram.to.ip();
    let [loopback, ethernet] = interfaces::all(kernel);
    let interface = if to.is_loopback() { loopback } else { ethernet };
    let index = bytes_of(&interface.index);
    let [hops, class] = [datagram.marks.hop_limit, datagram.marks.traffic_class].map(|it| i32::from(it).to_ne_bytes());
    offer(IPPROTO_IPV6, libc::IPV6_RECVPKTINFO, libc::IPV6_PKTINFO, &[&super::mapped(to).octets(), index]);
    if let IpAddr::V4(to) = to {
        offer(IPPROTO_IP, libc::IP_PKTINFO, libc::IP_PKTINFO, &[index, &interface.v4.octets(), &to.octets()]);
        offer(IPPROTO_IP, libc::IP_RECVTTL, libc::IP_TTL, &[&hops]);
        offer(IPPROTO_IP, libc::IP_RECVTOS, libc::IP_TOS, &[&class[..1]]);
    } else {
        offer(IPPROTO_IPV6, libc::IPV6_RECVHOPLIMIT, libc::IPV6_HOPLIMIT, &[&hops]);
        offer(IPPROTO_IPV6, libc::IPV6_RECVTCLASS, libc::IPV6_TCLASS, &[&class]);
    }
    messages
}

/// `TCP_INQ` says how much is left. The end of the stream counts as a byte, so that the program reads again.
pub fn of_stream(kernel: &Kernel, file: File, id: SocketId) -> Vec<Control> {
    let key = (IPPROTO_TCP, libc::TCP_INQ);
    if !kernel.has_option(file.id, key) {
        return Vec::new();
    }
    let left = kernel.network.unread(id).unwrap_or(0).max(kernel.network.poll(id).0.read_ended.into());
    vec![Control { key, data: integer(left as i32) }]
}
