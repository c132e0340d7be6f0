"""A client that uses psycopg2."""

from typing import Any

import psycopg2  # type: ignore[import-not-found, import-untyped, unused-ignore]

from rumormill.client import serve

# Without these, a call would wait forever for a server that has lost power.
TIMEOUTS = {"connect_timeout": 2, "tcp_user_timeout": 1000, "keepalives_idle": 1, "keepalives_interval": 1}

cursor: Any = None


def call(f: str, value: object) -> object:
    global cursor
    if cursor is None or cursor.connection.closed:
        cursor = psycopg2.connect(host="db", user="postgres", **TIMEOUTS).cursor()
        cursor.connection.autocommit = True
        cursor.execute("create table if not exists items (value int primary key)")
    if f == "add":
        return cursor.execute("insert into items values (%s)", [value])
    cursor.execute("select value from items")
    return [row[0] for row in cursor]


serve(call, psycopg2.Error)
