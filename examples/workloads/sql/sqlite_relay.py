"""Passes calls to a process of sqlite_server.py, and its replies back."""

import json
import socket
import sys
import time

TIMEOUT = 1.0


def exchange(server: socket.socket, call: str) -> str:
    server.sendall(call.encode())
    reply = b""
    while not reply.endswith(b"\n"):
        if not (part := server.recv(1 << 16)):
            raise ConnectionError("the server's process has ended")
        reply += part
    return reply.decode()


def main() -> None:
    address = (socket.gethostbyname("db"), 7000)
    server = None
    for call in sys.stdin:
        try:
            server = server or socket.create_connection(address, TIMEOUT)
            reply = exchange(server, call)
        except OSError as error:
            outcome = "info" if server else "fail"
            reply = json.dumps({"id": json.loads(call)["id"], "type": outcome, "value": str(error)}) + "\n"
            if server:
                server.close()
            server = None
            time.sleep(0.02)
        sys.stdout.write(reply)
        sys.stdout.flush()


if __name__ == "__main__":
    main()
