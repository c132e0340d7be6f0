"""Serves a set from SQLite, in two processes. Usage: sqlite_server.py full|normal|off"""

import json
import os
import socket
import sqlite3
import sys
from contextlib import closing, suppress


def connect() -> sqlite3.Connection:
    return sqlite3.connect("set.db", isolation_level=None)


with closing(connect()) as db:
    db.executescript("pragma journal_mode = wal; create table if not exists items (value)")
listener = socket.create_server(("", 7000))
os.fork()
db = connect()
db.execute(f"pragma synchronous = {sys.argv[1]}")

while True:
    with suppress(OSError), listener.accept()[0] as client:
        client.settimeout(0.5)
        if (line := client.makefile().readline()).endswith("\n"):
            f, value = json.loads(line)
            if f == "add":
                db.execute("insert into items values (?)", [value])
            items = [row[0] for row in db.execute("select value from items")] if f == "read" else None
            client.sendall(f"{json.dumps(items)}\n".encode())
