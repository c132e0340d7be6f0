"""`between` gives each seed its own scales, and the general workloads use it within their servers' limits."""

import json
import math
import random
import statistics
import sys
from collections import Counter
from pathlib import Path
from unittest.mock import patch

import pytest

from rumormill import checks
from rumormill._workload import Workload
from rumormill.checks import between

WORKLOADS = Path(__file__).parents[2] / "examples/workloads"

SIZES = """
from rumormill.checks import between

def operation(id):
    return "put", [between("key", 1, 10**6), between("value", 1, 10**6), between("wait", 0.001, 1.0, rarely=100.0)]
"""

WITHOUT_SIZES = """
import random

think_time = 0.1
mix = random.random

def operation(id, mix):
    return "put", [mix, random.random()]
"""


def load(path):
    workload = Workload()
    with patch.object(sys, "path", list(sys.path)), patch.dict(sys.modules):
        workload.load(str(path))
    workload.models = workload.read_models()
    return workload


def calls(workload, seed, count):
    return [workload.operation(seed, seed * count + id, id) for id in range(count)]


def columns(workload, seed, count):
    return list(zip(*(call["value"] for call in calls(workload, seed, count)), strict=True))


@pytest.fixture
def sizes(tmp_path):
    (tmp_path / "sizes.py").write_text(SIZES)
    return load(tmp_path / "sizes.py")


def test_scales_are_log_uniform_and_differ_by_name(sizes):
    medians = [[statistics.median(it) for it in columns(sizes, seed, 3)] for seed in range(300)]
    decades = Counter(int(math.log10(key)) for key, _, _ in medians)
    assert all(30 <= decades[it] <= 70 for it in range(6)), decades
    assert sum(not 0.1 < key / value < 10 for key, value, _ in medians) > 150


def test_draws_vary_around_the_scale_with_rare_outliers(sizes):
    *_, waits = columns(sizes, 1, 2000)
    median = statistics.median(waits)
    near = [it for it in waits if median / 3 <= it <= median * 3]
    assert 0.95 < len(near) / len(waits) < 0.99
    assert len(set(near)) > 50
    assert 10 < max(waits) <= 100


def test_a_call_depends_on_no_earlier_call_or_run(sizes, tmp_path):
    expected = calls(sizes, 7, 20)
    other = load(tmp_path / "sizes.py")
    for id in reversed(range(20)):
        other.operation(id, id, id)
        assert other.operation(7, 7 * 20 + id, id) == expected[id]


def test_a_workload_without_it_draws_as_before(tmp_path):
    (tmp_path / "old.py").write_text(WITHOUT_SIZES)
    workload = load(tmp_path / "old.py")
    assert workload.choose_mix(3) == 0.1
    assert workload.operation(3, 4, 0)["value"] == [random.Random(3).random(), random.Random(4).random()]


def across_seeds(*bounds, **options):
    random.seed(1)
    for seed in range(500):
        with patch.object(checks, "_mix_seed", seed):
            yield between("size", *bounds, **options)


@pytest.mark.parametrize(("low", "high"), [(0, 0), (0, 3), (1, 2), (5, 5), (7, 12)])
def test_each_integer_within_the_bounds_is_drawn(low, high):
    drawn = list(across_seeds(low, high))
    assert set(drawn) == set(range(low, high + 1))
    assert {type(it) for it in drawn} == {int}


def test_rounding_keeps_a_time_within_its_bounds():
    assert all(0.12341 <= it <= 0.12399 for it in across_seeds(0.12341, 0.12399))


@pytest.mark.parametrize(
    ("low", "high", "rarely"), [(2, 1, None), (-1, 1, None), (0, 0.5, None), (1, 5, 4), (1, math.inf, None)]
)
def test_wrong_bounds_are_refused(low, high, rarely):
    with pytest.raises(ValueError, match="'size' needs finite bounds"):
        between("size", low, high, rarely=rarely)


@pytest.mark.parametrize("path", sorted(WORKLOADS.glob("*/*workload.py")), ids=lambda it: f"{it.parent.name}/{it.stem}")
def test_the_calls_of_a_general_workload_follow_the_scales(path):
    workload = load(path)

    def drawn(seed, scales):
        workload.choose_mix(seed)
        with patch.object(checks, "_mix_seed", scales):
            return json.dumps(calls(workload, seed, 100))

    assert any(drawn(seed, scales=1) != drawn(seed, scales=2) for seed in range(9))


@pytest.mark.parametrize(
    ("server", "field", "most_steps", "most_bytes"),
    [("etcd", "writes", 128, 1_500_000), ("zookeeper", "steps", 16, 10**6)],
)
def test_the_largest_request_fits_the_server(server, field, most_steps, most_bytes):
    with patch.object(checks, "between", lambda name, low, high, rarely=None: rarely or high):
        workload = load(WORKLOADS / server / "workload.py")
    for value in (call["value"] for seed in range(20) for call in calls(workload, seed, 50)):
        steps = value.get("count") or len(value.get(field, [None]))
        assert steps <= most_steps and steps * value.get("size", 0) < most_bytes, value


def test_a_stress_run_has_the_required_operations_and_one_or_two_others(tmp_path):
    mix = 'some_of({"a": 9, "b": 1, "c": 1, "d": 1, "e": 1, "never": 0}, always=["a"])'
    text = f"from rumormill.checks import some_of\ndef mix(): return {mix}\ndef operation(id, mix): return 'f', mix\n"
    (tmp_path / "kinds.py").write_text(text)
    workload = load(tmp_path / "kinds.py")
    mixes = [workload.operation(seed, 0, 0, is_stress=True)["value"] for seed in range(40)]
    assert {len(mix) for mix in mixes} == {2, 3}
    assert all("a" in mix and "never" not in mix and set(mix.values()) == {9} for mix in mixes)
    assert max(len(workload.operation(seed, 0, 0)["value"]) for seed in range(40)) > 3
