"""Paths, modes, times, links, sparse files and copies."""

import ctypes
import fcntl
import mmap
import os
import resource
import signal
import stat

from harness import attempt, await_sleep, c, case, events, in_child, longs, main, new, one_of, see, spawn, wait


def mode(path):
    return oct(os.lstat(path).st_mode)


@case
def openat2_keeps_a_path_within_its_restrictions():
    def open_how(path, resolve, flags=os.O_RDONLY, mode=0, size=24):
        return os.read(c(437, start, path.encode(), longs(flags, mode, resolve, 1), size), 9)

    no_mounts, no_magic, no_links, beneath, in_root = 1, 2, 4, 8, 16
    os.makedirs("d/e")
    new("f", b"outer")
    inner = new("d/f", b"inner")
    for name, target in [("near", "e/../f"), ("up", "../f"), ("absolute", "/f")]:
        os.symlink(target, f"d/{name}")
    start = os.open("d", os.O_RDONLY)
    for path in ["f", "e/../f", "../f", "near", "up", "absolute", "/dev/null", f"/proc/self/fd/{inner}"]:
        see([attempt(open_how, path, it) for it in (0, no_magic, no_links, beneath, in_root)])
    see([attempt(open_how, path, no_mounts) for path in ("near", "/dev/null")])
    see([attempt(open_how, "new", beneath, os.O_RDWR | os.O_CREAT, 0o600), mode("d/new")])
    see([attempt(open_how, "f", it) for it in (beneath | in_root, 1 << 20)])
    see([attempt(open_how, "f", 0, mode=0o600), attempt(open_how, "f", 0, os.O_PATH | os.O_RDWR)])
    see([attempt(open_how, "f", 0, size=it) for it in (16, 32)])


@case
def modes():
    os.umask(0o027)
    new(mode=0o666)
    os.mkdir("d")
    see([mode("f"), mode("d"), os.umask(0)])
    for bits in (0, 0o100, 0o200, 0o400, 0o7777):
        os.chmod("f", bits)
        os.chmod("d", bits)
        see([mode("f"), *(os.access("f", it) for it in (os.R_OK, os.W_OK, os.X_OK))])
        see([attempt(os.open, "f", it) for it in (os.O_RDONLY, os.O_WRONLY, os.O_RDONLY | os.O_TRUNC)])
        see([attempt(os.listdir, "d"), attempt(os.stat, "d/none"), attempt(os.mkdir, "d/e"), attempt(os.rmdir, "d/e")])


@case
def owners():
    new("written", b"x", mode=0o4755)
    see(mode("written"))
    new(mode=0o4755)
    see(os.chown, "f", os.getuid(), -1)
    see(mode("f"))
    see(os.chown, "f", 7, 8)
    see(os.stat("f")[4:6] == (7, 8))
    os.mkdir("shared")
    os.chmod("shared", 0o3777)
    os.mkdir("shared/d")
    see(mode("shared/d"))
    in_child(lambda: see([attempt(os.setuid, 9), attempt(os.rmdir, "shared/d"), attempt(os.chmod, "f", 0)]))


@case
def times():
    fd = new()
    os.utime("f", ns=(1_500_000_001, -2_000_000_000))
    see([os.fstat(fd).st_atime_ns, os.fstat(fd).st_mtime_ns])
    changes = [
        ("f", lambda: os.write(fd, b"x")),
        ("f", lambda: os.ftruncate(fd, 1)),
        ("f", lambda: os.chmod("f", 0o600)),
        (".", lambda: os.link("f", "g")),
        ("f", lambda: os.unlink("g")),
    ]
    for path, change in changes:
        os.utime(path, (1, 1))
        change()
        see(os.stat(path).st_mtime > 1)


@case
def links():
    fd = new(data=b"x")
    os.link("f", "g")
    os.symlink("loop", "loop")
    os.symlink("made", "dangling")
    see([os.fstat(fd).st_nlink, os.readlink("loop"), os.lstat("loop").st_size, attempt(os.stat, "loop")])
    see([attempt(new, "dangling", flags=it) for it in (os.O_EXCL, os.O_NOFOLLOW, 0)])
    see(sorted(os.listdir()))
    os.unlink("f")
    os.unlink("g")
    see([os.fstat(fd).st_nlink, os.pread(os.open(f"/proc/self/fd/{fd}", os.O_RDONLY), 9, 0)])
    os.makedirs("d/e")
    one_of(os.stat("d").st_nlink, 1, 3)
    os.chdir("d/e")
    os.rmdir("../e")
    see([attempt(os.getcwd), attempt(new)])


@case
def holes():
    fd = new()
    os.pwrite(fd, b"x", 1 << 32)
    see([os.fstat(fd).st_size, os.fstat(fd).st_blocks < 9999, os.pread(fd, 9, (1 << 32) - 2)])
    one_of(os.lseek(fd, 0, os.SEEK_DATA), 0, 1 << 32)
    see(os.lseek, fd, 1 << 33, os.SEEK_HOLE)
    os.pwrite(fd, b"y" * 9000, 0)
    see(c, "fallocate", fd, 3, 2, 8997)
    see(os.pread(fd, 9001, 0).replace(b"\0", b""))
    os.posix_fallocate(other := new("g"), 0, 1 << 20)
    see([os.fstat(other).st_size, os.fstat(other).st_blocks >= 2048])


