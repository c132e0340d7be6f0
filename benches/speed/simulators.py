"""The simulator, tokio code and the model checker, beside madsim, turmoil and stateright."""

from functools import cache, partial
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import ROOT, RUMORMILL, TARGET, Cost, built, measure

# The work, the hosts, the milliseconds between heartbeats, and the usual number of runs.
TOKIO_LOADS = [("ping-pong", 2, 0, 4), ("5 hosts' heartbeats", 5, 100, 4), ("25 hosts' heartbeats", 25, 1000, 1)]
PING_RUNS = 5


@cache
def built_apart(workspace: str, name: str) -> Path:
    """Builds a program of a peer that has a workspace of its own."""
    target = TARGET / f"benches-{workspace}"
    flags = {"RUSTFLAGS": "--cfg madsim"} if workspace == "madsim" else {}
    command = ["cargo", "build", "--release", f"--bin={name}", f"--target-dir={target}"]
    measure(*command, cwd=ROOT / "benches" / workspace, env=flags)
    return target / "release" / name


def flood(peers: int) -> Cost:
    options = ["--peers", peers, "--messages", "1 if peerid == 1 else 0", "--no-record", "--threads=1"]
    return measure(RUMORMILL, "run", "flood", *options).cpu_cost()


def ping(peers: int) -> Cost:
    return measure(built("bench", "simulators"), peers, PING_RUNS).cpu_cost()


def on_madsim(load: str, runs: int, peers: int) -> Cost:
    return measure(built_apart("madsim", "rumormill-bench-madsim"), load, peers, runs).cpu_cost()


def run_hosts(simulator: str, hosts: int, period: int, runs: int) -> Cost:
    name = f"on_{simulator}"
    program = built_apart("madsim", name) if simulator == "madsim" else built("bench", name)
    return measure(program, env={"HOSTS": str(hosts), "PERIOD": str(period), "RUNS": str(runs)}).cpu_cost()


def check_paxos(tool: str, states: int) -> Cost:
    clients = {16_668: 2, 1_194_428: 3}[states]
    run = measure(built_apart("stateright", "rumormill-bench-stateright"), tool, "paxos", clients, 1)
    assert int(run.output) == states, f"{tool} has visited {run.output} states"
    return run.cpu_cost()


def compare(comparisons: Comparisons) -> None:
    job = Job("flood {} simulated peers", "command", "madsim")
    comparisons.add(job, tenfold(2000), flood, partial(on_madsim, "flood", 1))
    job = Job("ping among {} simulated peers", "Rust", "madsim")
    comparisons.add(job, tenfold(500), ping, partial(on_madsim, "ping", PING_RUNS))

    for work, hosts, period, runs in TOKIO_LOADS:
        ours = partial(run_hosts, "rumormill", hosts, period)
        # madsim needs its own fork of every library that uses tokio, so one load stands for it.
        for peer in ["turmoil", "madsim"] if hosts == 5 else ["turmoil"]:
            job = Job(f"tokio: {work}, {{}} runs", "Rust", peer)
            comparisons.add(job, tenfold(runs), ours, partial(run_hosts, peer, hosts, period))

    job = Job("check {} states of Paxos", "Rust", "stateright")
    comparisons.add(job, [16_668, 1_194_428], partial(check_paxos, "rumormill"), partial(check_paxos, "stateright-dfs"))
