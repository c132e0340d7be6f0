"""Compares the exhaustive check with stateright on the models of benches/stateright, and Python with Rust.

Usage: python3 benches/programs/exhaustive.py [RUMORMILL]

With the path of a rumormill binary, it also checks the Python model. Our figures are medians of five runs. Stateright
runs once breadth first and once depth first, and the faster run counts. The exit code is 1 if the states differ.
"""

import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
SOURCE = ROOT / "benches" / "stateright"
TARGET = ROOT / "target" / "benches-stateright"

# Each model with its number of clients.
MODELS = [("paxos", "3"), ("abd", "2")]


class Run(NamedTuple):
    states: int
    cpu: float
    wall: float
    memory: int


def measure(*command: object) -> Run:
    began = time.monotonic()
    child = subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE)
    assert child.stdout
    result = json.load(child.stdout)
    _, status, usage = os.wait4(child.pid, 0)
    if status:
        sys.exit(f"{command} failed")
    states = result if isinstance(result, int) else result["completed"][0]["states"]
    return Run(states, usage.ru_utime + usage.ru_stime, time.monotonic() - began, usage.ru_maxrss * 1024)


def main(arguments: list[str]) -> None:
    subprocess.run(["cargo", "build", "--quiet", "--release", f"--target-dir={TARGET}"], cwd=SOURCE, check=True)
    program = TARGET / "release" / "rumormill-bench-stateright"
    print("| model | states | ours, a CPU second | stateright | ratio | our bytes a state | stateright | two threads |")
    print("|-|-|-|-|-|-|-|-|")
    for model, clients in MODELS:
        pairs = [[measure(program, "rumormill", model, clients, threads) for threads in (1, 2)] for _ in range(5)]
        ours = sorted((one for one, _ in pairs), key=lambda run: run.cpu)[2]
        orders = [measure(program, f"stateright-{order}", model, clients, 1) for order in ("bfs", "dfs")]
        theirs, states = min(orders, key=lambda run: run.cpu), ours.states
        if any(run.states != states for runs in (*pairs, orders) for run in runs):
            sys.exit(f"the states differ: {pairs}, {orders}")
        speedup = statistics.median(one.wall / two.wall for one, two in pairs)
        rates = f"{states / ours.cpu:,.0f} | {states / theirs.cpu:,.0f} | {theirs.cpu / ours.cpu:.1f}"
        sizes = f"{ours.memory / states:.0f} | {theirs.memory / states:.0f}"
        print(f"| {model} | {states:,} | {rates} | {sizes} | {speedup:.2f} |", flush=True)
    for rumormill in arguments:
        options = ["--exhaustive", "--budgets=timeouts=0", "--threads=1", "--json"]
        commands = [(rumormill, "explore", SOURCE / "abd.star", *options), (program, "rumormill", "abd", 2, 1)]
        pairs = [[measure(*command) for command in commands] for _ in range(5)]
        if any(python.states != rust.states for python, rust in pairs):
            sys.exit(f"the states differ: {pairs}")
        # The interpreter's time may be missing from the CPU time, so this compares wall times on one thread.
        ratio = statistics.median(rust.wall / python.wall for python, rust in pairs)
        print(f"abd in Python is {ratio:.2f} times as fast.")


if __name__ == "__main__":
    main(sys.argv[1:])
