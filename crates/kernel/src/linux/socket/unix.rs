//! Unix sockets: their names and connections, as in unix(7).

mod transfer;

use std::collections::VecDeque;

use libc::{AF_UNIX, EADDRINUSE, ECONNREFUSED, ENOTCONN, SOCK_DGRAM, SOCK_SEQPACKET, SOCK_STREAM, SOL_SOCKET};

use super::{Domain, Family, Incoming, OptionKey, Outgoing, family_of, integer};
use crate::fs::FileType;
use crate::linux::abi::PeerCredentials;
use crate::linux::prelude::*;
use crate::linux::vfs::{Access, Follow, Place};
use transfer::Message;

const PASSES_CREDENTIALS: OptionKey = (SOL_SOCKET, libc::SO_PASSCRED);

#[derive(Clone, Copy)]
pub struct Unix {
    style: i32,
}

#[derive(Clone, Default)]
pub struct Endpoint {
    style: i32,
    /// Its `sun_path`, which an accepted socket shares with its listener.
    name: Vec<u8>,
    binding: Option<Binding>,
    listener: Option<Listener>,
    /// Its peer, which may have been closed since, and the name that it last had.
    peer: Option<FileId>,
    peer_name: Vec<u8>,
    /// Who made the other end, or who listens.
    credentials: Option<PeerCredentials>,
    inbox: VecDeque<Message>,
    /// What its unread messages take of its send buffer.
    sent_bytes: usize,
    is_read_shut: bool,
    is_write_shut: bool,
    error: Option<Errno>,
}

/// How others find a socket.
#[derive(Clone, PartialEq, Eq)]
enum Binding {
    Node(Node),
    /// Each type of socket has its own abstract names.
    Abstract(Vec<u8>, i32),
}

#[derive(Clone, Default)]
struct Listener {
    backlog: usize,
    /// The connections that have not been accepted, with a reference to each.
    waiting: VecDeque<FileId>,
}

pub fn create(cx: &mut Context<'_>, style: i32, protocol: i32) -> Result<File> {
    ensure([0, AF_UNIX].contains(&protocol), libc::EPROTONOSUPPORT)?;
    ensure([SOCK_STREAM, SOCK_DGRAM, SOCK_SEQPACKET].contains(&style), libc::ESOCKTNOSUPPORT)?;
    let file = cx.kernel.create_socket(Domain::Unix(Unix { style }), style);
    cx.kernel.open.sockets.unix.insert(file.id, Endpoint { style, ..Endpoint::default() });
    Ok(file)
}

pub fn create_pair(cx: &mut Context<'_>, style: i32, protocol: i32) -> Result<[File; 2]> {
    let files = [create(cx, style, protocol)?, create(cx, style, protocol)?];
    let credentials = Some(credentials_of(cx));
    cx.kernel.point_at(files[0].id, files[1].id, credentials);
    cx.kernel.point_at(files[1].id, files[0].id, credentials);
    Ok(files)
}

fn credentials_of(cx: &Context<'_>) -> PeerCredentials {
    let owner = cx.credentials().effective();
    PeerCredentials { pid: cx.pid, user: owner.user, group: owner.group }
}

/// Returns the `sun_path` of an address. A path ends at its first zero, and an abstract name starts with one.
fn decode(address: &[u8]) -> Result<&[u8]> {
    ensure(family_of(address)? == AF_UNIX && address.len() <= size_of::<libc::sockaddr_un>(), EINVAL)?;
    let name = &address[size_of::<u16>()..];
    Ok(if name.starts_with(b"\0") { name } else { abi::unpadded(name) })
}

fn encode(name: &[u8]) -> Vec<u8> {
    let end: &[u8] = if matches!(name, [1..=u8::MAX, ..]) { b"\0" } else { b"" };
    [bytes_of(&(AF_UNIX as u16)), name, end].concat()
}

impl Kernel {
    fn endpoint(&mut self, file: FileId) -> &mut Endpoint {
        &mut self.open.sockets.unix[file]
    }

    fn live_peer(&self, file: FileId) -> Option<FileId> {
        self.open.sockets.unix[file].peer.filter(|peer| self.open.sockets.unix.contains_key(peer))
    }

    fn bound_to(&self, binding: &Binding) -> Option<FileId> {
        self.open.sockets.unix.keys_where(|endpoint| endpoint.binding.as_ref() == Some(binding)).pop()
    }

    fn point_at(&mut self, file: FileId, peer: FileId, credentials: Option<PeerCredentials>) {
        let peer_name = self.endpoint(peer).name.clone();
        let endpoint = self.endpoint(file);
        endpoint.peer = Some(peer);
        endpoint.peer_name = peer_name;
        endpoint.credentials = credentials;
    }

    fn shut(&mut self, file: FileId, reading: bool, writing: bool) {
        self.endpoint(file).is_read_shut |= reading;
        self.endpoint(file).is_write_shut |= writing;
        self.notify(file, Events::all());
    }
}

