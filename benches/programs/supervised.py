"""Measures the costs of programs in virtual time, and compares `maelstrom explore` with `maelstrom test`.

Usage: cargo xtask bench programs [ECHO_NODE...]

Each argument is a Maelstrom echo node, which is measured as well as examples/maelstrom/node.py.
"""

import json
import sys
from pathlib import Path

from measuring import ROOT, RUMORMILL, measure, row, scratch, spread, table

ROUNDS = 3
SEEDS = 16
SEARCH = ["--seeds", f"1..{SEEDS}", "--no-guidance", "--threads", "1"]
# `dd` reads and writes each of these bytes with a system call.
BYTES = 2000
# 50 operations a second instead of 10, for 10 seconds, each with a request and a reply.
ADDED_MESSAGES = (50 - 10) * 10 * 2


def cost_of(*command: str) -> float:
    """Returns the CPU seconds of a seed in which one host runs a command."""
    protocol = f'servers([host("a", {json.dumps(command)})])'
    fixed = 'parameters = [count("peers", 1)], topology = full(), faults = [at("9s", wait())], allow = ["idle"]'
    Path("one.star").write_text(f'experiment(title = "One", protocol = {protocol}, {fixed})')
    return measure(RUMORMILL, "explore", "one.star", *SEARCH).cpu / SEEDS


def system_calls() -> None:
    copy = ["dd", "if=/dev/urandom", "of=/dev/null", "bs=1"]
    starts = [cost_of("true") for _ in range(ROUNDS)]
    calls = [(cost_of(*copy, f"count={BYTES}") - cost_of(*copy, "count=0")) / (2 * BYTES) for _ in range(ROUNDS)]
    table("Work", "CPU time")
    row("a seed that starts one process", spread((it * 1e3 for it in starts), ".1f") + " ms")
    row("a system call", spread((it * 1e6 for it in calls), ".0f") + " µs")


def echo_nodes(nodes: dict[str, list[object]]) -> None:
    table("Node", "CPU s of a seed", "A message", "Seeds in the wall time of one `maelstrom test`")
    for name, node in nodes.items():
        flags = ["-w", "echo", "--node-count", "3", "--time-limit", "10", "--bin", *node]
        real = measure(RUMORMILL, "maelstrom", "test", "--rate=10", *flags)
        calm = measure(RUMORMILL, "maelstrom", "explore", "--rate=10", *SEARCH, *flags)
        busy = measure(RUMORMILL, "maelstrom", "explore", "--rate=50", *SEARCH, *flags)
        message = (busy.cpu - calm.cpu) / SEEDS / ADDED_MESSAGES
        row(name, f"{calm.cpu / SEEDS:.2f}", f"{message * 1e3:.2f} ms", f"{real.wall / calm.wall * SEEDS:.0f}")


def main() -> None:
    nodes: dict[str, list[object]] = {"node.py": [sys.executable, ROOT / "examples/maelstrom/node.py", "echo"]}
    nodes |= {Path(node).name: [Path(node).resolve()] for node in sys.argv[1:]}
    with scratch():
        system_calls()
        echo_nodes(nodes)


if __name__ == "__main__":
    main()
