"""An HTTP service that keeps notes in a file. Its argument chooses how it behaves."""

import itertools
import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer

MODE = sys.argv[1]
TOKEN = os.urandom(4).hex()
LOG = open("notes", "a+", buffering=1)  # noqa: SIM115
LOG.seek(0)
notes = LOG.read().split()
HAS_RESTARTED = bool(notes)
COPIES = 2 if MODE == "doubles-all" and HAS_RESTARTED else 1
REQUESTS = itertools.count()
with open("starts", "a") as starts:
    starts.write("x")


def store(note):
    if MODE == "doubles" or note not in notes:
        notes.append(note)
        LOG.write(note + "\n")


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def reply(self, status, document, headers=()):
        body = document if isinstance(document, str) else json.dumps(document)
        self.send_response(status)
        for header in headers:
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body.encode())

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/login":
            return self.reply(200, {"session": {"token": TOKEN}})
        if self.path == "/old":
            return self.reply(307, "", [("Location", "notes")])
        if self.path == "/private":
            return self.reply(302, "", [("Location", "/login")])
        if self.path != "/notes":
            return self.reply(404, "no such page")
        if MODE == "guarded" and self.headers["Authorization"] != f"Bearer {TOKEN}":
            return self.reply(401, "log in first")
        if MODE == "recycles" and next(REQUESTS) % 50 == 49:
            return None
        # After a restart, the first forms fail. The page that a successful one leads to always does.
        if MODE == "forms" and HAS_RESTARTED and next(REQUESTS) < 3:
            return self.reply(302, "", [("Location", "/html")])
        if MODE == "forms":
            notes.append(body["text"])
            LOG.write(body["text"] + "\n")
            return self.reply(302, "", [("Location", f"/broken/{len(notes)}")])
        if MODE == "drops" and os.path.getsize("starts") > 1:
            return self.reply(202, {})
        if MODE == "delays":
            threading.Timer(5, store, [body["text"]]).start()
            return self.reply(202, {})
        store(body["text"])
        # A kill is likely to come between the write and the reply.
        time.sleep(0.2)
        self.reply(201, {"key": notes.index(body["text"])})

    def do_GET(self):
        records = [{"text": note, "url": f"/by-text/{note}", "tags": [note, note]} for note in notes]
        kind, _, argument = self.path.strip("/").partition("/")
        if kind == "pages":
            page = int(argument)
            more = [("Link", f'</pages/{page + 1}>; rel="next"')] if records[7 * page + 7 :] else []
            self.reply(200, records[7 * page : 7 * page + 7], more)
        elif kind == "html":
            self.reply(200, "".join(f"<a href=/by-text/{note}>{note}</a>" for note in notes * COPIES))
        elif kind == "broken":
            self.reply(503, "")
        elif kind == "first":
            self.reply(200, records[:50])
        elif argument:
            self.reply(200, records[int(argument)])
        else:
            self.reply(200, {"notes": records, "latest": records[-1:]})


TCPServer.allow_reuse_address = True
TCPServer.request_queue_size = 99
server = TCPServer(("", 80), Handler)
if MODE.startswith("TLS"):
    import ssl

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = ssl.TLSVersion[MODE]
    context.load_cert_chain("key.pem")
    server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