impl Unix {
    fn has_connections(self) -> bool {
        self.style != SOCK_DGRAM
    }

    /// Returns the socket at an address. A path whose socket has been closed refuses connections.
    fn find(self, cx: &mut Context<'_>, address: &[u8]) -> Result<FileId> {
        let binding = match decode(address)? {
            [] => return Err(EINVAL.into()),
            name @ [0, ..] => Binding::Abstract(name.into(), self.style),
            path => {
                let node = cx.find(Fd::HERE, path, AtFlags::empty())?.node().ok_or(ECONNREFUSED)?;
                cx.kernel.check_not_foreign(node)?;
                cx.check_access(node, Access::W_OK)?;
                Binding::Node(node)
            }
        };
        let found = cx.kernel.bound_to(&binding).ok_or(ECONNREFUSED)?;
        ensure(cx.kernel.endpoint(found).style == self.style, libc::EPROTOTYPE)?;
        Ok(found)
    }

    /// A connection is made at once, without waiting for `accept`.
    fn connect_to_listener(self, cx: &mut Context<'_>, file: File, target: FileId) -> Result {
        let Endpoint { listener: Some(listener), is_read_shut: false, name, credentials, .. } =
            cx.kernel.endpoint(target)
        else {
            return Err(ECONNREFUSED.into());
        };
        if listener.waiting.len() > listener.backlog {
            return cx.block_sender(file, target);
        }
        let (name, credentials) = (name.clone(), *credentials);
        ensure(cx.kernel.endpoint(file.id).peer.is_none(), libc::EISCONN)?;
        ensure(cx.kernel.endpoint(file.id).listener.is_none(), EINVAL)?;
        let accepted = create(cx, self.style, 0)?.id;
        cx.kernel.endpoint(accepted).name = name;
        cx.kernel.point_at(accepted, file.id, Some(credentials_of(cx)));
        cx.kernel.point_at(file.id, accepted, credentials);
        cx.kernel.endpoint(target).listener.get_or_insert_default().waiting.push_back(accepted);
        cx.kernel.notify(target, Events::READABLE);
        Ok(())
    }
}

impl Family for Unix {
    fn numbers(&self) -> (i32, i32) {
        (AF_UNIX, 0)
    }

    fn bind(&self, cx: &mut Context<'_>, file: File, address: &[u8]) -> Result {
        ensure(cx.kernel.endpoint(file.id).name.is_empty(), EINVAL)?;
        let name = match decode(address)? {
            // The "autobind feature" gives five hexadecimal digits.
            [] => format!("\0{:05x}", file.id.0 % 0x10_0000).into(),
            name => name.to_vec(),
        };
        let binding = if name.starts_with(b"\0") {
            Binding::Abstract(name.clone(), self.style)
        } else {
            let at = cx.resolve(Fd::HERE, &name, Follow::Never)?;
            ensure(at.place.is_none(), EADDRINUSE)?;
            let node = cx.create(at, FileType::Socket, 0o777, b"")?;
            cx.kernel.hold(&Place::Node(node));
            Binding::Node(node)
        };
        ensure(cx.kernel.bound_to(&binding).is_none(), EADDRINUSE)?;
        cx.kernel.endpoint(file.id).name = name;
        cx.kernel.endpoint(file.id).binding = Some(binding);
        Ok(())
    }

    fn connect(&self, cx: &mut Context<'_>, file: File, address: &[u8]) -> Result {
        if !self.has_connections() && family_of(address)? == libc::AF_UNSPEC {
            cx.kernel.endpoint(file.id).peer = None;
            return Ok(());
        }
        let target = self.find(cx, address)?;
        if self.has_connections() {
            return self.connect_to_listener(cx, file, target);
        }
        ensure(cx.kernel.endpoint(target).peer.is_none_or(|peer| peer == file.id), EPERM)?;
        cx.kernel.point_at(file.id, target, None);
        Ok(())
    }

    fn listen(&self, cx: &mut Context<'_>, file: File, backlog: usize) -> Result {
        ensure(self.has_connections(), EOPNOTSUPP)?;
        let credentials = credentials_of(cx);
        let endpoint = cx.kernel.endpoint(file.id);
        ensure(endpoint.binding.is_some() && endpoint.peer.is_none(), EINVAL)?;
        endpoint.listener.get_or_insert_default().backlog = backlog;
        endpoint.credentials = Some(credentials);
        cx.kernel.wake(Channel::File(file.id));
        Ok(())
    }

