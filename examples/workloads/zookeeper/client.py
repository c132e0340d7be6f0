"""Performs the calls of workload.py. Usage: client.py SERVER... [--await-quorum]."""

import socket
import struct
import sys
import time
from typing import Any

import zookeeper_session as wire
from zookeeper_session import Rejected, Session, pack

from rumormill.client import Failed, serve

Json = dict[str, Any]

OPEN_TO_ALL = pack(1, 31, "world", "anyone")
CREATE_FLAGS = {"create": 0, "ephemeral": 1, "append": 2}
ANY_VERSION = -1
FAILED_STEP = -1
PADDING = "."


def encode(step: list[Any], size: int, version: int = ANY_VERSION) -> tuple[int, bytes]:
    action, path, value = step
    if action == "delete":
        return wire.DELETE, pack(path, version)
    data = value.ljust(size, PADDING)
    if action == "set":
        return wire.SET_DATA, pack(path, data, version)
    return wire.CREATE, pack(path, data) + OPEN_TO_ALL + pack(CREATE_FLAGS[action])


def multi_header(kind: int, is_end: bool) -> bytes:
    return struct.pack(">i?i", kind, is_end, -1)


class Client:
    """Each kind of call is a method. The client stays with its server until that fails, or a call names another."""

    def __init__(self, servers: list[str]) -> None:
        self.servers = servers
        self.addresses = [socket.gethostbyname(it) for it in servers]
        self.at = 0
        self.session = Session()
        self.versions: dict[str, int] = {}

    def move(self, to: int) -> None:
        self.session.disconnect()
        self.at = to % len(self.servers)

    def call(self, f: str, arguments: Json) -> Json:
        if "at" in arguments:
            self.move(arguments.pop("at"))
        timeout, lifetime = arguments.pop("timeout"), arguments.pop("lifetime")
        try:
            if not self.session.socket:
                self.session.connect(self.addresses[self.at], timeout, lifetime)
        except OSError as error:
            self.move(self.at + 1)
            raise Failed from error
        try:
            result = getattr(self, f)(**arguments) or {}
        except Rejected as error:
            raise Failed from error
        except OSError:
            self.move(self.at + 1)
            raise
        return self.place() | result

    def place(self) -> Json:
        return {"at": self.servers[self.at], "session": f"{self.session.id:x}", "zxid": self.session.zxid}

    def write(self, steps: list[Any], size: int) -> None:
        self.session.request(*encode(steps[0], size))

    def cas(self, steps: list[Any], size: int) -> Json:
        _, path, _ = steps[0]
        expected = self.versions.get(path, 0)
        self.versions[path] = self.session.request(*encode(steps[0], size, expected)).stat()["version"]
        return {"expected": expected, "version": self.versions[path]}

    def multi(self, steps: list[Any], size: int) -> None:
        requests = [encode(it, size) for it in steps]
        body = b"".join(multi_header(kind, is_end=False) + request for kind, request in requests)
        reply = self.session.request(wire.MULTI, body + multi_header(-1, is_end=True))
        # If one step fails, all do. Those before it have the code 0.
        while reply.take("i?i")[0] == FAILED_STEP:
            wire.raise_for(*reply.take("i"))

    def get(self, path: str, watch: bool) -> Json:
        try:
            reply = self.session.request(wire.GET_DATA, pack(path) + bytes([watch]))
        except Rejected:
            return {"node": None, "watched": self.session.watches.get(path)}
        node: Json = {"value": reply.text().rstrip(PADDING), **reply.stat()}
        watched = self.session.watches.get(path)
        self.versions[path] = node["version"]
        if watch:
            self.session.watches[path] = node["modified"]
        return {"node": node, "watched": watched}

    def children(self) -> Json:
        reply = self.session.request(wire.GET_CHILDREN, pack("/") + b"\0")
        (count,) = reply.take("i")
        return {"children": sorted({f"/{reply.text()}" for _ in range(count)} - {"/zookeeper"})}

    def sync(self) -> None:
        self.session.request(wire.SYNC, pack("/"))

    def inspect(self) -> Json:
        """Only a write makes sure that a server is up to date, since `sync` asks no quorum."""
        self.session.request(wire.SET_DATA, pack("/", "", ANY_VERSION))
        return self.children()

    def close(self) -> Json:
        try:
            self.session.request(wire.CLOSE)
            return self.place()
        finally:
            self.session.forget()

    def abandon(self) -> Json:
        place = self.place()
        self.session.forget()
        return place | {"session": None}

    def await_expiry(self) -> None:
        if any(it.startswith("/e") for it in self.children()["children"]):
            self.close()
            raise Failed


def await_quorum(servers: list[str]) -> None:
    for server in servers:
        while True:
            try:
                Client([server]).call("close", {"timeout": 1, "lifetime": 1})
                break
            except (Failed, OSError):
                time.sleep(0.2)


if __name__ == "__main__":
    if sys.argv[-1] == "--await-quorum":
        await_quorum(sys.argv[1:-1])
    else:
        serve(Client(sys.argv[1:]).call)
