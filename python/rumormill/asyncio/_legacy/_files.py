"""The file functions of a host. Python's installation and the folders in `sys.path` stay readable."""

from __future__ import annotations

import fcntl
import os
import stat
import struct
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any

from rumormill.asyncio._legacy._machine import outside, syscall

SYS_READ, SYS_WRITE, SYS_CLOSE, SYS_FSTAT, SYS_LSEEK, SYS_PREAD, SYS_PWRITE, SYS_DUP = 0, 1, 3, 5, 8, 17, 18, 32
SYS_FLOCK, SYS_FSYNC, SYS_TRUNCATE, SYS_FTRUNCATE, SYS_GETCWD, SYS_CHDIR, SYS_SYNC = 73, 74, 76, 77, 79, 80, 162
SYS_GETDENTS, SYS_OPENAT, SYS_MKDIRAT, SYS_FSTATAT, SYS_UNLINKAT, SYS_RENAMEAT = 217, 257, 258, 262, 263, 264
SYS_LINKAT, SYS_READLINKAT, SYS_FCHMODAT, SYS_FACCESSAT, SYS_FCHMOD = 265, 267, 268, 269, 91
AT_FDCWD, AT_REMOVEDIR = -100, 0x200

# The lowest descriptor of a simulated kernel.
FIRST_DESCRIPTOR = 1 << 20

WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC

# The standard library's `io` in Python, which reaches files only through `os`.
pure_io = import_module("_pyio")


def is_installed(path: object) -> bool:
    """Returns whether a path is in one of the real folders that a host may read."""
    if not isinstance(path, (str, bytes, os.PathLike)):
        return False
    folders = tuple(f"{folder}/" for folder in (*sys.path, sys.prefix, sys.base_prefix) if folder.startswith("/"))
    return f"{os.path.normpath(os.fsdecode(path))}/".startswith(folders)


def is_real(target: object) -> bool:
    """Returns whether a descriptor or a path refers to a real file."""
    if isinstance(target, int):
        return 2 < target < FIRST_DESCRIPTOR
    return is_installed(target) and bool(outside(os.path.exists, target))


def at(path: Any, directory: int | None = None) -> tuple[int, bytes]:
    return AT_FDCWD if directory is None else directory, os.fsencode(path) + b"\0"


def number(file: Any) -> int:
    return file if isinstance(file, int) else int(file.fileno())


def perform(call: int, *arguments: int | bytes, path: object = None) -> None:
    syscall(call, *arguments, path=path)