    fn accept(&self, cx: &mut Context<'_>, file: File) -> Result<(FileId, Vec<u8>)> {
        ensure(self.has_connections(), EOPNOTSUPP)?;
        let endpoint = cx.kernel.endpoint(file.id);
        let Some(accepted) = endpoint.listener.as_mut().ok_or(EINVAL)?.waiting.pop_front() else {
            ensure(!endpoint.is_read_shut || !file.is_blocking(), EINVAL)?;
            return cx.block_receiver(file);
        };
        if cx.kernel.has_option(file.id, PASSES_CREDENTIALS) {
            cx.kernel.open.sockets.options.entry(accepted).or_default().insert(PASSES_CREDENTIALS, integer(true));
        }
        // The backlog has room again.
        cx.kernel.wake(Channel::File(file.id));
        Ok((accepted, encode(&cx.kernel.endpoint(accepted).peer_name)))
    }

    fn shut_down(&self, kernel: &mut Kernel, file: File, reading: bool, writing: bool) -> Result {
        kernel.shut(file.id, reading, writing);
        if let Some(peer) = kernel.live_peer(file.id).filter(|_| self.has_connections()) {
            kernel.shut(peer, writing, reading);
        }
        Ok(())
    }

    fn local_address(&self, kernel: &mut Kernel, file: File) -> Result<Vec<u8>> {
        Ok(encode(&kernel.endpoint(file.id).name))
    }

    fn peer_address(&self, kernel: &mut Kernel, file: File) -> Result<Vec<u8>> {
        let endpoint = &kernel.open.sockets.unix[file.id];
        let peer = kernel.open.sockets.unix.get(&endpoint.peer.ok_or(ENOTCONN)?);
        Ok(encode(peer.map_or(&endpoint.peer_name, |peer| &peer.name)))
    }

    fn send(&self, cx: &mut Context<'_>, file: File, message: Outgoing<'_>) -> Result<usize> {
        transfer::send(cx, *self, file, message)
    }

    fn receive(&self, cx: &mut Context<'_>, file: File, length: usize, peeks: bool) -> Result<Incoming> {
        transfer::receive(cx, *self, file, length, peeks)
    }

    fn events(&self, kernel: &Kernel, file: File) -> Events {
        let endpoint = &kernel.open.sockets.unix[file.id];
        let has_waiting = endpoint.listener.as_ref().is_some_and(|listener| !listener.waiting.is_empty());
        let is_unconnected = self.has_connections() && endpoint.peer.is_none() && endpoint.listener.is_none();
        Events::READABLE.when(has_waiting || !endpoint.inbox.is_empty() || endpoint.is_read_shut)
            | (Events::WRITABLE | Events::EPOLLWRBAND)
                .when(endpoint.listener.is_none() && kernel.has_much_room(file.id))
            | Events::EPOLLRDHUP.when(endpoint.is_read_shut)
            | Events::EPOLLHUP.when(endpoint.is_read_shut && endpoint.is_write_shut || is_unconnected)
            | Events::EPOLLERR.when(endpoint.error.is_some())
    }

    fn unread(&self, kernel: &Kernel, file: File) -> Result<usize> {
        let endpoint = &kernel.open.sockets.unix[file.id];
        ensure(endpoint.listener.is_none(), EINVAL)?;
        let counted = if self.has_connections() { usize::MAX } else { 1 };
        Ok(endpoint.inbox.iter().take(counted).map(|message| message.unread().len()).sum())
    }

    fn unsent(&self, kernel: &Kernel, file: File) -> usize {
        kernel.open.sockets.unix[file.id].sent_bytes
    }

    fn report_option(&self, kernel: &mut Kernel, file: File, key: OptionKey) -> Option<Vec<u8>> {
        let endpoint = kernel.endpoint(file.id);
        match key {
            (SOL_SOCKET, libc::SO_ERROR) => endpoint.error.take().map(integer),
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => Some(integer(endpoint.listener.is_some())),
            (SOL_SOCKET, libc::SO_PEERCRED) => Some(bytes_of(&endpoint.credentials?).into()),
            _ => None,
        }
    }

    /// The peer sees a reset if data was left unread, or if the connection was never accepted.
    fn close(&self, kernel: &mut Kernel, file: File) {
        let peer = kernel.live_peer(file.id).filter(|_| self.has_connections());
        let Some(endpoint) = kernel.open.sockets.unix.remove(&file.id) else { return };
        if let Some(peer) = peer {
            if !endpoint.inbox.is_empty() {
                kernel.endpoint(peer).error = Some(libc::ECONNRESET);
            }
            kernel.shut(peer, true, true);
        }
        for waiting in endpoint.listener.unwrap_or_default().waiting {
            if let Some(client) = kernel.live_peer(waiting) {
                kernel.endpoint(client).error = Some(libc::ECONNRESET);
            }
            kernel.release_file(waiting);
        }
        for message in endpoint.inbox {
            kernel.discard(message);
        }
        if let Some(Binding::Node(node)) = endpoint.binding {
            kernel.let_go(&Place::Node(node));
        }
        kernel.wake(Channel::File(file.id));
    }
}
