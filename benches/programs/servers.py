"""Measures searches of whole programs, beside the same searches without snapshots.

Usage: cargo xtask bench servers [seeds|failures|finds|threads [EXAMPLE...]]

RUMORMILL_BENCH_PEER names another build of rumormill to compare with instead.
"""

import os
import shutil
import sys
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from measuring import ROOT, RUMORMILL, Run, is_installed, measure, row, scratch, skip, table

PEER = os.environ.get("RUMORMILL_BENCH_PEER", RUMORMILL)

# Without snapshots all seeds cost the same, and 16 have their share of one audit.
PEER_SEEDS = 16
FIRST_SEEDS = range(1, 8000, 1000)


class Example(NamedTuple):
    command: str
    server: str
    # The Python module that its client imports.
    library: str
    # The options with which it passes and fails, if it can.
    correct: str | None
    broken: str | None
    seeds: int = 200


ECHO = "-w echo --node-count=3 --time-limit=10 --rate=10 --bin=node.py echo"
EXAMPLES = {
    "echo": Example("maelstrom explore", "python3", "json", ECHO, None),
    "echo-with-kills": Example("maelstrom explore --nemesis=kill", "python3", "json", ECHO, None),
    "redis": Example("explore redis.star", "redis-server", "redis", "--appendfsync=always", ""),
    "redis-sentinel": Example("explore redis-sentinel.star", "redis-server", "redis", None, ""),
    "etcd": Example("explore etcd.star", "etcd", "etcd3gw", "", "--reads=serializable"),
    "sqlite": Example("explore sqlite.star", "python3", "sqlite3", "", "--synchronous=off", 50),
    "postgres": Example("explore postgres.star", "initdb", "psycopg2", "", "--fsync=off", 50),
    "zookeeper": Example("explore zookeeper.star", "java", "kazoo", "", "--force-sync=no", 50),
    "store": Example("explore store.star", "rumormill", "redis", "", None, 50),
}


def search(example: Example, options: str, *, is_peer: bool = False, codes: tuple[int, ...] = (0,)) -> Run:
    words = f"{example.command} --no-guidance --json {options}".split()
    if is_peer:
        return measure(PEER, *words, env={"RUMORMILL_SNAPSHOT_MEMORY": "0"}, codes=codes)
    return measure(RUMORMILL, *words, codes=codes)


def seeds(examples: dict[str, Example]) -> None:
    table("Example", "Seeds", "CPU s of a seed", "The peer's", "Ratio", "To its own user time", "To real time")
    for name, it in examples.items():
        if it.correct is not None:
            run = search(it, f"--threads=1 --seeds=1..{it.seeds} {it.correct}")
            theirs = search(it, f"--threads=1 --seeds=1..{PEER_SEEDS} {it.correct}", is_peer=True).cpu / PEER_SEEDS
            ours, simulated = run.cpu / it.seeds, run.json()["summary"]["activity"]["virtual_time"]["secs"]
            figures = [ours, theirs, theirs / ours, run.cpu / run.children_user, run.cpu / simulated]
            row(name, it.seeds, *(f"{figure:.3g}" for figure in figures))


def failures(examples: dict[str, Example]) -> None:
    table("Example", "CPU s to find, shrink and explain", "The peer's", "Ratio", "Faults and calls left")
    for name, it in examples.items():
        if it.broken is not None:
            ours, theirs = (search(it, f"--threads=1 {it.broken}", is_peer=peer, codes=(1,)) for peer in (False, True))
            left = " and ".join(str(run.json()["failure"]["faults"]) for run in (ours, theirs))
            row(name, f"{ours.cpu:.0f}", f"{theirs.cpu:.0f}", f"{theirs.cpu / ours.cpu:.1f}", left)


def finds(examples: dict[str, Example]) -> None:
    def cost(example: Example, first: int, is_peer: bool) -> float:
        # A shard ends at its first failure, and does not shrink it.
        options = f"--threads=1 --seeds={first}..{first + 999} --shard=1/1 {example.broken}"
        return search(example, options, is_peer=is_peer, codes=(0, 1)).cpu

    table("Example", f"CPU s to find its bug, from {len(FIRST_SEEDS)} first seeds", "The peer's", "Ratio")
    for name, it in examples.items():
        if it.broken is not None:
            ours, theirs = (mean(cost(it, first, peer) for first in FIRST_SEEDS) for peer in (False, True))
            row(name, f"{ours:.1f}", f"{theirs:.1f}", f"{theirs / ours:.2f}")


def threads(examples: dict[str, Example]) -> None:
    table("Example", "Seeds a second on one thread", "On two", "Ratio")
    for name, it in examples.items():
        if it.correct is not None:
            one, two = (search(it, f"--threads={count} --seeds=1..{it.seeds} {it.correct}").wall for count in (1, 2))
            row(name, f"{it.seeds / one:.3g}", f"{it.seeds / two:.3g}", f"{one / two:.2f}")


PARTS: dict[str, Callable[[dict[str, Example]], None]] = {it.__name__: it for it in (seeds, failures, finds, threads)}


def can_run(name: str) -> bool:
    if find_spec(EXAMPLES[name].library) is None:
        skip(f"{name} needs the Python module {EXAMPLES[name].library}")
        return False
    return is_installed(EXAMPLES[name].server)


def main(part: str = "seeds", *names: str) -> None:
    if part not in PARTS or not set(names) <= EXAMPLES.keys():
        sys.exit(f"{__doc__}The examples are {', '.join(EXAMPLES)}.")
    # The hosts start `rumormill` and `python3` by name.
    folders = [str(Path(program).parent) for program in (RUMORMILL, sys.executable)]
    os.environ["PATH"] = os.pathsep.join([*folders, os.environ["PATH"]])
    shutil.copytree(ROOT / "examples/servers", ".", dirs_exist_ok=True, ignore=shutil.ignore_patterns("shop"))
    shutil.copy(ROOT / "examples/maelstrom/node.py", ".")
    examples = {name: EXAMPLES[name] for name in names or EXAMPLES if can_run(name)}
    if "store" in examples:
        measure(RUMORMILL, "store", "init", "--dir=shop", "--hosts=10.0.0.1,10.0.0.2,10.0.0.3")
    PARTS[part](examples)


if __name__ == "__main__":
    with scratch():
        main(*sys.argv[1:])
