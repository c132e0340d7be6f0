//! The calls that create, name and connect sockets.

use libc::{AF_INET, AF_INET6, AF_NETLINK, AF_UNIX, EAFNOSUPPORT};

use super::{inet, netlink, unix};
use crate::linux::prelude::*;

/// The bits of a type that are not flags.
const STYLE_BITS: i32 = 0xf;

/// Linux's `net.core.somaxconn`.
const BACKLOG_MAX: u32 = 4096;

fn add_flags(cx: &mut Context<'_>, file: FileId, flags: OpenFlags) {
    cx.kernel.open.descriptions[file].file.flags |= flags & OpenFlags::O_NONBLOCK;
}

pub fn sys_socket(cx: &mut Context<'_>, domain: i32, kind: i32, protocol: i32) -> Result<Fd> {
    let flags = OpenFlags::of_new_file(kind & !STYLE_BITS)?;
    let style = kind & STYLE_BITS;
    let file = match domain {
        AF_INET | AF_INET6 => inet::create(cx, domain == AF_INET6, style, protocol)?,
        AF_UNIX => unix::create(cx, style, protocol)?,
        AF_NETLINK => netlink::create(cx, style, protocol)?,
        libc::AF_PACKET => return cx.decline("raw sockets", EPERM),
        _ => return cx.decline("address families other than IP, Unix and netlink", EAFNOSUPPORT),
    };
    add_flags(cx, file.id, flags);
    cx.install(file.id, flags)
}

pub fn sys_socketpair(cx: &mut Context<'_>, domain: i32, kind: i32, protocol: i32, result: Pointer<[Fd; 2]>) -> Result {
    let flags = OpenFlags::of_new_file(kind & !STYLE_BITS)?;
    ensure(domain == AF_UNIX, EOPNOTSUPP)?;
    let files = unix::create_pair(cx, kind & STYLE_BITS, protocol)?;
    for file in files {
        add_flags(cx, file.id, flags);
    }
    cx.install_pair(files, flags, result)
}

pub fn sys_bind(cx: &mut Context<'_>, fd: Fd, address: Address, length: u32) -> Result {
    let (socket, file) = cx.socket(fd)?;
    socket.family().bind(cx, file, &cx.read_address(address, length)?)
}

pub fn sys_connect(cx: &mut Context<'_>, fd: Fd, address: Address, length: u32) -> Result {
    let (socket, file) = cx.socket(fd)?;
    socket.family().connect(cx, file, &cx.read_address(address, length)?)
}

pub fn sys_listen(cx: &mut Context<'_>, fd: Fd, backlog: u32) -> Result {
    let (socket, file) = cx.socket(fd)?;
    socket.family().listen(cx, file, backlog.min(BACKLOG_MAX) as usize)
}

pub fn sys_accept(cx: &mut Context<'_>, fd: Fd, address: Address, length: Pointer<i32>) -> Result<Fd> {
    sys_accept4(cx, fd, address, length, 0)
}

pub fn sys_accept4(cx: &mut Context<'_>, fd: Fd, address: Address, length: Pointer<i32>, flags: i32) -> Result<Fd> {
    let flags = OpenFlags::of_new_file(flags)?;
    let (socket, listener) = cx.socket(fd)?;
    // Without a free descriptor, the connection stays in the queue.
    cx.free_descriptor(0)?;
    let (accepted, peer) = socket.family().accept(cx, listener)?;
    if !address.is_null() {
        cx.write_address(address, length, &peer).inspect_err(|_| cx.kernel.release_file(accepted))?;
    }
    add_flags(cx, accepted, flags);
    cx.install(accepted, flags)
}

pub fn sys_shutdown(cx: &mut Context<'_>, fd: Fd, how: i32) -> Result {
    let (socket, file) = cx.socket(fd)?;
    ensure([libc::SHUT_RD, libc::SHUT_WR, libc::SHUT_RDWR].contains(&how), EINVAL)?;
    socket.family().shut_down(cx.kernel, file, how != libc::SHUT_WR, how != libc::SHUT_RD)
}

pub fn sys_getsockname(cx: &mut Context<'_>, fd: Fd, buffer: Address, length: Pointer<i32>) -> Result {
    let (socket, file) = cx.socket(fd)?;
    let address = socket.family().local_address(cx.kernel, file)?;
    cx.write_address(buffer, length, &address)
}

pub fn sys_getpeername(cx: &mut Context<'_>, fd: Fd, buffer: Address, length: Pointer<i32>) -> Result {
    let (socket, file) = cx.socket(fd)?;
    let address = socket.family().peer_address(cx.kernel, file)?;
    cx.write_address(buffer, length, &address)
}
