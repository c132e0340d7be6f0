"""Replaces the standard library's access to the machine while a host's thread runs, and refuses what is left."""

from __future__ import annotations

import _thread
import asyncio
import datetime
import os
import queue
import random
import select
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from rumormill.asyncio._legacy import _files, _machine, _sockets
from rumormill.asyncio._legacy._loop import Loop
from rumormill.asyncio._legacy._machine import Lock, running, sleep

# The modules whose references stay real. The import system uses the first two.
UNPATCHED = ("posix", "_io", "_thread", "_socket", "rumormill.asyncio")

# The beginnings of the audit events that reach the real machine, apart from reading files.
REAL_EVENTS = (
    *("socket.", "subprocess.", "sqlite3.connect", "mmap.", "fcntl.", "_thread.start", "syslog.", "pty."),
    *(f"os.{it}" for it in ("ch", "exec", "fork", "kill", "link", "lockf", "mkdir", "posix_spawn", "remove", "rename")),
    *(f"os.{it}" for it in ("rmdir", "setxattr", "spawn", "symlink", "system", "truncate", "utime")),
)

# Functions that reach it without an audit event.
UNAUDITED = (os.pipe, os.pipe2, os.mkfifo, os.mknod, os.statvfs, os.eventfd, select.poll, select.epoll, signal.alarm)


class Patched:
    """A function that hosts do not see. Like a built-in one, it is not bound as a class attribute."""

    def __init__(self, real: Any, simulated: Callable[..., Any]) -> None:
        self.__wrapped__, self.simulated = real, simulated

    def __call__(self, /, *arguments: Any, **options: Any) -> Any:
        return (self.simulated if _machine.current else self.__wrapped__)(*arguments, **options)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.__wrapped__, name)

    def __mro_entries__(self, _: object) -> tuple[type]:
        return (self.__wrapped__,)

    def __or__(self, other: object) -> Any:
        return self.__wrapped__ | other


class LikeDatetime(type):
    def __instancecheck__(cls, value: object) -> bool:
        return isinstance(value, Datetime.__base__ or ()) if cls is Datetime else super().__instancecheck__(value)


class Datetime(datetime.datetime, metaclass=LikeDatetime):
    __slots__, __module__, __qualname__ = (), "datetime", "datetime"

    @classmethod
    def now(cls, tz: datetime.tzinfo | None = None) -> Any:
        return cls.fromtimestamp(time.time(), tz)

    @classmethod
    def utcnow(cls) -> Any:
        return cls.now(datetime.timezone.utc).replace(tzinfo=None)


class Output:
    """A standard stream. What a host writes to it becomes a note."""

    def __init__(self, real: Any) -> None:
        self.real = real

    def __getattr__(self, name: str) -> Any:
        return getattr(sys.stdout if _machine.current else self.real, name)


def clock(index: int, unit: float) -> Callable[[], float]:
    return lambda: running().read_clock(index) / unit


def at_current_time(convert: Callable[[float], object]) -> Callable[..., object]:
    return lambda seconds=None: convert(time.time() if seconds is None else seconds)


def start_thread(thread: Any) -> None:
    def run() -> None:
        try:
            thread.run()
        finally:
            thread.has_ended.set()

    if "has_ended" in vars(thread):
        raise RuntimeError("threads can only be started once")
    thread.has_ended = threading.Event()
    running().spawn(run)


def join_thread(thread: Any, timeout: float | None = None) -> None:
    thread.has_ended.wait(timeout)


def patch_method(owner: type, name: str, simulated: Callable[..., Any]) -> None:
    patched = Patched(getattr(owner, name), simulated)
    setattr(owner, name, lambda *arguments, **options: patched(*arguments, **options))


def refusal(name: str) -> Callable[..., Any]:
    return lambda *_, **__: running().refuse(name)


def audit(event: str, arguments: tuple[Any, ...]) -> None:
    if machine := _machine.current:
        if event == "open":
            if arguments[2] & _files.WRITING_FLAGS or not _files.is_installed(arguments[0]):
                machine.refuse(f"the real file {arguments[0]!r}, bypassing open and os.open")
        elif event.startswith(REAL_EVENTS):
            machine.refuse(event)


def replacements() -> dict[Any, Callable[..., Any]]:
    strftime = time.strftime
    return {
        **_files.REPLACEMENTS,
        **_sockets.REPLACEMENTS,
        **{function: refusal(function.__name__) for function in UNAUDITED},
        **{function: clock(1, 1e9) for function in (time.monotonic, time.perf_counter, time.process_time)},
        **dict.fromkeys((time.monotonic_ns, time.perf_counter_ns), lambda: running().read_clock(1)),
        **{function: at_current_time(function) for function in (time.gmtime, time.localtime, time.ctime)},
        time.time: clock(0, 1e9),
        time.time_ns: lambda: running().read_clock(0),
        time.clock_gettime: lambda which: running().read_clock(int(which != time.CLOCK_REALTIME)) / 1e9,
        time.strftime: lambda form, moment=None: strftime(form, moment or time.localtime()),
        time.sleep: sleep,
        os.urandom: lambda length: running().entropy.randbytes(length),
        os.getpid: lambda: running().pid,
        os.cpu_count: lambda: 2,
        os._exit: lambda code: running().exit(code),
        signal.signal: lambda *_: signal.SIG_DFL,
        asyncio.new_event_loop: Loop,
    }


def install() -> None:
    """Changes every reference that a module has to a replaced function."""
    patched: dict[int, object] = {id(real): Patched(real, simulated) for real, simulated in replacements().items()}
    patched |= {id(_thread.allocate_lock): Lock, id(threading.Lock): Lock, id(datetime.datetime): Datetime}
    patched |= {id(threading.RLock): vars(threading)["_PyRLock"], id(queue.SimpleQueue): queue.Queue}
    owners: list[Any] = [it for name, it in list(sys.modules.items()) if not name.startswith(UNPATCHED)]
    for owner in [*owners, _files.PATH_ACCESSOR]:
        for name, value in list(getattr(owner, "__dict__", {}).items()):
            if id(value) in patched:
                setattr(owner, name, patched[id(value)])

    seed = random.Random.seed
    patch_method(
        random.Random, "seed", lambda it, a=None, version=2: seed(it, os.urandom(8) if a is None else a, version)
    )
    patch_method(threading.Thread, "start", start_thread)
    patch_method(threading.Thread, "join", join_thread)
    patch_method(threading.Thread, "is_alive", lambda it: "has_ended" in vars(it) and not it.has_ended.is_set())
    patch_method(type(asyncio.get_event_loop_policy()), "new_event_loop", lambda _: Loop())
    setattr(socket.socket, "__new__", staticmethod(_sockets.new_socket))  # noqa: B010
    random.seed = random.Random.seed.__get__(vars(random)["_inst"])
    sys.stdout, sys.stderr = Output(sys.stdout), Output(sys.stderr)
    sys.addaudithook(audit)
