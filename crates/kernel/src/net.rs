//! A host's sockets. Its packets are ordinary messages of the simulator, so every network fault applies to them.
//!
//! Operations never block: they return `EAGAIN`. IPv4 addresses are never in their IPv6-mapped form here.

// Only the kernel uses some of this, and it exists only on one platform.
#![cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), allow(dead_code, unused_imports))]

mod address;
mod congestion;
mod delivery;
mod icmp;
mod listing;
mod middlebox;
mod name_server;
mod options;
mod packet;
pub(crate) mod ports;
mod shared;
mod tcp;
mod udp;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use libc::{
    EAGAIN, EALREADY, EBADF, ECONNABORTED, EINPROGRESS, EINVAL, EISCONN, ENETUNREACH, ENOTCONN, EOPNOTSUPP, EPIPE,
};
use rumormill_core::{Bytes, Rng};

use crate::Errno;
pub(crate) use address::BROADCAST;
use address::unspecified;
pub use address::{Addresses, address_of};
pub(crate) use icmp::Icmp;
pub use name_server::{HostQuery, NAME_SERVER};
pub use options::Options;
pub(crate) use options::{DEFAULT_BUFFER, Tuning};
use packet::Body;
pub(crate) use packet::Marks;
pub use packet::Packet;
use ports::TimeWait;
pub use shared::Port;
use tcp::{Connection, State};
pub(crate) use tcp::{Phase, SEGMENT_BYTES};
pub(crate) use udp::Datagram;
use udp::Mailbox;

/// The number of a socket. Numbers are not reused.
pub type SocketId = u64;

/// The sockets of one host.
#[derive(Clone)]
pub struct Network {
    has_served: bool,
    host: u32,
    hosts: u32,
    pub(crate) addresses: Addresses,
    /// What its name server knows.
    pub(crate) names: Arc<[(IpAddr, String)]>,
    /// What that has yet to answer.
    queries: Vec<Datagram>,
    /// Whether it has only the loopback interface.
    pub(crate) is_offline: bool,
    /// The monotonic time in nanoseconds.
    now: u64,
    pub(crate) rng: Rng,
    sockets: BTreeMap<SocketId, Socket>,
    next_id: SocketId,
    /// The packets from this host to itself, with their source and destination.
    looped: VecDeque<(SocketAddr, SocketAddr, Body)>,
    /// The packets to other hosts, which the caller takes.
    pub outbox: Vec<(u32, Packet)>,
    /// Counts the changes that may end a wait for any socket.
    pub changes: u64,
    /// The sockets with such changes, in the order in which they came. The kernel takes them.
    woken: Vec<(SocketId, Wake)>,
    /// The ports and addresses of the connections that this host has closed first.
    time_waits: BTreeMap<(u16, IpAddr), TimeWait>,
    /// The ids of the connections that the network has [forgotten](Network::forget_connections).
    forgotten: BTreeSet<[u32; 2]>,
}

/// What has happened to a socket.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wake {
    Data,
    Space,
    State,
}

#[derive(Clone)]
struct Socket {
    is_v6: bool,
    local: Option<SocketAddr>,
    remote: Option<SocketAddr>,
    /// The address that the program has asked for, in which the port or the IP address may be unspecified.
    requested: Option<SocketAddr>,
    options: Options,
    tuning: Tuning,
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

#[derive(Clone)]
enum Kind {
    Datagram(Mailbox),
    Unconnected,
    Listener { backlog: usize, established: VecDeque<SocketId> },
    Stream(Box<Connection>),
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
        matches!(self.kind, Kind::Datagram(_))
    }

    fn is_udp(&self) -> bool {
        self.is_datagram() && self.tuning.icmp.is_none()
    }
}

#[allow(missing_docs, reason = "the methods without comments are the system calls of the same names")]
impl Network {
    /// Creates the network stack of host number `host`, of `hosts` in all.
    #[must_use]
    pub fn new(host: u32, hosts: u32, rng: Rng) -> Self {
        Self {
            has_served: false,
            host,
            hosts,
            addresses: Addresses::default(),
            names: Arc::default(),
            queries: Vec::new(),
            is_offline: false,
            now: 0,
            rng,
            sockets: BTreeMap::new(),
            next_id: 0,
            looped: VecDeque::new(),
            outbox: Vec::new(),
            changes: 0,
            woken: Vec::new(),
            time_waits: BTreeMap::new(),
            forgotten: BTreeSet::new(),
        }
    }

    /// Gives it other addresses than the default ones.
    #[must_use]
    pub fn with_addresses(self, addresses: Addresses) -> Self {
        Self { addresses, ..self }
    }

