"""Measures the events per CPU second of a search, with the protocol linked in, in a Rust child and in Python.

Usage: cargo xtask bench search

The Rust protocol is that of `rumormill new`. The variants alternate, and the CPU time includes that of the children.
"""

import json
import re
from pathlib import Path

from measuring import ROOT, RUMORMILL, TARGET, measure, row, scratch, spread, table

ROUNDS = 3
LINKED = "gossip in Rust, linked in"
CHILD = "gossip in Rust, in a child"


def rate(binary: Path, *experiment: object) -> float:
    run = measure(binary, "explore", *experiment, "--threads=1", "--json")
    return int(run.json()["summary"]["events"]) / run.cpu


def gossip_with(protocol: str, file: Path) -> Path:
    text = (ROOT / "tests/template/experiments/gossip.star").read_text()
    file.write_text(re.sub(r"protocol = .*", lambda _: f"protocol = {protocol},", text))
    return file


def main(folder: Path) -> None:
    # With the binary's package the libraries have the binary's features, and are not compiled again.
    measure("cargo", "build", "--release", "--locked", "--package=rumormill", "--package=gossip", cwd=ROOT)
    lab, binary = TARGET / "release/gossip-lab", Path(RUMORMILL)
    child = f"lock_step([{json.dumps(str(TARGET / 'release/gossip'))}], name = 'child')"
    searches: dict[str, tuple[Path, Path | str, int]] = {
        LINKED: (lab, gossip_with("'gossip'", folder / "linked.star"), 100),
        CHILD: (lab, gossip_with(child, folder / "child.star"), 100),
        "ABD in Python": (binary, ROOT / "examples/python/abd.star", 30),
        "`raft`": (binary, "raft", 20),
        "`store-faults`": (binary, "store-faults", 6),
        "`dht`": (binary, "dht", 2),
        "`community`": (binary, "community", 4),
    }
    rates: dict[str, list[float]] = {name: [] for name in searches}
    for _ in range(ROUNDS):
        for name, (program, experiment, seeds) in searches.items():
            rates[name].append(rate(program, experiment, f"--seeds=1..{seeds}"))
    table("Protocol", "Thousand events per CPU second")
    for name, measured in rates.items():
        row(name, spread((it / 1e3 for it in measured), ",.0f"))
    ratios = (in_child / linked for in_child, linked in zip(rates[CHILD], rates[LINKED], strict=True))
    print(f"\nThe child has {spread(ratios)} of the linked speed.")


if __name__ == "__main__":
    with scratch() as temporary:
        main(temporary)
