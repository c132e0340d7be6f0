"""Compares the speed of rumormill-tokio, madsim and turmoil on one program, and measures the cost of starting a run.

Usage: cargo xtask bench tokio

The figures are datagrams received per CPU second, including the start of each run: medians of three rounds.
"""

import statistics
from pathlib import Path

from measuring import ROOT, TARGET, measure, row, table

# The name, the hosts, the milliseconds between heartbeats, and the runs of each simulator.
LOADS = [
    ("2 hosts, ping-pong", 2, 0, {"rumormill": 16, "madsim": 96, "turmoil": 16}),
    ("5 hosts, heartbeats every 100 ms", 5, 100, {"rumormill": 16, "madsim": 96, "turmoil": 8}),
    ("25 hosts, heartbeats every second", 25, 1000, {"rumormill": 4, "madsim": 32, "turmoil": 1}),
]


def build(simulator: str) -> Path:
    workspace, flags = ("madsim", "--cfg madsim") if simulator == "madsim" else ("tokio", "")
    target = TARGET / f"benches-{workspace}"
    command = ["cargo", "build", "--quiet", "--release", f"--bin=on_{simulator}", f"--target-dir={target}"]
    measure(*command, cwd=ROOT / "benches" / workspace, env={"RUSTFLAGS": flags})
    return target / "release" / f"on_{simulator}"


def simulate(program: Path, hosts: int, period: int, runs: int) -> tuple[int, float]:
    """Returns the datagrams and the CPU seconds of the runs."""
    run = measure(program, env={"HOSTS": str(hosts), "PERIOD": str(period), "RUNS": str(runs)})
    return int(run.output), run.cpu


def main() -> None:
    programs = {simulator: build(simulator) for simulator in ("rumormill", "madsim", "turmoil")}
    table("Load", "Ours", "madsim", "turmoil", "Ratio to madsim", "Ratio to turmoil")
    for name, hosts, period, runs in LOADS:
        rounds = [[simulate(programs[it], hosts, period, runs[it]) for it in programs] for _ in range(3)]
        ours, *theirs = (statistics.median(count / cpu for count, cpu in it) for it in zip(*rounds, strict=True))
        cells = [f"{speed:,.0f}" for speed in (ours, *theirs)] + [f"{ours / speed:.2g}" for speed in theirs]
        row(name, *cells)
    for hosts in (2, 5, 25):
        seconds = simulate(programs["rumormill"], hosts, 9000, 16)[1]
        print(f"A run of {hosts} hosts with one heartbeat each costs {seconds / 16 * 1000:.1f} ms.")


if __name__ == "__main__":
    main()
