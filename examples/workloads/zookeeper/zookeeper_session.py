"""A session in ZooKeeper's wire protocol. Libraries hide the zxid of a reply, on which the checks rest."""

import socket
import struct
from typing import Any

PORT = 2181
CONNECT_TIMEOUT = 0.2
CREATE, DELETE, GET_DATA, SET_DATA, GET_CHILDREN, SYNC, MULTI, SET_WATCHES, CLOSE = 1, 2, 4, 5, 8, 9, 14, 101, -11
NOTIFICATION_XID, SET_WATCHES_XID = -1, -8
NO_NODE, BAD_VERSION, NODE_EXISTS, NOT_EMPTY = -101, -103, -110, -111


class Rejected(Exception):
    """A request does not fit the tree, and has had no effect."""


def raise_for(code: int) -> None:
    if code in (NO_NODE, BAD_VERSION, NODE_EXISTS, NOT_EMPTY):
        raise Rejected(code)
    if code:
        raise ConnectionError(f"error {code}")


def pack(*fields: int | str | bytes) -> bytes:
    """Encodes integers of 32 bits, texts and buffers."""
    packed = b""
    for field in fields:
        if isinstance(field, int):
            packed += struct.pack(">i", field)
        else:
            data = field.encode() if isinstance(field, str) else field
            packed += pack(len(data)) + data
    return packed


class Reply:
    def __init__(self, data: bytes) -> None:
        self.data = data
        self.offset = 0

    def take(self, layout: str) -> tuple[Any, ...]:
        fields = struct.unpack_from(f">{layout}", self.data, self.offset)
        self.offset += struct.calcsize(f">{layout}")
        return fields

    def buffer(self) -> bytes:
        (length,) = self.take("i")
        return bytes(self.take(f"{max(length, 0)}s")[0])

    def text(self) -> str:
        return self.buffer().decode(errors="replace")

    def stat(self) -> dict[str, int]:
        created, modified, _, _, version, *_ = self.take("qqqqiiiqiiq")
        return {"created": created, "modified": modified, "version": version}


class Session:
    """It sends no pings, so it expires if its client stays idle. Then a new one takes its place."""

    def __init__(self) -> None:
        self.socket: socket.socket | None = None
        self.xid = 0
        self.forget()

    def forget(self) -> None:
        self.disconnect()
        self.id = 0
        self.password = bytes(16)
        self.zxid = 0
        # For each watch that has not fired, the zxid of its node's last change.
        self.watches: dict[str, int] = {}

    def disconnect(self) -> None:
        if self.socket:
            self.socket.close()
        self.socket = None
        self.received = b""

    def connect(self, address: str, timeout: float, lifetime: float) -> None:
        self.socket = socket.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.settimeout(CONNECT_TIMEOUT)
        self.socket.connect((address, PORT))
        self.socket.settimeout(timeout)
        is_read_only = b"\0"
        request = struct.pack(">iqiq", 0, self.zxid, int(lifetime * 1000), self.id) + pack(self.password) + is_read_only
        self.socket.sendall(pack(request))
        reply = self.receive()
        _, granted_lifetime, self.id = reply.take("iiq")
        self.password = reply.buffer()
        if granted_lifetime <= 0:
            self.forget()
            raise ConnectionError("the session has expired")
        if self.watches:
            self.request(SET_WATCHES, struct.pack(">q", self.zxid) + pack(len(self.watches), *self.watches, 0, 0))

    def receive(self) -> Reply:
        assert self.socket
        while len(self.received) < (end := 4 + int.from_bytes(self.received[:4], "big")):
            data = self.socket.recv(1 << 16)
            if not data:
                raise ConnectionError("closed by the server")
            self.received += data
        reply, self.received = Reply(self.received[4:end]), self.received[end:]
        return reply

    def request(self, kind: int, body: bytes = b"") -> Reply:
        assert self.socket
        self.xid += 1
        self.socket.sendall(pack(pack(SET_WATCHES_XID if kind == SET_WATCHES else self.xid, kind) + body))
        while True:
            reply = self.receive()
            xid, zxid, code = reply.take("iqi")
            if xid != NOTIFICATION_XID:
                break
            _kind, _state = reply.take("ii")
            self.watches.pop(reply.text(), None)
        if zxid > 0:
            self.zxid = zxid
        raise_for(code)
        return reply
