//! Sockets as files, and the interface of each address family: see socket(7).

pub mod connections;
mod inet;
pub mod interfaces;
pub mod messages;
mod netlink;
pub mod options;
mod unix;

use std::collections::BTreeMap;

use libc::{SO_RCVTIMEO, SO_SNDTIMEO, SOL_SOCKET};

use super::file::Identity;
use super::prelude::*;
use crate::net::SocketId;

#[derive(Clone, Copy)]
pub struct Socket {
    domain: Domain,
    /// `SOCK_STREAM` or another type.
    style: i32,
}

#[derive(Clone, Copy)]
enum Domain {
    Inet(inet::Inet),
    Unix(unix::Unix),
    Netlink,
}

/// The level and the name of an option.
type OptionKey = (i32, i32);

/// The state of all sockets, apart from that in the [network](crate::net).
#[derive(Clone, Default)]
pub struct Sockets {
    /// The options that have been set.
    options: Table<FileId, BTreeMap<OptionKey, Vec<u8>>>,
    inet_files: Table<SocketId, FileId>,
    unix: Table<FileId, unix::Endpoint>,
    netlink: Table<FileId, netlink::Endpoint>,
}

flags! {
    MessageFlags, unknown: None;
    MSG_OOB, MSG_PEEK, MSG_CTRUNC, MSG_TRUNC, MSG_DONTWAIT, MSG_WAITALL, MSG_ERRQUEUE, MSG_NOSIGNAL, MSG_MORE,
    MSG_WAITFORONE, MSG_FASTOPEN, MSG_CMSG_CLOEXEC,
}

/// A control message: see cmsg(3).
struct Control {
    key: OptionKey,
    data: Vec<u8>,
}

#[derive(Clone, Copy)]
struct Outgoing<'a> {
    data: &'a [u8],
    /// A `sockaddr`, or nothing.
    to: &'a [u8],
    control: &'a [Control],
    flags: MessageFlags,
}

#[derive(Default)]
struct Incoming {
    /// At most what was asked for of a stream, or a whole datagram.
    data: Vec<u8>,
    from: Vec<u8>,
    control: Vec<Control>,
    /// The files that were passed, with a reference to each.
    files: Vec<FileId>,
}

/// What each address family does. Addresses are the bytes of a `sockaddr`.
trait Family {
    /// Returns the values of `SO_DOMAIN` and `SO_PROTOCOL`.
    fn numbers(&self) -> (i32, i32);

