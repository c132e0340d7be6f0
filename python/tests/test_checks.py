"""The checks that workloads share."""

import math
import random

import pytest

from rumormill import checks
from rumormill._workload import Operation, is_check
from rumormill.checks import Lease, Log, Read, View, Write, assert_agreement, assert_monotonic, some_of


def call(start, type="ok", took=0.5):
    return Operation(start, "call", None, type, None, start, math.inf if type == "info" else start + took)


WRITES = [Write(call(1), "a", 10), Write(call(2, "info"), "b"), Write(call(3), "c", 30), Write(call(4, "fail"), "d")]
A, B, C = (10, "a"), (20, "b"), (30, "c")


def violated(*reads):
    names = []
    for name in ["agreement", "ordered", "no_gaps", "only_written", "no_duplicates"]:
        try:
            getattr(Log(WRITES, reads), f"assert_{name}")()
        except AssertionError as error:
            assert f"#{reads[0].call.id} " in str(error)
            names.append(name)
    return names


@pytest.mark.parametrize(
    ("read", "names"),
    [
        (Read(call(9), [A, B, C]), []),
        (Read(call(9), [A, C]), []),
        (Read(call(9), [C]), []),
        (Read(call(9), [], first=0), []),
        (Read(call(9), [C], first=0, selects=lambda it: it == "c"), []),
        (Read(call(9), [C], first=10), ["no_gaps"]),
        (Read(call(9), [A], last=30), ["no_gaps"]),
        (Read(call(9), [], first=0, last=10), ["no_gaps"]),
        (Read(call(9), [A, A]), ["ordered"]),
        (Read(call(9), [C, A]), ["ordered"]),
        (Read(call(9), [A, C], first=11), ["ordered"]),
        (Read(call(9), [(10, "b")]), ["agreement"]),
        (Read(call(9), [(40, "d")]), ["only_written"]),
        (Read(call(0), [A]), ["only_written"]),
        (Read(call(9), [(40, "a")]), ["no_duplicates"]),
    ],
)
def test_each_anomaly_of_a_log_has_its_own_check(read, names):
    assert violated(read) == names


def test_an_unknown_write_counts_once_it_is_read():
    assert violated(Read(call(8), [A, C]), Read(call(9), [B])) == ["no_gaps"]


def test_a_final_read_reaches_the_last_acknowledged_entry():
    final = call(9)._replace(final=True)
    assert violated(Read(final, [A])) == ["no_gaps"]
    assert violated(Read(final, [], first=0)) == ["no_gaps"]
    assert violated(Read(final, []), Read(call(8), [A])) == ["no_gaps"]
    assert violated(Read(final, []), Read(call(8), [A, C])) == []
    assert violated(Read(final, [A, C])) == []
    assert violated(Read(final, [A], last=10)) == []
    assert violated(Read(final, [], first=31)) == []
    assert violated(Read(final, [A], selects=lambda it: it == "a")) == []


def test_numbers_follow_real_time():
    assert_monotonic([(call(1, took=5), 9), (call(2), 3), (call(3), 3)])
    with pytest.raises(AssertionError, match="#7 call has position 8, although #1"):
        assert_monotonic([(call(1, took=5), 9), (call(2), 3), (call(7), 8)])
    with pytest.raises(AssertionError):
        assert_monotonic([(call(2), 3), (call(3), 3)], advances=lambda it: True)


def test_replicas_are_compared_at_equal_versions():
    first = View(call(1), "revision 1", {"x": [1], "y": 2}, "a")
    assert_agreement([first, View(call(2), "revision 2", {})])
    with pytest.raises(AssertionError, match=r"#1 call at a has \{'y': 2\}, but #2 call at b has \{\}"):
        assert_agreement([first, View(call(2), "revision 1", {"x": [1]}, "b")])


def test_a_lease_lasts_unless_it_may_have_been_released():
    lease = Lease("lease", 10, [call(1), call(5, "info")], absent=[call(0), call(9)])
    lease.assert_lasts()
    lease._replace(releases=[call(2, "info")]).assert_lasts(clock_rate=1)
    with pytest.raises(AssertionError, match="expired early"):
        lease._replace(releases=[call(2, "fail")]).assert_lasts(clock_rate=1)


def test_a_lease_may_begin_late_but_not_again():
    lease = Lease("lease", 10, [call(1, "info")], [call(4, "info")], present=[call(3), call(6)], absent=[call(2)])
    lease.assert_stays_ended()
    for ended in [lease._replace(absent=[call(5)]), lease._replace(releases=[call(5)])]:
        with pytest.raises(AssertionError, match="had ended for #5"):
            ended.assert_stays_ended()


def test_a_lease_expires_unless_it_may_have_been_renewed():
    lease = Lease("lease", 10, [call(1)], present=[call(20)])
    lease.assert_expires(grace=1, since=10)
    lease._replace(renewals=[call(1), call(2, "info")]).assert_expires(grace=1)
    with pytest.raises(AssertionError, match="does not expire"):
        lease.assert_expires(grace=1)


def test_seeds_draw_all_subsets_but_the_empty_one():
    random.seed(1)
    weights = {"a": 1, "b": 2}
    assert {"".join(some_of(weights)) for _ in range(99)} == {"a", "b", "ab"}
    assert {"".join(some_of(weights, always=["a"])) for _ in range(99)} == {"a", "ab"}
    with pytest.raises(ValueError, match="no weights"):
        some_of(weights, always=["c"])


def test_an_import_adds_no_property_to_a_workload():
    assert not any(is_check(name, getattr(checks, name)) for name in checks.__all__)
