"""Compares the seeds of programs from an unpacked image with those of the same programs installed.

Usage: images.py [ROUNDS]

Both sides have the same plan and no random faults, so that they do the same work.
"""

import sys
from pathlib import Path

from measuring import ROOT, RUMORMILL, is_installed, measure, row, scratch, spread, table

SEEDS = 8
PYTHON = "/usr/bin/python3"
SERVER = ["redis-server", "--protected-mode", "no", "--appendonly", "yes", "--appendfsync", "always"]

# What a client does, as a line of shell.
LOADS = {
    "one client with 1,000 calls": "redis-cli -h db -r 1000 incr n",
    "50 short clients": "for _ in $(seq 50); do redis-cli -h db incr n; done",
    "5 starts of Python": f"for _ in $(seq 5); do {PYTHON} -c 'import json, http.client'; done",
}


def seconds_of_a_seed(load: str, image: str) -> float:
    # A host without an image would otherwise also load a locale.
    options = f"environment = {{'LANG': 'C', 'PATH': '/usr/bin:/bin'}}, {image}"
    hosts = f"host('db', {SERVER}, ready = 6379, {options}), host('client', ['sleep', '999'], {options})"
    plan = f"at('0s', run_command('client', {['sh', '-ec', load]}))"
    Path("t.star").write_text(f"experiment(title = 't', protocol = servers([{hosts}]), faults = [{plan}])")
    search = ["explore", "t.star", "--seeds", f"1..{SEEDS}", "--threads", "1", "--no-guidance"]
    return measure(RUMORMILL, *search, env={"RUMORMILL_CACHE": str(Path("cache").absolute())}).cpu / SEEDS


def main(rounds: int) -> None:
    programs = [f"--program={name}" for name in ("redis-server", "redis-cli", "sh", "seq", "sleep")]
    measure(sys.executable, ROOT / "examples/compose/pack.py", "all.tar", "--tag=all:1", "--python", *programs)
    image = "image = 'all.tar'"
    # This unpacks it.
    seconds_of_a_seed(":", image)
    table("Load", "CPU s of a seed, installed", "Ratio of the image to that")
    for name, load in LOADS.items():
        pairs = [(seconds_of_a_seed(load, ""), seconds_of_a_seed(load, image)) for _ in range(rounds)]
        row(name, spread(plain for plain, _ in pairs), spread(packed / plain for plain, packed in pairs))


if __name__ == "__main__" and is_installed("redis-server", "redis-cli", PYTHON):
    with scratch():
        main(int(sys.argv[1]) if len(sys.argv) > 1 else 3)
