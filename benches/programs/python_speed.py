"""Measures protocols in Python, and the router between Maelstrom nodes. Usage: cargo xtask bench python"""

import sys

from measuring import ROOT, RUMORMILL, measure, row, scratch, spread, table

ROUNDS = 3
RELAY_SECONDS = 5


def flood() -> None:
    command = [RUMORMILL, "run", ROOT / "examples/python/python-flood.star", "--peers=100000", "--no-record", "--json"]
    run = measure(*command)
    rate = run.json()["events"] / run.wall
    row("a flood through 100,000 peers", f"{rate:,.0f} handler calls a second, {run.megabytes:.0f} MB")


def bug() -> None:
    run = measure(RUMORMILL, "explore", ROOT / "examples/python/abd.star", "--write-back=no", codes=[1])
    row("finding and shrinking a bug in ABD", f"{run.wall:.0f} s")


def relay() -> None:
    command = [
        RUMORMILL,
        "maelstrom",
        "test",
        "-w",
        "echo",
        "--node-count=2",
        f"--time-limit={RELAY_SECONDS}",
        "--json",
    ]
    runs = [measure(*command, "--bin", sys.executable, ROOT / "benches/programs/relay.py") for _ in range(ROUNDS)]
    rates = (run.json()["messages"]["delivered"] / run.json()["seconds"] / 1e3 for run in runs)
    row("two Maelstrom nodes that relay messages", f"{spread(rates, '.0f')} thousand messages a second")


if __name__ == "__main__":
    with scratch():
        table("Work", "Result")
        flood()
        bug()
        relay()
