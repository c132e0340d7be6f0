"""A host's threads. One runs at a time, and sends its system calls to the simulator's kernel."""

from __future__ import annotations

import _thread
import importlib
import os
import struct
import sys
import traceback
from collections import deque
from collections.abc import Callable
from itertools import count
from math import ceil
from queue import SimpleQueue
from random import Random
from types import ModuleType
from typing import TYPE_CHECKING, Any, NoReturn

from rumormill import Call, Context, _Peer
from rumormill._codec import encode, parse
from rumormill._reason import HIDDEN_FILES, describe
from rumormill.asyncio._classes import failure_of
from rumormill.asyncio._confine import confine_thread

if TYPE_CHECKING:
    from rumormill._child import Channel

SYS_NANOSLEEP, SYS_EXIT, SYS_FUTEX, SYS_EXIT_GROUP = 35, 60, 202, 231

# A thread that reads the clock this often without waiting sleeps, twice as long each time, so that a busy loop ends.
BUSY_READS = 1000
BUSY_SLEEP_MAX = 0.128

PIDS_PER_START = 10_000

# The number of frames that show where a thread is.
FRAMES_MAX = 8

# The machines of the run by the ids of their `Host`, including those that have crashed.
MACHINES: dict[int, Machine] = {}

# The machine whose thread is running.
current: Machine | None = None

# The commands that a host's thread has read for the process's main thread, and its failures.
to_main: SimpleQueue[dict[str, Any]] = SimpleQueue()


