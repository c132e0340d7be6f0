"""The NATS client protocol on a blocking socket. The official library needs asyncio, which is costly to simulate."""

import json
import os
import socket
import time
from typing import Any, NamedTuple

TIMEOUT = 0.5


class Message(NamedTuple):
    subject: str
    reply: str
    # Such as 503 if nobody listens, or 0 for an ordinary message.
    status: int
    body: bytes


class Refused(Exception):
    """JetStream has answered with an error, or nobody listens."""

    def __init__(self, code: int, description: str) -> None:
        super().__init__(f"{description} ({code})")
        self.code = code


class Connection:
    def __init__(self, server: str, user: str) -> None:
        self.socket = socket.create_connection((server, 4222), TIMEOUT)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.received = b""
        self.prefix = f"_INBOX.{os.urandom(6).hex()}"
        self.count = 0
        options = {"user": user, "pass": user, "verbose": False, "headers": True, "no_responders": True, "protocol": 1}
        self.send(f"CONNECT {json.dumps(options)}\r\nSUB {self.prefix}.* 0")

    def send(self, text: str) -> None:
        self.socket.sendall(f"{text}\r\n".encode())

    def inbox(self) -> str:
        self.count += 1
        return f"{self.prefix}.{self.count}"

    def subscribe(self) -> str:
        """Returns a new subject, which is also its subscription's id. Messages of a stream keep their own subjects."""
        subject = f"{self.inbox()}.own"
        self.send(f"SUB {subject} {subject}")
        return subject

    def publish(self, subject: str, reply: str, body: str, headers: dict[str, object] | None = None) -> None:
        if headers:
            head = "NATS/1.0\r\n" + "".join(f"{name}: {value}\r\n" for name, value in headers.items()) + "\r\n"
            self.send(f"HPUB {subject} {reply} {len(head)} {len(head + body)}\r\n{head}{body}")
        else:
            self.send(f"PUB {subject} {reply} {len(body)}\r\n{body}")

    def fill(self, deadline: float) -> None:
        self.socket.settimeout(max(deadline - time.monotonic(), 0.001))
        data = self.socket.recv(1 << 16)
        if not data:
            raise ConnectionResetError("the server has closed the connection")
        self.received += data

    def receive(self, inbox: str, timeout: float = TIMEOUT) -> Message:
        """Skips late messages to other inboxes. The connection stays usable after a timeout."""
        deadline = time.monotonic() + timeout
        while True:
            while b"\r\n" not in self.received:
                self.fill(deadline)
            start = self.received.index(b"\r\n") + 2
            verb, *words = self.received[:start].decode(errors="replace").split()
            if verb == "PING":
                self.send("PONG")
            if verb not in ("MSG", "HMSG"):
                self.received = self.received[start:]
                continue
            end = start + int(words.pop())
            body_start = start + (int(words.pop()) if verb == "HMSG" else 0)
            while len(self.received) < end + 2:
                self.fill(deadline)
            status = self.received[start:body_start].partition(b"\r\n")[0].split()[1:]
            body, self.received = self.received[body_start:end], self.received[end + 2 :]
            subject, subscription, *reply = words
            if inbox in (subject, subscription):
                return Message(subject, "".join(reply), int(status[0]) if status else 0, body)

    def request(self, subject: str, body: str, headers: dict[str, object] | None = None) -> Any:
        inbox = self.inbox()
        self.publish(subject, inbox, body, headers)
        message = self.receive(inbox)
        if message.status:
            raise Refused(message.status, f"no responder for {subject}")
        answer = json.loads(message.body or "{}")
        if error := answer.get("error"):
            raise Refused(error.get("err_code", 0), error.get("description", ""))
        return answer

    def api(self, endpoint: str, /, **fields: object) -> Any:
        return self.request(f"$JS.API.{endpoint}", json.dumps(fields) if fields else "")
