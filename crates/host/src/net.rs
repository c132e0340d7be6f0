//! A host's sockets. Its packets are ordinary messages of the simulator, so every network fault applies to them.
//!
//! Operations never block: they return `EAGAIN`. IPv4 addresses are never in their IPv6-mapped form here.

mod address;
mod delivery;
mod packet;
mod tcp;

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};

use libc::{
    EADDRINUSE, EADDRNOTAVAIL, EAGAIN, EALREADY, EBADF, ECONNABORTED, EDESTADDRREQ, EINPROGRESS, EINVAL, EISCONN,
    EMSGSIZE, ENETUNREACH, ENOTCONN, EOPNOTSUPP, EPIPE,
};
use rumormill_core::{Bytes, Rng};

use crate::{Errno, SECOND};
pub use address::address_of;
use address::{host_of, loopback, unspecified};
use packet::Body;
pub use packet::Packet;
use tcp::{Connection, State};

const DATAGRAM_MAX: usize = 65_507;
const EPHEMERAL_PORTS: std::ops::Range<u16> = 32_768..61_000;

/// The number of a socket. Numbers are not reused.
pub type SocketId = u64;

/// The sockets of one host.
pub struct Network {
    has_served: bool,
    host: u32,
    hosts: u32,
    /// The monotonic time in nanoseconds.
    now: u64,
    rng: Rng,
    sockets: BTreeMap<SocketId, Socket>,
    next_id: SocketId,
    /// The packets from this host to itself, with their source and destination.
    looped: VecDeque<(SocketAddr, SocketAddr, Body)>,
    /// The packets to other hosts, which the caller takes.
    pub outbox: Vec<(u32, Packet)>,
    /// Counts the changes that may end a wait for any socket.
    pub changes: u64,
}

struct Socket {
    is_v6: bool,
    local: Option<SocketAddr>,
    remote: Option<SocketAddr>,
    options: Options,
    owner: Owner,
    /// Counts the changes that may end a wait for this socket.
    changes: u64,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    Program,
    /// The program, which has yet to learn the result of its `connect`.
    Connecting,
    /// The listener that is still opening this connection.
    Opening(SocketId),
    /// The listener from which the program has yet to accept this connection.
    Listener(SocketId),
    /// The program has closed the connection, which still has to deliver its data.
    Nobody,
}

enum Kind {
    Datagram { queue: VecDeque<(SocketAddr, Bytes)>, error: Option<Errno> },
    Unconnected,
    Listener { backlog: usize, established: VecDeque<SocketId> },
    Stream(Box<Connection>),
}

/// The socket options that change a socket's behaviour. Times are in nanoseconds.
#[derive(Clone, Copy)]
#[allow(missing_docs, reason = "socket(7) and tcp(7) describe them")]
pub struct Options {
    pub reuses_address: bool,
    pub is_v6_only: bool,
    /// `SO_LINGER` with a time of zero.
    pub resets_on_close: bool,
    pub keeps_alive: bool,
    pub keepalive_idle: u64,
    pub keepalive_interval: u64,
    pub keepalive_probes: u32,
    pub user_timeout: u64,
}

/// What `poll` reports of a socket.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "poll(2) describes them")]
pub struct Readiness {
    pub readable: bool,
    pub writable: bool,
    pub read_ended: bool,
    pub hung_up: bool,
    pub has_error: bool,
}

impl Socket {
    /// Whether packets to this address reach the socket.
    fn listens_at(&self, address: SocketAddr) -> bool {
        let is_family =
            |local: IpAddr| local.is_ipv6() == address.is_ipv6() || local.is_ipv6() && !self.options.is_v6_only;
        self.local.is_some_and(|local| {
            local.port() == address.port()
                && (local.ip() == address.ip() || local.ip().is_unspecified() && is_family(local.ip()))
        })
    }

    fn is_datagram(&self) -> bool {
        matches!(self.kind, Kind::Datagram { .. })
    }
}

