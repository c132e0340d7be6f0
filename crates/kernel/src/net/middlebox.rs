//! What the network between hosts does to their connections: it resets them, forgets them, or finds no route.

use std::net::SocketAddr;

use super::packet::{Body, Flag, Segment};
use super::tcp::State;
use super::{Kind, Network, SocketId, Wake};

impl Network {
    /// Returns the sockets that have a connection with another host, each with the id of that connection.
    fn outside_connections(&self) -> Vec<(SocketId, [u32; 2])> {
        let mut connections = Vec::new();
        for (id, socket) in &self.sockets {
            if let Kind::Stream(connection) = &socket.kind
                && connection.state == State::Established
                && socket.remote.is_some_and(|remote| !self.is_own(remote.ip()))
            {
                connections.push((*id, connection.id));
            }
        }
        connections
    }

    /// Resets both ends of each connection with another host, as a proxy or a firewall does.
    pub(crate) fn reset_connections(&mut self) {
        for (id, _) in self.outside_connections() {
            if let Ok(socket) = self.get(id)
                && let Kind::Stream(connection) = &mut socket.kind
            {
                connection.abort();
            }
            self.wake(id, Wake::State);
        }
    }

    /// Forgets each connection with another host, as a NAT or a load balancer does with an idle one. An end learns of
    /// that only when it sends, so one that just waits for data waits for ever.
    pub(crate) fn forget_connections(&mut self) {
        for (_, connection) in self.outside_connections() {
            self.forgotten.insert(connection);
        }
    }

    /// Returns the reset that the sender of a packet gets, if its connection is forgotten.
    pub(super) fn reset_if_forgotten(&self, body: &Body) -> Option<Body> {
        match body {
            Body::Segment(Segment { connection, .. }) if self.forgotten.contains(connection) => {
                Some(Body::Segment(Segment::bare(*connection, Flag::Reset)))
            }
            _ => None,
        }
    }

    /// Handles a packet for the address that this host had before it moved. On Linux, nobody answers ARP for it.
    pub(super) fn reject_at_former_address(&mut self, from: SocketAddr, to: SocketAddr, body: &Body) {
        if let Body::Segment(Segment { connection, flag: Flag::Syn, .. }) = body {
            self.emit(to, from, Body::Segment(Segment::bare(*connection, Flag::Unreachable)));
        }
    }
}
