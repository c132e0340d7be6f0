"""Each check of examples/workloads/etcd accepts one history, and rejects a similar one."""

import math
import random
import runpy
import sys
from pathlib import Path
from unittest.mock import patch

import pytest

from rumormill._workload import Operation

FOLDER = Path(__file__).parents[2] / "examples/workloads/etcd"
with patch.object(sys, "path", [str(FOLDER), *sys.path]):
    WORKLOAD = runpy.run_path(str(FOLDER / "workload.py"))
CHECKS = {name.removeprefix("check_"): it for name, it in WORKLOAD.items() if name.startswith("check_")}


def history(calls):
    """One call follows another. Those without a result have unknown outcomes."""
    return [
        Operation(id, f, value, "info", None, id, math.inf)
        if result is None
        else Operation(id, f, value, "ok", {"at": "a", **result}, id, id + 0.5)
        for id, (f, value, result) in enumerate(calls)
    ]


def put(value, revision, *replaced):
    return "put", {"keys": "a", "value": value}, {"revision": revision, "rows": replaced}


def get(revision, *rows, **options):
    return "get", {"keys": "a", **options}, {"revision": revision, "of": revision, "rows": rows}


def poll(*rows, first=2, progress=0):
    response = {"watch": "w", "keys": "a", "first": first, "events": [[it] for it in rows], "progress": progress}
    return "poll", {}, {"responses": [response]}


def txn(succeeded):
    value = {"keys": "a", "guard": "a", "test": "EQUAL", "writes": {}}
    return "txn", value, {"revision": 3, "operand": 2, "succeeded": succeeded, "rows": [Y], "after": [Y]}


def lists(**result):
    return "inspect", {}, result


X, Y = ["a", "x", 2, 2, 1, 0], ["a", "y", 3, 2, 2, 0]
START = [put("x", 2), put("y", 3, X)]
UNKNOWN_DELETE = "delete", {"keys": "a"}, None
UNKNOWN_ATTACH = "attach", {"keys": "a", "value": "z"}, None
GRANT = "grant", {"lease": 7, "ttl": 9}, {"lease": 7, "found": True}
REVOKE = "revoke", {}, {"lease": 7, "found": True}
ADD_ROLE = "add_role", {"name": "r"}, {}
REMOVE_LEARNER = "remove_learner", {}, {"name": "l"}

# A check, and the valid and the invalid calls that follow START.
CASES = [
    ("revisions", [get(2, X, serializable=True)], [get(2, X)]),
    ("revisions", [put("z", 4, Y)], [put("z", 3, X)]),
    ("applied_once", [get(4, Y)], [get(4, ["a", "y", 4, 2, 3, 0])]),
    ("agreement", [get(3, Y), get(3, Y)], [get(3, Y), get(3, ["a", "y", 3, 3, 1, 0])]),
    ("reads", [get(3, Y)], [get(3, X)]),
    ("reads", [UNKNOWN_DELETE, get(4)], [UNKNOWN_DELETE, get(3)]),
    ("reads", [UNKNOWN_ATTACH, get(5)], [UNKNOWN_ATTACH, get(4)]),
    ("reads", [UNKNOWN_ATTACH, get(7)], [UNKNOWN_ATTACH, put("w", 5, ["a", "z", 4, 2, 3, 7]), get(7)]),
    ("reads", [get(4, Y)], [get(4)]),
    ("transactions", [txn(succeeded=False)], [txn(succeeded=True)]),
    ("watch_order", [poll(X), poll(Y)], [poll(X), poll(X, Y)]),
    ("watch_gaps", [poll(Y, first=3)], [poll(Y)]),
    ("watch_progress", [poll(X), poll(progress=2), poll(Y)], [poll(X), poll(progress=3), poll(Y)]),
    ("leases_last", [GRANT, ("revoke", {}, None), lists(leases=[])], [GRANT, lists(leases=[])]),
    ("leases_end", [GRANT, lists(leases=[7]), REVOKE], [GRANT, REVOKE, lists(leases=[7])]),
    ("locks", [("lock", {}, {"holder": 7, "line": [7, 8]})], [("lock", {}, {"holder": 7, "line": [8]})]),
    ("members", [lists(learners=["l"]), REMOVE_LEARNER], [REMOVE_LEARNER, lists(learners=["l"])]),
    ("roles", [ADD_ROLE, ("remove_role", {}, None), lists(roles=[])], [ADD_ROLE, lists(roles=[])]),
]


@pytest.mark.parametrize(("name", "valid", "invalid"), CASES)
def test_check(name, valid, invalid):
    for check in CHECKS.values():
        check(history(START + valid))
    with pytest.raises(AssertionError, match=r"#\d"):
        CHECKS[name](history(START + invalid))


def test_every_check_has_a_case():
    assert {name for name, _, _ in CASES} == set(CHECKS)


def test_unknown_outcomes_alone_violate_nothing():
    random.seed(1)
    calls = [(*WORKLOAD["operation"](id, WORKLOAD["mix"]()), None) for id in range(999)]
    for check in CHECKS.values():
        check(history(calls))
