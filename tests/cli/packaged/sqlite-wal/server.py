import json
import sqlite3
from http.server import BaseHTTPRequestHandler, HTTPServer

db = sqlite3.connect("data.db", isolation_level=None)
db.execute("pragma journal_mode = wal")
db.execute("create table if not exists items (v)")


class Handler(BaseHTTPRequestHandler):
    def answer(self, value):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_GET(self):
        self.answer([row[0] for row in db.execute("select v from items")])

    def do_PUT(self):
        db.execute("insert into items values (?)", [int(self.path[1:])])
        self.answer(None)


HTTPServer(("", 8080), Handler).serve_forever()
