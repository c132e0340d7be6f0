"""Performs the operations of the workload `set`. Usage: client.py HOST"""

import socket
import sys

from rumormill.client import serve  # The simulator provides this module.


def ask(request: str) -> list[str]:
    with socket.create_connection((sys.argv[1], 8000), timeout=0.4) as connection:
        connection.sendall(f"{request}\n".encode())
        reply = connection.makefile().readline()
    if not reply.endswith("\n"):
        raise ConnectionError("the server has closed the connection")
    return reply.split()[1:]


def call(f: str, value: int | None) -> list[int] | None:
    """`add` stores a number, and `read` returns all of them."""
    if f == "add":
        ask(f"add {value}")
        return None
    return sorted(map(int, ask("read")))


# After an OSError a call's outcome is unknown. List your library's errors too: serve(call, redis.RedisError).
serve(call)
