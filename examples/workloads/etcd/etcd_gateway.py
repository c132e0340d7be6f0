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

    def take_chunk(self) -> bytes:
        size = int(self.take_until(b"\r\n"), 16)
        return self.take(size + len(b"\r\n"))[:size] if size else b""

    def post(self, path: str, headers: Json, body: str = "") -> None:
        fields = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if value)
        self.socket.sendall(f"POST /v3/{path} HTTP/1.1\r\nHost: etcd\r\n{fields}\r\n{body}".encode())

    def response(self) -> tuple[int, bytes]:
        """Returns the status and the body."""
        head = self.take_until(b"\r\n\r\n").lower()
        status = int(head.split()[1])
        if b"transfer-encoding: chunked" not in head:
            length = head.partition(b"content-length:")[2].split()
            return status, self.take(int(length[0]) if length else 0)
        content = b"".join(iter(self.take_chunk, b""))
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
            connection.post(path, headers, body)
            status, content = connection.response()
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
    """A request and a response that both go on in chunks."""

    def __init__(self, member: Member, path: str) -> None:
        member.connect()
        super().__init__(member.address)
        # Go answers before the end of a request only if the connection will not be used again.
        self.post(path, {"Authorization": member.token, "Transfer-Encoding": "chunked", "Connection": "close"})
        self.head = b""

    def send(self, **request: object) -> None:
        body = json.dumps(request)
        self.socket.sendall(f"{len(body):x}\r\n{body}\r\n".encode())

    def next_message(self) -> Json | None:
        """Does not wait, unless a message has begun to arrive."""
        if not self.buffer and not select.select([self.socket], [], [], 0)[0]:
            return None
        self.head = self.head or self.take_until(b"\r\n\r\n")
        if not self.head.startswith(b"HTTP/1.1 200") or b"chunked" not in self.head:
            raise Refused(self.head.decode())
        line = b""
        while not line.endswith(b"\n") and (chunk := self.take_chunk()):
            line += chunk
        if not line.startswith(b'{"result"'):
            raise Refused(line.decode())
        message: Json = json.loads(line)["result"]
        return message
