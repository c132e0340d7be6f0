"""TCP and UDP on loopback, Unix sockets, and the list of interfaces."""

import array  # noqa: F401 (socket imports it late)
import fcntl
import os
import select
import socket
import struct
import termios
from socket import AF_INET, AF_UNIX, IPPROTO_IP, IPPROTO_TCP, SOCK_DGRAM, SOCK_STREAM, SOL_SOCKET

from harness import attempt, await_sleep, case, events, in_child, main, new, see, spawn, thread, wait


def bound(kind=SOCK_STREAM, address=("127.0.0.1", 0), option=None):
    it = socket.socket(AF_INET if isinstance(address, tuple) else AF_UNIX, kind)
    if option:
        it.setsockopt(SOL_SOCKET, option, 1)
    it.bind(address)
    if kind != SOCK_DGRAM:
        it.listen()
    return it


def connected(listener):
    client = socket.socket(listener.family, listener.type)
    client.connect(listener.getsockname())
    return client, listener.accept()[0]


@case
def proc_lists_tcp_sockets_by_their_inodes():
    listener = bound()
    client, server = connected(listener)
    client.send(b"abc")
    events(server, select.POLLIN)
    others = [socket.socket(), bound(SOCK_DGRAM)]
    with open("/proc/net/tcp") as table:
        rows = {fields[9]: fields[1:5] for fields in map(str.split, table)}
    for it in [listener, server]:
        local, remote, state, queues = rows[str(os.fstat(it.fileno()).st_ino)]
        see([local == f"0100007F:{it.getsockname()[1]:04X}", remote.partition(":")[0], state, queues])
    see([str(os.fstat(it.fileno()).st_ino) in rows for it in others])


@case
def the_life_of_a_connection():
    fresh = socket.socket()
    see([events(fresh), attempt(fresh.recv, 1), attempt(fresh.send, b"x"), attempt(fresh.shutdown, socket.SHUT_RD)])
    a, b = connected(bound())
    a.send(b"abc")
    a.shutdown(socket.SHUT_WR)
    see([events(b, select.POLLRDHUP), fcntl.ioctl(b, termios.FIONREAD, bytes(4))])
    see([b.getsockopt(IPPROTO_TCP, socket.TCP_INFO, 1), b.recv(2, socket.MSG_PEEK), b.recv(9, socket.MSG_WAITALL)])
    a.close()
    b.send(b"x")
    see([events(b, select.POLLHUP), attempt(b.send, b"x"), b.recv(1)])


@case
def blocking_transfers_are_whole():
    for a, b in (connected(bound()), socket.socketpair()):
        data = bytes(range(251)) * 4000
        sender = thread(lambda a=a, data=data: see(a.send(data)))
        received = b.recv(len(data), socket.MSG_WAITALL)
        sender.join()
        see(received == data)


@case
def a_port_stays_taken_after_an_active_close():
    for option in (None, socket.SO_REUSEADDR, socket.SO_REUSEPORT):
        listener = bound(option=option)
        address = listener.getsockname()
        see(lambda: bound(SOCK_STREAM, address, option).close())  # noqa: B023
        a, b = connected(listener)
        listener.close()
        b.close()
        a.recv(1)
        a.close()
        see(lambda: bound(SOCK_STREAM, address, option).close())  # noqa: B023


@case
def options():
    names = [
        "SO_TYPE",
        "SO_DOMAIN",
        "SO_PROTOCOL",
        "SO_ACCEPTCONN",
        "SO_ERROR",
        "SO_RCVLOWAT",
        "SO_KEEPALIVE",
        "SO_SNDBUF",
    ]
    for it in (bound(), bound(SOCK_DGRAM), bound(address="s")):
        it.setsockopt(SOL_SOCKET, socket.SO_KEEPALIVE, 7)
        it.setsockopt(SOL_SOCKET, socket.SO_SNDBUF, 9000)
        see([it.getsockopt(SOL_SOCKET, getattr(socket, name)) for name in names])
        see([attempt(it.setsockopt, IPPROTO_TCP, name, 0) for name in (socket.TCP_NODELAY, socket.TCP_KEEPIDLE)])
        see([attempt(it.setsockopt, SOL_SOCKET, name, b"x") for name in (socket.SO_REUSEADDR, socket.SO_LINGER)])


@case
def datagrams():
    a, b = bound(SOCK_DGRAM), bound(SOCK_DGRAM)
    for option in (8, 12, socket.IP_RECVTOS):  # IP_PKTINFO and IP_RECVTTL
        b.setsockopt(IPPROTO_IP, option, 1)
    a.setsockopt(IPPROTO_IP, socket.IP_TTL, 5)
    see([attempt(a.send, b"x"), attempt(a.sendto, b"x", ("127.255.255.255", b.getsockname()[1]))])
    a.connect(b.getsockname())
    see([a.send(b"ab", socket.MSG_MORE), a.send(b"c"), a.send(b""), attempt(a.send, bytes(70_000))])
    see([b.recvmsg(2, 99)[:3], b.recvmsg(2, 20)[:3]])
    b.close()
    a.send(b"x")
    see(a.recv, 1)


@case
def unix_names():
    for kind in (SOCK_STREAM, socket.SOCK_SEQPACKET):
        listener = bound(kind, "s")
        a, b = connected(listener)
        see([oct(os.stat("s").st_mode), a.getsockname(), a.getpeername(), b.getsockname(), attempt(bound, kind, "s")])
        see(socket.socket(AF_UNIX, SOCK_DGRAM).connect, "s")
        (waiting := socket.socket(AF_UNIX, kind)).connect("s")
        listener.close()
        see([attempt(waiting.recv, 1), attempt(socket.socket(AF_UNIX, kind).connect, "s")])
        os.unlink("s")
    name = f"\0{os.getcwd()[-90:]}"
    receiver = bound(SOCK_DGRAM, name)
    bound(SOCK_DGRAM, "sender").sendto(b"x", name)
    see([attempt(bound, SOCK_DGRAM, name), receiver.recvfrom(9), len(bound(address="").getsockname())])


@case
def descriptors_and_credentials():
    a, b = socket.socketpair()
    in_child(lambda: (a.send(b"a"), socket.send_fds(a, [b"b"], [new(data=b"one"), new("g")]), a.send(b"c")))
    data, fds, flags, _ = socket.recv_fds(b, 9, 1)
    see([data, fds, flags, os.lseek(fds[0], 0, os.SEEK_CUR), b.recv(9)])
    b.setsockopt(SOL_SOCKET, socket.SO_PASSCRED, 1)
    child = spawn(lambda: a.send(b"x"))
    see(struct.unpack("3i", b.recvmsg(9, 99)[1][0][2]) == (child, os.getuid(), os.getgid()))
    see(b.getsockopt(SOL_SOCKET, socket.SO_PEERCRED) == os.getpid())


@case
def a_shutdown_ends_a_wait():
    for it in (bound(), bound(address="s"), bound(SOCK_DGRAM)):
        child = spawn(lambda it=it: see(it.recv, 1) if it.type == SOCK_DGRAM else see(it.accept))
        await_sleep(child)
        see([attempt(it.shutdown, socket.SHUT_RDWR), wait(child)])


@case
def interfaces():
    see([socket.if_nameindex()[0], socket.if_nametoindex("lo")])
    with socket.socket() as it:
        see([fcntl.ioctl(it, request, b"lo".ljust(40, b"\0")) for request in (0x8913, 0x8915, 0x891B, 0x8927)])


main()
