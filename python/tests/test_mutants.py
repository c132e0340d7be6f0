"""The benchmark of benches/mutants: its list, its score, and its searches, with a stand-in and with real mutants."""

# ruff: noqa: E402
import math
import re
import subprocess
import sys
from pathlib import Path

import pytest

if sys.version_info < (3, 11) or sys.platform != "linux":
    pytest.skip("needs Python 3.11 on Linux", allow_module_level=True)

BENCHMARK = Path(__file__).parents[2] / "benches/mutants"
sys.path.append(str(BENCHMARK))

import building
import catalogue
import scoring
import screening
import trials
from trials import Result, Trial

MISS = math.inf

# Each mutant's number says how its search ends.
SEARCH = """#!/bin/sh
echo "$2" >>"$0.calls"
case $2 in
0) echo agreement; exit 1;;
1) while :; do :; done;;
2) echo out of memory; exit 134;;
esac
"""


def test_the_list_and_its_halves_are_frozen():
    mutants = catalogue.listed()
    assert len(set(map(screening.line_of, mutants))) == len(mutants) == 125
    assert set(map(catalogue.subject_of, mutants)) <= set(building.SOURCES)
    assert sum(map(catalogue.is_sealed, mutants)) == 55
    # Another hash would move mutants that the search was tuned on into the sealed half.
    assert [catalogue.is_sealed(name) for name in "abcd"] == [True, True, False, False]


def test_the_score_counts_finds_within_a_share_of_the_budget():
    old = [[0.9, 0.9], [0.6, MISS], [MISS, MISS]]
    new = [[0.3, 0.3], [0.2, 0.2], [MISS, MISS]]
    assert [scoring.found(old, limit).value for limit in [1 / 3, 0.7, 1]] == [0, 0.5, 1.5]
    assert scoring.found(new, 1) == (2, 0, 3)
    assert scoring.gain(new, 1 / 3, old).value == 0.5
    assert scoring.speed_up(new, old).value == pytest.approx((3 * 4 * 1) ** (1 / 3))
    assert scoring.speed_up(old, old) == (1, 1, 1)


def test_a_search_ends_with_its_budget_and_runs_only_once(tmp_path, monkeypatch):
    search = tmp_path / "search"
    search.write_text(SEARCH)
    search.chmod(0o755)
    monkeypatch.setattr(trials, "JOURNAL", tmp_path / "journal")
    candidates = {f"paxos/paxos.rs:{number}:1 dropped": number for number in range(4)}
    engine = building.Engine("current", search, candidates)

    def results():
        return [trials.Journal().run(engine, Trial(mutant, "guided", 1, budget=0.3)) for mutant in candidates]

    first = results()
    endings = [(it.failure, it.error, it.has_passed) for it in first]
    assert endings == [
        ("agreement", None, False),
        (None, None, False),
        (None, "134: out of memory", False),
        (None, None, True),
    ]
    assert results() == first
    assert (tmp_path / "search.calls").read_text().split() == ["0", "1", "2", "3"]


def test_one_mutant_of_a_line_is_kept():
    names = ["raft/log.rs:7:1 flipped", "raft/log.rs:7:9 dropped", "raft/log.rs:70:1 dropped"]
    kept = screening.choose({name: Result(1, "lost") for name in names})
    assert list(map(screening.line_of, kept)) == ["raft/log.rs:70", "raft/log.rs:7"]


def test_real_mutants_are_built_and_found():
    command = [sys.executable, "-B", BENCHMARK / "run.py", "zab"]
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    found = re.search(r"\| (\d+) \| current \|.* \| ([\d.]+) \([^)]*\) \|\n", output)
    assert 0 < float(found[2]) <= int(found[1]), output