def open_descriptor(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> Any:
    if not flags & WRITING_FLAGS and is_real(path):
        return outside(os.open, path, flags)
    return syscall(SYS_OPENAT, *at(path, dir_fd), flags, mode, path=os.fspath(path))[0]


def write(descriptor: int, data: Any, offset: int | None = None) -> int:
    data = bytes(data)
    return syscall(SYS_WRITE if offset is None else SYS_PWRITE, descriptor, data, len(data), offset or 0)[0]


def read(descriptor: int, length: int, offset: int | None = None) -> bytes:
    return syscall(SYS_READ if offset is None else SYS_PREAD, descriptor, b"", length, offset or 0)[1].get(1, b"")


def read_into(descriptor: int, buffer: Any) -> int:
    data = read(descriptor, len(view := memoryview(buffer).cast("B")))
    view[: len(data)] = data
    return len(data)


def status(path: Any, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> os.stat_result:
    if isinstance(path, int):
        record = syscall(SYS_FSTAT, path, b"")[1][1]
    else:
        record = syscall(SYS_FSTATAT, *at(path, dir_fd), b"", 0, path=os.fspath(path))[1][2]
    device, node, links, mode, size, block_size, blocks, seconds, nanos = struct.unpack_from("3qI20x3q16x2q", record)
    times = {f"st_{it}time": seconds + nanos / 1e9 for it in "amc"}
    times |= {f"st_{it}time_ns": seconds * 10**9 + nanos for it in "amc"}
    more = {"st_blksize": block_size, "st_blocks": blocks, **times}
    return os.stat_result((mode, node, device, links, 1000, 1000, size, seconds, seconds, seconds), more)


def may_access(path: Any, mode: int, *, dir_fd: int | None = None, **_: object) -> bool:
    with suppress(OSError):
        perform(SYS_FACCESSAT, *at(path, dir_fd), mode)
        return True
    return False


def set_mode(path: Any, mode: int, *, dir_fd: int | None = None, **_: object) -> None:
    if isinstance(path, int):
        return perform(SYS_FCHMOD, path, mode)
    perform(SYS_FCHMODAT, *at(path, dir_fd), mode, path=os.fspath(path))


def make_directory(path: Any, mode: int = 0o777, *, dir_fd: int | None = None) -> None:
    perform(SYS_MKDIRAT, *at(path, dir_fd), mode, path=os.fspath(path))


def read_link(path: Any, *, dir_fd: int | None = None) -> str:
    return os.fsdecode(syscall(SYS_READLINKAT, *at(path, dir_fd), b"", 4096, path=os.fspath(path))[1][2])


def list_directory(path: Any = ".") -> list[Any]:
    is_open = isinstance(path, int)
    descriptor = open_descriptor("." if is_open else path, os.O_DIRECTORY, dir_fd=path if is_open else None)
    records, names = read_records(descriptor), []
    while records:
        names.append(records[19 : records.index(0, 19)])
        records = records[struct.unpack_from("H", records, 16)[0] :]
    names = [name for name in names if name not in (b".", b"..")]
    return names if isinstance(path, bytes) else [os.fsdecode(name) for name in names]


def read_records(directory: int) -> bytes:
    try:
        return syscall(SYS_GETDENTS, directory, b"", 1 << 30)[1].get(1, b"")
    finally:
        perform(SYS_CLOSE, directory)


class Entry:
    """`os.DirEntry`"""

    def __init__(self, directory: Any, name: str) -> None:
        self.name, self.descriptor = name, directory if isinstance(directory, int) else None
        self.path = name if self.descriptor else os.path.join(directory, name)

    def __fspath__(self) -> str:
        return self.path

    def stat(self, follow_symlinks: bool = True) -> os.stat_result:
        return status(self.path, dir_fd=self.descriptor)

    def is_dir(self, follow_symlinks: bool = True) -> bool:
        return stat.S_ISDIR(self.stat().st_mode)

    def is_file(self, follow_symlinks: bool = True) -> bool:
        return not self.is_dir()

    def is_symlink(self) -> bool:
        return False

    is_junction = is_symlink


class Entries:
    """`os.scandir`"""

    def __init__(self, path: Any = ".") -> None:
        self.entries = iter([Entry(path, name) for name in list_directory(path)])

    def __iter__(self) -> Iterator[Entry]:
        return self.entries

    def __next__(self) -> Entry:
        return next(self.entries)

    def __enter__(self) -> Entries:
        return self

    def close(self, *_: object) -> None:
        """The directory has been read already."""

    __exit__ = close


def two_paths(call: int) -> Callable[..., None]:
    def function(src: Any, dst: Any, *, src_dir_fd: int | None = None, dst_dir_fd: int | None = None) -> None:
        perform(call, *at(src, src_dir_fd), *at(dst, dst_dir_fd), path=os.fspath(src))

    return function


def one_path(call: int, flags: int = 0) -> Callable[..., None]:
    return lambda path, *, dir_fd=None: perform(call, *at(path, dir_fd), flags, path=os.fspath(path))


def or_real(real: Callable[..., Any], simulated: Callable[..., Any]) -> Callable[..., Any]:
    def function(path: Any = ".", *arguments: object, **options: object) -> Any:
        if is_real(path):
            return outside(lambda: real(path, *arguments, **options))
        return simulated(path, *arguments, **options)

    return function


READERS: dict[Any, Callable[..., Any]] = {
    os.read: read,
    os.pread: read,
    getattr(os, "readinto", read_into): read_into,
    os.lseek: lambda descriptor, position, whence: syscall(SYS_LSEEK, descriptor, position, whence)[0],
    os.close: lambda descriptor: perform(SYS_CLOSE, descriptor),
    os.dup: lambda descriptor: syscall(SYS_DUP, descriptor)[0],
    os.stat: status,
    os.lstat: status,
    os.fstat: status,
    os.access: may_access,
    os.readlink: read_link,
    os.listdir: list_directory,
    os.scandir: Entries,
}

# What a host calls in place of these functions.
REPLACEMENTS: dict[Any, Callable[..., Any]] = {
    **{real: or_real(real, simulated) for real, simulated in READERS.items()},
    open: pure_io.open,
    os.open: open_descriptor,
    os.write: write,
    os.pwrite: write,
    os.fsync: lambda file: perform(SYS_FSYNC, number(file)),
    os.fdatasync: lambda file: perform(SYS_FSYNC, number(file)),
    os.sync: lambda: perform(SYS_SYNC),
    os.ftruncate: lambda descriptor, length: perform(SYS_FTRUNCATE, descriptor, length),
    os.truncate: lambda path, length: perform(SYS_TRUNCATE, at(path)[1], length, path=os.fspath(path)),
    os.mkdir: make_directory,
    os.remove: one_path(SYS_UNLINKAT),
    os.unlink: one_path(SYS_UNLINKAT),
    os.rmdir: one_path(SYS_UNLINKAT, AT_REMOVEDIR),
    os.rename: two_paths(SYS_RENAMEAT),
    os.replace: two_paths(SYS_RENAMEAT),
    os.link: two_paths(SYS_LINKAT),
    os.chmod: set_mode,
    os.fchmod: set_mode,
    os.chdir: lambda path: perform(SYS_CHDIR, at(path)[1], path=os.fspath(path)),
    os.getcwd: lambda: os.fsdecode(syscall(SYS_GETCWD, b"", 4096)[1][0][:-1]),
    os.set_inheritable: lambda descriptor, inheritable: None,
    fcntl.flock: lambda file, operation: perform(SYS_FLOCK, number(file), operation),
}

# In Python 3.10, `pathlib` keeps references to the functions of `os` in this class.
PATH_ACCESSOR = type(getattr(Path, "_accessor", None))
