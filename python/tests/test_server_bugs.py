"""The runner of benches/server-bugs, with a stand-in for the binary, and with one real bug."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.skipif(sys.version_info < (3, 11) or sys.platform != "linux", reason="needs tomllib and /proc")

RUNNER = Path(__file__).parents[2] / "benches/server-bugs/run.py"

# The broken version fails in two ways. Then only a child uses CPU time, until the search is interrupted.
BINARY = r"""
import json, os, signal, subprocess, sys

def violation(seed):
    return {"property": ["order", "durable"][seed - 1], "text": f"it crashed\nin frame {seed}"}

is_broken = os.environ.get("BROKEN")
if sys.argv[1] == "run" and os.environ.get("CANNOT_REPLAY"):
    sys.exit("no such file")
if sys.argv[1] == "run":
    print(json.dumps({"violations": [violation(2)]} if is_broken else {"outcome": "completed"}))
    sys.exit()
if os.environ.get("REFUSES"):
    sys.exit("no such file")
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
report = {"summary": {}, "causes": [], "nondeterminism": None, "inconclusive": None}
report["held"] = 0 if os.environ.get("SLOW") else 5
print(*sys.argv, os.environ.get("LD_LIBRARY_PATH"), file=sys.stderr)
if os.environ.get("SPINS"):
    report["inconclusive"] = {"text": "a run did not end"}
for seed in [1, 2] if is_broken else []:
    comment = "x with seed {} violates {property}: {text}\n\nFound by fsync".format(seed, **violation(seed))
    with open(f"{seed}.star", "w") as file:
        file.writelines(f"# {line}\n" for line in comment.splitlines())
    print(f"it will be shrunk at the end; until then it is saved as {seed}.star", file=sys.stderr)
    report["causes"].append({"cause": violation(seed)["property"], "count": 5, "seeds": [seed, 7, 8]})
