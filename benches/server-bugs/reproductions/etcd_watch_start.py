"""A watch without a start revision gets events that are not after the revision of its creation response.

Usage: python3 etcd_watch_start.py, with `etcd` on PATH. The exit code is 1 if the bug appears.

The API's manual says that such a watch "will stream events following the revision of the watch creation response
header revision". But `recvLoop` in server/etcdserver/api/v3rpc/watch.go first registers the watcher, and then reads the
revision for that header. A write between the two is both included in the header's revision and sent as an event.
"""

import contextlib
import http.client
import json
import socket
import subprocess
import sys
import tempfile
import threading
import time

HOST = "127.0.0.1"
KEY = "YQ=="
SECONDS = 30
WRITERS = 4
WATCHES_PER_STREAM = 50


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


def keep_writing(port: int, has_written: threading.Event) -> None:
    while True:
        connection = http.client.HTTPConnection(HOST, port)
        with contextlib.suppress(OSError, http.client.HTTPException):
            while True:
                connection.request("POST", "/v3/kv/put", json.dumps({"key": KEY}))
                if b"revision" in connection.getresponse().read():
                    has_written.set()
        time.sleep(0.1)


def watch(port: int) -> list[tuple[int, int]]:
    """Opens some watches, and returns the revisions of each one's creation response and first event."""
    created: dict[str, int] = {}
    first: dict[str, int] = {}
    with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=10)) as connection:
        requests = json.dumps({"create_request": {"key": KEY}}) * WATCHES_PER_STREAM
        connection.request("POST", "/v3/watch", requests, {"Connection": "close"})
        with connection.getresponse() as responses:
            while len(first) < WATCHES_PER_STREAM:
                response = json.loads(responses.readline())["result"]
                id = response.get("watch_id", "0")
                if response.get("created"):
                    created[id] = int(response["header"]["revision"])
                else:
                    first.setdefault(id, int(response["events"][0]["kv"]["mod_revision"]))
    return [(created[id], first[id]) for id in created]


def has_bug(port: int) -> bool:
    has_written = threading.Event()
    for _ in range(WRITERS):
        threading.Thread(target=keep_writing, args=(port, has_written), daemon=True).start()
    if not has_written.wait(SECONDS):
        raise TimeoutError("etcd has not started")
    count, deadline = 0, time.monotonic() + SECONDS
    while time.monotonic() < deadline:
        for created, first in watch(port):
            count += 1
            if first <= created:
                print(f"BUG: watch {count} was created at revision {created}, and got an event of revision {first}")
                return True
    print(f"all {count} watches began after the revision of their creation")
    return False


def main() -> bool:
    port = free_port()
    clients, peers = f"http://{HOST}:{port}", f"http://{HOST}:{free_port()}"
    command = ["etcd", f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}"]
    command += [f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}"]
    command += [f"--initial-cluster=default={peers}"]
    with (
        tempfile.TemporaryDirectory() as folder,
        subprocess.Popen(command, cwd=folder, stderr=subprocess.DEVNULL) as server,
    ):
        try:
            return has_bug(port)
        finally:
            server.kill()


if __name__ == "__main__":
    sys.exit(main())
