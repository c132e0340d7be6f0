"""Measures what recording costs: the same flood with and without it, in alternation.

Usage: python3 benches/programs/recording.py [BINARY [PEERS]]
"""

import json
import subprocess
import sys
import tempfile
import time
from statistics import median

ROUNDS = 3


def run(binary: str, peers: str, options: list[str]) -> tuple[float, float]:
    """Returns the seconds and the megabytes of one run."""
    flood = [binary, "run", "flood", "--peers", peers, "--messages", "1 if peerid == 1 else 0", "--json"]
    began = time.monotonic()
    report = json.loads(subprocess.run([*flood, *options], check=True, stdout=subprocess.PIPE).stdout)
    return time.monotonic() - began, report["peak_memory_bytes"] / 1e6


def main() -> None:
    """Prints the medians, and the ratios of the recorded run to the others."""
    binary = sys.argv[1] if len(sys.argv) > 1 else "target/release/rumormill"
    peers = sys.argv[2] if len(sys.argv) > 2 else "1000000"
    with tempfile.TemporaryDirectory() as folder:
        variants = {
            "recorded": ["--record", folder],
            "unrecorded": ["--no-record"],
            "unrecorded, one thread": ["--no-record", "--threads", "1"],
        }
        rounds = [[run(binary, peers, options) for options in variants.values()] for _ in range(ROUNDS)]
    seconds, megabytes = ([median(it[variant][i] for it in rounds) for variant in range(3)] for i in range(2))
    for name, took, used in zip(variants, seconds, megabytes, strict=True):
        print(
            f"{name}: {took:.2f} s, {used:.0f} MB; recording takes {seconds[0] / took:.1f}x, {megabytes[0] / used:.1f}x"
        )


if __name__ == "__main__":
    main()
