"""The client of sqlite_server.py."""

import json
import socket

from rumormill.client import serve


def call(f: str, value: object) -> object:
    with socket.create_connection(("db", 7000), timeout=0.4) as server:
        server.sendall(f"{json.dumps([f, value])}\n".encode())
        return json.loads(server.makefile().readline())


serve(call, json.JSONDecodeError)
