"""Times each feature beside its best peer, on a usual input and on a large one, and prints the ratios, worst first.

Usage: cargo xtask bench all [SUBJECT [WORD...]]

The words choose among the subject's rows.
"""

import sys
import time

import charts
import containers
import failures
import histories
import movies
import overlay
import peers
import projects
import recordings
import ring
import searches
import servers
import simulators
import store
from comparing import Comparisons
from measuring import scratch

# The jobs of the five older systems come first.
MODULES = [peers, store, movies, charts, ring, overlay]
MODULES += [projects, simulators, searches, servers, failures, histories, recordings, containers]
SUBJECTS = {module.__name__: module.compare for module in MODULES}


def main(arguments: list[str]) -> None:
    if arguments and arguments[0] not in SUBJECTS:
        sys.exit(f"{__doc__}The subjects are {', '.join(SUBJECTS)}.")
    comparisons = Comparisons(arguments[1:])
    began = time.monotonic()
    try:
        for subject in arguments[:1] or SUBJECTS:
            with scratch():
                SUBJECTS[subject](comparisons)
    finally:
        comparisons.print()
    print(f"That took {(time.monotonic() - began) / 60:.0f} minutes.")


if __name__ == "__main__":
    main(sys.argv[1:])
