//! Moves packets between sockets and the network, and handles the deadlines of connections.

use std::net::SocketAddr;

use super::address::{address_of, host_of};
use super::packet::{Body, Flag, Packet, Segment};
use super::tcp::{Connection, State};
use super::{Kind, Network, Owner, Socket, SocketId};

/// The capacity of a datagram socket, and what each datagram costs besides its data. Further datagrams are dropped.
const RECEIVE_BUFFER: usize = 208 << 10;
const DATAGRAM_OVERHEAD: usize = 768;

impl Network {
    /// Advances the monotonic clock, and handles the deadlines that have passed.
    pub fn advance(&mut self, now: u64) {
        self.now = now;
        for socket in self.sockets.values_mut() {
            if let Kind::Stream(connection) = &mut socket.kind
                && connection.expire(now, &socket.options)
            {
                (socket.changes, self.changes) = (socket.changes + 1, self.changes + 1);
            }
        }
    }

    /// Returns the next time at which [`Network::advance`] and [`Network::flush`] have something to do.
    #[must_use]
    pub fn deadline(&self) -> Option<u64> {
        let deadline =
            |it: &Socket| if let Kind::Stream(stream) = &it.kind { stream.deadline(&it.options) } else { None };
        self.sockets.values().filter_map(deadline).min()
    }

    /// Handles a packet from another host.
    pub fn receive(&mut self, host: u32, Packet { is_v6, source_port, destination_port, body }: Packet) {
        let from = (address_of(host, is_v6), source_port).into();
        self.deliver(from, (address_of(self.host, is_v6), destination_port).into(), body);
    }

