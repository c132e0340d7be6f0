"""Measures how much less CPU time this checkout needs than another, on the other's experiments.

Usage: cargo xtask bench speed-ups CHECKOUT [WORK...]

The two alternate for ROUNDS rounds, by default 3, and a time includes that of all children. RUMORMILL_BENCH_PEER names
the other checkout's binary, if that is built already. A search runs its seeds alone unless it is called guided, so
both sides simulate the same plans.
"""

import os
import shutil
import sys
from collections.abc import Callable
from functools import cache
from pathlib import Path
from statistics import median
from typing import NamedTuple

from measuring import ROOT, RUMORMILL, TARGET, Run, measure, row, scratch, spread, table
from tokio_speed import LOADS

ROUNDS = int(os.environ.get("ROUNDS", "3"))

TOKIO_MANIFEST = """
[package]
name = "{side}"
edition = "2024"

[[bin]]
name = "{side}-loads"
path = "loads/bin/on_rumormill.rs"

[[bin]]
name = "{side}-template"
path = "template.rs"

[lib]
name = "my_service"
path = "service/lib.rs"

[dependencies]
axum = "0.8"
futures-util = "0.3"
hyper-util = {{ version = "0.1", features = ["client-legacy", "http1", "tokio"] }}
rumormill-tokio.path = "{checkout}/crates/tokio"
serde = "1"
serde_json = "1"
tokio = {{ version = "1", features = ["full"] }}

[workspace]
"""

TEMPLATE_MAIN = """
fn main() -> Result<(), Failure> {
    let unguided = |it: &mut Cluster| {
        cluster(it);
        (it.guided, it.threads) = (false, Some(1));
    };
    rumormill_tokio::explore(unguided).map(drop)
}
"""


class Side(NamedTuple):
    name: str
    checkout: Path
    # Has the experiments, which are the same for both sides.
    sources: Path


class Cost(NamedTuple):
    run: Run
    # What the time is divided by. A guided search chooses its own runs, so it counts its events.
    work: int = 1


@cache
def binary(side: Side) -> str:
    if side.checkout == ROOT:
        return RUMORMILL
    if "RUMORMILL_BENCH_PEER" not in os.environ:
        measure("cargo", "build", "--release", "--locked", "--target-dir=target", cwd=side.checkout)
    return os.environ.get("RUMORMILL_BENCH_PEER", str(side.checkout / "target/release/rumormill"))


@cache
def tokio_programs(side: Side) -> Path:
    """Builds the template of `rumormill new --tokio` and the loads of `cargo xtask bench tokio` on a side's library."""
    crate, template = TARGET / "speed-ups" / side.name, side.sources / "crates/cli/src/new/tokio"
    shutil.copytree(side.sources / "benches/tokio/speed/src", crate / "loads", dirs_exist_ok=True)
    shutil.copytree(template / "src", crate / "service", dirs_exist_ok=True)
    shutil.copy(ROOT / "Cargo.lock", crate)
    (crate / "template.rs").write_text((template / "tests/simulation.rs").read_text() + TEMPLATE_MAIN)
    (crate / "Cargo.toml").write_text(TOKIO_MANIFEST.format(side=side.name, checkout=side.checkout))
    measure("cargo", "build", "--release", f"--target-dir={crate.parent}", cwd=crate)
    return crate.parent / "release"


def search(experiment: str, seeds: int, *more: str, is_guided: bool = False) -> Callable[[Side], Cost]:
    def cost(side: Side) -> Cost:
        target = side.sources / "examples" / experiment if experiment.endswith(".star") else experiment
        options = [f"--seeds=1..{seeds}", "--threads=1", "--json", *([] if is_guided else ["--no-guidance"])]
        run = measure(binary(side), "explore", target, *options, *more)
        return Cost(run, run.json()["summary"]["events"] if is_guided else 1)

    return cost


def flood(side: Side) -> Cost:
    options = ["--peers=1000000", "--messages=1 if peerid == 1 else 0", "--record=runs"]
    with scratch():
        return Cost(measure(binary(side), "run", "flood", *options))


def template(side: Side) -> Cost:
    return Cost(measure(tokio_programs(side) / f"{side.name}-template"))


def load(hosts: int, period: int, runs: int) -> Callable[[Side], Cost]:
    variables = {"HOSTS": str(hosts), "PERIOD": str(period), "RUNS": str(runs)}
    return lambda side: Cost(measure(tokio_programs(side) / f"{side.name}-loads", env=variables))


WORKS: dict[str, Callable[[Side], Cost]] = {
    "etcd": search("servers/etcd.star", 32),
    "postgres": search("servers/postgres.star", 16),
    "zookeeper": search("servers/zookeeper.star", 16),
    # Debian 12's etcd has a known bug in its locks.
    "general-etcd": search("workloads/etcd/etcd.star", 8, "--skip-check=check_locks"),
    "tokio-template": template,
    **{f"tokio-{hosts}-hosts": load(hosts, period, runs["rumormill"]) for _, hosts, period, runs in LOADS},
    "raft": search("raft", 1000),
    "raft-guided": search("raft", 200, is_guided=True),
    "store": search("store-faults", 60),
    "store-guided": search("store-faults", 30, is_guided=True),
    "python": search("python/abd.star", 300),
    "python-guided": search("python/abd.star", 100, is_guided=True),
    "flood": flood,
}


def main(checkout: Path, names: list[str]) -> None:
    # The hosts start `python3` by name.
    os.environ["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    sides = [Side("theirs", checkout, checkout), Side("ours", ROOT, checkout)]
    table("Work", "Their CPU s", "Ours", "Speed-up", "Their MB", "Ours")
    for name in names:
        rounds = [[WORKS[name](side) for side in sides] for _ in range(ROUNDS)]
        ratios = ((theirs.run.cpu / theirs.work) / (ours.run.cpu / ours.work) for theirs, ours in rounds)
        runs = [[cost.run for cost in costs] for costs in zip(*rounds, strict=True)]
        seconds = (f"{median(run.cpu for run in it):.2f}" for it in runs)
        megabytes = (f"{median(run.megabytes for run in it):.0f}" for it in runs)
        row(name, *seconds, spread(ratios), *megabytes)


if __name__ == "__main__":
    if len(sys.argv) < 2 or not Path(sys.argv[1], "Cargo.toml").is_file() or not set(sys.argv[2:]) <= WORKS.keys():
        sys.exit(f"{__doc__}The works are {', '.join(WORKS)}.")
    other = Path(sys.argv[1]).resolve()
    with scratch():
        main(other, sys.argv[2:] or list(WORKS))
