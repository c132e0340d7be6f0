"""Searches of whole programs. The baseline is the time that their runs would take on a real clock."""

import os
import shutil
import sys
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import ROOT, RUMORMILL, Cost, can_import, is_installed, measure

INCONCLUSIVE = 3
REAL_TIME = "baseline: real time"
ECHO = "maelstrom explore -w echo --node-count=3 --time-limit=10 --rate=10 --bin=node.py echo"

# The name, the command, the programs and the Python modules that it needs, and the usual number of seeds.
EXAMPLES = [
    ("Maelstrom nodes", ECHO, [], [], 10),
    ("asyncio hosts", f"explore {ROOT}/examples/asyncio/aiohttp-register.star", [], ["aiohttp"], 1),
    ("Redis", "explore redis.star --appendfsync=always", ["redis-server"], ["redis"], 2),
    ("etcd", "explore etcd.star", ["etcd"], ["etcd3gw"], 1),
    ("PostgreSQL", "explore postgres.star", ["pg_ctlcluster"], ["psycopg2"], 1),
]


def compare_with_real_time(comparisons: Comparisons, job: Job, sizes: list[int], command: list[str]) -> None:
    """Compares the CPU time of a search with the virtual time of its runs. `{}` in the command is the size."""
    virtual_seconds: dict[int, float] = {}

    def search(size: int) -> Cost:
        # A search of a few seeds may be inconclusive, which costs the same.
        run = measure(RUMORMILL, *(word.format(size) for word in command), codes=[0, INCONCLUSIVE])
        virtual_seconds[size] = run.json()["summary"]["activity"]["virtual_time"]["secs"]
        return run.cpu_cost()

    comparisons.add(job, sizes, search, lambda size: Cost(virtual_seconds[size]))


def copy_examples() -> None:
    # The hosts start `python3` by name.
    os.environ["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    shutil.copytree(ROOT / "examples/servers", ".", dirs_exist_ok=True)
    shutil.copy(ROOT / "examples/maelstrom/node.py", ".")


def compare(comparisons: Comparisons) -> None:
    copy_examples()
    for name, text, programs, modules, seeds in EXAMPLES:
        if is_installed(*programs) and can_import(*modules):
            command = text.split()
            at = command.index("explore") + 1
            command[at:at] = ["--seeds=1..{}", "--no-guidance", "--threads=1", "--json"]
            job = Job(f"search {name}, {{}} seeds", "command", REAL_TIME)
            compare_with_real_time(comparisons, job, tenfold(seeds), command)
