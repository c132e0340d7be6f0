"""The client of accounts.c. A read is a transfer of nothing."""

import json
import socket

from rumormill.client import Failed, serve


def call(f, value):
    request = "0 0\n" if f == "read" else "{from} {amount}\n".format(**value)
    with socket.create_connection(("db", 7000), timeout=0.4) as connection:
        connection.sendall(request.encode())
        is_covered, *balances = json.loads(connection.makefile().readline())
    if not is_covered:
        raise Failed
    return dict(enumerate(balances)) if f == "read" else value


serve(call)