    /// Opens a TCP socket like that of a program with `TCP_NODELAY`, for a caller that has no kernel.
    pub fn client_socket(&mut self, is_v6: bool) -> SocketId {
        let id = self.socket(is_v6, true);
        if let Ok(tuning) = self.tuning(id) {
            tuning.has_quick_acks = true;
            tuning.grows_send_buffer = true;
            tuning.grows_receive_buffer = true;
            tuning.controls_congestion = true;
        }
        id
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
        self.add(Socket {
            is_v6,
            local: None,
            remote: None,
            requested: None,
            options: Options::DEFAULT,
            tuning: Tuning::new(is_stream),
            owner: Owner::Program,
            changes: 0,
            kind: if is_stream { Kind::Unconnected } else { Kind::Datagram(Mailbox::default()) },
        })
    }

    /// Returns two connected stream sockets. They use port 0, which no other socket has.
    pub fn socketpair(&mut self) -> [SocketId; 2] {
        let (ids, connection) = ([self.socket(false, true), self.socket(false, true)], [self.next_id as u32; 2]);
        let addresses = [1, 2].map(|last| Some(SocketAddr::from(([127, 0, 0, last], 0))));
        for (end, socket) in self.sockets.values_mut().rev().take(2).enumerate() {
            (socket.local, socket.remote) = (addresses[end], addresses[1 - end]);
            socket.kind =
                Kind::Stream(Connection::new(connection, State::Established, self.now, &socket.tuning).into());
        }
        ids
    }

    fn is_own(&self, address: IpAddr) -> bool {
        let is_of_this_host = self.addresses.host_of(address) == Some(self.addresses.owner(self.host));
        address.is_loopback() || is_of_this_host && self.addresses.is_spare(address) == self.addresses.has_moved()
    }

