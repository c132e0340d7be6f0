"""etcd's JSON gateway over plain sockets. A gRPC library's threads would cost more than the server itself."""

import json
import select
import socket
from binascii import a2b_base64, b2a_base64
from typing import Any

PORT = 2379
ROOT = {"name": "root", "password": "example"}
CONNECT_TIMEOUT = 0.1

Json = dict[str, Any]


class Refused(OSError):
    """etcd has answered with an error. After most errors, the request can still take effect."""


class NotSent(OSError):
    """The request has not left the client."""


def encode(text: str) -> str:
    return b2a_base64(text.encode(), newline=False).decode()


def decode(text: str) -> str:
    return a2b_base64(text).decode(errors="replace")


class Connection:
    def __init__(self, address: str) -> None:
        self.socket = socket.socket()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.settimeout(CONNECT_TIMEOUT)
        self.socket.connect((address, PORT))
        self.buffer = b""

    def receive(self) -> None:
        data = self.socket.recv(1 << 16)
        if not data:
            raise ConnectionError("closed by the server")
        self.buffer += data

    def take(self, length: int) -> bytes:
        while len(self.buffer) < length:
            self.receive()
        taken, self.buffer = self.buffer[:length], self.buffer[length:]
        return taken

    def take_until(self, end: bytes) -> bytes:
        while end not in self.buffer:
            self.receive()
        taken, _, self.buffer = self.buffer.partition(end)
        return taken

    def request(self, line: str, headers: Json, body: str = "") -> tuple[int, bytes]:
        """Returns the status and the body of an HTTP response."""
        fields = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if value)
        self.socket.sendall(f"{line} HTTP/1.1\r\nHost: etcd\r\n{fields}\r\n{body}".encode())
        head = self.take_until(b"\r\n\r\n").lower()
        status = int(head.split()[1])
        if b"transfer-encoding: chunked" not in head:
            length = head.partition(b"content-length:")[2].split()
            return status, self.take(int(length[0]) if length else 0)
        content = b""
        while size := int(self.take_until(b"\r\n"), 16):
            content += self.take(size + 2)[:size]
        while self.take_until(b"\r\n"):
            pass  # These are trailers.
        return status, content


class Member:
    """A persistent connection, which is opened again after an error. No request is ever repeated."""

    def __init__(self, name: str, authenticates: bool) -> None:
        self.name = name
        self.address = socket.gethostbyname(name)
        self.authenticates = authenticates
        self.timeout = 5.0
        self.token = ""
        self.connection: Connection | None = None

    def connect(self) -> Connection:
        try:
            self.connection = self.connection or Connection(self.address)
            if self.connection.socket.gettimeout() != self.timeout:
                self.connection.socket.settimeout(self.timeout)
            if self.authenticates and not self.token:
                self.token = self.exchange(self.connection, "auth/authenticate", ROOT)["token"]
        except OSError as error:
            raise NotSent(error) from error
        return self.connection

    def post(self, path: str, **request: object) -> Json:
        return self.exchange(self.connect(), path, request)

    def exchange(self, connection: Connection, path: str, request: Json) -> Json:
        body = json.dumps(request)
        headers = {"Authorization": self.token, "Content-Length": len(body)}
        try:
            status, content = connection.request(f"POST /v3/{path}", headers, body)
        except OSError:
            connection.socket.close()
            self.connection = None
            raise
        first_message = content.partition(b"\n")[0]
        if status != 200 or not first_message or first_message.startswith(b'{"error"'):
            if b"auth" in content:
                self.token = ""
            raise Refused(f"{self.name}: {first_message.decode()}")
        reply: Json = json.loads(first_message)
        return reply


class Stream(Connection):
    """A WebSocket, which is how the gateway offers a stream in both directions."""

    TEXT_FRAME, CLOSE_FRAME, FINAL, MASKED = 1, 8, 0x80, 0x80
    SHORT_LENGTH, LONG_LENGTH = 126, 127

    def __init__(self, member: Member, path: str) -> None:
        member.connect()
        super().__init__(member.address)
        headers = {
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Version": 13,
            "Sec-WebSocket-Key": encode("sixteen letters."),
            "Sec-WebSocket-Protocol": member.token,
        }
        status, content = self.request(f"GET /v3/{path}", headers)
        if status != 101:
            raise Refused(content.decode())

    def send(self, **request: object) -> None:
        # With this padding one form of the length suffices, and a mask of zeros changes nothing.
        body = json.dumps(request).encode().ljust(self.SHORT_LENGTH)
        head = bytes([self.FINAL | self.TEXT_FRAME, self.MASKED | self.SHORT_LENGTH])
        self.socket.sendall(head + len(body).to_bytes(2, "big") + bytes(4) + body)

    def next_message(self) -> Json | None:
        """Does not wait, unless a message has begun to arrive."""
        if not self.buffer and not select.select([self.socket], [], [], 0)[0]:
            return None
        content, kind = b"", 0
        while not kind & self.FINAL:
            kind, length = self.take(2)
            if kind == self.FINAL | self.CLOSE_FRAME:
                raise ConnectionError("closed by the server")
            if length >= self.SHORT_LENGTH:
                length = int.from_bytes(self.take(8 if length == self.LONG_LENGTH else 2), "big")
            content += self.take(length)
        if not content.startswith(b'{"result"'):
            raise Refused(content.decode())
        message: Json = json.loads(content)["result"]
        return message
