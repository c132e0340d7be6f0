"""Searches the tokio services of tokio/. A test reports a failure only when it is shrunk, so that time counts too."""

import contextlib
import functools
import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

from measuring import ROOT, TARGET
from metered import Metered
from searching import Cause, Outcome

HIT = re.compile(r"^hit at seed (\d+): (.*)\n", re.MULTILINE)


@functools.cache
def program() -> str:
    """As in a user's `cargo test`, the code under test is not optimized."""
    if built := os.environ.get("RUMORMILL_BENCH_SERVICES"):
        return built
    options = ["--quiet", "--locked", "--release", "--package=rumormill-sdk-tests", "--example=service-search"]
    subprocess.run(["cargo", "rustc", *options, "--", "-Copt-level=0"], cwd=ROOT, check=True)
    return str(TARGET / "release/examples/service-search")


def search(service: str, folder: Path, first_seed: int, budget: float, is_enough: Callable[[Outcome], bool]) -> Outcome:
    outcome = Outcome()
    variables = {"SERVICE": service, "FIRST_SEED": str(first_seed)}
    with contextlib.closing(Metered([program()], variables, folder / "output")) as command:
        for errors in command.run_for(budget):
            for seed, reason in HIT.findall(errors)[len(outcome.causes) :]:
                outcome.causes.append(Cause(int(seed), reason, str(folder / "output"), command.cpu))
            if is_enough(outcome):
                break
    outcome.cpu = command.cpu
    outcome.error = command.errors if command.has_ended else None
    return outcome
