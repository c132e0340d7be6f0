"""The store beside Redis and etcd, at equal durability. Each measurement has fresh servers, and fifty clients."""

import contextlib
import csv
import functools
import re
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from comparing import Comparisons, Job, tenfold
from measuring import (
    RUMORMILL,
    Cost,
    built,
    free_port,
    is_installed,
    is_listening,
    measure,
    peak_megabytes,
    ready_line,
    scratch,
    serving,
    wait_until,
)

KEYS = 100_000
# wrk sends for a fixed time, at a rate of about this many requests a second.
REQUESTS_A_SECOND = 10_000

# The requests of wrk, with `n` for a random key.
OUR_PUT = """wrk.format("PUT", "/v1/keys/" .. n, nil, '{"value": "xxx"}')"""
ETCD_PUT = """wrk.format("POST", "/v3/kv/put", nil, string.format('{"key": "%08d", "value": "eHh4"}', n))"""


class Server(NamedTuple):
    pid: int
    redis: int
    http: int = 0


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


@contextlib.contextmanager
def store(ack: str, replicas: int) -> Iterator[Server]:
    options = [f"--ack={ack}", f"--replicas={replicas}", "--dir=store", "--json"]
    with scratch(), serving(RUMORMILL, "store", "up", *options) as process:
        front_end = ready_line(process)["front_ends"][0]
        server = Server(front_end["pid"], port_of(front_end["redis"]), port_of(front_end["http"]))
        # The first write waits until the replicas have found each other.
        measure(built("bench", "waiting"), server.redis, 50, "set")
        yield server


@contextlib.contextmanager
def redis(fsync: str, replicas: int) -> Iterator[Server]:
    """Starts a primary and replicas, as many in all as our store has."""
    with scratch(), contextlib.ExitStack() as stack:
        ports = [free_port() for _ in range(replicas)]
        pids = []
        for port in ports:
            Path(str(port)).mkdir()
            options = ["--port", port, "--dir", port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "yes"]
            options += ["--appendfsync", fsync, "--repl-diskless-sync-delay", 0, "--logfile", "log"]
            options += ["--shutdown-on-sigterm", "nosave", "now", "force"]
            if port != ports[0]:
                options += ["--replicaof", "127.0.0.1", ports[0]]
            pids.append(stack.enter_context(serving("redis-server", *options)).pid)
            wait_until(functools.partial(is_listening, port))
        wait_until(lambda: measure("redis-cli", "-p", ports[0], "info").output.count("state=online") == replicas - 1)
        yield Server(pids[0], ports[0])


@contextlib.contextmanager
def etcd() -> Iterator[Server]:
    port = free_port()
    clients, members = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{free_port()}"
    options = [f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}", f"--listen-peer-urls={members}"]
    options += [f"--initial-advertise-peer-urls={members}", f"--initial-cluster=default={members}"]
    with scratch(), serving("etcd", *options) as process:
        wait_until(lambda: is_listening(port))
        # It elects itself.
        time.sleep(1.5)
        yield Server(process.pid, 0, port)


Start = Callable[[], contextlib.AbstractContextManager[Server]]


def redis_benchmark(start: Start, command: str, pipeline: int, calls: int) -> Cost:
    with start() as server:
        load = ["-p", server.redis, "-c", 50, "-r", KEYS, "--csv"]
        if command == "get":
            measure("redis-benchmark", *load, "-t", "set", "-P", 16, "-n", KEYS)
        output = measure("redis-benchmark", *load, "-t", command, "-P", pipeline, "-n", calls).output
        rate = float(next(csv.DictReader(output[output.index('"test"') :].splitlines()))["rps"])
        return Cost(calls / rate, peak_megabytes(server.pid))


def write_and_wait(start: Start, how: str, writes: int) -> Cost:
    with start() as server:
        return Cost(measure(built("bench", "waiting"), server.redis, writes, how).wall, peak_megabytes(server.pid))


def put_over_http(start: Start, request: str, requests: int) -> Cost:
    with start() as server:
        Path("put.lua").write_text(f"function request() local n = math.random({KEYS}) return {request} end")
        seconds = max(1, requests // REQUESTS_A_SECOND)
        output = measure("wrk", "-t1", "-c50", f"-d{seconds}s", "-sput.lua", f"http://127.0.0.1:{server.http}").output
        assert "Non-2xx" not in output, output
        rate = float(re.findall(r"Requests/sec:\s*(\S+)", output)[0])
        return Cost(requests / rate, peak_megabytes(server.pid))


def compare_with_redis(comparisons: Comparisons) -> None:
    partial = functools.partial
    for command, ack, fsync, pipeline, calls in [
        ("set", "fsync", "always", 1, 15_000),
        ("set", "fsync", "always", 16, 60_000),
        ("set", "memory", "everysec", 1, 20_000),
        ("set", "memory", "everysec", 16, 60_000),
        ("get", "memory", "everysec", 16, 100_000),
    ]:
        work = f"{{}} {command.upper()}s, `--ack {ack}`" + (", pipelined" if pipeline > 1 else "")
        ours = partial(redis_benchmark, partial(store, ack, 2), command, pipeline)
        theirs = partial(redis_benchmark, partial(redis, fsync, 2), command, pipeline)
        comparisons.add(Job(work, "Redis protocol", f"Redis, `{fsync}`"), tenfold(calls), ours, theirs)

    job = Job("{} SETs, `--ack f+1`", "Redis protocol", "Redis, `always`, `WAIT`")
    ours = partial(write_and_wait, partial(store, "f+1", 3), "set")
    comparisons.add(job, tenfold(8000), ours, partial(write_and_wait, partial(redis, "always", 3), "set-and-wait"))


def compare(comparisons: Comparisons) -> None:
    if is_installed("redis-server", "redis-benchmark", "redis-cli"):
        compare_with_redis(comparisons)
    if is_installed("etcd", "wrk"):
        ours = functools.partial(put_over_http, functools.partial(store, "fsync", 1), OUR_PUT)
        theirs = functools.partial(put_over_http, etcd, ETCD_PUT)
        comparisons.add(Job("{} PUTs, one replica", "HTTP", "etcd"), tenfold(5000), ours, theirs)