class Machine:
    """One start of a host."""

    def __init__(self, peer: _Peer, channel: Channel, cx: Context, main: Callable[[], object]) -> None:
        self.peer, self.channel, self.cx = peer, channel, cx
        # A restarted process has another id.
        starts = sum(it.peer.number == peer.number for it in MACHINES.values())
        self.pid = 1000 + peer.number + PIDS_PER_START * starts
        self.entropy = Random(cx._seed)
        self.random_state = Random(self.entropy.getrandbits(64)).getstate()
        self.modules: dict[str, Any] = {}
        self.calls: deque[Call] = deque()
        self.failed_tasks: list[Any] = []
        self.serials = count(1)
        self.clocks = [0, 0]
        self.clock_reads = 0
        # Each thread's real id, and the queue on which it waits for its turn.
        self.threads: list[tuple[int, SimpleQueue[list[Any]]]] = []
        self.thread = self.add_thread(main)

    def import_module(self, name: str) -> ModuleType:
        """Imports a package again, so that this host has its own global variables until it crashes."""

        def names() -> list[str]:
            return [key for key in sys.modules if f"{key}.".startswith(f"{name.partition('.')[0]}.")]

        for key in set(names()) - set(self.modules):
            del sys.modules[key]
        module = importlib.import_module(name)
        self.modules.update({key: sys.modules[key] for key in names()})
        return module

    def failed_task(self) -> str | None:
        return failure_of(reference() for reference in self.failed_tasks)

    def add_thread(self, function: Callable[[], object]) -> int:
        """Starts a real thread. It never ends, because its finalizers would then run out of turn."""
        turns: SimpleQueue[list[Any]] = SimpleQueue()

        def run(function: Callable[[], object]) -> None:
            turns.get()
            try:
                outside(confine_thread, self.channel.connection.fileno())
                function()
            except SystemExit as stop:
                if self.thread == 1:
                    self.exit(stop.code)
            except BaseException as error:
                self.fail(describe(error))
            syscall(SYS_EXIT, 0)

        self.threads.append((outside(_thread.start_new_thread, run, (function,)), turns))
        return len(self.threads)

    def spawn(self, function: Callable[[], object]) -> None:
        self.step({"spawned": self.add_thread(function)})

    def resume(self, fields: list[Any]) -> None:
        """Gives a thread its turn."""
        _, _, clocks, self.thread, *result = fields
        self.clocks = clocks
        self.threads[self.thread - 1][1].put(result)

    def step(self, step: object) -> list[Any]:
        """Reports what the running thread does next, and returns the result at its next turn."""
        turns = self.threads[self.thread - 1][1]
        self.channel.unsent.append(encode({"state": step}))
        self.channel.flush()
        command = parse(self.channel.receive())[0]
        if "resume" in command:
            self.resume(command["resume"])
        else:
            to_main.put(command)
        return turns.get()

    def fail(self, why: str) -> NoReturn:
        """Ends the run. Unlike an exception, the program cannot catch this."""
        turns = self.threads[self.thread - 1][1]
        to_main.put({"error": why})
        while True:
            turns.get()

    def refuse(self, what: str) -> NoReturn:
        advice = "Replace that part of the program in the test"
        self.fail(f"invalid program: n{self.peer.number} used {what}, which is not simulated. {advice}\n{self.stack()}")

    def exit(self, code: object) -> None:
        if code not in (0, None):
            self.fail(f"exited with the code {code!r}")
        self.cx.done()
        syscall(SYS_EXIT_GROUP, 0)

    def stack(self) -> str:
        """Returns where the running thread is."""
        frames = outside(traceback.extract_stack, sys._current_frames()[self.threads[self.thread - 1][0]])
        shown = [frame for frame in frames if not frame.filename.startswith(HIDDEN_FILES)]
        return "".join(traceback.format_list(shown[-FRAMES_MAX:])).rstrip()

    def read_clock(self, index: int) -> int:
        """Returns the nanoseconds of the real-time clock (0) or the monotonic one (1)."""
        self.clock_reads = reads = self.clock_reads + 1
        if reads % BUSY_READS == 0:
            sleep(min(2 ** min(reads // BUSY_READS, 10) / 2000, BUSY_SLEEP_MAX))
            self.clock_reads = reads
        return self.clocks[index]


def running() -> Machine:
    if current is None:
        raise RuntimeError("only a host's own code can use its sockets, files and tasks, not a property")
    return current


def outside(function: Callable[..., Any], *arguments: object) -> Any:
    """Calls a function on the real machine."""
    global current
    machine, current = current, None
    try:
        return function(*arguments)
    finally:
        current = machine


def syscall(number: int, *arguments: int | bytes, path: object = None) -> tuple[int, dict[int, bytes]]:
    """Returns a system call's result, and the buffers that it has written, by their positions among the arguments."""
    fields = [it.decode("latin-1") if isinstance(it, bytes) else it for it in arguments]
    result, written = running().step({"call": [number, fields]})
    if result < 0:
        raise OSError(-result, os.strerror(-result), *[path] * (path is not None))
    return result, {index: text.encode("latin-1") for index, text in written}


def timespec(seconds: float | None) -> bytes | int:
    return 0 if seconds is None else struct.pack("qq", *divmod(ceil(max(seconds, 0) * 1e9), 10**9))


def sleep(seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    syscall(SYS_NANOSLEEP, timespec(seconds or 1e-6), 0)


class Lock:
    """`threading.Lock`. A host's thread waits for it in virtual time."""

    allocate = staticmethod(_thread.allocate_lock)

    def __init__(self) -> None:
        self.real = self.allocate()
        # The futex at which threads wait, or 0.
        self.futex = 0

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if (machine := current) is None or not blocking:
            return self.real.acquire(blocking, timeout)
        deadline = machine.clocks[1] / 1e9 + timeout
        while not self.real.acquire(False):
            self.futex = self.futex or next(machine.serials)
            left = None if timeout < 0 else deadline - machine.clocks[1] / 1e9
            try:
                syscall(SYS_FUTEX, self.futex, 0, 0, timespec(left))
            except TimeoutError:
                return False
        return True

    def release(self, *_: object) -> None:
        self.real.release()
        if self.futex and current:
            futex, self.futex = self.futex, 0
            syscall(SYS_FUTEX, futex, 1, 1 << 30)

    __enter__, __exit__ = acquire, release

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "real"), name)