#[allow(missing_docs, reason = "the methods without comments are the system calls of the same names")]
impl Network {
    /// Creates the network stack of host number `host`, of `hosts` in all.
    #[must_use]
    pub fn new(host: u32, hosts: u32, rng: Rng) -> Self {
        let (sockets, looped, outbox) = Default::default();
        Self { host, hosts, now: 0, rng, sockets, next_id: 0, looped, outbox, changes: 0, has_served: false }
    }

    /// Whether the host has ever listened for connections, or for datagrams at a port of its choice.
    #[must_use]
    pub fn has_served(&self) -> bool {
        self.has_served
    }

    fn get(&mut self, id: SocketId) -> Result<&mut Socket, Errno> {
        self.sockets.get_mut(&id).ok_or(EBADF)
    }

    fn add(&mut self, socket: Socket) -> SocketId {
        self.next_id += 1;
        self.sockets.insert(self.next_id, socket);
        self.next_id
    }

    pub fn socket(&mut self, is_v6: bool, is_stream: bool) -> SocketId {
        let options = Options {
            reuses_address: false,
            is_v6_only: false,
            resets_on_close: false,
            keeps_alive: false,
            keepalive_idle: 7200 * SECOND,
            keepalive_interval: 75 * SECOND,
            keepalive_probes: 9,
            user_timeout: 0,
        };
        let kind = if is_stream { Kind::Unconnected } else { Kind::Datagram { queue: VecDeque::new(), error: None } };
        self.add(Socket { is_v6, local: None, remote: None, options, owner: Owner::Program, changes: 0, kind })
    }

    /// Returns two connected stream sockets. They use port 0, which no other socket has.
    pub fn socketpair(&mut self) -> [SocketId; 2] {
        let (ids, connection) = ([self.socket(false, true), self.socket(false, true)], [self.next_id as u32; 2]);
        let addresses = [1, 2].map(|last| Some(SocketAddr::from(([127, 0, 0, last], 0))));
        for (end, socket) in self.sockets.values_mut().rev().take(2).enumerate() {
            (socket.local, socket.remote) = (addresses[end], addresses[1 - end]);
            socket.kind = Kind::Stream(Connection::new(connection, State::Established, self.now).into());
        }
        ids
    }

    fn is_own(&self, address: IpAddr) -> bool {
        address.is_loopback() || host_of(address) == Some(self.host)
    }

    pub fn bind(&mut self, id: SocketId, mut address: SocketAddr) -> Result<(), Errno> {
        if !address.ip().is_unspecified() && !self.is_own(address.ip()) {
            return Err(EADDRNOTAVAIL);
        }
        if self.get(id)?.local.is_some() {
            return Err(EINVAL);
        }
        self.has_served |= address.port() != 0 && self.get(id)?.is_datagram();
        if address.port() == 0 {
            let first = self.rng.below(EPHEMERAL_PORTS.len() as u64) as usize;
            let is_free = |port: &u16| self.sockets.values().all(|it| it.local.is_none_or(|it| it.port() != *port));
            address.set_port(EPHEMERAL_PORTS.skip(first).chain(EPHEMERAL_PORTS).find(is_free).ok_or(EADDRINUSE)?);
        }
        self.get(id)?.local = Some(address);
        self.check_conflicts(id).inspect_err(|_| self.get(id).into_iter().for_each(|socket| socket.local = None))
    }

    fn check_conflicts(&self, id: SocketId) -> Result<(), Errno> {
        let socket = &self.sockets[&id];
        let conflicts = |other: &Socket| {
            let overlaps = |one: &Socket, other: &Socket| other.local.is_some_and(|address| one.listens_at(address));
            let is_shared = socket.options.reuses_address && other.options.reuses_address;
            other.is_datagram() == socket.is_datagram()
                && (overlaps(socket, other) || overlaps(other, socket))
                && (!is_shared || matches!(other.kind, Kind::Listener { .. }))
        };
        if self.sockets.iter().any(|(other, it)| *other != id && conflicts(it)) { Err(EADDRINUSE) } else { Ok(()) }
    }

