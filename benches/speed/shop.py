"""Measures how long a search of the example shop's Compose file takes to find, shrink and explain each planted bug.

Usage: cargo xtask bench shop [BUG...]

It needs the packages that examples/compose/shop/make_images.py names.
"""

import shutil
import sys
from typing import NamedTuple

from measuring import ROOT, RUMORMILL, measure, row, scratch, spread, table

SHOP = ROOT / "examples/compose/shop"
FIRST_SEEDS = range(1, 5000, 1000)
TIME_BUDGET = "180s"


class Bug(NamedTuple):
    # The Compose files of its search.
    files: list[str]
    # Words that the report has only if it is about this bug.
    symptom: str


HEALTH_CHECKS = ["compose.yaml"]
REQUESTS = ["compose.yaml", "orders.yaml"]
BUGS = {
    "no-reconnect": Bug(HEALTH_CHECKS, "api never recovers"),
    "no-timeout": Bug(HEALTH_CHECKS, "worker never recovers"),
    "start-order": Bug(HEALTH_CHECKS, "api never gets ready"),
    "stops-consuming": Bug(HEALTH_CHECKS, "worker never recovers"),
    "early-ack": Bug(REQUESTS, "its id never appears"),
    "double-retry": Bug(REQUESTS, "more than once"),
}


def search(name: str, first_seed: int) -> float | None:
    """Returns the CPU seconds of a search that finds the bug."""
    files = [word for file in BUGS[name].files for word in ("-f", file)]
    options = ["--threads=1", f"--seeds={first_seed}..{first_seed + 999}", f"--time-budget={TIME_BUDGET}"]
    run = measure(RUMORMILL, "explore", *files, *options, env={"BUG": name}, codes=(0, 1))
    return run.cpu if run.code == 1 and BUGS[name].symptom in run.output else None


def main(*names: str) -> None:
    if not set(names) <= BUGS.keys():
        sys.exit(f"{__doc__}The bugs are {', '.join(BUGS)}.")
    for file in REQUESTS:
        shutil.copy(SHOP / file, ".")
    measure(sys.executable, "-B", SHOP / "make_images.py", "images")
    table("`BUG`", "Finds", "CPU s")
    for name in names or BUGS:
        found = [seconds for first in FIRST_SEEDS if (seconds := search(name, first)) is not None]
        row(f"`{name}`", f"{len(found)} of {len(FIRST_SEEDS)}", spread(found, ".0f") if found else "")


if __name__ == "__main__":
    with scratch():
        main(*sys.argv[1:])
