//! The calls that send and receive, with their addresses and control messages: see send(2), recv(2) and cmsg(3).

use super::{Control, Domain, Incoming, MessageFlags, Outgoing};
use crate::linux::abi::{Buffer, ControlHeader, CountedMessage, MessageHeader, Timespec};
use crate::linux::file::io::total_length;
use crate::linux::prelude::*;

/// Linux's `net.core.optmem_max`.
const CONTROL_BYTES_MAX: usize = 20_480;

const HEADER_BYTES: usize = size_of::<ControlHeader>();
const ALIGNMENT: usize = align_of::<ControlHeader>();

fn send(
    cx: &mut Context<'_>,
    fd: Fd,
    buffers: &[Buffer],
    to: &[u8],
    control: &[Control],
    flags: MessageFlags,
) -> Result<usize> {
    let (socket, file) = cx.socket(fd)?;
    if flags.contains(MessageFlags::MSG_OOB) {
        return refuse("urgent data (MSG_OOB)");
    }
    if flags.contains(MessageFlags::MSG_FASTOPEN) {
        return cx.decline("TCP Fast Open", EOPNOTSUPP);
    }
    let file = file.with(OpenFlags::O_NONBLOCK, flags.contains(MessageFlags::MSG_DONTWAIT));
    cx.send_buffers(file, buffers, &|cx, data| {
        // Control messages go with the first byte.
        let control = if cx.progress.transferred == 0 { control } else { &[] };
        socket.send(cx, file, Outgoing { data, to, control, flags })
    })
}

pub fn sys_sendto(
    cx: &mut Context<'_>,
    fd: Fd,
    address: Address,
    length: usize,
    flags: MessageFlags,
    to: Address,
    to_length: u32,
) -> Result<usize> {
    let to = cx.read_address(to, if to.is_null() { 0 } else { to_length })?;
    send(cx, fd, &[Buffer { address, length }], &to, &[], flags)
}

