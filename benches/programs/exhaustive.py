"""Compares the exhaustive check with stateright on the models of benches/stateright, and Python with Rust.

Usage: cargo xtask bench exhaustive

Our figures are medians of five runs. Stateright runs once breadth first and once depth first, and the faster run
counts. The exit code is 1 if the states differ.
"""

import sys
from statistics import median

from measuring import ROOT, RUMORMILL, TARGET, measure, row, spread, table

SOURCE = ROOT / "benches/stateright"
BUILD = TARGET / "benches-stateright"
PROGRAM = BUILD / "release/rumormill-bench-stateright"
ROUNDS = 5

# Each model with its number of clients.
MODELS = [("paxos", 3), ("abd", 2)]


def the_same(counts: set[int]) -> int:
    if len(counts) != 1:
        sys.exit(f"the numbers of states differ: {counts}")
    return counts.pop()


def compare_with_stateright(model: str, clients: int) -> None:
    pairs = [[measure(PROGRAM, "rumormill", model, clients, threads) for threads in (1, 2)] for _ in range(ROUNDS)]
    orders = [measure(PROGRAM, f"stateright-{order}", model, clients, 1) for order in ("bfs", "dfs")]
    states = the_same({int(run.output) for runs in (*pairs, orders) for run in runs})
    ours = sorted((one for one, _ in pairs), key=lambda run: run.cpu)[ROUNDS // 2]
    theirs = min(orders, key=lambda run: run.cpu)
    row(
        f"{model}, {clients} clients",
        f"{states:,}",
        f"{states / ours.cpu:,.0f}",
        f"{theirs.cpu / ours.cpu:.1f}",
        ", ".join(f"{run.megabytes * 1e6 / states:.0f}" for run in (ours, theirs)),
        f"{median(one.wall / two.wall for one, two in pairs):.2f}",
    )


def python_over_rust() -> float:
    options = ["--exhaustive", "--budgets=timeouts=0", "--threads=1", "--json"]
    python = measure(RUMORMILL, "explore", SOURCE / "abd.star", *options)
    rust = measure(PROGRAM, "rumormill", "abd", 2, 1)
    the_same({python.json()["completed"][0]["states"], int(rust.output)})
    # The interpreter's time may be missing from the CPU time, so this compares wall times on one thread.
    return rust.wall / python.wall


def main() -> None:
    measure("cargo", "build", "--release", f"--target-dir={BUILD}", cwd=SOURCE)
    table("Model", "States", "Ours, per CPU second", "Ratio to stateright", "Peak bytes a state", "Two threads")
    for model, clients in MODELS:
        compare_with_stateright(model, clients)
    print(f"\nABD in Python is {spread(python_over_rust() for _ in range(ROUNDS))} times as fast as in Rust.")


if __name__ == "__main__":
    main()
