"""An HTTP client with cookies, and a runner of tests, for the applications' `tests.py` and `confirm.py`."""

import base64
import http.client
import http.cookies
import json
import os
import sys
import threading
import time
import urllib.parse
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

URL = urllib.parse.urlsplit(os.environ.get("URL", ""))


@dataclass(frozen=True)
class Reply:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def json(self) -> Any:
        return json.loads(self.text)

    def expect(self, status: int) -> "Reply":
        assert self.status == status, f"{self.status}: {self.text[:2000]}"
        return self


class Client:
    """One user. It follows no redirect."""

    def __init__(self, headers: Mapping[str, str] | None = None) -> None:
        self.headers = dict(headers or {})
        self.cookies: dict[str, str] = {}

    def send(
        self, method: str, target: str, body: str | None = None, headers: Mapping[str, str] | None = None
    ) -> Reply:
        all_headers = {**self.headers, **(headers or {})}
        if self.cookies:
            all_headers["Cookie"] = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        connection = http.client.HTTPConnection(URL.netloc, timeout=120)
        try:
            connection.request(method, target, body and body.encode(), all_headers)
            response = connection.getresponse()
            reply = Reply(response.status, response.headers, response.read().decode())
        finally:
            connection.close()
        for line in reply.headers.get_all("Set-Cookie", []):
            self.cookies.update({name: it.coded_value for name, it in http.cookies.SimpleCookie(line).items()})
        return reply

    def get(self, target: str) -> Reply:
        return self.send("GET", target)

    def json(self, method: str, target: str, document: object) -> Reply:
        return self.send(method, target, json.dumps(document), {"Content-Type": "application/json"})

    def form(self, target: str, fields: Mapping[str, object]) -> Reply:
        content_type = {"Content-Type": "application/x-www-form-urlencoded"}
        return self.send("POST", target, urllib.parse.urlencode(fields), content_type)


def basic(user: str, password: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def at_once(*calls: Callable[[], Reply]) -> list[Reply]:
    barrier = threading.Barrier(len(calls))

    def after_barrier(call: Callable[[], Reply]) -> Reply:
        barrier.wait()
        return call()

    with ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(after_barrier, calls))


def await_server() -> None:
    for _ in range(120):
        try:
            Client().get("/")
            return
        except OSError:
            time.sleep(1)


def run_tests(*tests: Callable[[], None]) -> None:
    """Runs the tests that the command line names, or all."""
    await_server()
    by_name = {test.__name__: test for test in tests}
    for name in sys.argv[1:] or by_name:
        by_name[name]()


def run_attempts(*attempts: Callable[[], bool], count: int = 50) -> None:
    """Repeats the attempt that the command line names, and exits with 0 once that has shown its bug, or with 3."""
    await_server()
    attempt = {it.__name__: it for it in attempts}[sys.argv[1]]
    sys.exit(0 if any(attempt() for _ in range(count)) else 3)
