"""The pytest helper, with the project that `rumormill new --python` writes."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import rumormill.testing

ABD = Path(__file__).parents[2] / "examples/python/abd.star"


@pytest.fixture(autouse=True)
def scratch(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_a_new_project_passes_and_catches_a_bug():
    subprocess.run([os.environ["RUMORMILL"], "new", "hear-say", "--python"], check=True)

    def run_tests():
        return subprocess.run([sys.executable, "-m", "pytest"], cwd="hear-say", capture_output=True, text=True).stdout

    assert "1 passed" in run_tests()
    protocol = Path("hear-say/protocol.py")
    source = protocol.read_text()
    protocol.write_text(source.replace('cx.set_timer(0.2, "round")', ""))
    output = run_tests()
    assert "everyone_hears was violated" in output
    regression = output.split("To keep it as a test: ")[1].splitlines()[0]
    Path("hear-say/test_protocol.py").write_text(f"import rumormill.testing\n{regression}\n")
    assert "1 failed" in run_tests()
    protocol.write_text(source)
    assert "1 passed" in run_tests()


def test_options_are_parameters():
    assert rumormill.testing.explore(ABD, range(1, 4), write_back=True, peers=5)["held"] == 3
    assert rumormill.testing.run(ABD, seed=7, peers=5)["peers"] == 5


def test_a_search_that_checks_nothing_fails():
    with pytest.raises(AssertionError, match="nothing was checked"):
        rumormill.testing.explore(ABD, range(1, 4), check="none")


def test_an_inconclusive_search_fails_and_warnings_reach_pytest():
    Path("mute.py").write_text(
        "from rumormill import Protocol, always_each\n"
        "@always_each\n"
        "def stray(self): return False\n"
        "class Mute(Protocol):\n"
        "    workload = 'register'\n"
        "    def on_start(self, cx): cx.done()\n"
        "    def on_request(self, cx, call): pass\n"
    )
    arguments = "parameters = [count('peers', 3)], faults = [at('0s', clients(3, '1s'))]"
    Path("mute.star").write_text(f"experiment(title = 'mute', protocol = python('mute.py'), {arguments})")
    with (
        pytest.warns(UserWarning, match="stray is never checked"),
        pytest.raises(AssertionError, match="inconclusive: no operation completed"),
    ):
        rumormill.testing.explore("mute.star", range(1, 3))


def test_a_number_of_seeds_is_refused():
    with pytest.raises(TypeError, match=r"range\(1, 101\)"):
        rumormill.testing.explore(ABD, 100)


def test_wrong_usage_is_an_error_and_no_failure():
    with pytest.raises(RuntimeError, match="no such parameter"):
        rumormill.testing.run(ABD, write_bak=False)


def test_prove_passes_only_what_it_has_checked():
    verdict = rumormill.testing.prove(ABD, {"operations": 2}, peers=2, symmetry=[[1, 2]])
    assert verdict["proved"] == ["linearizable"]
    with pytest.raises(AssertionError, match="the budgets allow too few operations"):
        rumormill.testing.prove(ABD, {"operations": 1})
