"""Recording a flood, and reading the recording."""

import json
import re
import sys
import time
import urllib.request
from functools import partial
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import RUMORMILL, Cost, can_import, measure, peak_megabytes, scratch, serving
from movies import DUCKDB
from peers import ONE_MESSAGE, recorded_flood

UNRECORDED = "baseline: the run, unrecorded"
PEERS = tenfold(20_000)
COMMANDS = ["show", "check", "export --format csv", "export --format perfetto"]


def simulate(option: str, peers: int) -> Cost:
    with scratch():
        return measure(RUMORMILL, "run", "flood", "--peers", peers, *ONE_MESSAGE, "--threads=1", option).cpu_cost()


def read(command: str, peers: int) -> Cost:
    return measure("sh", "-c", f'exec "$@" {command} "$0" > /dev/null', recorded_flood(peers), RUMORMILL).cpu_cost()


def search_in_lab(peers: int) -> Cost:
    """Finds all that one peer has received."""
    run = recorded_flood(peers)
    with serving(RUMORMILL, "lab", "--no-open", "--listen=127.0.0.1:0", "--runs", run.parent) as lab:
        assert lab.stdout
        origin, token = re.findall(r"(http://[\d.:]+)/\?token=(\w+)", lab.stdout.readline())[0]
        url = f"{origin}/api/runs/{run.name}/search?kind=delivered&peer={peers // 2}"
        request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"})
        began = time.monotonic()
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as reply:
            assert json.load(reply)["events"]
        return Cost(time.monotonic() - began, peak_megabytes(lab.pid))


def search_with_duckdb(peers: int) -> Cost:
    segments = Path(recorded_flood(peers), "events-*.parquet")
    query = f"select * from '{segments}' where kind = 'delivered' and peer = {peers // 2}"
    return Cost(float(measure(sys.executable, "-c", DUCKDB, query).output))


def compare(comparisons: Comparisons) -> None:
    unrecorded = partial(simulate, "--no-record")
    comparisons.add(
        Job("record {} peers", "command", UNRECORDED), PEERS, partial(simulate, "--record=runs"), unrecorded
    )
    for command in COMMANDS:
        job = Job(f"`{command}`, {{}} peers", "command", UNRECORDED)
        comparisons.add(job, PEERS, partial(read, command), unrecorded)
    if can_import("duckdb"):
        job = Job("search a recording of {} peers", "HTTP", "DuckDB")
        comparisons.add(job, PEERS, search_in_lab, search_with_duckdb)
