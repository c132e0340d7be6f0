"""Shows an IPv8 community in the lab, without changing its class.

    lab = await Lab.connect(port)
    await ipv8.start()
    lab.watch(community)
    lab.target("messages", received, total)
    await lab.end()

This module does not import pyipv8.
"""

import asyncio
import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

__all__ = ["Arguments", "Lab"]

Address = tuple[str, int]

_POLL_SECONDS = 0.1


class Arguments(NamedTuple):
    """The five arguments with which the lab launches a program."""

    peerid: int
    peers: int
    messages: int
    total: int
    port: int

    @classmethod
    def parse(cls) -> "Arguments":
        """Reads the last five arguments of the command line."""
        words = sys.argv[1:][-5:]
        if len(words) < 5 or not all(word.isdecimal() for word in words):
            sys.exit("expected PEERID PEERS MESSAGES TOTAL PORT; start this program with `rumormill run EXPERIMENT`")
        return cls(*map(int, words))


def _field(text: object) -> str:
    """The reporter protocol has no escapes."""
    return str(text).replace(",", " ").replace(";", " ")


class Lab:
    """One peer's connection to the lab, which knows the peer by its UDP port."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self._port: int | None = None

    @classmethod
    async def connect(cls, port: int = 54917) -> "Lab":
        """Connects to the port in `Arguments`, or to that of `rumormill lab --reporter`."""
        try:
            return cls(*await asyncio.open_connection("127.0.0.1", port))
        except OSError as error:
            raise ConnectionError(f"no lab listens on port {port}; run `rumormill lab --reporter {port}`") from error

    def watch(self, community: Any) -> None:
        """Reports each packet that a started community sends. Launched peers are also introduced to each other."""
        if community.bootstrappers:
            raise ValueError("pass an empty list of bootstrappers, or the experiment joins the public network")
        host, port = community.endpoint.get_address()[:2]
        self._port, name, prefix = port, type(community).__name__, community.get_prefix()
        if host.startswith("127."):
            # pyipv8 would announce the machine's address, at which this socket cannot be reached.
            community.my_estimated_lan = community.my_estimated_wan = (host, port)
        send: Callable[..., None] = community.endpoint.send

        def report_and_send(address: Address, packet: bytes, *more: Any, **named: Any) -> None:
            if packet.startswith(prefix):
                self._report("COM", address[1], name)
            send(address, packet, *more, **named)

        community.endpoint.send = report_and_send
        self._report("CON", name)
        if scratch := os.environ.get("RUMORMILL_SCRATCH"):
            folder = Path(scratch) / prefix.hex()
            folder.mkdir(exist_ok=True)
            (folder / str(port)).touch()
            community.register_task("rumormill bootstrap", _bootstrap, community, folder, port, interval=0.5, delay=0)

    def target(self, name: str, current: int, goal: int) -> None:
        """Reports progress. The target is met when `current` reaches `goal`."""
        self._report("CTM", name, current, goal)

    async def reach(self, name: str, current: Callable[[], int], goal: int) -> None:
        """Reports the progress that `current` returns, until it reaches `goal`."""
        reported = None
        while reported is None or reported < goal:
            if (value := current()) != reported:
                self.target(name, reported := value, goal)
            await asyncio.sleep(_POLL_SECONDS)

    async def end(self) -> None:
        """Reports that this peer is done, and waits until all are. The community keeps serving the others meanwhile."""
        self._report("END")
        answer = await self._reader.read(2)
        self._writer.close()
        if answer != b"OK":
            raise ConnectionError("the run was stopped before all peers had ended")

    def _report(self, kind: str, *fields: object) -> None:
        if self._port is None:
            raise RuntimeError("call watch(community) first")
        if not self._writer.is_closing():
            self._writer.write(f"{kind}{','.join(map(_field, (self._port, *fields)))};".encode())


def _bootstrap(community: Any, folder: Path, own: int) -> None:
    """Walks to the launched peer with the next lower port, so that all peers are connected."""
    lower = [port for file in folder.iterdir() if (port := int(file.name)) < own]
    if lower and all(peer.address[1] != max(lower) for peer in community.get_peers()):
        community.walk_to(("127.0.0.1", max(lower)))
