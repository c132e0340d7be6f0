"""The checks of examples/workloads/sql."""

import math
import runpy
from pathlib import Path

import pytest

from rumormill._workload import Operation, is_check

PROMISES = runpy.run_path(str(Path(__file__).parents[2] / "examples/workloads/sql/promises.py"))


def call(start, f, result, value=None, type="ok", took=0.5):
    return Operation(start, f, value, type, result, start, math.inf if type == "info" else start + took)


def append(start, **outcome):
    return call(start, "serializable.txn", [["append", 1, 10]], **outcome)


def read(start, found, level="serializable"):
    return call(start, f"{level}.txn", [["r", 1, found]])


def dump(found):
    return call(9, "dump", {"serializable 1": found})


def violated(history):
    names = []
    for name, check in PROMISES.items():
        if is_check(name, check):
            try:
                check(history)
            except AssertionError as error:
                assert "#" in str(error)
                names.append(name.removeprefix("check_"))
    return names


@pytest.mark.parametrize(
    "history",
    [
        [],
        [append(1), read(2, [10]), dump([10])],
        [append(1, type="info"), read(2, []), dump([10])],
        [append(1, type="fail"), dump([])],
        [append(1, took=20), dump([])],
        [append(1, took=2), read(2, []), dump([10])],
        [append(1), read(2, [], level="read_committed"), dump([10])],
        [call(1, "book", 0, value=7), call(2, "book", 1, value=7), call(3, "book", 0, value=8)],
        [call(1, "ticket", 1), call(2, "ticket", 33)],
        [call(1, "ticket", "timed out", type="fail"), call(2, "ticket", "timed out", type="fail")],
        [call(1, "audit", []), call(2, "compare", []), call(3, "audit", "timed out", type="fail")],
    ],
)
def test_a_correct_server_is_not_blamed(history):
    assert violated(history) == []


@pytest.mark.parametrize(
    ("promise", "history"),
    [
        ("durable", [append(1), read(2, []), dump([])]),
        ("fresh", [append(1), read(2, []), dump([10])]),
        ("no_phantoms", [call(1, "book", 0, value=7), call(2, "book", 0, value=7)]),
        ("tickets", [call(1, "ticket", 1), call(2, "ticket", 1)]),
        ("indexes", [call(1, "audit", ["the primary keys [3] repeat"])]),
        ("intact", [call(1, "rows.add", "damage: invalid page in block 3", type="info")]),
        ("replicas", [call(1, "compare", ["a also has [('accounts', 1, 20)]"])]),
    ],
)
def test_each_broken_promise_violates_just_its_own_check(promise, history):
    assert violated(history) == [promise]
