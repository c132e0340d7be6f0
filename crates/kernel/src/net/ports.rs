//! Which socket may have which local address, by the rules of ip(7) and socket(7), and where its packets can go.

use std::net::{IpAddr, SocketAddr};

use libc::{EACCES, EADDRINUSE, EADDRNOTAVAIL, EINVAL, ENETUNREACH};

use super::address::{is_broadcast, is_group, loopback, unspecified};
use super::tcp::State;
use super::{Kind, Network, Owner, Socket, SocketId};
use crate::{Errno, SECOND};

pub(crate) const EPHEMERAL_PORTS: std::ops::Range<u16> = 32_768..61_000;

/// Linux's `TCP_TIMEWAIT_LEN`.
const TIME_WAIT: u64 = 60 * SECOND;

/// What is left of a connection in the state TIME-WAIT (RFC 9293, section 3.6): it keeps its address taken.
#[derive(Clone)]
pub(super) struct TimeWait {
    until: u64,
    reuses_address: bool,
    reuses_port: bool,
}

impl Network {
    /// Gives a socket its local address. Port 0 stands for any free one.
    ///
    /// # Errors
    /// Those of bind(2).
    pub fn bind(&mut self, id: SocketId, mut address: SocketAddr) -> Result<(), Errno> {
        let is_local = address.ip().is_unspecified() || self.is_own(address.ip()) || is_group(address.ip());
        let socket = self.get(id)?;
        if !is_local && !socket.tuning.binds_freely {
            return Err(EADDRNOTAVAIL);
        }
        if socket.local.is_some() {
            return Err(EINVAL);
        }
        let requested = address;
        self.has_served |= address.port() != 0 && self.get(id)?.is_udp();
        self.forget_closed();
        if address.port() == 0 {
            address.set_port(self.free_port().ok_or(EADDRINUSE)?);
        }
        self.get(id)?.local = Some(address);
        let is_waiting = self.is_in_time_wait(&self.sockets[&id], requested.port());
        let result = if is_waiting { Err(EADDRINUSE) } else { self.check_conflicts(id) };
        match result {
            Ok(()) => self.get(id)?.requested = Some(requested),
            Err(_) => self.get(id)?.local = None,
        }
        result
    }

    fn free_port(&mut self) -> Option<u16> {
        let first = self.rng.below(EPHEMERAL_PORTS.len() as u64) as usize;
        let is_free = |port: &u16| self.sockets.values().all(|it| it.local.is_none_or(|it| it.port() != *port));
        let mut free =
            EPHEMERAL_PORTS.skip(first).chain(EPHEMERAL_PORTS).filter(|port| self.may_choose(*port)).filter(is_free);
        // Programs find a port in this way and then ask for it by its number, so one in TIME-WAIT is the last resort.
        free.clone().find(|port| self.time_waits_at(*port).next().is_none()).or_else(|| free.next())
    }

    fn time_waits_at(&self, port: u16) -> impl Iterator<Item = (SocketAddr, &TimeWait)> {
        let all = self.time_waits.range((port, unspecified(false))..).take_while(move |(key, _)| key.0 == port);
        all.filter(|(_, old)| old.until > self.now).map(move |(key, old)| (SocketAddr::new(key.1, port), old))
    }

    fn is_in_time_wait(&self, socket: &Socket, port: u16) -> bool {
        let blocks = |(address, old): (SocketAddr, &TimeWait)| {
            let is_shared =
                socket.options.reuses_address && old.reuses_address || socket.tuning.reuses_port && old.reuses_port;
            socket.listens_at(address) && !is_shared
        };
        !socket.is_datagram() && self.time_waits_at(port).any(blocks)
    }

