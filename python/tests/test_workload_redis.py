"""Each check of examples/workloads/redis accepts one history, and rejects a similar one."""

import math
import runpy
import sys
from pathlib import Path
from unittest.mock import patch

import pytest

from rumormill._workload import Operation

FOLDER = Path(__file__).parents[2] / "examples/workloads/redis"
with patch.object(sys, "path", [str(FOLDER), *sys.path]), patch.dict(sys.modules):
    WORKLOAD = runpy.run_path(str(FOLDER / "workload.py"))
CHECKS = {name.removeprefix("check_"): it for name, it in WORKLOAD.items() if name.startswith("check_")}


def history(calls):
    """One call follows another. A result of "info" or "fail" is the call's type."""
    return [
        Operation(id, f, value, result, None, id, math.inf if result == "info" else id + 0.5)
        if result in ("info", "fail")
        else Operation(id, f, value, "ok", result, id, id + 0.5)
        for id, (f, value, result) in enumerate(calls)
    ]


def append(result=None):
    return "append", {"tag": "a", "id": 1}, result or {"reign": "first"}


def read(*ids, reign="first", has_faults=True):
    return "read", {"tag": "a"}, {"reign": reign, "has_faults": has_faults, "ids": ids}


def failover(line):
    return "maintain", {"node": 3, "line": line}, None


def peek(version, checksum):
    return "peek", {"tag": "a"}, [(version, checksum)]


OLD = WORKLOAD["OLD_ELEMENT"]
CHANGE = ("change", {"tag": "a"}, [(None, 10), ("1", 20)])
CALM_READ = read(OLD, reign="second", has_faults=False)

CASES = [
    ("durable", [append(), read(OLD, reign="second")], [append(), read(OLD)]),
    ("maintenance_loses_nothing", [append("info"), CALM_READ], [append(), CALM_READ]),
    ("old_data_survives", [failover("CLUSTER FAILOVER FORCE"), read()], [failover("CLUSTER FAILOVER"), read()]),
    ("applied_once", [append("info"), read(OLD, 1)], [append("fail"), read(OLD, 1)]),
    ("applied_once", [append(), read(OLD, 1)], [append(), read(OLD, 1, 1)]),
    ("exact_copies", [CHANGE, peek(None, 10)], [CHANGE, peek(None, 20)]),
]


@pytest.mark.parametrize(("name", "accepted", "rejected"), CASES)
def test_check(name, accepted, rejected):
    for check in CHECKS.values():
        check(history(accepted))
    with pytest.raises(AssertionError):
        CHECKS[name](history(rejected))


def test_each_check_has_a_case():
    assert {name for name, *_ in CASES} == CHECKS.keys()
