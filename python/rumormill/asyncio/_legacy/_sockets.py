"""The `socket` and `selectors` modules of a host."""

from __future__ import annotations

import asyncio
import errno
import os
import selectors
import socket
import struct
from collections.abc import Callable, Iterable
from contextlib import suppress
from ipaddress import ip_address
from select import POLLIN, POLLOUT
from typing import Any

from rumormill.asyncio._legacy import _machine
from rumormill.asyncio._legacy._machine import outside, running, syscall, timespec

SYS_CLOSE, SYS_DUP, SYS_PPOLL = 3, 32, 271
SYS_SOCKET, SYS_CONNECT, SYS_SENDTO, SYS_RECVFROM, SYS_SHUTDOWN, SYS_BIND, SYS_LISTEN = 41, 42, 44, 45, 48, 49, 50
SYS_GETSOCKNAME, SYS_GETPEERNAME, SYS_SOCKETPAIR, SYS_SETSOCKOPT, SYS_GETSOCKOPT, SYS_ACCEPT4 = 51, 52, 53, 54, 55, 288

# A `socklen_t` that fits any address.
ADDRESS_LENGTH = struct.pack("i", 28)

# More than a datagram or a send buffer holds.
SEND_MAX = 256 << 10

# An event loop with callbacks to run makes one in this many of its polls.
SKIPPED_POLLS_MAX = 16

real_getaddrinfo = socket.getaddrinfo


def resolve(name: str | bytes, family: int = 0) -> str:
    """Returns the address of a host. It is an IPv4 one unless `family` asks for IPv6."""
    text = (name.decode() if isinstance(name, bytes) else name).lower().removesuffix(".")
    is_v6, hosts = family == socket.AF_INET6, running().peer.config["peers"]
    if text == "localhost":
        return "::1" if is_v6 else "127.0.0.1"
    if text[:1] == "n" and text[1:].isdecimal() and 1 <= (number := int(text[1:])) <= hosts:
        return f"fd00::{number:x}" if is_v6 else f"10.0.0.{number}"
    with suppress(ValueError):
        return str(ip_address(text))
    raise socket.gaierror(socket.EAI_NONAME, f"Name or service not known: {text!r}; the hosts are n1 to n{hosts}")


def getaddrinfo(host: Any, port: Any, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0) -> Any:
    if host is not None and not flags & socket.AI_NUMERICHOST:
        host = resolve(host, family)
    flags = flags & ~socket.AI_ADDRCONFIG | socket.AI_NUMERICHOST
    # To order the addresses of both families, glibc would open real sockets. This is its usual order.
    both = [socket.AF_INET, socket.AF_INET6] if flags & socket.AI_PASSIVE else [socket.AF_INET6, socket.AF_INET]
    families: list[int] = [*both] if host is None and not family else [family]
    return [it for each in families for it in outside(real_getaddrinfo, host, port, each, type, proto, flags)]


def pack_address(address: tuple[Any, ...], family: int) -> tuple[bytes, int]:
    host = address[0] or ("::" if family == socket.AF_INET6 else "0.0.0.0")
    ip = ip_address("255.255.255.255" if host == "<broadcast>" else resolve(host, family)).packed
    head = struct.pack("H", family) + struct.pack(">H", address[1])
    if len(ip) != (16 if family == socket.AF_INET6 else 4):
        raise socket.gaierror(socket.EAI_ADDRFAMILY, "Address family for hostname not supported")
    packed = head + (ip + bytes(8) if len(ip) == 4 else bytes(4) + ip + bytes(4))
    return packed, len(packed)


def unpack_address(packed: bytes) -> Any:
    if packed[0] == socket.AF_UNIX:
        return ""  # Only a pair is of this family, and that has no names.
    port = int.from_bytes(packed[2:4], "big")
    if packed[0] == socket.AF_INET:
        return socket.inet_ntop(socket.AF_INET, packed[4:8]), port
    return socket.inet_ntop(socket.AF_INET6, packed[8:24]), port, 0, 0


def poll(wanted: list[tuple[int, int]], timeout: float | None) -> list[int]:
    """Waits for events of descriptors, and returns those of each."""
    entries = b"".join(struct.pack("ihh", descriptor, events, 0) for descriptor, events in wanted)
    _, written = syscall(SYS_PPOLL, entries, len(wanted), timespec(timeout))
    return [events for _, _, events in struct.iter_unpack("ihh", written.get(0, entries))]


