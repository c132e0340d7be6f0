//! TCP, UDP and ICMP sockets, whose state is in the [network](crate::net): see ip(7) and ipv6(7).

mod ancillary;
mod listing;
mod settings;

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use libc::{
    AF_INET, AF_INET6, EAFNOSUPPORT, EALREADY, EINPROGRESS, IPPROTO_TCP, IPPROTO_UDP, SOCK_DGRAM, SOCK_RAW, SOCK_STREAM,
};
use rumormill_core::behaviour::Behaviour;

use super::{Domain, Family, Incoming, MessageFlags, OptionKey, Outgoing, family_of};
use crate::linux::abi::{AddressV4, AddressV6};
use crate::linux::prelude::*;
use crate::net::{Icmp, SocketId, Wake};

#[derive(Clone, Copy)]
pub struct Inet {
    id: SocketId,
    is_v6: bool,
    is_stream: bool,
    icmp: Option<Icmp>,
}

/// The most datagrams into which `UDP_SEGMENT` cuts one send.
const SEGMENTS_MAX: usize = 64;

const fn icmp_protocol(is_v6: bool) -> i32 {
    if is_v6 { libc::IPPROTO_ICMPV6 } else { libc::IPPROTO_ICMP }
}

pub fn create(cx: &mut Context<'_>, is_v6: bool, style: i32, protocol: i32) -> Result<File> {
    let is_icmp = protocol == icmp_protocol(is_v6);
    let icmp = match (style, protocol) {
        (SOCK_STREAM, 0 | IPPROTO_TCP) | (SOCK_DGRAM, 0 | IPPROTO_UDP) => None,
        // Docker and systemd allow these to all users: see `ping_group_range`.
        (SOCK_DGRAM, _) if is_icmp => Some(Icmp::Ping),
        (SOCK_RAW, _) if !cx.can(Capability::NET_RAW) => return cx.decline("a raw socket without NET_RAW", EPERM),
        (SOCK_RAW, _) if is_icmp => Some(Icmp::Raw),
        (SOCK_RAW, _) => return cx.decline("raw sockets other than those of ICMP", EPERM),
        _ => return cx.decline("IP protocols other than TCP, UDP and ICMP", libc::EPROTONOSUPPORT),
    };
    let is_stream = style == SOCK_STREAM;
    let id = cx.kernel.network.socket(is_v6, is_stream);
    let is_like_linux = cx.kernel.has(Behaviour::LinuxTcp);
    let controls_congestion = cx.kernel.has(Behaviour::CongestionControl);
    let tuning = cx.kernel.network.tuning(id)?;
    tuning.controls_congestion = controls_congestion;
    tuning.delays_small_segments = is_like_linux;
    tuning.has_quick_acks = is_like_linux;
    tuning.grows_send_buffer = is_like_linux;
    tuning.grows_receive_buffer = is_like_linux;
    tuning.icmp = icmp;
    Ok(Inet { id, is_v6, is_stream, icmp }.open(cx.kernel))
}

impl Kernel {
    /// Tells those who wait for sockets what has happened in the network, and returns whether anything has.
    pub(in crate::linux) fn forward_network_events(&mut self) -> bool {
        let woken = self.network.take_woken();
        for (socket, wake) in &woken {
            let events = match wake {
                Wake::Data => Events::READABLE,
                Wake::Space => Events::WRITABLE,
                Wake::State => Events::all(),
            };
            if let Some(file) = self.open.sockets.inet_files.get(socket) {
                self.notify(*file, events);
            }
        }
        !woken.is_empty()
    }
}

/// Reads a `sockaddr` of either version. An IPv4-mapped address becomes an IPv4 one.
fn decode(address: &[u8]) -> Result<SocketAddr> {
    match family_of(address)? {
        AF_INET => abi::parse(address).map(|it: AddressV4| (it.address, u16::from_be_bytes(it.port)).into()),
        AF_INET6 => {
            // RFC 2133's structure has no scope.
            let AddressV6 { address, port, .. } = abi::parse(&[address, &[0; size_of::<u32>()]].concat())?;
            Ok((Ipv6Addr::from(address).to_canonical(), u16::from_be_bytes(port)).into())
        }
        _ => Err(EAFNOSUPPORT.into()),
    }
}

