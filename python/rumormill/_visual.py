"""VisualDispersy's API, for a program with its own sockets: reports its datagrams and progress to the lab."""

from __future__ import annotations

import atexit
import gc
import inspect
import os
import socket
import sys
import threading
from contextlib import suppress
from pathlib import Path
from typing import Any

from rumormill._loader import execute

_DEFAULT_PORT = 54917

_reporter: _Reporter | None = None
_community: str | None = None
_launched_peerid: int | None = None


class _Reporter:
    """This process's connection to the lab, which knows a peer by its UDP port."""

    def __init__(self, port: int) -> None:
        try:
            self.connection = socket.create_connection(("127.0.0.1", port))
        except OSError as error:
            raise ConnectionError(f"no lab listens on port {port}; run `rumormill lab --reporter {port}`") from error
        self.connection.settimeout(None)
        self.community = _community or Path(sys.argv[0]).stem
        self.ids: list[int] = []
        self.answer: bytes | None = None
        self.send_lock = threading.RLock()
        self.end_lock = threading.Lock()

    def announce(self, peer: int) -> None:
        # A launcher can tell which ids belong to one process. A lab that only listens would draw a peer for each.
        may_have_several = "RUMORMILL_SCRATCH" in os.environ
        with self.send_lock:
            if not self.ids or (may_have_several and peer not in self.ids):
                self.ids.append(peer)
                self.report("CON", self.community)

    def announce_port(self, candidate: socket.socket) -> None:
        with suppress(OSError):
            if _is_udp(candidate) and (port := candidate.getsockname()[1]):
                self.announce(port)

    def report(self, kind: str, *fields: object) -> None:
        # A lab that has gone away must not make the program's own sends fail.
        with self.send_lock, suppress(OSError):
            if not self.ids:
                self.announce(_launched_peerid or os.getpid())
            # The reporter protocol has no escapes.
            texts = (str(field).replace(",", " ").replace(";", " ") for field in (self.ids[-1], *fields))
            self.connection.sendall(f"{kind}{','.join(texts)};".encode())

    def wait_for_end(self) -> None:
        # The lab answers once, however many threads wait.
        with self.end_lock, suppress(OSError):
            if self.answer is None:
                self.report("END")
                self.answer = self.connection.recv(2, socket.MSG_WAITALL)
        if self.answer != b"OK":
            raise ConnectionError("the run was stopped before all peers had ended")


def _is_udp(candidate: socket.socket) -> bool:
    return candidate.type == socket.SOCK_DGRAM and candidate.family in (socket.AF_INET, socket.AF_INET6)


def _watch_datagrams(reporter: _Reporter) -> None:
    """Wraps the methods of all sockets, which asyncio and Twisted also use."""
    bind, sendto = socket.socket.bind, socket.socket.sendto

    def bind_and_report(self: socket.socket, address: Any) -> None:
        bind(self, address)
        reporter.announce_port(self)

    def send_and_report(self: socket.socket, *arguments: Any) -> int:
        length = sendto(self, *arguments)
        if _is_udp(self):
            reporter.announce_port(self)
            address = arguments[-1]
            reporter.report("COM", address[1], reporter.community)
        return length

    for name, wrapper in (("bind", bind_and_report), ("sendto", send_and_report)):
        setattr(socket.socket, name, wrapper)
    # A socket that is already bound may only ever receive.
    for candidate in gc.get_objects():
        if issubclass(type(candidate), socket.socket):
            reporter.announce_port(candidate)


def _connected() -> _Reporter:
    if _reporter is None:
        raise RuntimeError("call vz_init_server_connection(visualserverport) first")
    return _reporter


def vz_init_server_connection(port: int = _DEFAULT_PORT) -> None:
    """Connects to the lab. From then on, the graph shows each UDP datagram that this process passes to `sendto`."""
    global _reporter
    if _reporter is None:
        _reporter = _Reporter(int(port))
        _watch_datagrams(_reporter)


def vz_report_target(target_name: str, current: int, target: int) -> None:
    """Reports progress. The target is met when `current` reaches `target`."""
    for value in (current, target):
        if int(value) != value or value < 0:
            raise ValueError(f"the target {target_name!r} needs whole numbers from 0, not {value!r}")
    _connected().report("CTM", target_name, int(current), int(target))


def vz_wait_for_experiment_end() -> None:
    """Reports that this peer is done, and blocks this thread until all peers are."""
    _connected().wait_for_end()


class VisualDispersy:
    """The reporting methods of VisualDispersy's class of this name. It does not contain Dispersy."""

    def start(self) -> bool:
        """Returns True, as Dispersy does once it runs. A community opens its own sockets, so nothing needs starting."""
        return True

    def vz_init_server_connection(self, port: int = _DEFAULT_PORT) -> None:
        vz_init_server_connection(port)

    def stop(self) -> None:
        """Closes the connection to the lab."""
        _connected().connection.close()


class VisualCommunity:
    """A mixin for a community's class. The graph is named after the last subclass defined before connecting."""

    dispersy = VisualDispersy()

    def __init__(self, *arguments: Any, **options: Any) -> None:
        """Takes the arguments of Dispersy's `Community`, and passes them on if another base class has a constructor."""
        dispersy = arguments[0] if arguments else options.get("dispersy")
        if isinstance(dispersy, VisualDispersy):
            self.dispersy = dispersy
        classes = type(self).__mro__
        later_bases = classes[classes.index(VisualCommunity) + 1 : -1]
        if any("__init__" in vars(base) for base in later_bases):
            super().__init__(*arguments, **options)

    def __init_subclass__(cls, **options: Any) -> None:
        global _community
        super().__init_subclass__(**options)
        _community = cls.__name__

    def vz_report_target(self, target_name: str, current: int, target: int) -> None:
        vz_report_target(target_name, current, target)

    def vz_wait_for_experiment_end(self) -> None:
        vz_wait_for_experiment_end()


def launch(target: str, *words: str) -> None:
    """Imports the file of `file.py:function`, and calls the function with the launcher's five numbers."""
    global _launched_peerid
    file, _, name = target.rpartition(":")
    numbers = [int(word) for word in words]
    _launched_peerid, port = numbers[0], numbers[-1]
    sys.argv[:] = [file, *words]
    sys.dont_write_bytecode = True
    # VisualDispersy's own name for the module of these classes.
    sys.modules["dispersyviz"] = sys.modules[__name__]
    try:
        function = getattr(execute(Path(file).resolve()), name, None)
    except ModuleNotFoundError as error:
        if error.name != "dispersy":
            raise
        sys.exit(
            f"{file} imports {error.name}, which needs Python 2; import VisualCommunity and VisualDispersy from "
            "rumormill, and send with UDP sockets or pyipv8"
        )
    if not callable(function):
        sys.exit(f"{file} has no function {name}; define it outside of any class")
    try:
        if inspect.iscoroutine(result := function(*numbers)):
            import asyncio  # Importing it takes longer than starting most peers.

            asyncio.run(result)
    except SystemExit as ending:
        if ending.code:
            raise
    # Waiting for the others is optional. A peer that does not wait is done once its threads have ended.
    atexit.register(_report_exit, _launched_peerid, port)


def _report_exit(peerid: int, port: int) -> None:
    with suppress(OSError), socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(f"END{peerid};".encode())
