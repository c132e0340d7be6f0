"""The ring: its values beside OpenDHT's, its files beside copies, and folder sync beside Syncthing."""

import contextlib
import filecmp
import os
import random
import sys
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import ROOT, RUMORMILL, Cost, built, is_installed, measure, peak_megabytes, ready_line, scratch, serving

NODES = 3
COPIES = "baseline: `cp` to three folders, `sync`"


@contextlib.contextmanager
def ring() -> Iterator[tuple[int, str]]:
    """Starts a new ring in a scratch folder, and yields the process id and the address of its first node."""
    with scratch(), contextlib.ExitStack() as stack:
        node = [RUMORMILL, "ring", "node", "--json", "--listen=127.0.0.1:0"]
        first = stack.enter_context(serving(*node, "--dir=0"))
        ready = ready_line(first)
        for number in range(1, NODES):
            ready_line(stack.enter_context(serving(*node, f"--dir={number}", f"--join={ready['contact']}")))
        time.sleep(2)
        yield first.pid, ready["http"]


def write_small_files(count: int) -> None:
    for number in range(count):
        path = Path("input", str(number % 100), str(number))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(random.randbytes(1024))
    os.sync()


def write_large_file(megabytes: int) -> None:
    with Path("input").open("wb") as file:
        file.writelines(random.randbytes(1_000_000) for _ in range(megabytes))
    os.sync()


def copy_input(copies: int) -> Cost:
    script = f'for i in $(seq {copies}); do cp -r input "$(mktemp -d -p .)"; done; sync'
    return Cost(measure("sh", "-ec", script).wall)


def put_files(count: int) -> Cost:
    with ring() as (pid, server):
        write_small_files(count)
        return Cost(measure(RUMORMILL, "ring", "put", "input", "--server", server).wall, peak_megabytes(pid))


def copy_files(count: int) -> Cost:
    with scratch():
        write_small_files(count)
        return copy_input(NODES)


def put_and_get(megabytes: int) -> list[Cost]:
    with ring() as (pid, server):
        write_large_file(megabytes)
        put = measure(RUMORMILL, "ring", "put", "input", "--key=large", "--server", server)
        get = measure(RUMORMILL, "ring", "get", "large", "--output=output", "--server", server)
        assert filecmp.cmp("input", "output", shallow=False)
        return [Cost(run.wall, peak_megabytes(pid)) for run in (put, get)]


def copy_there_and_back(megabytes: int) -> list[Cost]:
    with scratch():
        write_large_file(megabytes)
        return [copy_input(NODES), copy_input(1)]


def write_and_read_values(dht: str, values: int) -> list[Cost]:
    medians = measure(built("bench", "rings"), dht, values).output.split()
    return [Cost(values * float(seconds)) for seconds in medians]


def synchronize(tool: str, change: str, size: int) -> list[Cost]:
    script = [sys.executable, "-B", ROOT / "benches/speed/ring_sync.py", tool, change, size]
    return [Cost(float(seconds)) for seconds in measure("unshare", "--map-root-user", "--net", *script).output.split()]


def compare(comparisons: Comparisons) -> None:
    if is_installed("dhtnode"):
        jobs = [Job(f"{call} {{}} values of a ring", "Rust", "OpenDHT, in memory") for call in ("write", "read")]
        ours, theirs = partial(write_and_read_values, "rumormill"), partial(write_and_read_values, "opendht")
        comparisons.add_all(jobs, tenfold(100), ours, theirs)

    comparisons.add(Job("`ring put` {} small files", "command", COPIES), tenfold(500), put_files, copy_files)
    jobs = [Job("`ring put` {} MB", "command", COPIES), Job("`ring get` {} MB", "command", "baseline: `cp`, `sync`")]
    comparisons.add_all(jobs, tenfold(20), put_and_get, copy_there_and_back)

    if is_installed("syncthing", "ip", "unshare", "nsenter"):
        for change, usual, works in [
            ("files", 500, ["sync {} small files"]),
            ("megabytes", 10, ["sync a new file of {} MB", "sync a byte inserted into {} MB"]),
        ]:
            jobs = [Job(work, "command", "Syncthing") for work in works]
            ours, theirs = partial(synchronize, "rumormill", change), partial(synchronize, "syncthing", change)
            comparisons.add_all(jobs, tenfold(usual), ours, theirs)
