"""Measures what recording costs: the same flood with and without it, in alternation.

Usage: cargo xtask bench recording [PEERS]
"""

import sys
from statistics import median

from measuring import RUMORMILL, measure, row, scratch, table

ROUNDS = 3
VARIANTS = {
    "recorded": ["--record", "runs"],
    "not recorded, one thread": ["--no-record", "--threads", "1"],
    "not recorded, two threads": ["--no-record", "--threads", "2"],
}


def main(peers: str = "1000000") -> None:
    flood = [RUMORMILL, "run", "flood", "--peers", peers, "--messages", "1 if peerid == 1 else 0"]
    rounds = [{name: measure(*flood, *options) for name, options in VARIANTS.items()} for _ in range(ROUNDS)]
    seconds = {name: median(runs[name].wall for runs in rounds) for name in VARIANTS}
    megabytes = {name: median(runs[name].megabytes for runs in rounds) for name in VARIANTS}
    table("Variant", "Wall time", "Memory", "Recording takes")
    for name in VARIANTS:
        slower, larger = seconds["recorded"] / seconds[name], megabytes["recorded"] / megabytes[name]
        cost = "" if name == "recorded" else f"{slower:.1f} times the time, {larger:.1f} times the memory"
        row(name, f"{seconds[name]:.1f} s", f"{megabytes[name]:.0f} MB", cost)


if __name__ == "__main__":
    with scratch():
        main(*sys.argv[1:])