    fn bind(&self, cx: &mut Context<'_>, file: File, address: &[u8]) -> Result;

    fn connect(&self, cx: &mut Context<'_>, file: File, address: &[u8]) -> Result;

    fn listen(&self, _: &mut Context<'_>, _: File, _backlog: usize) -> Result {
        Err(EOPNOTSUPP.into())
    }

    /// Returns a reference to the next connection, and its peer's address.
    fn accept(&self, _: &mut Context<'_>, _: File) -> Result<(FileId, Vec<u8>)> {
        Err(EOPNOTSUPP.into())
    }

    fn shut_down(&self, _: &mut Kernel, _: File, _reading: bool, _writing: bool) -> Result {
        Err(EOPNOTSUPP.into())
    }

    fn local_address(&self, kernel: &mut Kernel, file: File) -> Result<Vec<u8>>;

    fn peer_address(&self, kernel: &mut Kernel, file: File) -> Result<Vec<u8>>;

    fn send(&self, cx: &mut Context<'_>, file: File, message: Outgoing<'_>) -> Result<usize>;

    fn receive(&self, cx: &mut Context<'_>, file: File, length: usize, peeks: bool) -> Result<Incoming>;

    fn events(&self, kernel: &Kernel, file: File) -> Events;

    fn unread(&self, kernel: &Kernel, file: File) -> Result<usize>;

    /// Returns the result of `SIOCOUTQ`.
    fn unsent(&self, _: &Kernel, _: File) -> usize {
        0
    }

    /// Acts on an option that is being set.
    fn apply_option(&self, _: &mut Kernel, _: OptionKey, _value: &[u8]) -> Result {
        Ok(())
    }

    /// Returns an option whose value is part of the socket's state, such as `SO_ERROR`.
    fn report_option(&self, _: &mut Kernel, _: File, _: OptionKey) -> Option<Vec<u8>> {
        None
    }

    fn close(&self, kernel: &mut Kernel, file: File);
}

impl Socket {
    fn family(&self) -> &dyn Family {
        match &self.domain {
            Domain::Inet(inet) => inet,
            Domain::Unix(unix) => unix,
            Domain::Netlink => &netlink::Netlink,
        }
    }

    pub fn unsent(self, kernel: &Kernel, file: File) -> usize {
        self.family().unsent(kernel, file)
    }

    /// send(2): a stream that is shut down also raises `SIGPIPE`, unless the call has a count to return.
    fn send(self, cx: &mut Context<'_>, file: File, message: Outgoing<'_>) -> Result<usize> {
        let result = self.family().send(cx, file, message);
        let is_quiet = message.flags.contains(MessageFlags::MSG_NOSIGNAL) || cx.progress.transferred > 0;
        if matches!(result, Err(Error::Errno(EPIPE))) && self.is_stream() && !is_quiet {
            cx.raise(libc::SIGPIPE);
        }
        result
    }
}

impl Operations for Socket {
    fn read(&self, cx: &mut Context<'_>, file: File, length: usize, _: Option<usize>) -> Result<Vec<u8>> {
        if length == 0 {
            return Ok(Vec::new());
        }
        let Incoming { mut data, files, .. } = self.family().receive(cx, file, length, false)?;
        for passed in files {
            cx.kernel.release_file(passed);
        }
        data.truncate(length);
        Ok(data)
    }

    fn write(&self, cx: &mut Context<'_>, file: File, data: &[u8], _: Option<usize>) -> Result<usize> {
        self.send(cx, file, Outgoing { data, to: &[], control: &[], flags: MessageFlags::empty() })
    }

    fn is_stream(&self) -> bool {
        self.style == libc::SOCK_STREAM
    }

    fn readiness(&self, cx: &Context<'_>, file: File) -> Option<Events> {
        Some(self.family().events(cx.kernel, file))
    }

    fn unread(&self, kernel: &Kernel, file: File) -> Result<usize> {
        self.family().unread(kernel, file)
    }

    fn close(&self, kernel: &mut Kernel, file: File) {
        self.family().close(kernel, file);
        kernel.open.sockets.options.remove(&file.id);
    }

    fn identity(&self, file: File) -> Identity {
        Identity::Socket(file.id.0)
    }
}

impl Kernel {
    fn create_socket(&mut self, domain: Domain, style: i32) -> File {
        self.create_file(Kind::Socket(Socket { domain, style }), OpenFlags::O_RDWR, None)
    }

    /// Returns the value of an option, if it has been set.
    fn option<T: bytemuck::Pod>(&self, file: FileId, key: OptionKey) -> Option<T> {
        abi::parse(self.open.sockets.options.get(&file)?.get(&key)?).ok()
    }

    fn has_option(&self, file: FileId, key: OptionKey) -> bool {
        self.option::<i32>(file, key).is_some_and(|value| value != 0)
    }
}

impl Context<'_> {
    fn socket(&mut self, fd: Fd) -> Result<(Socket, File)> {
        let file = self.file(fd)?;
        if let Kind::Socket(socket) = file.kind { Ok((socket, file)) } else { Err(libc::ENOTSOCK.into()) }
    }

    /// Blocks until `file` or `other` changes, for as long as an option allows. Without blocking it fails with `errno`.
    fn block_socket<T>(&self, file: File, other: FileId, option: i32, errno: Errno) -> Result<T> {
        ensure(file.is_blocking(), errno)?;
        let time = self.kernel.option::<abi::Timeval>(file.id, (SOL_SOCKET, option));
        let timeout = match time.map(|time| time.to_timespec().nanos()) {
            None | Some(Ok(0)) => Timeout::Never,
            Some(nanos) => Timeout::After(nanos.unwrap_or(0)),
        };
        if timeout != Timeout::Never {
            self.fail_after_stop()?;
        }
        self.block(&[Channel::File(file.id), Channel::File(other)], timeout, errno)
    }

    fn block_receiver<T>(&self, file: File) -> Result<T> {
        self.block_socket(file, file.id, SO_RCVTIMEO, EAGAIN)
    }

    fn block_sender<T>(&self, file: File, receiver: FileId) -> Result<T> {
        self.block_socket(file, receiver, SO_SNDTIMEO, EAGAIN)
    }

    fn read_address(&self, address: Address, length: u32) -> Result<Vec<u8>> {
        ensure(length as usize <= size_of::<libc::sockaddr_storage>(), EINVAL)?;
        self.read_array(address, length as usize)
    }

    /// Writes as much of an address as fits `length`, and sets that to the whole size.
    fn write_address(&mut self, buffer: Address, length: Pointer<i32>, address: &[u8]) -> Result {
        let capacity = usize::try_from(self.read(length)?).or(Err(EINVAL))?;
        self.write_bytes(buffer, &address[..address.len().min(capacity)])?;
        self.write(length, address.len() as i32)
    }
}

fn family_of(address: &[u8]) -> Result<i32> {
    abi::parse::<u16>(address).map(i32::from)
}

fn integer(value: impl Into<i32>) -> Vec<u8> {
    bytes_of(&value.into()).into()
}
