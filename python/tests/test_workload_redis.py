"""Each check of examples/workloads/redis accepts one history, and rejects a similar one."""

import pytest
from workload_checks import history, load

WORKLOAD, CHECKS = load("redis")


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
