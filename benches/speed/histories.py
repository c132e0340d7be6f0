"""`rumormill check` beside Porcupine on Porcupine's test data, and on long list-append histories.

RUMORMILL_PORCUPINE names Porcupine's test binary, in its checkout. The two tools must agree on every verdict. Each
history has a process of its own, and our time includes minimizing each anomaly.
"""

import os
import re
import sys
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from comparing import Comparisons, Job, tenfold
from measuring import RUMORMILL, Cost, measure, skip

GENERATOR = Path(__file__).resolve().with_name("list_append.py")
PORCUPINE = Path(os.environ.get("RUMORMILL_PORCUPINE", "")).resolve()

# Parses the numbers of a history, and nothing else.
READ_NUMBERS = "import re, sys; [list(map(int, re.findall(r'\\d+', line))) for line in open(sys.argv[1])]"


class History(NamedTuple):
    # The name of Porcupine's test, which fails unless its verdict is `is_valid`.
    test: str
    file: str
    model: str
    is_valid: bool


def of_etcd(count: int) -> list[History]:
    source = (PORCUPINE.parent / "porcupine_test.go").read_text()
    verdicts = re.findall(r"func TestEtcdJepsen(\d+)\(.*\n.*(true|false)\)", source)[:count]
    return [History(f"TestEtcdJepsen{n}", f"jepsen/etcd_{n}.log", "cas-register", it == "true") for n, it in verdicts]


def of_key_values(kind: str, clients: int) -> list[History]:
    return [History(f"TestKv{clients}Clients{kind.title()}", f"kv/c{clients}-{kind}.txt", "kv", kind == "ok")]


def check(histories: Callable[[int], list[History]], size: int) -> Cost:
    runs = []
    for history in histories(size):
        file = PORCUPINE.parent / "test_data" / history.file
        runs.append(measure(RUMORMILL, "check", "--model", history.model, file, codes=[0 if history.is_valid else 1]))
    return Cost(sum(run.cpu for run in runs), max(run.megabytes for run in runs))


def check_with_porcupine(histories: Callable[[int], list[History]], size: int) -> Cost:
    return Cost(sum(measure(PORCUPINE, f"-test.run=^{it.test}$", cwd=PORCUPINE.parent).cpu for it in histories(size)))


@cache
def list_append(transactions: int) -> Path:
    file = Path(f"{transactions}.edn")
    # A child's peak memory starts at that of this process, so the text does not pass through here.
    measure("sh", "-c", f'"$@" > {file}', "sh", sys.executable, GENERATOR, transactions)
    return file


def check_list_append(transactions: int) -> Cost:
    return measure(RUMORMILL, "check", "--model=list-append", list_append(transactions)).cpu_cost()


def read_numbers(transactions: int) -> Cost:
    return measure(sys.executable, "-c", READ_NUMBERS, list_append(transactions)).cpu_cost()


def compare(comparisons: Comparisons) -> None:
    job = Job("`check` {} list-append transactions", "command", "baseline: Python reads their numbers")
    comparisons.add(job, tenfold(10_000), check_list_append, read_numbers)
    if not PORCUPINE.is_file():
        skip("RUMORMILL_PORCUPINE does not name Porcupine's test binary")
        return
    groups: list[tuple[str, list[int], Callable[[int], list[History]]]] = [
        ("`check` {} histories of etcd", tenfold(10), of_etcd),
        ("`check` a valid history of {} clients", [10, 50], partial(of_key_values, "ok")),
        ("`check` an invalid history of {} clients", [10, 50], partial(of_key_values, "bad")),
    ]
    for work, sizes, histories in groups:
        job = Job(work, "command", "Porcupine")
        comparisons.add(job, sizes, partial(check, histories), partial(check_with_porcupine, histories))
