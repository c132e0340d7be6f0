//! Lists a host's sockets.

use std::net::SocketAddr;

use super::{Kind, Network, Phase, Socket, SocketId};
use crate::state::SocketState;

impl Network {
    pub(crate) fn listens_at(&self, port: u16) -> bool {
        let accepts = |socket: &&Socket| matches!(socket.kind, Kind::Listener { .. } | Kind::Datagram(_));
        let mut addresses = self.sockets.values().filter(accepts).filter_map(|socket| socket.local);
        addresses.any(|local| local.port() == port && (self.hosts == 1 || !local.ip().is_loopback()))
    }

    /// Returns the sorted ports at which other hosts can connect.
    pub(crate) fn open_ports(&self) -> Vec<u16> {
        let listeners = self.sockets.values().filter(|socket| matches!(socket.kind, Kind::Listener { .. }));
        let reachable = listeners.filter_map(|socket| socket.local).filter(|local| !local.ip().is_loopback());
        std::collections::BTreeSet::from_iter(reachable.map(|local| local.port())).into_iter().collect()
    }

    /// Returns a socket's local and remote address.
    pub(crate) fn ends(&self, id: SocketId) -> [Option<SocketAddr>; 2] {
        self.sockets.get(&id).map_or([None; 2], |socket| [socket.local, socket.remote])
    }

    pub(crate) fn states(&self) -> Vec<SocketState> {
        self.sockets.iter().filter_map(|(id, socket)| self.state(*id, socket)).collect()
    }

    fn state(&self, id: SocketId, socket: &Socket) -> Option<SocketState> {
        Some(SocketState {
            protocol: match (socket.is_udp(), socket.is_datagram()) {
                (true, _) => "udp",
                (false, true) => "icmp",
                (false, false) => "tcp",
            },
            state: match self.phase(id) {
                _ if socket.is_datagram() && socket.remote.is_some() => "ESTAB",
                Phase::Established => "ESTAB",
                Phase::SynSent => "SYN-SENT",
                Phase::SynReceived => "SYN-RECV",
                Phase::FinWait1 => "FIN-WAIT-1",
                Phase::FinWait2 => "FIN-WAIT-2",
                Phase::Closed => "UNCONN",
                Phase::CloseWait => "CLOSE-WAIT",
                Phase::LastAck => "LAST-ACK",
                Phase::Listen => "LISTEN",
            },
            local: socket.local?.to_string(),
            remote: socket.remote.map(|remote| remote.to_string()),
            unread: self.unread(id).unwrap_or(0),
            unacknowledged: self.unacknowledged(id),
        })
    }
}
