import json
import os
from http.server import BaseHTTPRequestHandler, HTTPServer

import lmdb

db = lmdb.open("data")
os.sync()


class Handler(BaseHTTPRequestHandler):
    def answer(self, value):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_GET(self):
        with db.begin() as transaction:
            self.answer([int(key) for key, _ in transaction.cursor()])

    def do_PUT(self):
        with db.begin(write=True) as transaction:
            transaction.put(self.path[1:].encode(), b"")
        self.answer(None)


HTTPServer(("", 8080), Handler).serve_forever()
