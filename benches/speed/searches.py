"""Searches of protocols. The baseline handles as many events in a search of Rust code that is linked in."""

import json
import re
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import ROOT, RUMORMILL, Cost, built, measure

BASELINE = "baseline: the template, linked in"


def search(program: object, experiment: object, seeds: int) -> tuple[Cost, int]:
    """Returns the cost and the events of a search."""
    run = measure(program, "explore", experiment, f"--seeds=1..{seeds}", "--no-guidance", "--threads=1", "--json")
    return run.cpu_cost(), int(run.json()["summary"]["events"])


def template_with(protocol: str, name: str) -> Path:
    """Writes the experiment of `rumormill new`, with another `protocol`."""
    text = (ROOT / "tests/template/experiments/gossip.star").read_text()
    file = Path(name).absolute()
    file.write_text(re.sub(r"protocol = .*", lambda _: f"protocol = {protocol},", text))
    return file


def compare_search(comparisons: Comparisons, job: Job, experiment: object, usual_seeds: int) -> None:
    events: dict[int, int] = {}

    def ours(seeds: int) -> Cost:
        cost, events[seeds] = search(RUMORMILL, experiment, seeds)
        return cost

    def linked_in(seeds: int) -> Cost:
        cost, its_events = search(built("bin", "gossip-lab"), template_with("'gossip'", "linked.star"), 200)
        return Cost(cost.seconds * events[seeds] / its_events)

    comparisons.add(job, tenfold(usual_seeds), ours, linked_in)


def compare(comparisons: Comparisons) -> None:
    child = f"lock_step([{json.dumps(str(built('bin', 'gossip')))}], name = 'child')"
    for name, interface, experiment, seeds in [
        ("the template", "Rust, in a child", template_with(child, "child.star"), 50),
        ("ABD", "Python", ROOT / "examples/python/abd.star", 10),
        ("`raft`", "command", "raft", 40),
        ("`store-faults`", "command", "store-faults", 8),
        ("`dht`", "command", "dht", 8),
        ("`community`", "command", "community", 8),
    ]:
        compare_search(comparisons, Job(f"search {name}, {{}} seeds", interface, BASELINE), experiment, seeds)
