"""A client of Redis. A call that fails or times out raises OSError, and may still take effect."""

import os
import socket

TIMEOUT_SECONDS = 3


def redis(*words: str) -> str | None:
    """Runs a command whose reply is a number, one line or nil. Importing redis-py would cost more than all calls."""
    request = f"*{len(words)}\r\n" + "".join(f"${len(word.encode())}\r\n{word}\r\n" for word in words)
    address = (os.environ["REDIS_HOST"], 6379)
    with socket.create_connection(address, TIMEOUT_SECONDS) as connection, connection.makefile("rb") as replies:
        connection.sendall(request.encode())
        line = replies.readline()
        if line in (b"$-1\r\n", b"*-1\r\n"):
            return None
        value = replies.readline() if line.startswith(b"$") else line[1:]
    if line.startswith(b"-") or not value.endswith(b"\r\n"):
        raise OSError(f"Redis answered {line!r}")
    return value[:-2].decode()
