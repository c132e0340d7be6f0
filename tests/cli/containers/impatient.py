"""A correct counter in Redis, or with `test` its tests. An addition is slow, and answers 500 if Redis is."""

import socket
import sys
import time
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PAUSE = 0.4


def redis(command, key):
    with socket.create_connection(("redis", 6379), timeout=2 * PAUSE) as connection:
        connection.sendall(f"*2\r\n${len(command)}\r\n{command}\r\n${len(key)}\r\n{key}\r\n".encode())
        return connection.recv(100)


def add():
    redis("GET", "count")
    for _ in range(3):
        time.sleep(PAUSE)
        redis("PING", "hello")
    redis("INCR", "count")


class Handler(BaseHTTPRequestHandler):
    def reply(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.reply(200, redis("GET", "count"))

    def do_POST(self):
        try:
            add()
            self.reply(200, b"")
        except TimeoutError:
            self.reply(500, b"")


if sys.argv[1:] == ["test"]:
    for method in ["POST", "GET"]:
        connection = HTTPConnection("api", 8000)
        connection.request(method, "/count")
        connection.getresponse().read()
else:
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