fn mapped(address: IpAddr) -> Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}

pub fn encode(address: SocketAddr, is_v6: bool) -> Vec<u8> {
    let port = address.port().to_be_bytes();
    match address.ip() {
        IpAddr::V4(ip) if !is_v6 => {
            bytes_of(&AddressV4 { family: AF_INET as u16, port, address: ip.octets(), padding: [0; 8] }).into()
        }
        ip => bytes_of(&AddressV6 { family: AF_INET6 as u16, port, flow: 0, address: mapped(ip).octets(), scope: 0 })
            .into(),
    }
}

impl Inet {
    fn open(self, kernel: &mut Kernel) -> File {
        let style = match self.icmp {
            Some(Icmp::Raw) => SOCK_RAW,
            _ if self.is_stream => SOCK_STREAM,
            _ => SOCK_DGRAM,
        };
        let file = kernel.create_socket(Domain::Inet(self), style);
        kernel.open.sockets.inet_files.insert(self.id, file.id);
        file
    }

    fn check_family(self, address: &[u8]) -> Result {
        ensure(family_of(address)? == self.numbers().0, if self.is_v6 { EINVAL } else { EAFNOSUPPORT })
    }

    /// ipv6(7): a datagram socket of version 6 also takes addresses of version 4.
    fn destination(self, kernel: &mut Kernel, address: &[u8]) -> Result<SocketAddr> {
        if self.is_stream || !self.is_v6 {
            self.check_family(address)?;
        }
        let address = decode(address)?;
        ensure(address.is_ipv6() || !kernel.network.options(self.id)?.is_v6_only, libc::ENETUNREACH)?;
        Ok(address)
    }
}

impl Family for Inet {
    fn numbers(&self) -> (i32, i32) {
        let protocol = match self.icmp {
            Some(_) => icmp_protocol(self.is_v6),
            None if self.is_stream => IPPROTO_TCP,
            None => IPPROTO_UDP,
        };
        (if self.is_v6 { AF_INET6 } else { AF_INET }, protocol)
    }

    fn bind(&self, cx: &mut Context<'_>, _: File, address: &[u8]) -> Result {
        // Linux takes a zeroed family for the wildcard address of version 4.
        let address = match abi::parse(address) {
            Ok(AddressV4 { family: 0, address: any @ [0, 0, 0, 0], port, .. }) if !self.is_v6 => {
                (any, u16::from_be_bytes(port)).into()
            }
            _ => self.check_family(address).and_then(|()| decode(address))?,
        };
        Ok(cx.kernel.network.bind(self.id, address)?)
    }

    fn connect(&self, cx: &mut Context<'_>, file: File, address: &[u8]) -> Result {
        if family_of(address)? == libc::AF_UNSPEC {
            return Ok(cx.kernel.network.disconnect(self.id)?);
        }
        let to = self.destination(cx.kernel, address)?;
        match cx.kernel.network.connect(self.id, to) {
            Err(EINPROGRESS | EALREADY) if file.is_blocking() => {
                cx.block_socket(file, file.id, libc::SO_SNDTIMEO, EINPROGRESS)
            }
            result => Ok(result?),
        }
    }

    fn listen(&self, cx: &mut Context<'_>, _: File, backlog: usize) -> Result {
        Ok(cx.kernel.network.listen(self.id, backlog)?)
    }

    fn accept(&self, cx: &mut Context<'_>, listener: File) -> Result<(FileId, Vec<u8>)> {
        ensure(self.is_stream, EOPNOTSUPP)?;
        let (id, peer) = match cx.kernel.network.accept(self.id) {
            Err(EAGAIN) => return cx.block_receiver(listener),
            result => result?,
        };
        let file = Self { id, ..*self }.open(cx.kernel);
        if let Some(inherited) = cx.kernel.open.sockets.options.get(&listener.id).cloned() {
            cx.kernel.open.sockets.options.insert(file.id, inherited);
        }
        Ok((file.id, encode(peer, self.is_v6)))
    }

    fn shut_down(&self, kernel: &mut Kernel, _: File, reading: bool, writing: bool) -> Result {
        Ok(kernel.network.shutdown(self.id, reading, writing)?)
    }