    /// Moves what connections have to send to the outbox. `splits` decides whether to cut new data into two segments.
    pub fn flush(&mut self, splits: &mut dyn FnMut() -> bool) {
        let streams = self.sockets.iter().filter(|(_, socket)| matches!(socket.kind, Kind::Stream(_)));
        for id in streams.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.loop_back(id);
            self.transmit(id, splits);
        }
        self.sockets.retain(|_, socket| match &socket.kind {
            Kind::Stream(it) => it.state != State::Closed || !matches!(socket.owner, Owner::Opening(_) | Owner::Nobody),
            _ => true,
        });
    }

    /// Delivers a socket's packets to this host, and the answers to them, without delay.
    pub(super) fn loop_back(&mut self, id: SocketId) {
        let mut active = Some(id);
        loop {
            let remote = active.and_then(|id| self.sockets.get(&id)?.remote);
            if let Some(id) = active.filter(|_| remote.is_some_and(|remote| self.is_own(remote.ip()))) {
                self.transmit(id, &mut || false);
            }
            let Some((from, to, body)) = self.looped.pop_front() else { return };
            active = self.deliver(from, to, body);
        }
    }

    fn transmit(&mut self, id: SocketId, splits: &mut dyn FnMut() -> bool) {
        let Some(Socket { kind: Kind::Stream(connection), local: Some(from), remote: Some(to), .. }) =
            self.sockets.get_mut(&id)
        else {
            return;
        };
        let (from, to, mut segments) = (*from, *to, Vec::new());
        connection.transmit(self.now, splits, &mut |segment| segments.push(segment));
        segments.into_iter().for_each(|segment| self.emit(from, to, Body::Segment(segment)));
    }

    pub(super) fn emit(&mut self, from: SocketAddr, to: SocketAddr, body: Body) {
        match host_of(to.ip()).filter(|_| !self.is_own(to.ip())) {
            Some(host) => {
                let packet =
                    Packet { is_v6: to.is_ipv6(), source_port: from.port(), destination_port: to.port(), body };
                self.outbox.push((host, packet));
            }
            None => self.looped.push_back((from, to, body)),
        }
    }

    pub(super) fn wake(&mut self, id: SocketId) {
        self.changes += 1;
        self.get(id).into_iter().for_each(|socket| socket.changes += 1);
    }

    /// Hands a packet to its socket. Returns that socket if it may have an answer.
    fn deliver(&mut self, from: SocketAddr, to: SocketAddr, body: Body) -> Option<SocketId> {
        if let Body::Segment(segment) = body {
            return self.deliver_segment(from, to, segment);
        }
        let accepts = |it: &Socket| it.is_datagram() && it.listens_at(to) && it.remote.is_none_or(|peer| peer == from);
        let Some((&id, Socket { kind: Kind::Datagram { queue, error }, remote, .. })) =
            self.sockets.iter_mut().rfind(|(_, socket)| accepts(socket))
        else {
            if matches!(body, Body::Datagram { is_connected: true, .. }) {
                self.emit(to, from, Body::PortUnreachable);
            }
            return None;
        };
        let queued: usize = queue.iter().map(|(_, data)| data.len() + DATAGRAM_OVERHEAD).sum();
        match body {
            Body::Datagram { data, .. } if queued < RECEIVE_BUFFER => queue.push_back((from, data)),
            Body::PortUnreachable if remote.is_some() => *error = Some(libc::ECONNREFUSED),
            _ => return None,
        }
        self.wake(id);
        None
    }

    fn deliver_segment(&mut self, from: SocketAddr, to: SocketAddr, segment: Segment) -> Option<SocketId> {
        let found = self.sockets.iter_mut().find_map(|(id, socket)| match &mut socket.kind {
            Kind::Stream(it) if it.owns(&segment) && (socket.remote, socket.local) == (Some(from), Some(to)) => {
                Some((*id, it, socket.owner))
            }
            _ => None,
        });
        let Some((id, connection, owner)) = found else { return self.open(from, to, &segment) };
        if !connection.receive(segment, self.now) {
            return Some(id);
        }
        if let (Owner::Opening(listener), State::Established) = (owner, connection.state)
            && let Ok(Socket { kind: Kind::Listener { established, .. }, .. }) = self.get(listener)
        {
            established.push_back(id);
            self.get(id).ok()?.owner = Owner::Listener(listener);
            self.wake(listener);
        }
        self.wake(id);
        Some(id)
    }

    /// Handles a segment that belongs to no connection: a listener takes a SYN, and anything else is reset.
    fn open(&mut self, from: SocketAddr, to: SocketAddr, segment: &Segment) -> Option<SocketId> {
        let listener = self.sockets.iter().find_map(|(id, socket)| match &socket.kind {
            Kind::Listener { backlog, established } if socket.listens_at(to) && segment.flag == Flag::Syn => {
                Some((*id, socket, established.len() > *backlog))
            }
            _ => None,
        });
        let Some((listener, &Socket { is_v6, options, .. }, is_full)) = listener else {
            if segment.flag != Flag::Reset {
                // A stray acknowledgement would find a connection in TIME-WAIT, so its reset is kept out of sight.
                let is_retransmission = segment.data.is_empty() && segment.flag == Flag::Ack;
                let reset = Segment { is_retransmission, ..Segment::bare(segment.connection, Flag::Reset) };
                self.emit(to, from, Body::Segment(reset));
            }
            return None;
        };
        let id = [segment.connection[0], self.rng.next_u64() as u32 | 1];
        let kind = Kind::Stream(Connection::new(id, State::SynReceived, self.now).into());
        let (local, remote, owner) = (Some(to), Some(from), Owner::Opening(listener));
        (!is_full).then(|| self.add(Socket { is_v6, local, remote, options, owner, changes: 0, kind }))
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::Rng;

    use super::*;

    /// Delivers packets until none is left, and returns those of the client.
    fn exchange(client: &mut Network, server: &mut Network) -> Vec<Packet> {
        let mut sent = Vec::new();
        for _ in 0..5 {
            client.flush(&mut || false);
            sent.extend(client.outbox.iter().map(|(_, packet)| packet.clone()));
            client.outbox.drain(..).for_each(|(_, packet)| server.receive(1, packet));
            server.flush(&mut || false);
            server.outbox.drain(..).for_each(|(_, packet)| client.receive(2, packet));
        }
        sent
    }

    #[test]
    fn old_duplicates_do_not_open_a_connection_again() {
        let [mut client, mut server] = [1, 2].map(|host| Network::new(host, 2, Rng::new(host.into())));
        let (socket, listener) = (client.socket(false, true), server.socket(false, true));
        let address = (address_of(2, false), 80).into();
        server.bind(listener, address).and(server.listen(listener, 8)).unwrap();
        assert_eq!(client.connect(socket, address), Err(libc::EINPROGRESS));
        let mut sent = exchange(&mut client, &mut server);
        client.send(socket, b"once", None).unwrap();
        client.close(socket);
        sent.extend(exchange(&mut client, &mut server));
        let (accepted, _) = server.accept(listener).unwrap();
        assert_eq!(&*server.recv(accepted, 9, false).unwrap().0, b"once");
        server.close(accepted);
        exchange(&mut client, &mut server);

        sent.into_iter().for_each(|packet| server.receive(1, packet));
        assert_eq!(server.accept(listener), Err(libc::EAGAIN));
    }
}
