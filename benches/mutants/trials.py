"""Searches one mutant for some CPU time, and remembers the result, so that no search of one build runs twice."""

import functools
import hashlib
import json
import os
import signal
import subprocess
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, astuple, dataclass
from pathlib import Path
from typing import Literal, TypeVar

from building import FOLDER, Engine
from catalogue import ORIGINAL, subject_of

Item = TypeVar("Item")
Output = TypeVar("Output")
Faults = Literal["calm", "unguided", "guided"]

JOURNAL = FOLDER / "trials.jsonl"
# A mutant may allocate without end.
KIBIBYTES_MAX = 4 << 20
ALL_SEEDS = 10**9


@dataclass(frozen=True)
class Trial:
    mutant: str
    faults: Faults
    first_seed: int
    # In CPU seconds.
    budget: float
    seeds: int = ALL_SEEDS


@dataclass(frozen=True)
class Result:
    # The CPU seconds until the failure, or else until the end of the search.
    cpu: float
    # The property that was violated.
    failure: str | None = None
    # Why the search has ended early without a verdict.
    error: str | None = None
    # Whether all its seeds have passed within the budget.
    has_passed: bool = False


def protocol_command(engine: Engine, trial: Trial) -> list[str]:
    number = "none" if trial.mutant.endswith(ORIGINAL) else str(engine.candidates[trial.mutant])
    seeds = [str(trial.first_seed), str(trial.first_seed + trial.seeds - 1)]
    return [str(engine.protocol_search), subject_of(trial.mutant), number, trial.faults, *seeds]


def search_protocol(engine: Engine, trial: Trial) -> Result:
    # This timer counts CPU time, and outlasts execve(2).
    def start_timer() -> None:
        signal.setitimer(signal.ITIMER_PROF, trial.budget)

    command = ["sh", "-c", f'ulimit -v {KIBIBYTES_MAX}; exec "$@"', "sh", *protocol_command(engine, trial)]
    child = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=start_timer)
    assert child.stdout
    with child.stdout:
        last_line = (child.stdout.read().decode(errors="replace").splitlines() or [""])[-1]
    _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)
    cpu = usage.ru_utime + usage.ru_stime
    if child.returncode == 1:
        return Result(cpu, failure=last_line)
    if child.returncode in (0, -signal.SIGPROF):
        return Result(cpu, has_passed=child.returncode == 0)
    return Result(cpu, error=f"{child.returncode}: {last_line}")


@functools.cache
def digest_of(program: Path) -> str:
    return hashlib.sha256(program.read_bytes()).hexdigest()[:16]


class Journal:
    """The results on this machine. Deleting its file makes all searches run again."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        lines = JOURNAL.read_text().splitlines() if JOURNAL.exists() else []
        self.results = {tuple(key): Result(**result) for key, result in map(json.loads, lines)}

    def run(self, engine: Engine, trial: Trial) -> Result:
        key = (digest_of(engine.protocol_search), *astuple(trial))
        if key not in self.results:
            result = search_protocol(engine, trial)
            with self.lock, JOURNAL.open("a") as file:
                print(json.dumps([key, asdict(result)]), file=file)
                self.results[key] = result
        return self.results[key]


def in_parallel(work: Callable[[Item], Output], items: Iterable[Item], jobs: int) -> list[Output]:
    with ThreadPoolExecutor(jobs) as pool:
        return list(pool.map(work, items))
