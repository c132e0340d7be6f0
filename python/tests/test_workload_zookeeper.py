"""Each check of examples/workloads/zookeeper accepts one history, and rejects a similar one."""

import math
import runpy
from pathlib import Path

import pytest

from rumormill._workload import Operation

WORKLOAD = runpy.run_path(str(Path(__file__).parents[2] / "examples/workloads/zookeeper/workload.py"))
CHECKS = {name.removeprefix("check_"): it for name, it in WORKLOAD.items() if name.startswith("check_")}


def history(calls):
    """One call follows another, by default in a session of its own. Those without a result have unknown outcomes."""
    return [
        Operation(id, f, value, "info", None, id, math.inf)
        if result is None
        else Operation(id, f, value, "ok", {"at": "a", "session": str(id), **result}, id, id + 0.5)
        for id, (f, value, result) in enumerate(calls)
    ]


def write(zxid, *steps, **result):
    return "multi", {"steps": steps}, zxid and {"zxid": zxid, **result}


def children(zxid, *paths, **result):
    return "children", {}, {"zxid": zxid, "children": paths, **result}


def get(zxid, value, modified, watched=None):
    return "get", {"path": "/a"}, {"zxid": zxid, "node": {"value": value, "modified": modified}, "watched": watched}


X, Y = ["create", "/a", "x"], ["set", "/a", "y"]
FIRST, SECOND = ["append", "/n1-", "1"], ["append", "/n2-", "2"]
N1, N2 = "/n1-0000000001", "/n2-0000000002"
EPHEMERAL = write(1, ["ephemeral", "/e1", "1"], session="s")

# A check, some calls, and a valid and an invalid last call.
CASES = [
    ("write_order", [write(2, X)], write(3, Y), write(1, Y)),
    ("session_order", [children(2, session="s")], children(1), children(1, session="s")),
    ("durable", [write(2, FIRST)], children(1), children(2)),
    ("agreement", [write(None, FIRST), children(2, N1)], children(1), children(3)),
    ("reads", [write(1, X), write(2, Y)], get(1, "x", 1), get(2, "x", 1)),
    ("reads", [write(None, Y), write(2, X)], get(3, "y", 3), get(3, "y", 1)),
    ("atomic", [write(None, FIRST, SECOND)], children(1, N1, N2), children(1, N1)),
    ("versions", [], write(1, Y, expected=3, version=4), write(1, Y, expected=3, version=5)),
    ("sequence", [write(1, FIRST), write(2, SECOND)], children(2, N1, N2), children(2, N1, "/n2-0000000001")),
    ("ephemerals", [EPHEMERAL, write(3, X, session="s")], children(4), children(2)),
    ("ephemerals", [EPHEMERAL, ("close", {}, {"zxid": 3, "session": "s"})], children(2, "/e1"), children(3, "/e1")),
    ("watches", [write(1, X), write(2, Y)], get(2, "y", 2), get(2, "y", 2, watched=1)),
]


@pytest.mark.parametrize(("name", "start", "valid", "invalid"), CASES)
def test_check(name, start, valid, invalid):
    for check in CHECKS.values():
        check(history([*start, valid]))
    with pytest.raises(AssertionError, match=r"#\d"):
        CHECKS[name](history([*start, invalid]))


def test_every_check_has_a_case():
    assert {name for name, *_ in CASES} == set(CHECKS)
