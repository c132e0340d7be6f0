"""Launching real peers, drawing them, and their signed messages."""

import subprocess
import sys
import time
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import ROOT, RUMORMILL, Cost, built, can_import, is_installed, measure, serving

ONE_MESSAGE = ["--messages", "1 if peerid == 1 else 0"]
IPV8_PEER = ROOT / "benches/communities/ipv8_peer.py"
# Both libraries send for a fixed time, at a rate of about this many messages a second.
MESSAGES_A_SECOND = 10_000


def launch(peers: int) -> Cost:
    return measure(RUMORMILL, "run", "flood", "--as=processes", "--peers", peers, *ONE_MESSAGE).wall_cost()


def launch_ipv8(peers: int) -> Cost:
    """Starts peers that end as soon as they listen, and so have less to do than ours."""
    began = time.monotonic()
    command = [sys.executable, str(IPV8_PEER)]
    processes = [subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) for _ in range(peers)]
    assert not any([process.wait() for process in processes])
    return Cost(time.monotonic() - began)


def recorded_flood(peers: int) -> Path:
    runs = Path(f"flood-{peers}").absolute()
    if not runs.exists():
        measure(RUMORMILL, "run", "flood", "--peers", peers, *ONE_MESSAGE, "--record", runs)
    return next(runs.iterdir())


def draw(peers: int) -> Cost:
    script = ROOT / "ui/test/time-drawing.mjs"
    run = measure("node", script, recorded_flood(peers), peers, env={"RUMORMILL_BIN": RUMORMILL})
    return Cost(float(run.output.split("seconds:")[1].split()[0]))


def draw_with_graphviz(peers: int) -> Cost:
    measure(RUMORMILL, "export", recorded_flood(peers), "--format=dot", "--output=flood.dot")
    # Like the page at this size: points on a circle, and straight lines without labels.
    style = ["-Ktwopi", "-Nshape=point", "-Elabel=", "-Earrowhead=none", "-Gsize=12,7", "-Gdpi=100"]
    Path("plain.dot").write_text(measure("gvpr", "-c", 'E { label = ""; }', "flood.dot").output)
    return measure("dot", *style, "-Tpng", "-oflood.png", "plain.dot").wall_cost()


def send_signed(messages: int) -> Cost:
    seconds = messages / MESSAGES_A_SECOND
    run = measure(built("bench", "communities"), seconds)
    return Cost(seconds * messages / int(run.output), run.megabytes)


def send_signed_with_ipv8(messages: int) -> Cost:
    seconds = messages / MESSAGES_A_SECOND
    with serving(sys.executable, IPV8_PEER) as receiver:
        assert receiver.stdout
        sent = int(measure(sys.executable, IPV8_PEER, receiver.stdout.readline().strip(), seconds).output)
    return Cost(seconds * messages / sent)


def compare(comparisons: Comparisons) -> None:
    if can_import("ipv8"):
        comparisons.add(Job("launch {} real peers", "command", "pyipv8"), tenfold(5), launch, launch_ipv8)
        job = Job("send {} signed messages", "Rust", "pyipv8")
        comparisons.add(job, tenfold(3000), send_signed, send_signed_with_ipv8)
    if is_installed("node", "dot"):
        comparisons.add(Job("draw {} peers", "page", "Graphviz"), tenfold(100), draw, draw_with_graphviz)
