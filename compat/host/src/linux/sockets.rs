//! The socket calls.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use libc::{
    AF_INET, AF_INET6, EAGAIN, EALREADY, EINPROGRESS, EINVAL, ENOTSOCK, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP,
    MSG_DONTWAIT, MSG_PEEK, MSG_TRUNC, O_NONBLOCK, O_RDWR, SO_RCVTIMEO, SO_SNDTIMEO, SOCK_DGRAM, SOCK_STREAM,
    SOL_SOCKET,
};

use super::cell::Cell;
use super::descriptors::{Object, Open};
use super::memory::Buffer;
use super::threads::{Blocked, Wait};
use super::{Call, Error, Kernel, Process, Result, unsupported};
use crate::net::SocketId;
use crate::{MILLISECOND, SECOND};

/// More than a datagram or a send buffer holds.
const SEND_MAX: usize = 256 << 10;

pub(super) struct OpenSocket {
    pub id: SocketId,
    is_v6: bool,
    is_stream: bool,
    /// The values that were set, by level and name.
    options: Cell<BTreeMap<(i32, i32), [u8; 16]>>,
}

/// Returns the size and the default of an option, if it is simulated or has no effect on a program.
fn known_option(option: (i32, i32)) -> Result<(usize, i32)> {
    Ok(match option {
        (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => (16, 0),
        (SOL_SOCKET, libc::SO_LINGER) => (8, 0),
        (SOL_SOCKET, libc::SO_RCVBUF | libc::SO_SNDBUF) => (4, 128 << 10),
        (SOL_SOCKET, libc::SO_REUSEADDR | libc::SO_REUSEPORT | libc::SO_KEEPALIVE | libc::SO_BROADCAST)
        | (IPPROTO_TCP, libc::TCP_NODELAY | libc::TCP_QUICKACK | libc::TCP_CORK | libc::TCP_USER_TIMEOUT)
        | (IPPROTO_IPV6, libc::IPV6_V6ONLY | libc::IPV6_TCLASS)
        | (IPPROTO_IP, libc::IP_TOS) => (4, 0),
        // QUIC libraries ask for these. No control message ever arrives.
        (IPPROTO_IP, libc::IP_RECVTOS | libc::IP_PKTINFO | libc::IP_MTU_DISCOVER)
        | (
            IPPROTO_IPV6,
            libc::IPV6_RECVTCLASS | libc::IPV6_RECVPKTINFO | libc::IPV6_MTU_DISCOVER | libc::IPV6_DONTFRAG,
        )
        | (SOL_SOCKET, libc::SO_TIMESTAMPNS) => (4, 0),
        (libc::SOL_UDP, libc::UDP_SEGMENT | libc::UDP_GRO) => return Err(libc::ENOPROTOOPT.into()),
        (IPPROTO_IP, libc::IP_TTL) => (4, 64),
        (IPPROTO_TCP, libc::TCP_KEEPIDLE) => (4, 7200),
        (IPPROTO_TCP, libc::TCP_KEEPINTVL) => (4, 75),
        (IPPROTO_TCP, libc::TCP_KEEPCNT) => (4, 9),
        (level, name) => return unsupported(format!("socket option {name} of level {level}")),
    })
}

impl Open {
    fn socket(&self) -> Result<&OpenSocket> {
        if let Object::Socket(socket) = &self.object { Ok(socket) } else { Err(ENOTSOCK.into()) }
    }
}

impl OpenSocket {
    fn timeout(&self, name: i32) -> Option<u64> {
        let value = u128::from_le_bytes(*self.options.lock().get(&(SOL_SOCKET, name))?);
        (value > 0).then(|| (value as u64).saturating_mul(SECOND).saturating_add((value >> 64) as u64 * 1000))
    }

    fn destination(&self, process: &dyn Process, [address, length]: [u64; 2]) -> Result<SocketAddr> {
        let address = process.address(address, length & 0xffff, self.is_v6)?;
        let is_broadcast = matches!(address, SocketAddr::V4(it) if it.ip().is_broadcast());
        if is_broadcast || address.ip().is_multicast() { unsupported("broadcast or multicast") } else { Ok(address) }
    }
}

impl Kernel {
    pub(super) fn add_socket(&mut self, id: SocketId, is_v6: bool, kind: i32) -> Result {
        let socket = OpenSocket { id, is_v6, is_stream: kind & 0xf == SOCK_STREAM, options: Cell::default() };
        self.descriptors.add(Object::Socket(socket), O_RDWR | kind & !0xf).inspect_err(|_| self.network.close(id))
    }

    pub(super) fn socket(&mut self, family: i32, kind: i32, protocol: i32) -> Result {
        match (family, kind & 0xf, protocol) {
            (AF_INET | AF_INET6, SOCK_STREAM, 0 | IPPROTO_TCP)
            | (AF_INET | AF_INET6, SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => {
                let id = self.network.socket(family == AF_INET6, kind & 0xf == SOCK_STREAM);
                self.add_socket(id, family == AF_INET6, kind)
            }
            (libc::AF_UNIX, ..) => unsupported("a Unix socket"),
            (_, kind, _) => unsupported(format!("a socket of family {family}, type {kind} and protocol {protocol}")),
        }
    }

    pub(super) fn socketpair(&mut self, process: &mut dyn Process, kind: i32, result: u64) -> Result {
        if kind & 0xf != SOCK_STREAM {
            return unsupported("a pair of datagram sockets");
        }
        let [one, other] = self.network.socketpair().map(|id| self.add_socket(id, false, kind));
        process.put_words(result, &[one? as u64 | (other? as u64) << 32])
    }

    /// The calls on a socket that neither move data nor set options.
    pub(super) fn socket_call(&mut self, process: &mut dyn Process, call: Call) -> Result {
        let Call(number, [descriptor, first, second, flags, ..]) = call;
        let open = self.descriptors.get(descriptor)?;
        let socket @ &OpenSocket { id, is_v6, .. } = open.socket()?;
        match number {
            // Only programs can create a Unix socket. Their libraries look for daemons, of which there are none.
            libc::SYS_connect if process.array(first)? == [libc::AF_UNIX as u8] => return Err(libc::ENOENT.into()),
            libc::SYS_bind if process.array(first)? == [libc::AF_UNIX as u8, 0, 0] => return Err(libc::EACCES.into()),
            libc::SYS_bind if process.array(first)? == [libc::AF_UNIX as u8] => return unsupported("a Unix socket"),
            libc::SYS_bind => self.network.bind(id, process.address(first, second & 0xffff, is_v6)?)?,
            libc::SYS_listen => self.network.listen(id, (first as u32).min(4096) as usize)?,
            libc::SYS_shutdown if first as u32 > 2 => return Err(EINVAL.into()),
            libc::SYS_shutdown => {
                self.network.shutdown(id, first as i32 != libc::SHUT_WR, first as i32 != libc::SHUT_RD)?
            }
            libc::SYS_getsockname => return process.put_address([first, second], self.network.getsockname(id)?, is_v6),
            libc::SYS_getpeername => return process.put_address([first, second], self.network.getpeername(id)?, is_v6),
            libc::SYS_connect => match self.network.connect(id, socket.destination(process, [first, second])?) {
                Err(EINPROGRESS | EALREADY) if open.flags.get() & O_NONBLOCK == 0 => {
                    self.changes += u64::from(self.network.poll(id).0.writable);
                    return self.or_wait(Err(EAGAIN.into()), &open, call, || socket.timeout(SO_SNDTIMEO));
                }
                result => result?,
            },
            _ => {
                let flags = if number == libc::SYS_accept4 { flags as i32 } else { 0 };
                let result = self.network.accept(id).map_err(Error::from).and_then(|(accepted, from)| {
                    process.put_address([first, second], from, is_v6)?;
                    self.add_socket(accepted, is_v6, SOCK_STREAM | flags)
                });
                return self.or_wait(result, &open, call, || socket.timeout(SO_RCVTIMEO));
            }
        }
        Ok(0)
    }

    /// Sends the buffers. `to` is the address and the length of a `sockaddr`, or zeros.
    pub(super) fn send(
        &mut self,
        process: &dyn Process,
        call: Call,
        from: &[Buffer],
        flags: i32,
        to: [u64; 2],
    ) -> Result {
        let open = self.descriptors.get(call.1[0])?;
        let socket = open.socket()?;
        if flags & !(MSG_DONTWAIT | libc::MSG_NOSIGNAL | libc::MSG_MORE) != 0 {
            return unsupported(format!("send with the flags {flags:#x}"));
        }
        let to = (to[0] != 0).then(|| socket.destination(process, to)).transpose()?;
        let sent = self.network.send(socket.id, &process.gather(from, SEND_MAX)?, to);
        let result = sent.map(|length| length as i64).map_err(Error::from);
        if flags & MSG_DONTWAIT == 0 {
            self.or_wait(result, &open, call, || socket.timeout(SO_SNDTIMEO))
        } else {
            result
        }
    }

    /// Fills the buffers. The last argument says where to put the sender, its length and the message's flags, if at
    /// all.
    pub(super) fn receive(
        &mut self,
        process: &mut dyn Process,
        call: Call,
        to: &[Buffer],
        flags: i32,
        [sender, sender_length, result_flags]: [u64; 3],
    ) -> Result {
        let open = self.descriptors.get(call.1[0])?;
        let socket = open.socket()?;
        if flags & !(MSG_DONTWAIT | MSG_PEEK | MSG_TRUNC | libc::MSG_NOSIGNAL | libc::MSG_CMSG_CLOEXEC) != 0 {
            return unsupported(format!("recv with the flags {flags:#x}"));
        }
        let received = self.network.recv(socket.id, to.iter().map(|buffer| buffer.1).sum(), flags & MSG_PEEK != 0);
        let result = received.map_err(Error::from).and_then(|(data, from)| {
            let length = process.scatter(to, &data)?;
            match from {
                Some(from) => process.put_address([sender, sender_length], from, socket.is_v6)?,
                None if sender != 0 => process.put_sized([sender, sender_length], &[])?,
                None => 0,
            };
            if result_flags != 0 {
                process.write(result_flags, &if length < data.len() as i64 { MSG_TRUNC } else { 0 }.to_ne_bytes())?;
            }
            Ok(if flags & MSG_TRUNC == 0 { length } else { data.len() as i64 })
        });
        if flags & MSG_DONTWAIT == 0 {
            self.or_wait(result, &open, call, || socket.timeout(SO_RCVTIMEO))
        } else {
            result
        }
    }

    /// `sendmsg` and `recvmsg`.
    pub(super) fn message_call(&mut self, process: &mut dyn Process, call: Call) -> Result {
        let Call(number, [_, header, flags, ..]) = call;
        let (address, buffers) =
            (process.word(header)?, process.buffers(process.word(header + 16)?, process.word(header + 24)?)?);
        if number == libc::SYS_recvmsg {
            process.put_words(header + 40, &[0])?;
            self.receive(process, call, &buffers, flags as i32, [address, header + 8, header + 48])
        } else if process.word(header + 40)? > 0 && process.int(process.word(header + 32)? + 8)? == SOL_SOCKET {
            unsupported("sendmsg with descriptors or credentials")
        } else {
            self.send(process, call, &buffers, flags as i32, [address, process.int(header + 8)? as u64])
        }
    }

    /// `sendmmsg` and `recvmmsg`, which move one message at a time.
    pub(super) fn message_calls(&mut self, process: &mut dyn Process, call: Call) -> Result {
        let Call(number, [descriptor, header, _, flags, ..]) = call;
        let single = if number == libc::SYS_sendmmsg { libc::SYS_sendmsg } else { libc::SYS_recvmsg };
        match self
            .message_call(process, Call(single, [descriptor, header, flags & !(libc::MSG_WAITFORONE as u64), 0, 0, 0]))
        {
            Ok(length) => Ok(process.write(header + 56, &(length as u32).to_ne_bytes()).map(|()| 1)?),
            Err(Error::Blocked(blocked)) => Err(Error::Blocked(Blocked { wait: Wait::Retry(call), ..blocked })),
            error => error,
        }
    }

    pub(super) fn setsockopt(
        &mut self,
        process: &dyn Process,
        [descriptor, level, name, at, length, _]: [u64; 6],
    ) -> Result {
        let (open, option, mut bytes) = (self.descriptors.get(descriptor)?, (level as i32, name as i32), [0; 16]);
        let (socket, (size, _)) = (open.socket()?, known_option(option)?);
        process.read(at, bytes.get_mut(..size).filter(|_| length as u32 >= size as u32).ok_or(EINVAL)?)?;
        socket.options.lock().insert(option, bytes);
        let (options, value) = (self.network.options(socket.id)?, u128::from_le_bytes(bytes) as u64);
        match option {
            (SOL_SOCKET, libc::SO_REUSEADDR) => options.reuses_address = value != 0,
            (SOL_SOCKET, libc::SO_LINGER) => options.resets_on_close = value != 0 && value >> 32 == 0,
            (SOL_SOCKET, libc::SO_KEEPALIVE) => options.keeps_alive = value != 0,
            (IPPROTO_IPV6, libc::IPV6_V6ONLY) => options.is_v6_only = value != 0,
            (IPPROTO_TCP, libc::TCP_KEEPIDLE) => options.keepalive_idle = value.max(1) * SECOND,
            (IPPROTO_TCP, libc::TCP_KEEPINTVL) => options.keepalive_interval = value.max(1) * SECOND,
            (IPPROTO_TCP, libc::TCP_KEEPCNT) => options.keepalive_probes = value as u32,
            (IPPROTO_TCP, libc::TCP_USER_TIMEOUT) => options.user_timeout = value * MILLISECOND,
            _ => {}
        }
        Ok(0)
    }

    pub(super) fn getsockopt(
        &mut self,
        process: &mut dyn Process,
        [descriptor, level, name, at, length, _]: [u64; 6],
    ) -> Result {
        let (open, option) = (self.descriptors.get(descriptor)?, (level as i32, name as i32));
        let socket = open.socket()?;
        let (size, default) = match option {
            (SOL_SOCKET, libc::SO_ERROR) => (4, self.network.take_error(socket.id).unwrap_or(0)),
            (SOL_SOCKET, libc::SO_TYPE) => (4, if socket.is_stream { SOCK_STREAM } else { SOCK_DGRAM }),
            _ => known_option(option)?,
        };
        let value = socket.options.lock().get(&option).copied().unwrap_or((default as u128).to_le_bytes());
        process.put_sized([at, length], &value[..size])
    }
}
