"""Performs the calls of workload.py. Usage: client.py --wait | client.py VACUUM"""

import json
import socket
import sys
import time
from http.client import HTTPConnection, HTTPException
from typing import Any

from rumormill.client import Failed, serve

MASTER, FILER, TIMEOUT = "master:9333", "filer:8888", 1.5
ERRORS = (OSError, HTTPException)


class NotFound(HTTPException):
    pass


def request(server: str, method: str, path: str, body: str | None = None) -> str:
    connection = HTTPConnection(server, timeout=TIMEOUT)
    try:
        connection.request(method, path, body)
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
    finally:
        connection.close()
    if response.status >= 300:
        error = NotFound if response.status == 404 else HTTPException
        raise error(f"{method} {server}{path}: {response.status} {text[:200]}")
    return text


def is_file(key: str) -> bool:
    return key.startswith("/files/")


def servers_of(key: str) -> list[str]:
    if is_file(key):
        return [FILER]
    answer = json.loads(request(MASTER, "GET", f"/dir/lookup?volumeId={key[1:].partition(',')[0]}"))
    return [it["url"] for it in answer["locations"]]


def assign() -> str:
    return f"/{json.loads(request(MASTER, 'GET', '/dir/assign'))['fid']}"


def content_at(server: str, key: str) -> tuple[str, int] | None:
    try:
        body = request(server, "GET", key)
    except NotFound:
        return None
    return body.rstrip(".")[:40], len(body)


def change(key: str, *requests: tuple[str, str, str | None]) -> object:
    server = servers_of(key)[0]
    try:
        for it in requests:
            request(server, *it)
    except ERRORS as error:
        print(f"the change of {key} is in doubt: {error}", file=sys.stderr)
        return {"key": key, "acknowledged": False}
    return {"key": key, "acknowledged": True}


class Client:
    def __init__(self, may_vacuum: bool) -> None:
        self.may_vacuum = may_vacuum
        # The keys that each slot has had. A key is the path of a file, or a blob's id after a slash.
        self.keys: dict[str, list[str]] = {}

    def call(self, f: str, value: dict[str, Any]) -> object:
        try:
            return getattr(self, f)(**value)
        except ERRORS as error:
            print(f"{f} failed: {error}", file=sys.stderr)
            raise Failed from error

    def key(self, slot: str) -> str:
        if slot not in self.keys:
            self.keys[slot] = [assign() if slot.startswith("blob") else f"/files/{socket.gethostname()}-{slot}"]
        return self.keys[slot][-1]

    def put(self, slot: str, text: str, size: int) -> object:
        key = self.key(slot)
        return change(key, ("PUT", f"{key}?fsync=true", text + "." * size))

    def replace(self, slot: str, text: str, size: int) -> object:
        """Moves a new file over the old one, or writes a blob with a new id."""
        if is_file(key := self.key(slot)):
            upload = ("PUT", f"/new/{text}?fsync=true", text + "." * size)
            return change(key, upload, ("POST", f"{key}?mv.from=/new/{text}", None))
        self.keys[slot].append(assign())
        return self.put(slot, text, size)

    def delete(self, slot: str) -> object:
        key = self.key(slot)
        return change(key, ("DELETE", key, None))

    def read(self, slot: str) -> list[object]:
        return [(key, it, content_at(it, key)) for key in self.keys.get(slot, []) for it in servers_of(key)]

    def read_all(self) -> object:
        return [it for slot in self.keys for it in self.read(slot)]

    def vacuum(self, threshold: float) -> None:
        if not self.may_vacuum:
            raise Failed
        request(MASTER, "GET", f"/vol/vacuum?garbageThreshold={threshold}")


def wait_for_volumes() -> None:
    while True:
        try:
            assign()
            return
        except ERRORS as error:
            print(error, file=sys.stderr)
            time.sleep(0.5)


if __name__ == "__main__":
    if sys.argv[1] == "--wait":
        wait_for_volumes()
    else:
        serve(Client(may_vacuum=sys.argv[1] == "yes").call)