def select(readers: Iterable[Any], writers: Iterable[Any], _: object, timeout: float | None = None) -> Any:
    wanted = [(it, POLLIN) for it in readers] + [(it, POLLOUT) for it in writers]
    events = poll([(it if isinstance(it, int) else it.fileno(), event) for it, event in wanted], timeout)
    ready = [pair for pair, found in zip(wanted, events, strict=True) if found]
    return [it for it, event in ready if event == POLLIN], [it for it, event in ready if event == POLLOUT], []


class Selector(selectors.SelectSelector):
    skipped = 0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        # A loop polls between any two callbacks, and each poll is a round trip.
        self.skipped = (self.skipped + 1) % SKIPPED_POLLS_MAX if timeout == 0 and asyncio._get_running_loop() else 0
        if self.skipped:
            return []
        keys, read, write = list(self.get_map().values()), selectors.EVENT_READ, selectors.EVENT_WRITE
        wanted = [(key.fd, (key.events & read and POLLIN) | (key.events & write and POLLOUT)) for key in keys]
        found = zip(keys, poll(wanted, timeout), strict=True)
        # An error or a hang-up counts as both events.
        return [(key, key.events & ((it & ~POLLOUT and read) | (it & ~POLLIN and write))) for key, it in found if it]


Base: Any = socket.socket


