"""What follows a search's first failure: shrinking and explaining it, `verify` and `pack`."""

import shutil
from functools import partial
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import ROOT, RUMORMILL, Cost, can_import, is_installed, measure
from servers import copy_examples

FINDING = "baseline: only finding it"
ONCE = [1]


def find(experiment: list[object], peers: int, *options: str) -> Cost:
    sized = [str(word).format(peers) for word in experiment]
    shutil.rmtree("failures", ignore_errors=True)
    return measure(RUMORMILL, "explore", *sized, "--seeds=1..1000", "--threads=1", *options, codes=[1]).cpu_cost()


def find_only(experiment: list[object], peers: int) -> Cost:
    # A shard ends at its first failure, and does not shrink it.
    return find(experiment, peers, "--shard=1/1")


def saved_failure() -> Path:
    return next(Path("failures").glob("*.star"))


def compare_verify(comparisons: Comparisons, name: str, broken: list[object], fix: str) -> None:
    found: list[Cost] = []

    def verify(_: int) -> Cost:
        found.append(find(broken, 0))
        return measure(RUMORMILL, "verify", saved_failure(), fix, "--threads=1").cpu_cost()

    job = Job(f"`verify` a fix of {name}", "command", "baseline: finding and shrinking its bug")
    comparisons.add(job, ONCE, verify, lambda _: found[-1])


def pack(_: int) -> Cost:
    if not any(Path("failures").glob("redis*.star")):
        find(["redis.star"], 0)
    return measure(RUMORMILL, "pack", saved_failure(), "--include-home", "--output=failure.pack").cpu_cost()


def archive(_: int) -> Cost:
    """Compresses the pack's content again, which is less work than finding it too."""
    Path("content").mkdir(exist_ok=True)
    measure("tar", "-xf", "failure.pack", "-C", "content")
    return measure("tar", "-czf", "content.tar.gz", "content").cpu_cost()


def compare(comparisons: Comparisons) -> None:
    raft: list[object] = ["raft", "--bug=always-truncates"]
    flood: list[object] = ["flood-faults", "--anti-entropy=no", "--peers={}"]
    abd: list[object] = [ROOT / "examples/python/abd.star", "--write-back=no"]
    for work, interface, experiment, sizes in [
        ("shrink and explain a bug of `raft`", "command", raft, ONCE),
        ("shrink and explain a bug of a flood, {} peers", "command", flood, tenfold(5)),
        ("shrink and explain a bug of ABD", "Python", abd, ONCE),
    ]:
        comparisons.add(Job(work, interface, FINDING), sizes, partial(find, experiment), partial(find_only, experiment))
    compare_verify(comparisons, "`raft`", raft, "--bug=none")

    if is_installed("redis-server") and can_import("redis"):
        copy_examples()
        job = Job("shrink and explain a bug of Redis", "command", FINDING)
        comparisons.add(job, ONCE, partial(find, ["redis.star"]), partial(find_only, ["redis.star"]))
        comparisons.add(Job("`pack` a failure of Redis", "command", "`tar -cz`"), ONCE, pack, archive)