    fn bind_if_unbound(&mut self, id: SocketId) -> Result<SocketAddr, Errno> {
        if let Socket { local: None, is_v6, .. } = *self.get(id)? {
            self.bind(id, (unspecified(is_v6), 0).into())?;
        }
        self.get(id)?.local.ok_or(EINVAL)
    }

    pub fn listen(&mut self, id: SocketId, backlog: usize) -> Result<(), Errno> {
        match self.get(id)?.kind {
            Kind::Datagram { .. } => Err(EOPNOTSUPP),
            Kind::Stream(_) => Err(EINVAL),
            Kind::Listener { .. } => Ok(()),
            Kind::Unconnected => {
                self.bind_if_unbound(id)?;
                self.check_conflicts(id)?;
                self.get(id)?.kind = Kind::Listener { backlog, established: VecDeque::new() };
                self.has_served = true;
                Ok(())
            }
        }
    }

    /// Returns the next connection and its peer's address.
    pub fn accept(&mut self, id: SocketId) -> Result<(SocketId, SocketAddr), Errno> {
        let Kind::Listener { established, .. } = &mut self.get(id)?.kind else { return Err(EINVAL) };
        let accepted = established.pop_front().ok_or(EAGAIN)?;
        let socket = self.get(accepted)?;
        socket.owner = Owner::Program;
        Ok((accepted, socket.remote.ok_or(ECONNABORTED)?))
    }

    /// Returns the source and the destination of a socket's packets to `to`, and binds it if necessary.
    fn route(&mut self, id: SocketId, mut to: SocketAddr) -> Result<(SocketAddr, SocketAddr), Errno> {
        if to.ip().is_unspecified() {
            to.set_ip(loopback(to.is_ipv6()));
        }
        if !to.ip().is_loopback() && !host_of(to.ip()).is_some_and(|host| (1..=self.hosts).contains(&host)) {
            return Err(ENETUNREACH);
        }
        let mut from = self.bind_if_unbound(id)?;
        if from.ip().is_unspecified() {
            from.set_ip(if to.ip().is_loopback() {
                loopback(to.is_ipv6())
            } else {
                address_of(self.host, to.is_ipv6())
            });
        }
        match from {
            _ if from.is_ipv6() != to.is_ipv6() => Err(ENETUNREACH),
            _ if from.ip().is_loopback() && !self.is_own(to.ip()) => Err(EINVAL),
            _ => Ok((from, to)),
        }
    }

    /// Starts to connect a stream socket and returns `EINPROGRESS`. Later calls return the progress or the result.
    pub fn connect(&mut self, id: SocketId, to: SocketAddr) -> Result<(), Errno> {
        let socket = self.get(id)?;
        match (&mut socket.kind, socket.owner) {
            (Kind::Stream(it), _) if it.state == State::SynSent => return Err(EALREADY),
            (Kind::Stream(it), Owner::Connecting) => {
                socket.owner = Owner::Program;
                return if it.state == State::Closed { Err(it.error.take().unwrap_or(ECONNABORTED)) } else { Ok(()) };
            }
            (Kind::Stream(_) | Kind::Listener { .. }, _) => return Err(EISCONN),
            _ => {}
        }
        let (from, to) = self.route(id, to)?;
        let connection = Connection::new([self.rng.next_u64() as u32, 0], State::SynSent, self.now);
        let socket = self.get(id)?;
        (socket.local, socket.remote) = (Some(from), Some(to));
        if socket.is_datagram() {
            return Ok(());
        }
        (socket.kind, socket.owner) = (Kind::Stream(connection.into()), Owner::Connecting);
        self.loop_back(id);
        Err(EINPROGRESS)
    }

