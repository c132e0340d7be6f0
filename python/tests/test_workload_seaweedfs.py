"""The checks of examples/workloads/seaweedfs."""

import pytest
from workload_checks import history, load

_, CHECKS = load("seaweedfs")
DONE = {"key": "/k", "acknowledged": True}
PUT = ("put", {"slot": "file0", "text": "v1", "size": 0}, DONE)


def delete(result, slot="file0"):
    return "delete", {"slot": slot}, result


def read(content):
    return "read_all", {}, [["/k", "filer", content]]


@pytest.mark.parametrize(
    ("name", "allowed", "forbidden"),
    [
        ("durable", [read(["v1", 2])], [read(None)]),
        ("durable", [delete("info"), read(None)], [delete("info", slot="file1"), read(None)]),
        ("deletes_hold", [delete("info"), read(["v1", 2])], [delete(DONE), read(["v1", 2])]),
        ("intact", [read(None)], [read(["v", 1])]),
    ],
)
def test_a_check_tells_what_may_follow_a_put(name, allowed, forbidden):
    CHECKS[name](history([PUT, *allowed]))
    with pytest.raises(AssertionError, match="finds"):
        CHECKS[name](history([PUT, *forbidden]))


def test_a_read_need_not_see_a_change_that_overlaps_it():
    put, deletion, stale = history([PUT, delete(DONE), read(["v1", 2])])
    with pytest.raises(AssertionError, match="a delete is lost"):
        CHECKS["deletes_hold"]([put, deletion, stale])
    CHECKS["deletes_hold"]([put, deletion, stale._replace(start=deletion.start)])
