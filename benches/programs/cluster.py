"""Measures what running on a cluster costs. Run it on a login node: cluster.py RUMORMILL ENGINE HOSTS SEEDS."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple


class Cost(NamedTuple):
    wall: float
    # CPU seconds on this machine, including those of sbatch, squeue, srun and ssh.
    cpu: float
    report: Any


def measure(program: Path, line: str) -> Cost:
    began = time.monotonic()
    with subprocess.Popen([program, *line.split(), "--json"], stdout=subprocess.PIPE) as child:
        assert child.stdout is not None
        report = json.load(child.stdout)
        _, status, usage = os.wait4(child.pid, 0)
    if status != 0:
        sys.exit(f"{line}: {report}")
    return Cost(time.monotonic() - began, usage.ru_utime + usage.ru_stime, report)


def main() -> None:
    program, engine, hosts, seeds = Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
    if seeds > 0:
        search = f"explore flood-faults --seeds 1..{seeds}"
        remote, local = measure(program, f"{search} --on {engine}"), measure(program, search)
        if local.report != remote.report:
            sys.exit("the reports differ")
        print(f"search: {local.wall:.1f} s locally, {remote.wall:.1f} s on the cluster: {remote.wall / local.wall:.2f}")

    search = f"explore flood --peers 2 --seeds 1..1000 --on {engine} --shards"
    few, many = measure(program, f"{search} 10"), measure(program, f"{search} 100")
    print(f"shard: {(many.cpu - few.cpu) / 90 * 1e3:.2f} ms of CPU; 100 shards take {many.wall:.0f} s")

    run = f"run flood --as cluster --on {engine} --degree 2 --peers {hosts} --messages 0 --hosts"
    measure(program, f"{run} {hosts}")  # fills the hosts' caches
    few, many = measure(program, f"{run} 1"), measure(program, f"{run} {hosts}")
    print(f"agent: {(many.cpu - few.cpu) / (hosts - 1) * 1e3:.1f} ms of CPU; {hosts} hosts take {many.wall:.1f} s")

    run = f"run flood --as cluster --on {engine} --hosts 3 --peers 30 --signed no --durable no --messages"
    few, many = measure(program, f"{run} 1"), measure(program, f"{run} 100")
    sent, delivered = (many.report["messages"][it] - few.report["messages"][it] for it in ("sent", "delivered"))
    # Each send and each delivery is an event. There are others, so this is an upper bound.
    cost, dropped = (many.cpu - few.cpu) / (sent + delivered), many.report["trace_dropped"]
    print(f"trace event: {cost * 1e6:.1f} µs of CPU, over {sent + delivered} events; {dropped} dropped")


if __name__ == "__main__":
    sys.argv[1] = str(Path(sys.argv[1]).resolve())
    with tempfile.TemporaryDirectory(dir=".") as folder:
        os.chdir(folder)
        main()
        os.chdir("..")
