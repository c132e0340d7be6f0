"""The web service.

PUT /payments/ID  queues a payment once, however often it is sent
GET /backlog      counts the payments that are queued or in progress
GET /ledger       lists the payment of each booking, one a line
"""

from collections.abc import Callable
from contextlib import closing
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

from database import Database
from tiny_redis import redis

# A repeated request also writes, so Redis syncs its log before it confirms that one too.
ENQUEUE = "if redis.call('HINCRBY', KEYS[1], ARGV[1], 1) == 1 then redis.call('RPUSH', KEYS[2], ARGV[1]) end"
BACKLOG = "return redis.call('LLEN', KEYS[1]) + redis.call('LLEN', KEYS[2])"


def ledger() -> str:
    with closing(Database()) as database:
        return "".join(f"{payment}\n" for (payment,) in database.execute("SELECT payment FROM ledger"))


class Handler(BaseHTTPRequestHandler):
    timeout = 5
    wbufsize = -1

    def do_PUT(self) -> None:
        folder, _, payment = self.path.rpartition("/")
        if folder == "/payments" and payment.isalnum():
            self.answer(lambda: redis("EVAL", ENQUEUE, "2", "requests", "queued", payment))
        else:
            self.send_error(404)

    def do_GET(self) -> None:
        if self.path == "/backlog":
            self.answer(lambda: redis("EVAL", BACKLOG, "2", "queued", "active"))
        elif self.path == "/ledger":
            self.answer(ledger)
        else:
            self.send_error(404)

    def answer(self, action: Callable[[], str | None]) -> None:
        try:
            status, body = 200, (action() or "").encode()
        except OSError as error:
            status, body = 503, str(error).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 64


if __name__ == "__main__":
    Server(("", 8000), Handler).serve_forever(poll_interval=60)