child = subprocess.Popen([sys.executable, "-c", "import time\nwhile time.process_time() < 5: pass"])
signal.sigwait([signal.SIGINT])
child.kill()
print(json.dumps(report))
"""

CATALOGUE = """
versions.old.environment.BROKEN = "{root}"
versions.new = {}
versions.spinning.environment.SPINS = "{root}"
versions.slow.environment.SLOW = "{root}"
versions.unrepeatable.environment = { BROKEN = "{root}", CANNOT_REPLAY = "{root}" }
versions.refusing.environment.REFUSES = "{root}"
versions.absent.conda = ["server"]
[[bugs]]
name = "1"
title = "A loss"
group = "tuning"
experiment = "examples/servers/redis.star"
checks = ["durable"]
"""


def run(*arguments, timeout=120, **variables):
    command = [sys.executable, "-B", RUNNER, *arguments]
    return subprocess.run(command, env={**os.environ, **variables}, capture_output=True, text=True, timeout=timeout)


def cells(ended, name):
    (line,) = [line for line in ended.stdout.splitlines() if line.startswith(f"| {name} |")]
    return [cell.strip() for cell in line.split("|")[1:-1]]


@pytest.fixture
def benchmark(tmp_path):
    binary = tmp_path / "binary"
    binary.write_text(f"#!{sys.executable}{BINARY}")
    binary.chmod(0o755)

    def start(keys, *arguments, results="results"):
        (tmp_path / "server.toml").write_text(CATALOGUE + keys)
        folders = [f"--catalogue={tmp_path}", f"--cache={tmp_path}", f"--results={tmp_path / results}"]
        return run(*folders, "--budget=1", *arguments, RUMORMILL_BENCH_PROGRAM=binary, PATH=tmp_path)

    return start


def test_a_seed_with_the_symptom_is_one_hit_and_has_a_witness(benchmark, tmp_path, monkeypatch):
    monkeypatch.setenv("LD_LIBRARY_PATH", "/of/cargo", prepend=os.pathsep)
    ended = benchmark('affected = "old"\nfixed = "new"\nsymptom = "durable.*frame 2$"', "--check", "--witness")
    assert ended.returncode == 0, ended.stderr
    *_, hits, _, _, witness, others = cells(ended, "1")
    assert (hits, witness, others) == ("3", "repeats; new passes", "3 of `order`")
    assert "/of/cargo" not in (tmp_path / "results/1/report.log").read_text()


def test_a_plan_that_fails_on_the_fixed_version_is_no_witness(benchmark):
    ended = benchmark('affected = "old"\nfixed = "old"', "--check", "--witness")
    assert ended.returncode == 1
    assert "| repeats; **old violates durable" in ended.stdout


def test_a_replay_that_cannot_run_is_no_witness(benchmark):
    any_failure = CATALOGUE[CATALOGUE.index("[[bugs]]") :].replace('"1"', '"2"').replace('checks = ["durable"]', "")
    ended = benchmark(f'affected = "old"\n{any_failure}affected = "unrepeatable"', "2", "--check", "--witness")
    assert (cells(ended, "2")[-2], ended.returncode) == ("**does not repeat**", 1)


def test_a_witness_needs_its_fixed_version(benchmark):
    ended = benchmark('affected = "old"\nfixed = "absent"', "--check", "--witness")
    assert (cells(ended, "1")[-2], ended.returncode) == ("repeats; **absent is not installed**", 1)


def test_no_hit_counts_as_half_a_hit_beside_a_baseline(benchmark, tmp_path):
    benchmark('affected = "new"', results="before")
    ended = benchmark('affected = "old"', f"--baseline={tmp_path / 'before'}")
    cpu = [json.loads((tmp_path / it / "1/outcome.json").read_text())["cpu"] for it in ["results", "before"]]
    assert float(cells(ended, "tuning, with faults")[2]) == pytest.approx(3 / cpu[0] / (0.5 / cpu[1]), abs=0.01)


def test_two_bugs_of_one_version_share_a_search(benchmark, tmp_path):
    second = CATALOGUE[CATALOGUE.index("[[bugs]]") :].replace('"1"', '"2"').replace("durable", "order")
    ended = benchmark(f'affected = "old"\n{second}affected = "old"', "--until-found", "--check")
    assert ended.returncode == 0, ended.stderr
    assert [cells(ended, name)[4] for name in "12"] == ["3", "3"]
    assert len(list(tmp_path.glob("results/*/report.json"))) == 1


def test_a_search_that_cannot_run_has_no_rate(benchmark):
    ended = benchmark('affected = "refusing"')
    assert ended.returncode == 1
    assert cells(ended, "1")[-2:] == ["not measured", "undecided: no such file"]


@pytest.mark.parametrize("demand", ['symptom = "stale"', 'fault = "crash\\\\("'])
def test_other_failures_are_no_hits(benchmark, demand):
    ended = benchmark(f'affected = "old"\n{demand}', "--check")
    assert ended.returncode == 1
    assert (cells(ended, "1")[4], cells(ended, "1")[-1]) == ("0", "3 of `order`; 3 of `durable`")


@pytest.mark.parametrize(
    ("version", "failures", "code"),
    [
        ("old", "3 of `order`; 3 of `durable`", 1),
        ("spinning", "undecided: a run did not end", 1),
        ("slow", "undecided: no run ended within the budget", 1),
        ("new", "none", 0),
    ],
)
def test_a_hunt_passes_only_without_failures_and_gaps(benchmark, version, failures, code):
    hunt = f'[[hunts]]\nexperiment = "examples/servers/redis.star"\nversion = "{version}"'
    ended = benchmark(f'affected = "old"\n{hunt}', "--hunt", "--check")
    assert (cells(ended, "redis.star")[-1], ended.returncode) == (failures, code)


def test_what_cannot_be_installed_is_skipped(benchmark):
    ended = benchmark('affected = "absent"\nsymptom = ""')
    assert ended.returncode == 0
    assert ended.stdout.startswith("skipped: absent: micromamba is not on PATH\n")


def test_only_an_interrupted_installation_is_repeated(benchmark, tmp_path):
    keys = 'affected = "old"\nsymptom = ""'
    benchmark(keys, "--install")
    assert "installing" not in benchmark(keys, "--install").stderr
    (mark,) = tmp_path.glob("old-*/.complete")
    leftover = mark.rename(mark.with_name("leftover"))
    benchmark(keys, "--install")
    assert mark.exists() and not leftover.exists()


def test_a_mistake_in_the_catalogue_names_its_file(benchmark):
    assert "server.toml: the version odl is not defined" in benchmark('affected = "odl"\nsymptom = ""').stderr


def test_the_shipped_catalogue_is_valid():
    ended = run("--list")
    assert ended.returncode == 0, ended.stderr


def test_the_default_search_finds_the_lost_update_of_mariadb(tmp_path):
    options = ["--check", "--until-found", "--budget=900", f"--results={tmp_path / 'results'}"]
    ended = run("15", *options, timeout=1800, RUMORMILL_BENCH_PROGRAM=os.environ.get("RUMORMILL", "rumormill"))
    assert ended.returncode == 0, ended.stdout + ended.stderr


def test_a_bug_is_found_only_with_its_tactics(tmp_path):
    program = os.environ.get("RUMORMILL", "rumormill")
    for without, code in [("", 0), ("damage", 1)]:
        options = ["short_table", "--check", "--until-found", "--witness", f"--results={tmp_path / str(code)}"]
        ended = run(*options, RUMORMILL_BENCH_PROGRAM=program, RUMORMILL_SEARCH_WITHOUT=without)
        assert ended.returncode == code, ended.stdout + ended.stderr