fn parse_control(mut bytes: &[u8]) -> Result<Vec<Control>> {
    let mut messages = Vec::new();
    while let Ok(ControlHeader { length, level, kind }) = abi::parse(bytes) {
        messages.push(Control { key: (level, kind), data: bytes.get(HEADER_BYTES..length).ok_or(EINVAL)?.into() });
        bytes = bytes.get(length.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
    }
    Ok(messages)
}

fn buffers_of(cx: &Context<'_>, header: &MessageHeader) -> Result<Vec<Buffer>> {
    ensure(header.buffer_count <= libc::UIO_MAXIOV as usize, libc::EMSGSIZE)?;
    cx.read_buffers(header.buffers, header.buffer_count)
}

pub fn sys_sendmsg(cx: &mut Context<'_>, fd: Fd, header: Pointer<MessageHeader>, flags: MessageFlags) -> Result<usize> {
    let header = cx.read(header)?;
    let to = cx.read_address(header.name, if header.name.is_null() { 0 } else { header.name_length })?;
    ensure(header.control_length <= CONTROL_BYTES_MAX, libc::ENOBUFS)?;
    let control = parse_control(&cx.read_array(header.control, header.control_length)?)?;
    send(cx, fd, &buffers_of(cx, &header)?, &to, &control, flags)
}

/// What a call has received, once its data is in the buffers.
struct Received {
    length: usize,
    is_truncated: bool,
    message: Incoming,
}

fn receive(cx: &mut Context<'_>, fd: Fd, buffers: &[Buffer], flags: MessageFlags) -> Result<Received> {
    let (socket, file) = cx.socket(fd)?;
    // Nobody can have sent urgent data, and no error is ever queued.
    ensure(!flags.contains(MessageFlags::MSG_OOB), EINVAL)?;
    if flags.contains(MessageFlags::MSG_ERRQUEUE) {
        super::options::ignore_error_queue(cx, file);
        return Err(EAGAIN.into());
    }
    let file = file.with(OpenFlags::O_NONBLOCK, flags.contains(MessageFlags::MSG_DONTWAIT));
    let capacity = total_length(buffers);
    let peeks = flags.contains(MessageFlags::MSG_PEEK);
    let is_tcp = socket.is_stream() && matches!(socket.domain, Domain::Inet(_));
    let wanted = match cx.kernel.option::<u32>(file.id, (libc::SOL_SOCKET, libc::SO_RCVLOWAT)) {
        _ if !socket.is_stream() => 0,
        _ if flags.contains(MessageFlags::MSG_WAITALL) => capacity,
        low_water => capacity.min(low_water.unwrap_or(1) as usize),
    };
    loop {
        let before = cx.progress.transferred;
        let message = match socket.family().receive(cx, file, capacity - before, peeks) {
            Ok(message) => message,
            Err(error) => {
                return Ok(Received {
                    length: cx.or_transferred(error)?,
                    is_truncated: false,
                    message: Incoming::default(),
                });
            }
        };
        let whole = before + message.data.len();
        // tcp(7): with `MSG_TRUNC` the bytes are discarded.
        if !(is_tcp && flags.contains(MessageFlags::MSG_TRUNC)) {
            cx.scatter(buffers, before, &message.data)?;
        }
        let is_enough = whole >= wanted || message.data.is_empty() || !message.files.is_empty();
        if !is_enough && !peeks {
            cx.progress.transferred = whole;
            continue;
        }
        if !is_enough
            && is_tcp
            && !file.events(cx).contains(Events::EPOLLRDHUP)
            && let blocked @ Err(Error::Blocked(_)) = cx.block_receiver(file)
        {
            return blocked;
        }
        let length = if flags.contains(MessageFlags::MSG_TRUNC) { whole } else { whole.min(capacity) };
        return Ok(Received { length, is_truncated: whole > capacity, message });
    }
}

pub fn sys_recvfrom(
    cx: &mut Context<'_>,
    fd: Fd,
    address: Address,
    length: usize,
    flags: MessageFlags,
    from: Address,
    from_length: Pointer<i32>,
) -> Result<usize> {
    let Received { length, message, .. } = receive(cx, fd, &[Buffer { address, length }], flags)?;
    for file in message.files {
        cx.kernel.release_file(file);
    }
    if !from.is_null() {
        cx.write_address(from, from_length, &message.from)?;
    }
    Ok(length)
}

/// The buffer for the control messages of one `recvmsg`.
struct ControlBuffer {
    bytes: Vec<u8>,
    capacity: usize,
    is_truncated: bool,
}

impl ControlBuffer {
    /// Returns the space for the data of one more message.
    fn room(&self) -> Option<usize> {
        (self.capacity - self.bytes.len()).checked_sub(HEADER_BYTES)
    }

    fn push(&mut self, Control { key: (level, kind), mut data }: Control) {
        self.is_truncated |= self.room().is_none_or(|room| room < data.len());
        if let Some(room) = self.room() {
            data.truncate(room);
            self.bytes.extend(bytes_of(&ControlHeader { length: HEADER_BYTES + data.len(), level, kind }));
            self.bytes.extend(data);
            self.bytes.resize(self.bytes.len().next_multiple_of(ALIGNMENT).min(self.capacity), 0);
        }
    }

    /// unix(7): the files for which there is no room, or no descriptor, are closed.
    fn push_files(&mut self, cx: &mut Context<'_>, files: &[FileId], flags: OpenFlags) {
        let (fitting, rest) = files.split_at(files.len().min(self.room().unwrap_or(0) / size_of::<Fd>()));
        let fds: Vec<Fd> = fitting.iter().filter_map(|file| cx.install(*file, flags).ok()).collect();
        for file in rest {
            cx.kernel.release_file(*file);
        }
        self.is_truncated |= fds.len() < files.len();
        if !fds.is_empty() {
            self.push(Control { key: (libc::SOL_SOCKET, libc::SCM_RIGHTS), data: bytemuck::cast_slice(&fds).into() });
        }
    }
}

pub fn sys_recvmsg(
    cx: &mut Context<'_>,
    fd: Fd,
    pointer: Pointer<MessageHeader>,
    flags: MessageFlags,
) -> Result<usize> {
    let mut header = cx.read(pointer)?;
    let Received { length, is_truncated, message } = receive(cx, fd, &buffers_of(cx, &header)?, flags)?;
    let capacity = if header.control.is_null() { 0 } else { header.control_length };
    let mut control = ControlBuffer { bytes: Vec::new(), capacity, is_truncated: false };
    for message in message.control {
        control.push(message);
    }
    let mut result = flags & MessageFlags::MSG_CMSG_CLOEXEC;
    control.push_files(cx, &message.files, if result.is_empty() { OpenFlags::empty() } else { OpenFlags::O_CLOEXEC });
    cx.write_bytes(header.control, &control.bytes)?;
    if !header.name.is_null() {
        cx.write_bytes(header.name, &message.from[..message.from.len().min(header.name_length as usize)])?;
        header.name_length = message.from.len() as u32;
    }
    result.set(MessageFlags::MSG_TRUNC, is_truncated);
    result.set(MessageFlags::MSG_CTRUNC, control.is_truncated);
    cx.write(pointer, MessageHeader { control_length: control.bytes.len(), flags: result.bits(), ..header })?;
    Ok(length)
}

/// sendmmsg(2): an error is reported only if no message has been moved.
fn each_message(
    cx: &mut Context<'_>,
    array: Pointer<CountedMessage>,
    count: u32,
    transfer: &dyn Fn(&mut Context<'_>, Pointer<MessageHeader>) -> Result<usize>,
) -> Result<usize> {
    while cx.progress.messages < (count as usize).min(libc::UIO_MAXIOV as usize) {
        let entry = array.element(cx.progress.messages);
        let length = match transfer(cx, entry.cast()) {
            Err(Error::Errno(_) | Error::Interrupted) if cx.progress.messages > 0 => break,
            result => result? as u32,
        };
        cx.write(entry, CountedMessage { length, ..cx.read(entry)? })?;
        cx.progress.messages += 1;
        cx.progress.transferred = 0;
    }
    Ok(cx.progress.messages)
}

pub fn sys_sendmmsg(
    cx: &mut Context<'_>,
    fd: Fd,
    array: Pointer<CountedMessage>,
    count: u32,
    flags: MessageFlags,
) -> Result<usize> {
    each_message(cx, array, count, &|cx, header| sys_sendmsg(cx, fd, header, flags))
}

/// recvmmsg(2) lists as a bug that the timeout is checked only after each datagram.
pub fn sys_recvmmsg(
    cx: &mut Context<'_>,
    fd: Fd,
    array: Pointer<CountedMessage>,
    count: u32,
    flags: MessageFlags,
    timeout: Pointer<Timespec>,
) -> Result<usize> {
    let timeout = cx.read_timeout(timeout)?;
    each_message(cx, array, count, &|cx, header| {
        let is_content = flags.contains(MessageFlags::MSG_WAITFORONE) || cx.time_left(timeout) == Some(0);
        let flags = if is_content && cx.progress.messages > 0 { flags | MessageFlags::MSG_DONTWAIT } else { flags };
        sys_recvmsg(cx, fd, header, flags)
    })
}
