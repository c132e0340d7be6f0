//! Hosts that [share their addresses](super::Addresses::shared), as containers share a network namespace.
//!
//! Each has its own sockets. A packet to a local port that its host lacks goes out, to find the one that has it.

use std::net::SocketAddr;

use super::address::loopback;
use super::packet::{Body, Packet};
use super::{NAME_SERVER, Network, Socket};

/// A port of TCP or of UDP.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Port {
    number: u16,
    is_udp: bool,
}

impl Body {
    fn port(&self, number: u16) -> Option<Port> {
        match self {
            Self::Icmp { .. } | Self::MarkedDatagram { group: Some(_), .. } => None,
            _ => Some(Port { number, is_udp: !matches!(self, Self::Segment(_)) }),
        }
    }
}

impl Packet {
    /// Returns the port to which it goes, if that is one of a single host.
    #[must_use]
    pub fn port(&self) -> Option<Port> {
        self.body.port(self.destination_port)
    }
}

impl Socket {
    fn port(&self) -> Option<Port> {
        Some(Port { number: self.local?.port(), is_udp: self.is_datagram() })
    }
}

impl Network {
    pub(super) fn is_shared(&self) -> bool {
        self.addresses.sharers(self.host).next().is_some()
    }

    pub(crate) fn shared_ports(&self) -> Vec<Port> {
        if self.is_shared() { self.sockets.values().filter_map(Socket::port).collect() } else { Vec::new() }
    }

    /// Whether this host may choose an ephemeral port. Sharers take turns, so that they never choose the same.
    pub(super) fn may_choose(&self, port: u16) -> bool {
        let rank = self.addresses.sharers(self.host).filter(|other| *other < self.host).count();
        usize::from(port) % (self.addresses.sharers(self.host).count() + 1) == rank
    }

    /// Whether only a sharer can have the socket for a packet to a local address.
    pub(super) fn is_for_sharer(&self, to: SocketAddr, body: &Body) -> bool {
        let is_lacking = |port| self.sockets.values().all(|socket| socket.port() != Some(port));
        self.is_shared() && to != NAME_SERVER && body.port(to.port()).is_some_and(is_lacking)
    }

    /// Returns the source and the destination of a sharer's packet. It has no addresses, so the sockets here decide.
    pub(super) fn local_ends(&self, packet: &Packet) -> (SocketAddr, SocketAddr) {
        let sockets = || self.sockets.values().filter(|socket| socket.port() == packet.port());
        let is_local = |address: &SocketAddr| address.is_ipv6() == packet.is_v6() && self.is_own(address.ip());
        let mut connections = sockets().filter_map(|socket| socket.remote.zip(socket.local));
        connections.find(|(remote, _)| is_local(remote) && remote.port() == packet.source_port).unwrap_or_else(|| {
            let bound =
                sockets().filter(|socket| socket.remote.is_none()).filter_map(|socket| socket.local).find(is_local);
            let address = bound.map_or(loopback(packet.is_v6()), |local| local.ip());
            ((address, packet.source_port).into(), (address, packet.destination_port).into())
        })
    }
}
