"""The tracker's line protocol, and a port that the overlay forwards."""

import contextlib
import socket
import threading
import time
from collections.abc import Iterator

from comparing import Comparisons, Job, tenfold
from measuring import (
    RUMORMILL,
    Cost,
    free_port,
    is_installed,
    is_listening,
    measure,
    peak_megabytes,
    ready_line,
    serving,
    wait_until,
)

# A tracker's reply to a new node lists at most this many others.
REPLY_NODES = 50


def exchange_lines(port: int, nodes: int) -> float:
    """Registers each node on a connection of its own, as egoTracker's clients do, and returns the seconds."""
    began = time.monotonic()
    for node in range(nodes):
        with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile("rb") as replies:
            connection.sendall(f"REG@127.0.0.1:{2 * node + 20_000}\r\n".encode())
            assert replies.readline().startswith(b"REG")
    return time.monotonic() - began


def register(nodes: int) -> Cost:
    with serving(RUMORMILL, "tracker", "--listen=127.0.0.1:0", f"--reply-nodes={REPLY_NODES}", "--json") as tracker:
        port = int(ready_line(tracker)["address"].rpartition(":")[2])
        return Cost(exchange_lines(port, nodes), peak_megabytes(tracker.pid))


def echo_lines(nodes: int) -> Cost:
    def echo(listener: socket.socket) -> None:
        for _ in range(nodes):
            with listener.accept()[0] as connection:
                connection.sendall(connection.recv(100))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=echo, args=[listener]).start()
        return Cost(exchange_lines(listener.getsockname()[1], nodes))


@contextlib.contextmanager
def source_of_zeros(megabytes: int) -> Iterator[int]:
    port = free_port()
    with serving("socat", "-b65536", f"TCP-LISTEN:{port},bind=127.0.0.1,fork", f"EXEC:head -c {megabytes}MB /dev/zero"):
        wait_until(lambda: is_listening(port))
        yield port


def download(port: int, megabytes: int) -> float:
    began = time.monotonic()
    buffer = bytearray(1 << 20)
    left = megabytes * 1_000_000
    with socket.create_connection(("127.0.0.1", port)) as connection:
        while left > 0:
            received = connection.recv_into(buffer)
            assert received, f"{left} bytes are missing"
            left -= received
    return time.monotonic() - began


def forward(megabytes: int) -> Cost:
    node = [RUMORMILL, "overlay", "node", "--listen=127.0.0.1:0", "--json"]
    with source_of_zeros(megabytes) as source, serving(*node, f"--expose={source}") as far_process:
        far = ready_line(far_process)
        with serving(*node, f"--join={far['contact']}") as near_process:
            server = f"--server={ready_line(near_process)['http']}"
            command = [RUMORMILL, "overlay", "forward", 0, "to", f"{far['name']}:{source}", server, "--json"]
            # This fails until the near node knows the far one.
            wait_until(lambda: measure(*command, codes=[0, 1]).code == 0)
            port = int(measure(*command).json()["listen"].rpartition(":")[2])
            # The first connection waits for a path.
            download(port, 1)
            return Cost(download(port, megabytes), peak_megabytes(near_process.pid))


def forward_with_socat(megabytes: int) -> Cost:
    key = ["-newkey", "ed25519", "-nodes", "-keyout", "key.pem", "-out", "certificate.pem", "-subj", "/CN=far"]
    measure("openssl", "req", "-x509", *key)
    far, near = free_port(), free_port()
    secure = f"OPENSSL-LISTEN:{far},bind=127.0.0.1,fork,cert=certificate.pem,key=key.pem,verify=0"
    with (
        source_of_zeros(megabytes) as source,
        serving("socat", "-b65536", secure, f"TCP:127.0.0.1:{source}"),
        serving("socat", "-b65536", f"TCP-LISTEN:{near},bind=127.0.0.1,fork", f"OPENSSL:127.0.0.1:{far},verify=0"),
    ):
        wait_until(lambda: is_listening(far) and is_listening(near))
        return Cost(download(near, megabytes))


def compare(comparisons: Comparisons) -> None:
    job = Job("register {} nodes at the tracker", "its lines", "baseline: an echo server")
    comparisons.add(job, tenfold(500), register, echo_lines)
    if is_installed("socat", "openssl"):
        job = Job("forward {} MB through the overlay", "TCP", "socat with TLS")
        comparisons.add(job, tenfold(20), forward, forward_with_socat)
