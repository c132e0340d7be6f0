"""A ticket shop on SQLite, or with `test` its tests. Its replies are as noisy as those of real services."""

import json
import os
import random
import sqlite3
import sys
import threading
import time
import uuid
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

MODE = sys.argv[1]
CACHE = {}
MAILS = []


def sql(statement, *values):
    if not hasattr(LOCAL, "db"):
        LOCAL.db = sqlite3.connect("/tmp/shop.db", isolation_level=None)
        LOCAL.db.execute("PRAGMA journal_mode = MEMORY")
    cursor = LOCAL.db.execute(statement, values)
    return cursor.fetchall() if cursor.description else cursor.rowcount


def buy(body):
    if MODE == "error":
        if not sql("SELECT 1 FROM tickets WHERE name = ?", body["name"]):
            sql("INSERT INTO tickets VALUES (NULL, ?, '', 0)", body["name"])
        return 200, {}
    (sold,) = sql("SELECT count(*) FROM tickets")[0]
    if sold >= 3:
        return 410, {}
    # The correct shop inserts only if the count is still the same, and otherwise asks the client to try again.
    guard = "" if MODE == "oversell" else f"WHERE (SELECT count(*) FROM tickets) = {sold}"
    values = body["name"], str(uuid.uuid4()), time.time()
    if not sql(f"INSERT OR IGNORE INTO tickets SELECT NULL, ?, ?, ? {guard}", *values):
        return 409, {}
    threading.Timer(random.uniform(0, 9), MAILS.append, [values[1]]).start()
    return 201, {"id": LOCAL.db.execute("SELECT last_insert_rowid()").fetchone()[0], "code": values[1]}


def tickets():
    rows = [dict(zip(["id", "name", "code", "at"], row, strict=True)) for row in sql("SELECT * FROM tickets")]
    random.shuffle(rows)
    if time.time() > CACHE.get("until", 0):
        CACHE.update(until=time.time() + 5, sold=len(rows))
    return {"tickets": rows, "sold": CACHE["sold"], "mails": len(MAILS), "load": os.urandom(1)[0]}


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        try:
            match self.command, self.path:
                case "POST", "/tickets":
                    status, document = buy(json.loads(body))
                case "POST", _:
                    status, document = 202, {}
                case _:
                    status, document = 200, tickets()
        except sqlite3.IntegrityError:
            status, document = 500, {}
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())

    do_GET = do_POST = answer


def send(method, path, body=None):
    connection = HTTPConnection("127.0.0.1", 80, timeout=5)
    connection.request(method, path, body and json.dumps(body))
    return connection.getresponse().read()


LOCAL = threading.local()
if MODE == "test":
    send("POST", "/tickets", {"name": uuid.uuid4().hex})
    send("POST", "/feedback", {"stars": 5})
    send("GET", "/tickets")
else:
    sql("CREATE TABLE IF NOT EXISTS tickets (id INTEGER PRIMARY KEY, name UNIQUE, code, at)")
    ThreadingHTTPServer(("", 80), Handler).serve_forever()
