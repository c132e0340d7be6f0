"""A server that is killed while it deletes a Raft group later reuses the rest, and then resets a log with commits.

Usage: python3 nats_half_deleted_log.py, with `nats-server` on PATH, and an `strace` that may attach to it.
The exit code is 1 if the bug appears.

`raft.Delete` closes its log first, so `fileStore.Delete` removes the folder in place, without its usual rename. A kill
can leave msgs/index.db without its block. When the stream is scaled up again, the group has the same name. Its new log
goes on from the last sequence in index.db, but `initRaftNode` aligns only a log that has entries. `storeToWAL` notices
that, and `truncateWAL` reaches assert.Unreachable("WAL truncate lost commits"), which logs "Resetting WAL state".
"""

import contextlib
import json
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

HOST = "127.0.0.1"
STREAM = {"name": "test", "subjects": ["test"], "storage": "file"}
KILL_BEFORE_REMOVING_INDEX = "strace -f -P index.db -e trace=unlinkat -e inject=unlinkat:error=EINTR:signal=KILL"


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


def request(port: int, subject: str, **fields: object) -> None:
    body = json.dumps(fields)
    text = f'CONNECT {{"verbose":false}}\r\nSUB reply 1\r\nPUB {subject} reply {len(body)}\r\n{body}\r\n'
    for _ in range(20):
        with contextlib.suppress(OSError), socket.create_connection((HOST, port), 2) as connection:
            connection.sendall(text.encode())
            reply = next((line for line in connection.makefile() if line.startswith("{")), None)
            if reply and "error" not in json.loads(reply):
                return
        time.sleep(1)
    raise TimeoutError(subject)


@contextlib.contextmanager
def running(command: str, folder: Path) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(command.split(), cwd=folder, stderr=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()


def main(stack: contextlib.ExitStack) -> bool:
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    ports = {name: free_port() for name in "abc"}
    routes = {name: f"nats://{HOST}:{free_port()}" for name in ports}

    def start(name: str) -> subprocess.Popen[bytes]:
        command = f"nats-server -js -n {name} -sd {name} -l {name}.log -a {HOST} -p {ports[name]}"
        command += f" --cluster_name test --cluster {routes[name]} --routes {','.join(routes.values())}"
        return stack.enter_context(running(command, folder))

    servers = {name: start(name) for name in ports}
    request(ports["a"], "$JS.API.STREAM.CREATE.test", **STREAM, num_replicas=3)
    for _ in range(3):
        request(ports["a"], "test")
    for server in servers.values():
        stack.enter_context(running(f"{KILL_BEFORE_REMOVING_INDEX} -p {server.pid}", folder))
    time.sleep(1)
    request(ports["a"], "$JS.API.STREAM.UPDATE.test", **STREAM, num_replicas=2)
    time.sleep(5)
    killed = next((name for name, it in servers.items() if it.poll() is not None), None)
    if killed is None:
        print("no server has removed an index.db")
        return False
    for block in folder.glob(f"{killed}/jetstream/*/_js_/S-*/msgs/*.blk"):
        print(f"removing {block.name}, as the server would have if the file system had listed it before index.db")
        block.unlink()
    start(killed)
    time.sleep(5)
    request(ports["a"], "$JS.API.STREAM.UPDATE.test", **STREAM, num_replicas=3)
    time.sleep(5)

    log = (folder / f"{killed}.log").read_text()
    print(*(line for line in log.splitlines() if "S-R3F" in line), sep="\n")
    has_bug = "Resetting WAL state" in log
    print(f"BUG: {killed} has reset a log with commits" if has_bug else f"{killed} has not reset a log with commits")
    return has_bug


if __name__ == "__main__":
    with contextlib.ExitStack() as resources:
        sys.exit(main(resources))
