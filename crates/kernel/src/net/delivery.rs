//! Moves packets between sockets and the network, and handles the deadlines of connections.

use std::net::SocketAddr;

use super::packet::{Addressing, Body, Flag, Marks, Packet, Segment};
use super::tcp::{Connection, State};
use super::{Datagram, Kind, Network, Owner, Socket, SocketId, Tuning, Wake};

impl Network {
    /// Advances the monotonic clock, and handles the deadlines that have passed.
    pub fn advance(&mut self, now: u64) {
        self.now = now;
        // Wakes that nobody has taken by now never will be.
        self.woken.clear();
        let mut timed_out = Vec::new();
        for (id, socket) in &mut self.sockets {
            if let Kind::Stream(connection) = &mut socket.kind
                && connection.expire(now, &socket.options)
            {
                timed_out.push(*id);
            }
        }
        for id in timed_out {
            self.wake(id, Wake::State);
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
    pub fn receive(&mut self, host: u32, packet: Packet) {
        let is_from_spare = packet.flags().contains(Addressing::FROM_SPARE);
        let is_to_spare = packet.is_to_spare().unwrap_or(self.addresses.has_moved());
        let from = SocketAddr::new(self.addresses.either(host, packet.is_v6(), is_from_spare), packet.source_port);
        let to =
            SocketAddr::new(self.addresses.either(self.host, packet.is_v6(), is_to_spare), packet.destination_port);
        if (self.is_shared() || self.addresses.exposes_loopback) && self.is_own(from.ip()) {
            let (from, to) = self.local_ends(&packet);
            self.looped.push_back((from, to, packet.body));
            self.deliver_looped(None);
        } else if !self.is_own(to.ip()) {
            self.reject_at_former_address(from, to, &packet.body);
        } else if let Some(reset) = self.reset_if_forgotten(&packet.body) {
            if !matches!(packet.body, Body::Segment(Segment { flag: Flag::Reset, .. })) {
                self.emit(to, from, reset);
            }
        } else if !self.is_offline {
            self.deliver(from, to, packet.body);
        }
    }

    /// Moves what connections have to send to the outbox. `splits` decides whether to cut new data into two segments.
    pub fn flush(&mut self, splits: &mut dyn FnMut() -> bool) {
        let streams = self.sockets.iter().filter(|(_, socket)| matches!(socket.kind, Kind::Stream(_)));
        for id in streams.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.loop_back(id);
            self.transmit(id, splits);
        }
        self.forget_closed();
    }

    /// Delivers a socket's packets to this host, and the answers to them, without delay.
    pub(super) fn loop_back(&mut self, id: SocketId) {
        self.deliver_looped(Some(id));
    }

    pub(super) fn deliver_looped(&mut self, mut active: Option<SocketId>) {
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
        let Some(Socket { kind: Kind::Stream(connection), local: Some(from), remote: Some(to), tuning, .. }) =
            self.sockets.get_mut(&id)
        else {
            return;
        };
        let (from, to, mut segments) = (*from, *to, Vec::new());
        connection.transmit(self.now, tuning, splits, &mut |segment| segments.push(segment));
        for body in segments.into_iter().map(Body::Segment) {
            match self.reset_if_forgotten(&body) {
                Some(reset) => _ = self.deliver(to, from, reset),
                None => self.emit(from, to, body),
            }
        }
    }

    pub(super) fn emit(&mut self, from: SocketAddr, to: SocketAddr, body: Body) {
        match self.addresses.host_of(to.ip()).filter(|_| !self.is_own(to.ip())) {
            Some(host) => self.emit_to(host, from, to, body),
            None if self.is_for_sharer(to, &body) => self.emit_to(self.host, from, to, body),
            None if self.addresses.exposes_loopback && self.is_own(to.ip()) && matches!(body, Body::Segment(_)) => {
                self.emit_to(self.host, from, to, body);
            }
            None => self.looped.push_back((from, to, body)),
        }
    }

    pub(super) fn emit_to(&mut self, host: u32, from: SocketAddr, to: SocketAddr, body: Body) {
        let mut flags = Addressing::empty();
        flags.set(Addressing::V6, to.is_ipv6());
        flags.set(Addressing::FROM_SPARE, self.addresses.is_spare(from.ip()));
        flags.set(Addressing::TO_SPARE, self.addresses.is_spare(to.ip()));
        let packet = Packet {
            addressing: flags.bits(),
            source_port: from.port(),
            destination_port: to.port(),
            body,
            masks: None,
        };
        self.outbox.push((host, packet));
    }

    pub(super) fn wake(&mut self, id: SocketId, wake: Wake) {
        self.changes += 1;
        self.woken.push((id, wake));
        if let Ok(socket) = self.get(id) {
            socket.changes += 1;
        }
    }

    /// Returns what has happened to sockets since the last call.
    pub(crate) fn take_woken(&mut self) -> Vec<(SocketId, Wake)> {
        std::mem::take(&mut self.woken)
    }

    /// Hands a packet to its socket. Returns that socket if it may have an answer.
    fn deliver(&mut self, from: SocketAddr, to: SocketAddr, body: Body) -> Option<SocketId> {
        let time = self.now;
        match body {
            Body::Segment(segment) => return self.deliver_segment(from, to, segment),
            Body::Icmp { data, marks } => self.deliver_icmp(Datagram { data, from, to, marks, time }),
            Body::PortUnreachable => self.report_unreachable(from, to),
            Body::Datagram { data, is_connected } => {
                self.deliver_datagram(Datagram { data, from, to, marks: Marks::USUAL, time }, is_connected);
            }
            Body::MarkedDatagram { data, is_connected, group, marks } => {
                let to = SocketAddr::new(group.unwrap_or(to.ip()), to.port());
                self.deliver_datagram(Datagram { data, from, to, marks, time }, is_connected);
            }
        }
        None
    }

    fn deliver_segment(&mut self, from: SocketAddr, to: SocketAddr, segment: Segment) -> Option<SocketId> {
        let found = self.sockets.iter_mut().find_map(|(id, socket)| match &mut socket.kind {
            Kind::Stream(it) if it.owns(&segment) && (socket.remote, socket.local) == (Some(from), Some(to)) => {
                Some((*id, it, socket.owner, &socket.tuning))
            }
            _ => None,
        });
        let Some((id, connection, owner, tuning)) = found else { return self.open(from, to, &segment) };
        let Some(wake) = connection.receive(segment, self.now, tuning) else { return Some(id) };
        if let (Owner::Opening(listener), State::Established) = (owner, connection.state)
            && let Ok(Socket { kind: Kind::Listener { established, .. }, .. }) = self.get(listener)
        {
            established.push_back(id);
            self.get(id).ok()?.owner = Owner::Listener(listener);
            self.wake(listener, Wake::Data);
        }
        self.wake(id, wake);
        Some(id)
    }

    /// Handles a segment that belongs to no connection: a listener takes a SYN, and anything else is reset.
    fn open(&mut self, from: SocketAddr, to: SocketAddr, segment: &Segment) -> Option<SocketId> {
        let listens = |socket: &Socket| matches!(socket.kind, Kind::Listener { .. }) && socket.listens_at(to);
        let Some(listener) = self.choose_receiver(from, listens).filter(|_| segment.flag == Flag::Syn) else {
            if !matches!(segment.flag, Flag::Reset | Flag::Unreachable) {
                // A stray acknowledgement would find a connection in TIME-WAIT, so its reset is kept out of sight.
                let is_retransmission = segment.data.is_empty() && segment.flag == Flag::Ack;
                let reset = Segment { is_retransmission, ..Segment::bare(segment.connection, Flag::Reset) };
                self.emit(to, from, Body::Segment(reset));
            }
            return None;
        };
        let id = [segment.connection[0], self.rng.next_u64() as u32 | 1];
        let socket = &self.sockets[&listener];
        if matches!(&socket.kind, Kind::Listener { backlog, established } if established.len() > *backlog) {
            return None;
        }
        // An accepted socket inherits the listener's options, but not its multicast groups.
        let mut tuning = Tuning { groups: Default::default(), ..socket.tuning.clone() };
        tuning.adapt_to_route(self.is_own(from.ip()));
        let connection = Connection::new(id, State::SynReceived, self.now, &tuning);
        Some(self.add(Socket {
            local: Some(to),
            remote: Some(from),
            tuning,
            owner: Owner::Opening(listener),
            changes: 0,
            kind: Kind::Stream(connection.into()),
            ..*socket
        }))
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
        let address = (crate::net::address_of(2, false), 80).into();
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