    pub(super) fn check_conflicts(&self, id: SocketId) -> Result<(), Errno> {
        let socket = &self.sockets[&id];
        let overlaps = |one: &Socket, other: &Socket| other.local.is_some_and(|address| one.listens_at(address));
        let conflicts = |other: &Socket| {
            let is_listener = matches!(other.kind, Kind::Listener { .. });
            let shares_address = socket.options.reuses_address && other.options.reuses_address && !is_listener;
            let shares_port = socket.tuning.reuses_port && other.tuning.reuses_port;
            (other.is_datagram(), other.is_udp()) == (socket.is_datagram(), socket.is_udp())
                && (overlaps(socket, other) || overlaps(other, socket))
                && !(shares_address || shares_port)
        };
        if self.sockets.iter().any(|(other, it)| *other != id && conflicts(it)) { Err(EADDRINUSE) } else { Ok(()) }
    }

    /// Removes the connections that have ended and that no program has open.
    pub(super) fn forget_closed(&mut self) {
        self.sockets.retain(|_, socket| {
            let Kind::Stream(connection) = &socket.kind else { return true };
            let is_over = connection.state == State::Closed && !connection.has_last_word();
            if !is_over || !matches!(socket.owner, Owner::Opening(_) | Owner::Nobody) {
                return true;
            }
            if let Some(local) = socket.local.filter(|_| connection.needs_time_wait()) {
                let time_wait = TimeWait {
                    until: self.now + TIME_WAIT,
                    reuses_address: socket.options.reuses_address,
                    reuses_port: socket.tuning.reuses_port,
                };
                self.time_waits.insert((local.port(), local.ip()), time_wait);
            }
            false
        });
    }

    pub(super) fn bind_if_unbound(&mut self, id: SocketId) -> Result<SocketAddr, Errno> {
        if let Socket { local: None, is_v6, requested, .. } = *self.get(id)? {
            self.bind(id, requested.unwrap_or((unspecified(is_v6), 0).into()))?;
        }
        self.get(id)?.local.ok_or(EINVAL)
    }

    /// Whether an address is that of one host of the run.
    pub(super) fn is_reachable(&self, address: IpAddr) -> bool {
        let is_host = self.addresses.host_of(address).is_some_and(|host| (1..=self.hosts).contains(&host));
        is_host && !self.is_offline || address.is_unspecified() || address.is_loopback()
    }

    /// Returns the source and the destination of a socket's packets to `to`, and binds it if necessary.
    pub(super) fn route(&mut self, id: SocketId, mut to: SocketAddr) -> Result<(SocketAddr, SocketAddr), Errno> {
        if is_broadcast(to.ip()) && !self.get(id)?.tuning.may_broadcast {
            return Err(EACCES);
        }
        if to.ip().is_unspecified() {
            to.set_ip(loopback(to.is_ipv6()));
        }
        let mut from = self.bind_if_unbound(id)?;
        if from.ip().is_unspecified() || is_group(from.ip()) {
            let is_v6 = to.is_ipv6();
            from.set_ip(if to.ip().is_loopback() { loopback(is_v6) } else { self.addresses.of(self.host, is_v6) });
        }
        match from {
            _ if from.is_ipv6() != to.is_ipv6() || !self.is_own(from.ip()) => Err(ENETUNREACH),
            _ if from.ip().is_loopback() && !self.is_own(to.ip()) && !is_group(to.ip()) => Err(EINVAL),
            _ => Ok((from, to)),
        }
    }

    /// Chooses the socket for a packet. The most specific one wins, and of equal ones the newest, unless they share
    /// their port with `SO_REUSEPORT`: then a hash of the sender spreads the load.
    pub(super) fn choose_receiver(&self, from: SocketAddr, accepts: impl Fn(&Socket) -> bool) -> Option<SocketId> {
        let candidates = self.sockets.iter().filter(|(_, socket)| accepts(socket));
        let best = candidates.max_by_key(|(id, socket)| {
            let is_specific = socket.local.is_some_and(|local| !local.ip().is_unspecified());
            let share = socket.tuning.reuses_port.then(|| rumormill_core::coverage::hash(&(id, from.port())));
            (socket.remote.is_some(), is_specific, share)
        });
        best.map(|(id, _)| *id)
    }
}
