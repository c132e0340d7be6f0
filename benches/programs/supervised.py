"""Measures the costs of programs in virtual time, and compares `maelstrom explore` with `maelstrom test`.

Usage: python3 benches/programs/supervised.py RUMORMILL [ECHO_NODE...]

Each further argument is a Maelstrom echo node, which is measured as well as examples/maelstrom/node.py.
"""

import json
import os
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

NODE = Path(__file__).resolve().parents[2] / "examples/maelstrom/node.py"
SEEDS = 32
SEARCH = ["--seeds", f"1..{SEEDS}", "--no-guidance", "--threads", "1"]


def measure(binary: str, folder: str, *arguments: str) -> tuple[float, float]:
    """Returns the CPU seconds and the wall seconds of a command."""
    before, start = os.times(), time.monotonic()
    subprocess.run([binary, *arguments], cwd=folder, check=True, capture_output=True)
    return sum(os.times()[2:4]) - sum(before[2:4]), time.monotonic() - start


def cost_of(binary: str, folder: str, command: list[str]) -> float:
    """Returns the CPU seconds of a seed in which one host runs a command."""
    protocol = f'servers([host("a", {json.dumps(command)})])'
    fixed = 'parameters = [count("peers", 1)], topology = full(), faults = [at("9s", wait())], allow = ["idle"]'
    Path(folder, "one.star").write_text(f'experiment(title = "One", protocol = {protocol}, {fixed})')
    return measure(binary, folder, "explore", "one.star", *SEARCH)[0] / SEEDS


def main(binary: str, nodes: list[str], folder: str) -> None:
    start = cost_of(binary, folder, ["true"])
    calls = cost_of(binary, folder, ["dd", "if=/dev/urandom", "of=/dev/null", "bs=1", "count=2000"]) - start
    print(f"a start: {start * 1e3:.1f} ms; a system call: {calls / 4000 * 1e6:.0f} µs")
    print("| node | CPU s of a seed | ms of a message | seeds in the wall time of one test |\n|-|-|-|-|")
    for node in [[sys.executable, str(NODE), "echo"], *([os.path.abspath(it)] for it in nodes)]:
        flags = ["-w", "echo", "--node-count", "3", "--time-limit", "10", "--bin", *node]
        real = measure(binary, folder, "maelstrom", "test", "--rate", "10", *flags)[1]
        (cpu, wall), (busy, _) = (
            measure(binary, folder, "maelstrom", "explore", "--rate", rate, *SEARCH, *flags) for rate in ("10", "50")
        )
        # The higher rate adds 400 operations, each with a request and a reply.
        message, name = (busy - cpu) / SEEDS / 800, Path(node[-2 if node[1:] else 0]).name
        print(f"| {name} | {cpu / SEEDS:.2f} | {message * 1e3:.2f} | {real / wall * SEEDS:.0f} |", flush=True)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    with TemporaryDirectory() as temporary:
        main(os.path.abspath(sys.argv[1]), sys.argv[2:], temporary)
