"""A stand-in for your server: a set of numbers, each the name of a file. Usage: server.py FOLDER yes|no"""

import os
import socketserver
import sys

FOLDER, SYNCS = sys.argv[1], sys.argv[2] == "yes"


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        line = self.rfile.readline().decode()
        if line.startswith("add ") and line.endswith("\n"):
            os.close(os.open(f"{FOLDER}/{int(line[4:])}", os.O_CREAT | os.O_WRONLY))
        members = os.listdir(FOLDER) if line == "read\n" else []
        if SYNCS:
            os.fsync(folder)
        self.wfile.write(" ".join(["ok", *members]).encode() + b"\n")


folder = os.open(FOLDER, os.O_RDONLY)
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("0.0.0.0", 8000), Handler).serve_forever()