class Socket(Base):  # type: ignore[misc]
    """A socket of the simulated kernel. Its descriptor never blocks, and a method that must wait polls it."""

    # These hide the properties of a real socket.
    family: Any = None
    type: Any = None
    proto: Any = None
    timeout: Any = None
    descriptor = -1

    def __init__(self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None) -> None:
        self.family = socket.AddressFamily(socket.AF_INET if family == -1 else family)
        self.type = socket.SocketKind(socket.SOCK_STREAM if type == -1 else type & 0xF)
        self.proto = max(proto, 0)
        self.timeout = 0.0 if type != -1 and type & socket.SOCK_NONBLOCK else socket.getdefaulttimeout()
        self.machine, self._io_refs, self._closed = running(), 0, False
        if self.family == socket.AF_UNIX and not fileno:
            self.machine.refuse("a Unix socket")
        self.descriptor = fileno or syscall(SYS_SOCKET, self.family, self.type | socket.SOCK_NONBLOCK, self.proto)[0]

    def __del__(self) -> None:
        if self.descriptor >= 0 and _machine.current is self.machine:
            self._real_close()

    def __hash__(self) -> int:
        return 0

    def __repr__(self) -> str:
        return f"<socket fd={self.descriptor}>"

    def _real_close(self) -> None:
        if self.descriptor >= 0:
            syscall(SYS_CLOSE, self.detach())

    def detach(self) -> int:
        descriptor, self.descriptor = self.descriptor, -1
        return descriptor

    def fileno(self) -> int:
        return self.descriptor

    def dup(self) -> Socket:
        return Socket(self.family, self.type, self.proto, syscall(SYS_DUP, self.descriptor)[0])

    def settimeout(self, timeout: float | None) -> None:
        self.timeout = timeout

    def gettimeout(self) -> Any:
        return self.timeout

    def setblocking(self, flag: bool) -> None:
        self.timeout = None if flag else 0.0

    def getblocking(self) -> bool:
        return bool(self.timeout != 0)

    def set_inheritable(self, _: bool) -> None:
        """A host has no child processes."""

    def wait(self, event: int) -> None:
        if not poll([(self.descriptor, event)], self.timeout)[0]:
            raise TimeoutError("timed out")

    def retry(self, event: int, flags: int, number: int, *arguments: int | bytes) -> tuple[int, dict[int, bytes]]:
        while True:
            try:
                return syscall(number, self.descriptor, *arguments)
            except BlockingIOError:
                if self.timeout == 0 or flags & socket.MSG_DONTWAIT:
                    raise
            self.wait(event)

    def bind(self, address: tuple[Any, ...]) -> None:
        syscall(SYS_BIND, self.descriptor, *pack_address(address, self.family))

    def listen(self, backlog: int = 128) -> None:
        syscall(SYS_LISTEN, self.descriptor, backlog)

    def accept(self) -> tuple[Socket, tuple[Any, ...]]:
        descriptor, written = self.retry(POLLIN, 0, SYS_ACCEPT4, b"", ADDRESS_LENGTH, socket.SOCK_NONBLOCK)
        return Socket(self.family, self.type, self.proto, descriptor), unpack_address(written[1])

    def connect(self, address: tuple[Any, ...]) -> None:
        try:
            syscall(SYS_CONNECT, self.descriptor, *pack_address(address, self.family))
        except BlockingIOError:
            if self.timeout == 0:
                raise
            self.wait(POLLOUT)
            if error := self.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                raise OSError(error, os.strerror(error)) from None

    def connect_ex(self, address: tuple[Any, ...]) -> int:
        try:
            self.connect(address)
        except OSError as error:
            return error.errno or errno.EAGAIN
        return 0

    def shutdown(self, how: int) -> None:
        syscall(SYS_SHUTDOWN, self.descriptor, how)

    def getsockname(self) -> Any:
        return unpack_address(syscall(SYS_GETSOCKNAME, self.descriptor, b"", ADDRESS_LENGTH)[1][1])

    def getpeername(self) -> Any:
        return unpack_address(syscall(SYS_GETPEERNAME, self.descriptor, b"", ADDRESS_LENGTH)[1][1])

    def setsockopt(self, level: int, name: int, value: int | bytes) -> None:
        packed = struct.pack("i", value) if isinstance(value, int) else bytes(value)
        syscall(SYS_SETSOCKOPT, self.descriptor, level, name, packed, len(packed))

    def getsockopt(self, level: int, name: int, length: int = 0) -> Any:
        value = syscall(SYS_GETSOCKOPT, self.descriptor, level, name, b"", struct.pack("i", length or 4))[1][3]
        return value if length else struct.unpack("i", value)[0]

    def send(self, data: Any, flags: int = 0, address: Any = None) -> int:
        to, part = pack_address(address, self.family) if address else (0, 0), bytes(memoryview(data))[:SEND_MAX]
        return self.retry(POLLOUT, flags, SYS_SENDTO, part, len(part), flags, *to)[0]

    def sendto(self, data: Any, *rest: Any) -> int:
        return self.send(data, sum(rest[:-1]), rest[-1])

    def sendall(self, data: Any, flags: int = 0) -> None:
        rest = memoryview(data).cast("B")
        while rest:
            rest = rest[self.send(rest[:SEND_MAX], flags) :]

    def sendmsg(self, buffers: Iterable[Any], ancillary: Any = (), flags: int = 0, address: Any = None) -> int:
        if ancillary:
            running().refuse("sendmsg with control messages")
        return self.send(b"".join(buffers), flags, address)

    def recvfrom(self, length: int, flags: int = 0) -> tuple[bytes, Any]:
        if flags & socket.MSG_WAITALL:
            running().refuse("recv with MSG_WAITALL")
        _, written = self.retry(POLLIN, flags, SYS_RECVFROM, b"", length, flags, b"", ADDRESS_LENGTH)
        return written.get(1, b""), unpack_address(written[4]) if written.get(4) else None

    def recv(self, length: int, flags: int = 0) -> bytes:
        return self.recvfrom(length, flags)[0]

    def recvfrom_into(self, buffer: Any, length: int = 0, flags: int = 0) -> tuple[int, Any]:
        view = memoryview(buffer).cast("B")
        data, sender = self.recvfrom(length or len(view), flags)
        view[: len(data)] = data
        return len(data), sender

    def recv_into(self, buffer: Any, length: int = 0, flags: int = 0) -> int:
        return self.recvfrom_into(buffer, length, flags)[0]

    def recvmsg(self, *_: object) -> None:
        running().refuse("recvmsg")

    recvmsg_into = recvmsg


def socketpair(family: object = None, type: int = socket.SOCK_STREAM, proto: int = 0) -> tuple[Socket, ...]:
    _, written = syscall(SYS_SOCKETPAIR, socket.AF_UNIX, type | socket.SOCK_NONBLOCK, 0, b"")
    return tuple(Socket(socket.AF_UNIX, type, 0, descriptor) for descriptor in struct.unpack("ii", written[3]))


def new_socket(kind: type, *_: object, **__: object) -> object:
    """`socket.socket.__new__`"""
    return Base.__base__.__new__(Socket if _machine.current and kind is Base else kind)


# What a host calls in place of these functions.
REPLACEMENTS: dict[Any, Callable[..., Any]] = {
    socket.getaddrinfo: getaddrinfo,
    socket.gethostbyname: resolve,
    socket.gethostname: lambda: f"n{running().peer.number}",
    socket.getfqdn: lambda name="": name or socket.gethostname(),
    socket.getnameinfo: lambda address, _: (address[0], str(address[1])),
    socket.socketpair: socketpair,
    selectors.DefaultSelector: Selector,
    selectors.PollSelector: Selector,
    vars(selectors)["select"].select: select,
}