@case
def fifos():
    os.mkfifo("p")
    see([mode("p"), attempt(os.open, "p", os.O_WRONLY | os.O_NONBLOCK)])
    reader = os.open("p", os.O_RDONLY | os.O_NONBLOCK)
    see([events(reader), os.read(reader, 1)])
    os.close(os.open("p", os.O_WRONLY))
    see(events(reader))
    os.close(reader)
    child = spawn(lambda: see(os.read(os.open("p", os.O_RDONLY), 9)))
    await_sleep(child)
    os.write(os.open("p", os.O_WRONLY), b"late")
    see(wait(child))


@case
def copies():
    source, target = new(data=b"abcdef"), new("g")
    (reader, writer), (second_reader, second_writer) = os.pipe(), os.pipe()
    see(os.sendfile, target, source, 1, 2)
    see(os.copy_file_range, source, target, 99, 4)
    see(os.splice, source, writer, 3, 0)
    see(c, "tee", reader, second_writer, 9, 0)
    see(os.splice, reader, target, 2)
    see(os.splice, source, target, 1)
    see([os.pread(target, 99, 0), os.read(reader, 9), os.read(second_reader, 9), os.lseek(source, 0, os.SEEK_CUR)])


@case
def vectors():
    memory = mmap.mmap(-1, 1 << 17)
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
    see(c, "vmsplice", os.pipe()[1], longs(address, len(memory)), 1, 0)
    see(c, "readv", new(), longs(address, -1), 1)


@case
def limits():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGXFSZ])
    resource.setrlimit(resource.RLIMIT_FSIZE, (5, 5))
    fd = new()
    see([attempt(os.write, fd, b"abc") for _ in range(3)] + [attempt(os.ftruncate, fd, 6), signal.sigpending()])
    resource.setrlimit(resource.RLIMIT_NOFILE, (6, 6))
    see([attempt(os.dup, fd), attempt(os.pipe), attempt(os.dup, fd), attempt(new, "g"), os.path.exists("g")])
    see([attempt(os.dup2, fd, 6), attempt(fcntl.fcntl, fd, fcntl.F_DUPFD, 6)])


@case
def own_programs():
    with open("/bin/sh", "rb") as shell:
        os.close(new("shell", shell.read(), mode=0o755))
    os.close(new("script", b'#!./shell -e\ntest "$0 $1" = "./script 7"; exit $1', mode=0o755))
    os.close(new("text", b"exit 1", mode=0o755))
    os.close(new("plain", b"#!/bin/sh"))
    for name in ("./script", "./text", "./plain", ".", "./none"):
        in_child(lambda name=name: see(os.execv, name, ["name", "7"]))


@case
def a_program_is_not_written_and_executed_at_once():
    with open("/bin/sleep", "rb") as program:
        fd = new("sleep", text := program.read(), mode=0o755)
    in_child(lambda: see(os.execv, "sleep", ["sleep", "0"]))
    os.close(fd)
    reader, writer = os.pipe()
    child = spawn(lambda: os.execv("sleep", ["sleep", "60"]))
    os.close(writer)
    os.read(reader, 1)
    see([attempt(os.open, "sleep", os.O_WRONLY), attempt(os.truncate, "sleep", 0), os.stat("sleep").st_size > 0])
    os.kill(child, signal.SIGKILL)
    see([wait(child), attempt(os.truncate, "sleep", 0)])
    os.write(memory := os.memfd_create("sleep"), text)
    in_child(lambda: see(os.execve, memory, ["sleep", "0"], {}))


@case
def a_new_root():
    os.makedirs("jail/d")
    new("jail/f")
    os.symlink("/../f", "jail/d/link")
    if see(os.chroot, "jail") is None:
        see(os.getcwd)
        os.chdir("jail/d")
        see([os.getcwd(), sorted(os.listdir("../..")), os.path.samefile("link", "/f"), attempt(os.stat, "/proc")])
        in_child(lambda: (os.chdir("/"), see(os.getcwd)))


@case
def the_older_listing():
    os.mkdir("a long name")
    buffer = ctypes.create_string_buffer(999)
    length = c(78, os.open(".", os.O_RDONLY), buffer, len(buffer))  # getdents
    rest, entries = buffer.raw[:length], []
    while rest:
        record, rest = rest[: rest[16]], rest[rest[16] :]
        entries.append((record[18:].partition(b"\0")[0], record[-1]))
    see(sorted(entries))


@case
def devices():
    for name in ("null", "zero", "full"):
        fd = os.open(f"/dev/{name}", os.O_RDWR)
        see([os.read(fd, 2), attempt(os.write, fd, b"x"), os.fstat(fd).st_rdev, stat.S_ISCHR(os.fstat(fd).st_mode)])
    see(sorted(os.listdir("/proc/self/fd")))


@case
def extended_attributes():
    fd = new()
    if attempt(os.setxattr, fd, "user.a", b"1") != "ENOTSUP":
        assert os.getxattr("f", "user.a") == b"1" and "user.a" in os.listxattr(fd)
        assert [attempt(os.removexattr, fd, "user.a") for _ in range(2)] == [None, "ENODATA"]


main()
