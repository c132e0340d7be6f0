"""Seeded random sequences of calls. None of them blocks, and none depends on the type of the file system."""

import fcntl
import os
import select
import socket
import stat
import struct
import termios
import zlib

from harness import attempt, events, main, see, seeded

STEPS = 400
FDS = range(3, 10)


def perform(random, calls):
    """Each call has its function, and the values from which each argument is drawn."""
    for step in range(STEPS):
        function, *choices = random.choice(calls)
        arguments = [random.choice(it) for it in choices]
        result = attempt(function, *arguments)
        see(
            [step, function.__name__, arguments, (len(result), zlib.crc32(result)) if type(result) is bytes else result]
        )


def data(length):
    return (bytes(range(251)) * (length // 251 + 1))[:length]


def write(fd, length):
    # For a datagram socket that is both shut down and unconnected, the error depends on the kernel's version.
    result = attempt(os.write, fd, data(length))
    return "EPIPE or ENOTCONN" if result in ("EPIPE", "ENOTCONN") else result


def pwrite(fd, length, offset):
    return os.pwrite(fd, data(length), offset)


def unread(fd):
    return struct.unpack("i", fcntl.ioctl(fd, termios.FIONREAD, bytes(4)))


def status(path, follows=True):
    it = os.stat(path, follow_symlinks=follows)
    return oct(it.st_mode), stat.S_ISDIR(it.st_mode) or (it.st_nlink, it.st_size)


@seeded
def names(random):
    def touch(path, access, flags):
        os.close(os.open(path, access | flags, 0o644))

    def listing(path):
        return sorted(os.listdir(path))

    paths = ["a", "b", "c"] * 3 + ["a/a", "a/b", "b/a", "a/a/b", "a/."]
    # Which of two errors a rename with a trailing slash gets depends on the kernel's version.
    calls = [(os.rename, paths, paths)] * 2
    paths = [*paths, "a/", "b/", "c/a/"]
    flags = [0, os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_TRUNC, os.O_DIRECTORY, os.O_NOFOLLOW, os.O_PATH]
    calls += [(it, paths) for it in (os.mkdir, os.rmdir, os.unlink, os.unlink, os.readlink, listing)]
    calls += [(it, paths, paths) for it in (os.link, os.symlink)]
    calls += [(touch, paths, [os.O_RDONLY, os.O_RDWR], flags), (status, paths, [False, True])]
    perform(random, [*calls, (os.truncate, paths, [0, 9])])


@seeded
def files(random):
    def open_file(path, access, flags):
        return os.open(path, access | flags)

    def lock(fd, kind, start, length):
        fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", kind, 0, start, length, 0))

    sizes = [0, 1, 511, 4096, 5000, 20_000]
    flags = [0, os.O_CREAT, os.O_CREAT | os.O_APPEND, os.O_TRUNC]
    calls = [(open_file, "ab", [os.O_RDONLY, os.O_WRONLY, os.O_RDWR, os.O_RDWR], flags), (os.unlink, "abcd")]
    calls += [(it, FDS) for it in (os.close, status, os.get_inheritable)]
    calls += [(it, FDS, sizes) for it in (os.read, write, os.ftruncate)]
    calls += [(it, FDS, sizes, [-1, *sizes]) for it in (os.pread, pwrite)]
    calls += [(os.lseek, FDS, [-9, *sizes], range(3)), (os.dup2, FDS, FDS), (lock, FDS, range(3), sizes, sizes)]
    calls += [(fcntl.fcntl, FDS, [fcntl.F_GETFL, fcntl.F_SETFL], [0, os.O_APPEND]), (fcntl.flock, FDS, [5, 6, 8])]
    perform(random, calls)


def stream_calls(sizes):
    with select.epoll() as first:
        poll = select.epoll.fromfd(os.dup2(first.fileno(), 199))

    def ready():
        return sorted(poll.poll(0))

    calls = [(it, FDS) for it in (os.close, events, unread, poll.unregister)]
    calls += [(it, FDS, sizes) for it in (os.read, write)] * 3
    return [*calls, (poll.register, FDS, [select.EPOLLIN, select.EPOLLOUT | select.EPOLLRDHUP]), (ready,)]


@seeded
def pipes(random):
    def pipe():
        ends = os.pipe2(os.O_NONBLOCK)
        os.closerange(FDS.stop, 199)
        return ends

    perform(random, [*stream_calls([0, 1, 3000, 4096, 9000, 40_000]), (pipe,), (os.dup2, FDS, FDS)])


@seeded
def sockets(random):
    def pair(kind):
        return [it.detach() for it in socket.socketpair(type=kind | socket.SOCK_NONBLOCK)]

    def method(fd, name, *arguments):
        with socket.socket(fileno=os.dup(fd)) as it:
            return getattr(it, name)(*arguments)

    calls = [(pair, [socket.SOCK_STREAM, socket.SOCK_DGRAM, socket.SOCK_SEQPACKET])]
    calls += [(method, FDS, ["shutdown"], range(3)), (method, FDS, ["recv"], [1, 50], [0, socket.MSG_PEEK])]
    # Whether an empty message counts as unread data at a close depends on the kernel's version.
    perform(random, [*stream_calls([1, 7, 100]), *calls])


main()