    /// Returns the number of bytes that were taken.
    pub fn send(&mut self, id: SocketId, data: &[u8], to: Option<SocketAddr>) -> Result<usize, Errno> {
        let socket = self.get(id)?;
        let result = match &mut socket.kind {
            Kind::Stream(connection) => connection.write(data),
            Kind::Datagram { .. } if data.len() > DATAGRAM_MAX => Err(EMSGSIZE),
            Kind::Datagram { error, .. } => {
                let (to, is_connected) = (to.or(socket.remote).ok_or(EDESTADDRREQ)?, socket.remote.is_some());
                error.take().map_or(Ok(()), Err)?;
                let (from, to) = self.route(id, to)?;
                self.emit(from, to, Body::Datagram { data: data.into(), is_connected });
                Ok(data.len())
            }
            _ => Err(EPIPE),
        };
        self.loop_back(id);
        result
    }

    /// Returns up to `length` bytes of a stream, or a whole datagram with its sender.
    pub fn recv(&mut self, id: SocketId, length: usize, peeks: bool) -> Result<(Bytes, Option<SocketAddr>), Errno> {
        let result = match &mut self.get(id)?.kind {
            Kind::Stream(connection) => connection.read(length, peeks).map(|data| (data.into(), None)),
            Kind::Datagram { queue, error } => {
                error.take().map_or(Ok(()), Err)?;
                let next = if peeks { queue.front().cloned() } else { queue.pop_front() };
                return next.map(|(from, data)| (data, Some(from))).ok_or(EAGAIN);
            }
            _ => Err(ENOTCONN),
        };
        self.loop_back(id);
        result
    }

    pub fn shutdown(&mut self, id: SocketId, reading: bool, writing: bool) -> Result<(), Errno> {
        let Kind::Stream(connection) = &mut self.get(id)?.kind else { return Err(ENOTCONN) };
        connection.shut_down(reading, writing)?;
        self.wake(id);
        self.loop_back(id);
        Ok(())
    }

    pub fn close(&mut self, id: SocketId) {
        if let Ok(Socket { kind: Kind::Stream(connection), owner, options, .. }) = self.get(id) {
            connection.close(options.resets_on_close || matches!(owner, Owner::Listener(_)));
            *owner = Owner::Nobody;
            return self.loop_back(id);
        }
        self.sockets.remove(&id);
        let owners = [Owner::Opening(id), Owner::Listener(id)];
        while let Some((&waiting, _)) = self.sockets.iter().find(|(_, it)| owners.contains(&it.owner)) {
            self.close(waiting);
        }
    }

    pub fn getsockname(&mut self, id: SocketId) -> Result<SocketAddr, Errno> {
        self.get(id).map(|socket| socket.local.unwrap_or((unspecified(socket.is_v6), 0).into()))
    }

    pub fn getpeername(&mut self, id: SocketId) -> Result<SocketAddr, Errno> {
        match self.get(id)? {
            Socket { kind: Kind::Stream(connection), .. } if connection.state != State::Established => Err(ENOTCONN),
            socket => socket.remote.ok_or(ENOTCONN),
        }
    }

    /// Returns a socket's options, for reading or changing.
    pub fn options(&mut self, id: SocketId) -> Result<&mut Options, Errno> {
        Ok(&mut self.get(id)?.options)
    }

    /// Returns and clears a socket's pending error.
    pub fn take_error(&mut self, id: SocketId) -> Option<Errno> {
        match &mut self.get(id).ok()?.kind {
            Kind::Stream(connection) => connection.error.take(),
            Kind::Datagram { error, .. } => error.take(),
            _ => None,
        }
    }

    /// Returns a socket's readiness, and a number that grows whenever that may have improved.
    #[must_use]
    pub fn poll(&self, id: SocketId) -> (Readiness, u64) {
        let (idle, Some(socket)) = (Readiness::default(), self.sockets.get(&id)) else { return Default::default() };
        let readiness = match &socket.kind {
            Kind::Stream(connection) => connection.readiness(),
            Kind::Listener { established, .. } => Readiness { readable: !established.is_empty(), ..idle },
            Kind::Unconnected => Readiness { writable: true, hung_up: true, ..idle },
            Kind::Datagram { queue, error } => {
                Readiness { readable: !queue.is_empty(), writable: true, has_error: error.is_some(), ..idle }
            }
        };
        (readiness, socket.changes)
    }
}
