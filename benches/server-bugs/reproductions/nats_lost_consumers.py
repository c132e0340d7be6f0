"""A server that gets SIGTERM while it recovers forgets its durable consumers, and later deletes them as orphans.

Usage: python3 nats_lost_consumers.py [SERVERS], with `nats-server` on PATH. The exit code is 1 if the bug appears.
SERVERS are those of a, b and c that get the signal. The default is "abc".

During recovery, `monitorCluster` in server/jetstream_cluster.go marks the meta log's entries as applied, but only
stages their assignments. At the end it processes those, and `processConsumerAssignment` returns early if the server is
shutting down. `doSnapshot(true)` follows all the same, and replaces the log with a snapshot that lacks the consumers.
"""

import contextlib
import json
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
STREAMS = [f"s{number}" for number in range(20)]
# A server looks for orphans 30 s after its recovery.
SECONDS_UNTIL_CLEANUP = 45


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


def api(port: int, endpoint: str, **fields: object) -> Any:
    body = json.dumps(fields)
    text = f'CONNECT {{"verbose":false}}\r\nSUB reply 1\r\nPUB $JS.API.{endpoint} reply {len(body)}\r\n{body}\r\n'
    for _ in range(20):
        with contextlib.suppress(OSError), socket.create_connection((HOST, port), 2) as connection:
            connection.sendall(text.encode())
            reply = next((json.loads(line) for line in connection.makefile() if line.startswith("{")), None)
            if reply and "error" not in reply:
                return reply
        time.sleep(1)
    raise TimeoutError(endpoint)


def main(stack: contextlib.ExitStack, interrupted: str = "abc") -> bool:
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    ports = {name: free_port() for name in "abc"}
    routes = {name: f"nats://{HOST}:{free_port()}" for name in ports}

    def start(name: str, output: int = subprocess.DEVNULL) -> subprocess.Popen[str]:
        command = f"nats-server -D -js -n {name} -sd {name} -a {HOST} -p {ports[name]}"
        command += f" --cluster_name test --cluster {routes[name]} --routes {','.join(routes.values())}"
        server = stack.enter_context(subprocess.Popen(command.split(), cwd=folder, stderr=output, text=True))
        stack.callback(server.kill)
        return server

    def count_consumers() -> dict[str, int]:
        listed = sum(api(ports["a"], f"CONSUMER.NAMES.{it}")["total"] for it in STREAMS)
        stored = {f"stored at {it}": len(list(folder.glob(f"{it}/jetstream/*/streams/*/obs/worker"))) for it in ports}
        return {"listed": listed, **stored}

    servers = {name: start(name) for name in ports}
    for stream in STREAMS:
        api(ports["a"], f"STREAM.CREATE.{stream}", name=stream, storage="file", num_replicas=3)
        config = {"durable_name": "worker", "ack_policy": "explicit"}
        api(ports["a"], f"CONSUMER.DURABLE.CREATE.{stream}.worker", stream_name=stream, config=config)
    time.sleep(2)
    before = count_consumers()

    for name in interrupted:
        # The meta log needs an entry beyond its snapshot, which a clean shutdown would not leave.
        api(ports["a"], f"STREAM.CREATE.{name}", name=name)
        time.sleep(2)
        servers[name].kill()
        servers[name].wait()
        recovering = start(name, subprocess.PIPE)
        assert recovering.stderr
        next(line for line in recovering.stderr if "creating raft group" in line)
        recovering.terminate()
        print(name, *(line.strip() for line in recovering.stderr if "snapshot took" in line))
        recovering.wait()
        start(name)
        time.sleep(10)
    time.sleep(SECONDS_UNTIL_CLEANUP)

    after = count_consumers()
    print(f"consumers before: {before}\nconsumers after:  {after}")
    print("BUG: durable consumers are lost" if after != before else "all consumers remain")
    return after != before


if __name__ == "__main__":
    with contextlib.ExitStack() as resources:
        sys.exit(main(resources, *sys.argv[1:]))