    pub fn listen(&mut self, id: SocketId, backlog: usize) -> Result<(), Errno> {
        match &mut self.get(id)?.kind {
            Kind::Datagram(_) => Err(EOPNOTSUPP),
            Kind::Stream(_) => Err(EINVAL),
            Kind::Listener { backlog: old, .. } => {
                *old = backlog;
                Ok(())
            }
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

    /// Starts to connect a stream socket and returns `EINPROGRESS`. Later calls return the progress or the result.
    pub fn connect(&mut self, id: SocketId, to: SocketAddr) -> Result<(), Errno> {
        let socket = self.get(id)?;
        match (&mut socket.kind, socket.owner) {
            (Kind::Stream(it), _) if it.state == State::SynSent => return Err(EALREADY),
            (Kind::Stream(it), Owner::Connecting) => {
                socket.owner = Owner::Program;
                if it.state != State::Closed {
                    return Ok(());
                }
                // After a failure the socket can connect again.
                let errno = it.error.take().unwrap_or(ECONNABORTED);
                self.disconnect(id)?;
                return Err(errno);
            }
            (Kind::Stream(_) | Kind::Listener { .. }, _) => return Err(EISCONN),
            _ => {}
        }
        // Programs connect a datagram socket to any public address to learn their own, so only its sends fail.
        if (!socket.is_datagram() || self.is_offline) && !self.is_reachable(to.ip()) {
            return Err(ENETUNREACH);
        }
        let (from, to) = self.route(id, to)?;
        let number = self.rng.next_u64() as u32;
        let (now, is_local) = (self.now, self.is_own(to.ip()));
        let socket = self.get(id)?;
        (socket.local, socket.remote) = (Some(from), Some(to));
        if socket.is_datagram() {
            return Ok(());
        }
        socket.tuning.adapt_to_route(is_local);
        let connection = Connection::new([number, 0], State::SynSent, now, &socket.tuning);
        (socket.kind, socket.owner) = (Kind::Stream(connection.into()), Owner::Connecting);
        self.loop_back(id);
        Err(EINPROGRESS)
    }

    /// Dissolves an association, as `connect` does for `AF_UNSPEC`. The socket keeps only an address that it has asked for.
    pub(crate) fn disconnect(&mut self, id: SocketId) -> Result<(), Errno> {
        let socket = self.get(id)?;
        let old = socket.clone();
        socket.remote = None;
        socket.local = socket.requested.filter(|address| address.port() != 0);
        if let Kind::Stream(_) = socket.kind {
            socket.kind = Kind::Unconnected;
            let aborted = self.add(Socket { options: Options { resets_on_close: true, ..old.options }, ..old });
            self.close(aborted);
        }
        Ok(())
    }

    /// Returns the number of bytes that were taken.
    pub fn send(&mut self, id: SocketId, data: &[u8], to: Option<SocketAddr>) -> Result<usize, Errno> {
        let socket = self.get(id)?;
        let result = match &mut socket.kind {
            Kind::Stream(connection) => connection.write(data, &socket.tuning),
            Kind::Datagram(_) => return self.send_datagram(id, data, to, Marks::USUAL),
            _ => Err(EPIPE),
        };
        self.loop_back(id);
        result
    }

    /// Returns up to `length` bytes of a stream, or a whole datagram with its sender.
    pub fn recv(&mut self, id: SocketId, length: usize, peeks: bool) -> Result<(Bytes, Option<SocketAddr>), Errno> {
        let socket = self.get(id)?;
        let result = match &mut socket.kind {
            Kind::Stream(connection) => connection.read(length, peeks, &socket.tuning).map(|data| (data.into(), None)),
            Kind::Datagram(_) => return self.receive_datagram(id, peeks).map(|it| (it.data, Some(it.from))),
            _ => Err(ENOTCONN),
        };
        self.loop_back(id);
        result
    }

    pub fn shutdown(&mut self, id: SocketId, reading: bool, writing: bool) -> Result<(), Errno> {
        let socket = self.get(id)?;
        let result = match &mut socket.kind {
            Kind::Stream(connection) => connection.shut_down(reading, writing),
            // Linux shuts an unconnected socket down too, which wakes its readers, although it reports an error.
            Kind::Datagram(mailbox) => {
                mailbox.is_read_shut |= reading;
                mailbox.is_write_shut |= writing;
                socket.remote.map(drop).ok_or(ENOTCONN)
            }
            Kind::Listener { .. } if reading => {
                socket.kind = Kind::Unconnected;
                self.close_unaccepted(id);
                Ok(())
            }
            Kind::Listener { .. } => Ok(()),
            Kind::Unconnected => Err(ENOTCONN),
        };
        self.wake(id, Wake::State);
        self.loop_back(id);
        result
    }

    pub fn close(&mut self, id: SocketId) {
        if let Ok(Socket { kind: Kind::Stream(connection), owner, options, .. }) = self.get(id) {
            connection.close(options.resets_on_close || matches!(owner, Owner::Listener(_)));
            *owner = Owner::Nobody;
            return self.loop_back(id);
        }
        self.sockets.remove(&id);
        self.close_unaccepted(id);
    }

    fn close_unaccepted(&mut self, listener: SocketId) {
        let owners = [Owner::Opening(listener), Owner::Listener(listener)];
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

    pub(crate) fn tuning(&mut self, id: SocketId) -> Result<&mut Tuning, Errno> {
        Ok(&mut self.get(id)?.tuning)
    }

    /// `TCP_QUICKACK`, which lasts until the connection's traffic changes the mode again.
    pub(crate) fn set_quick_acks(&mut self, id: SocketId, are_quick: bool) {
        if let Ok(Socket { kind: Kind::Stream(connection), .. }) = self.get(id) {
            connection.set_quick_acks(are_quick);
        }
    }

    /// Sends what a change of the options has released.
    pub(crate) fn push(&mut self, id: SocketId) {
        self.uncork_datagram(id);
        self.loop_back(id);
    }

    /// Returns the bytes of a stream, or of the next datagram, that can be read.
    pub(crate) fn unread(&self, id: SocketId) -> Result<usize, Errno> {
        match &self.sockets.get(&id).ok_or(EBADF)?.kind {
            Kind::Stream(connection) => Ok(connection.unread()),
            Kind::Datagram(mailbox) => Ok(mailbox.unread()),
            Kind::Listener { .. } => Err(EINVAL),
            Kind::Unconnected => Ok(0),
        }
    }

    /// Returns the bytes that the peer has yet to acknowledge.
    pub(crate) fn unacknowledged(&self, id: SocketId) -> usize {
        match self.sockets.get(&id).map(|socket| &socket.kind) {
            Some(Kind::Stream(connection)) => connection.unacknowledged(),
            _ => 0,
        }
    }

    pub(crate) fn phase(&self, id: SocketId) -> Phase {
        match self.sockets.get(&id).map(|socket| &socket.kind) {
            Some(Kind::Stream(connection)) => connection.phase(),
            Some(Kind::Listener { .. }) => Phase::Listen,
            _ => Phase::Closed,
        }
    }

    /// Returns and clears a socket's pending error.
    pub fn take_error(&mut self, id: SocketId) -> Option<Errno> {
        match &mut self.get(id).ok()?.kind {
            Kind::Stream(connection) => connection.error.take(),
            Kind::Datagram(mailbox) => mailbox.error.take(),
            _ => None,
        }
    }

    /// Returns a socket's readiness, and a number that grows whenever that may have improved.
    #[must_use]
    pub fn poll(&self, id: SocketId) -> (Readiness, u64) {
        let (idle, Some(socket)) = (Readiness::default(), self.sockets.get(&id)) else { return Default::default() };
        let readiness = match &socket.kind {
            Kind::Stream(connection) => connection.readiness(&socket.tuning),
            Kind::Listener { established, .. } => Readiness { readable: !established.is_empty(), ..idle },
            Kind::Unconnected => Readiness { writable: true, hung_up: true, ..idle },
            Kind::Datagram(mailbox) => mailbox.readiness(),
        };
        (readiness, socket.changes)
    }
}
