"""Runs the experiments of examples/servers seed by seed, until one fails.

Usage: cargo xtask bench servers [SEEDS]
"""

import os
import shutil
import sys
from importlib.util import find_spec
from pathlib import Path
from statistics import mean
from typing import NamedTuple

from measuring import ROOT, RUMORMILL, is_installed, measure, row, scratch, skip, table


class Example(NamedTuple):
    title: str
    arguments: str
    server: str
    # The Python module that its client imports.
    library: str


EXAMPLES = [
    Example("one Redis with `everysec`", "redis.star", "redis-server", "redis"),
    Example("Redis with a replica and Sentinels", "redis-sentinel.star", "redis-server", "redis"),
    Example("etcd with serializable reads", "etcd.star --reads serializable", "etcd", "etcd3gw"),
    Example("etcd with linearizable reads", "etcd.star", "etcd", "etcd3gw"),
    Example("`store serve`", "store.star", "rumormill", "redis"),
]


def can_run(example: Example) -> bool:
    if find_spec(example.library) is None:
        skip(f"{example.title} needs `pip install {example.library}`")
        return False
    return is_installed(example.server)


def try_seeds(example: Example, seeds: int) -> None:
    costs, first_failure = [], f"none of {seeds}"
    for seed in range(1, seeds + 1):
        run = measure(RUMORMILL, "run", *example.arguments.split(), f"--seed={seed}", "--no-record", codes=(0, 1))
        if run.code == 1:
            first_failure = str(seed)
            break
        costs.append(run.cpu)
    row(example.title, first_failure, f"{mean(costs):.1f}" if costs else "")


def main(seeds: str = "10") -> None:
    # The hosts start `rumormill` and `python3` by name.
    folders = [str(Path(program).parent) for program in (RUMORMILL, sys.executable)]
    os.environ["PATH"] = os.pathsep.join([*folders, os.environ["PATH"]])
    shutil.copytree(ROOT / "examples/servers", ".", dirs_exist_ok=True, ignore=shutil.ignore_patterns("shop"))
    measure(RUMORMILL, "store", "init", "--dir=shop", "--hosts=10.0.0.1,10.0.0.2,10.0.0.3")
    examples = [example for example in EXAMPLES if can_run(example)]
    table("Experiment", "First failing seed", "CPU s of a passing `run`")
    for example in examples:
        try_seeds(example, int(seeds))


if __name__ == "__main__":
    with scratch():
        main(*sys.argv[1:])