    fn local_address(&self, kernel: &mut Kernel, _: File) -> Result<Vec<u8>> {
        Ok(encode(kernel.network.getsockname(self.id)?, self.is_v6))
    }

    fn peer_address(&self, kernel: &mut Kernel, _: File) -> Result<Vec<u8>> {
        Ok(encode(kernel.network.getpeername(self.id)?, self.is_v6))
    }

    fn send(&self, cx: &mut Context<'_>, file: File, message: Outgoing<'_>) -> Result<usize> {
        cx.visit_send_start(self.id)?;
        cx.kernel.network.tuning(self.id)?.expects_more = message.flags.contains(MessageFlags::MSG_MORE);
        if self.is_stream {
            return match cx.kernel.network.send(self.id, message.data, None) {
                Err(EAGAIN) => cx.block_sender(file, file.id),
                result => Ok(result.inspect(|_| cx.visit_send(self.id))?),
            };
        }
        let to = (!message.to.is_empty()).then(|| self.destination(cx.kernel, message.to)).transpose()?;
        ensure(to.is_none_or(|to| to.port() != 0) || self.icmp.is_some(), EINVAL)?;
        if cx.kernel.network.getpeername(self.id).is_err() {
            super::options::ignore_error_queue(cx, file);
        }
        let destination = to.or_else(|| cx.kernel.network.getpeername(self.id).ok());
        let marks = ancillary::marks(cx.kernel, file, destination, message.control)?;
        let datagrams = match ancillary::segment_bytes(cx.kernel, file, message.control)? {
            bytes @ 1.. if bytes < message.data.len() => Vec::from_iter(message.data.chunks(bytes)),
            _ => vec![message.data],
        };
        ensure(message.data.len() <= usize::from(u16::MAX), libc::EMSGSIZE)?;
        ensure(datagrams.len() <= SEGMENTS_MAX, EINVAL)?;
        for data in datagrams {
            cx.kernel.network.send_datagram(self.id, data, to, marks)?;
        }
        cx.visit_send(self.id);
        Ok(message.data.len())
    }

    fn receive(&self, cx: &mut Context<'_>, file: File, length: usize, peeks: bool) -> Result<Incoming> {
        let kernel = &mut *cx.kernel;
        let result = if self.is_stream {
            kernel.network.recv(self.id, length, peeks).map(|(data, _)| Incoming {
                data: data.to_vec(),
                control: ancillary::of_stream(kernel, file, self.id),
                ..Incoming::default()
            })
        } else {
            kernel.network.receive_datagram(self.id, peeks).map(|datagram| Incoming {
                data: datagram.data.to_vec(),
                from: encode(datagram.from, self.is_v6),
                control: ancillary::of_datagram(kernel, file, &datagram),
                files: Vec::new(),
            })
        };
        match result {
            Err(EAGAIN) if file.is_blocking() && kernel.network.poll(self.id).0.read_ended => Ok(Incoming::default()),
            Err(EAGAIN) => cx.block_receiver(file),
            result => Ok(result?),
        }
    }

    fn events(&self, kernel: &Kernel, _: File) -> Events {
        let (readiness, _) = kernel.network.poll(self.id);
        Events::READABLE.when(readiness.readable)
            | Events::WRITABLE.when(readiness.writable)
            | Events::EPOLLRDHUP.when(readiness.read_ended)
            | Events::EPOLLHUP.when(readiness.hung_up)
            | Events::EPOLLERR.when(readiness.has_error)
    }

    fn unread(&self, kernel: &Kernel, _: File) -> Result<usize> {
        Ok(kernel.network.unread(self.id)?)
    }

    fn unsent(&self, kernel: &Kernel, _: File) -> usize {
        kernel.network.unacknowledged(self.id)
    }

    fn apply_option(&self, kernel: &mut Kernel, key: OptionKey, value: &[u8]) -> Result {
        settings::apply(kernel, self.id, key, value)
    }

    fn report_option(&self, kernel: &mut Kernel, _: File, key: OptionKey) -> Option<Vec<u8>> {
        settings::report(kernel, self.id, key)
    }

    fn close(&self, kernel: &mut Kernel, _: File) {
        kernel.open.sockets.inet_files.remove(&self.id);
        kernel.network.close(self.id);
    }
}
