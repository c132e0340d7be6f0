"""The wallets' HTTP API. It is correct unless BUG names a bug."""

import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tiny_redis import redis

BUG = os.environ["BUG"]

# Redis runs a script as one step.
TRANSFER = """if redis.call('SETNX', KEYS[3], 1) == 0 then return 0 end
redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])"""


def balance(wallet: str) -> int:
    return int(redis("GET", f"wallet:{wallet}") or 0)


def deposit(wallet: str, amount: int) -> None:
    if BUG == "lost-update":
        redis("SET", f"wallet:{wallet}", str(balance(wallet) + amount))
    else:
        redis("INCRBY", f"wallet:{wallet}", str(amount))


def transfer(source: str, target: str, amount: int, key: str) -> None:
    if BUG == "split":
        if redis("SETNX", f"done:{key}", "1") == "1":
            deposit(source, -amount)
            deposit(target, amount)
        return
    if BUG == "repeat":
        key = os.urandom(8).hex()
    redis("EVAL", TRANSFER, "3", f"wallet:{source}", f"wallet:{target}", f"done:{key}", str(amount))


class Handler(BaseHTTPRequestHandler):
    def reply(self, status: int, document: object) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())

    def do_GET(self) -> None:
        self.reply(200, {"balance": balance(self.path.split("/")[2])})

    def do_POST(self) -> None:
        _, _, wallet, action = self.path.split("/")
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if action == "deposits":
            deposit(wallet, body["amount"])
        else:
            transfer(wallet, body["to"], body["amount"], self.headers["Idempotency-Key"])
        self.reply(201, {})


if __name__ == "__main__":
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
