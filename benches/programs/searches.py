"""Measures the events per CPU second of a search, with the protocol linked in, in a Rust child and in Python.

Usage: python3 benches/programs/searches.py FOLDER

FOLDER has the binaries `gossip` and `gossip-lab` of tests/template, and `rumormill`. A linked protocol is searched as
in `cargo test`. The variants alternate, and the CPU time includes that of the children.
"""

import json
import os
import re
import statistics
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[2]
ROUNDS = 3


def rate(binary: Path, experiment: Path, seeds: int) -> float:
    command = [str(binary), "explore", str(experiment), "--seeds", f"1..{seeds}", "--threads", "1", "--json"]
    before = os.times()
    summary = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)["summary"]
    after = os.times()
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    return int(summary["events"]) / seconds


def main(folder: Path) -> None:
    text = (ROOT / "tests/template/experiments/gossip.star").read_text()
    protocols = {"linked": "'gossip'", "child": f"lock_step([{json.dumps(str(folder / 'gossip'))}], name = 'child')"}
    with TemporaryDirectory() as scratch:
        searches = {"python": (folder / "rumormill", ROOT / "examples/python/abd.star", 100)}
        for name, protocol in protocols.items():
            file = Path(scratch, f"{name}.star")
            file.write_text(re.sub(r"protocol = .*", f"protocol = {protocol},".replace("\\", "\\\\"), text))
            searches[name] = (folder / "gossip-lab", file, 100)
        rounds = [{name: rate(*search) for name, search in searches.items()} for _ in range(ROUNDS)]
    for name in searches:
        print(f"{name}: {statistics.median(rates[name] for rates in rounds):,.0f} events per CPU second")
    print("child / linked:", ", ".join(f"{rates['child'] / rates['linked']:.2f}" for rates in rounds))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve())
