"""Protocols in ordinary Python, run by the program: packages, dataclasses, timers, checks, coverage and breakpoints."""

import json
import os
import pty
import subprocess
from pathlib import Path

import pytest

from rumormill._lint import only_asserts
from rumormill.testing import explore, run

HEAD = "import os\nfrom dataclasses import dataclass\nfrom rumormill import *\n"

# Peers count their handlers, and take turns to lead.
TICKER = """
class Ticker(Protocol):
    def on_start(self, cx):
        self.me, self.steps, self.life = cx.me, 1, cx.stored("life", 0) + 1
        cx.persist("life", self.life)
        cx.set_timer(0.1)

    def on_timer(self, cx, timer):
        self.steps += 1
        cx.reach("ticked")
        cx.set_timer(0.1) if self.steps < 10 else cx.done()
"""

RESTART = "[at('250ms', crash(2)), at('450ms', restart(2))]"


@pytest.fixture(autouse=True)
def scratch(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(source, faults="[]", file="p.py"):
    Path(file).write_text(HEAD + source)
    arguments = f"protocol = python('{file}'), parameters = [count('peers', 3)], topology = full(), faults = {faults}"
    Path("e.star").write_text(f"experiment(title = 'e', {arguments})")
    return "e.star"


def test_a_package_sends_sets_and_stores_dataclasses():
    Path("app/nodes").mkdir(parents=True)
    Path("app/__init__.py").write_text("from .nodes.node import Node")
    Path("app/nodes/__init__.py").touch()
    Path("app/messages.py").write_text(f"{HEAD}@dataclass\nclass Ping:\n    path: tuple")
    source = """
from .. import messages
from app.messages import Ping

class Node(Protocol):
    def on_start(self, cx):
        cx.persist("ping", Ping((cx.me,)))
        cx.set_timer(0.1, cx.stored("ping"))
        cx.set_timer(1)

    def on_timer(self, cx, timer):
        cx.send_all(cx.neighbors, timer) if timer else cx.done()

    def on_message(self, cx, sender, message):
        assert message == messages.Ping((sender,))
"""
    write(source, "[at('0s', drop(messages(1, 2, kind = 'Ping')))]", "app/nodes/node.py")
    messages = run("e.star")["messages"]
    assert (messages["delivered"], messages["dropped"]) == (5, 1)


def test_any_key_and_any_float_survive_a_restart():
    source = """
class Odd(Protocol):
    def on_start(self, cx):
        self.has_restarted = cx.now > 0
        disk = {"é": float("inf"), "\\udc80": [float("-inf")]}
        if self.has_restarted:
            assert {key: cx.stored(key) for key in cx.stored_keys()} == disk
        for key, value in disk.items():
            cx.persist(key, value)
        cx.set_timer(1)

    def on_timer(self, cx, timer):
        assert self.has_restarted == (cx.me == 2)
        cx.done()
"""
    run(write(source, RESTART))


def test_cancelling_removes_only_the_pending_timers_with_that_value():
    source = """
class Timers(Protocol):
    def on_start(self, cx):
        self.fired = []
        for seconds, timer in (0.1, ("retry", 1)), (0.4, ("retry", 1)), (0.2, ("retry", 2)), (0.5, "end"):
            cx.set_timer(seconds, timer)
        cx.cancel_timer(("retry", 1))
        cx.cancel_timer("never set")
        cx.set_timer(0.3, ("retry", 1))

    def on_timer(self, cx, timer):
        self.fired.append((round(cx.now, 1), timer))
        if timer == "end":
            assert self.fired == [(0.2, ["retry", 2]), (0.3, ["retry", 1]), (0.5, "end")]
            cx.done()
"""
    run(write(source))


def asserts(x):
    def inner():
        return x

    if not x:
        return
    assert inner()


def calls_a_helper(x):
    x.validate()


def returns_sometimes(x):
    assert x
    if x > 1:
        return True


def lost_its_return(x):
    all(x)
    x.issubset(x)


def test_none_holds_only_for_a_check_that_asserts_and_never_returns_a_value():
    checks = [asserts, calls_a_helper, returns_sometimes, lost_its_return, lambda x: None]
    assert [only_asserts("check", check) for check in checks] == [True, True, False, False, False]


def test_checks_travel_with_activations_and_see_each_once():
    source = """
    @incremental
    def counts(self, memory):
        memory[self.me, self.life] = memory.get((self.me, self.life), 0) + 1
        assert memory[self.me, self.life] == self.steps
        assert self.life == 1 or memory[2, 1] == 3

    @incremental
    def counts_with_peers(self, memory, peers):
        memory[self.me, self.life] = memory.get((self.me, self.life), 0) + 1
        assert memory[self.me, self.life] == peers[self.me].steps

    @always
    @staticmethod
    def crashed_peers_are_absent(peers):
        assert not (2 in peers and peers[2].life == 1 and max(peer.steps for peer in peers.values()) > 3)

    @always_each
    def positive(self):
        assert self.steps > 0

from rumormill._child import Child

def check(self, fields, check=Child.check):
    with open("asked", "a") as file:
        print(self.checks[fields["property"]].name, file=file)
    return check(self, fields)

Child.check = check
"""
    events = run(write(TICKER + source, RESTART))["events"]
    asked = Path("asked").read_text().split()
    assert events == asked.count("counts_with_peers") == 33
    # The first check and the restart need a round trip, and for all peers so does each start and crash.
    assert [asked.count(name) for name in ("counts", "positive", "crashed_peers_are_absent")] == [2, 2, 5]


@pytest.mark.parametrize(
    ("check", "text"),
    [
        ("@always\n    @staticmethod\n    def holds(peers): assert 2 in peers or len(peers) < 2", "`2 in peers or"),
        ("@incremental\n    def holds(self, memory): assert memory.setdefault('x', 3) != self.steps - 1", "steps = 4"),
    ],
)
def test_a_violation_is_found_at_the_first_activation_that_shows_it(check, text):
    write(f"{TICKER}\n    {check}", RESTART)
    done = subprocess.run([os.environ["RUMORMILL"], "run", "e.star", "--no-record", "--json"], capture_output=True)
    report = json.loads(done.stdout)
    assert text in report["violations"][0]["text"] and report["virtual_seconds"] == pytest.approx(0.3, abs=0.01)


def test_coverage_is_reported_and_guides_the_search():
    source = """
    ticked, missed = Coverage.reachable("ticked"), Coverage.reachable("never called")

    @Coverage.sometimes
    @staticmethod
    def alone(peers):
        return len(peers) == 1

    @Coverage.sometimes
    @staticmethod
    def crowded(peers):
        return len(peers) > 3

    @Coverage.states
    def parity(self):
        return self.steps % 2, None

    @Coverage.after_changes
    @Coverage.states
    def steps_at_write(self, peers):
        return peers[self.me].steps

    @Coverage.pairs
    def order(self, other):
        return (self.me > other.me) - (self.me < other.me)

    @always_each
    def positive(self):
        assert self.steps > 0
"""
    summary = explore(write(TICKER + source, "[at('0s', nemesis('500ms'))]"), range(1, 9), threads=1)["summary"]
    assert dict(summary["states"]) == {"parity": 2, "steps_at_write": 1, "order": 2}
    reached = {name: runs > 0 for name, runs in summary["assertions"]}
    assert reached == {"ticked": True, "never called": False, "alone": True, "crowded": False}
    assert summary["branches"] > 0


def test_an_exception_in_a_coverage_item_is_an_error():
    write(f"{TICKER}\n    @Coverage.states\n    def ratio(self): return 1 / (5 - self.steps)")
    with pytest.raises(RuntimeError, match=r"(?s)coverage item ratio failed.*ZeroDivisionError"):
        explore("e.star", range(1, 2))


BREAKS = """
class Breaks(Protocol):
    def on_start(self, cx):
        secret = 6 * 7
        if cx.me == 2:
            breakpoint()
        assert cx.me != 3
"""


@pytest.mark.parametrize("command", [explore, run])
def test_a_breakpoint_without_a_terminal_is_an_error(command):
    with pytest.raises(RuntimeError, match=r"p\.py:9: breakpoint\(\) has no terminal"):
        command(write(BREAKS))
    assert not Path("failures").exists()


@pytest.mark.parametrize(
    ("typed", "code", "text"), [("continue", 1, "`cx.me != 3` is false"), ("quit", 2, "the debugger has ended the run")]
)
def test_a_breakpoint_prompts_once_in_a_terminal(typed, code, text):
    ours, theirs = pty.openpty()
    os.write(ours, f"p secret\n{typed}\n".encode())
    arguments = [os.environ["RUMORMILL"], "run", write(BREAKS)]
    done = subprocess.run(arguments, stdin=theirs, stderr=theirs, stdout=subprocess.PIPE, text=True, timeout=120)
    os.write(theirs, b"THE END")
    shown = ""
    while not shown.endswith("THE END"):
        shown += os.read(ours, 1 << 16).decode(errors="replace")
    os.close(ours)
    os.close(theirs)
    assert shown.count("breakpoint at peer 2") == 1 and "(Pdb) 42" in shown
    assert done.returncode == code and text in shown + done.stdout


def test_a_nemesis_fires_fault_points_and_shrinking_keeps_the_necessary_one():
    source = f"""{TICKER}
        self.skipped = cx.fault_point("skip") and self.steps == 5
        cx.fault_point("harmless")

    @always_each
    def never_skips(self):
        return not getattr(self, "skipped", False)
"""
    assert run(write(source, "[at('450ms', fault_point('skip'))]"))["outcome"] == "completed"
    with pytest.raises(AssertionError, match="never_skips"):
        run(write(source, "[at('350ms', fault_point('skip', 2))]"))
    with pytest.raises(AssertionError, match='the fault point "skip" fires') as failure:
        explore(write(source, "[at('0s', nemesis('1s', kinds = ['loss']))]"))
    assert "harmless" not in str(failure.value)


def test_sessions_call_on_link():
    source = f"""{TICKER}
    links = ()

    def on_link(self, cx, peer, is_up):
        self.links += (is_up,) if peer == 2 else ()

    @eventually_each
    def reconnects(self):
        return self.me == 2 or self.links == (True, False, True)
"""
    assert run(write(source, f"[at('0s', sessions())] + {RESTART}"))["outcome"] == "completed"


COUNTS = """
    @incremental
    def counts_every_step(self, memory):
        memory[self] = memory.get(self, 0) + 1
        return memory[self] == self.steps
"""


def test_interleaved_runs_keep_their_own_checks_and_memories():
    faults = "[at('0s', nemesis('1s', kinds = ['power_cut']))]"  # A stop is a step that the ticker does not count.
    found = explore(write(TICKER + COUNTS, faults), range(1, 70), threads=1)
    assert found["held"] == 69 and found["summary"]["branches"] > 0


def test_a_failure_that_does_not_repeat_alone_is_nondeterminism():
    source = """
TICKS = [0]

class Global(Protocol):
    def on_start(self, cx):
        TICKS[0] = 0
        cx.set_timer(cx.me)

    def on_timer(self, cx, timer):
        TICKS[0] += 1
        self.is_alone = TICKS[0] == cx.me
        cx.done()

    @eventually_each
    def counts_alone(self):
        return self.is_alone
"""
    with pytest.raises(AssertionError, match=r"(?s)nondeterministic.*global variable.*counts_alone was violated"):
        explore(write(source), range(1, 41), threads=1)


def test_a_failure_counts_although_the_time_budget_ends_during_its_run():
    source = TICKER + "        if cx.me == 1:\n            __import__('time').sleep(3)\n            1 / 0\n"
    with pytest.raises(AssertionError, match="ZeroDivisionError"):
        explore(write(source), time_budget="3s")  # The budget includes the start of Python.


def test_a_lock_step_child_can_ask_how_far_its_clock_has_jumped():
    source = """
class Asker(Protocol):
    def on_start(self, cx):
        cx.set_timer(2)

    def on_timer(self, cx, timer):
        channel = cx._peer.run.fault_point.__self__
        assert channel.ask({"clock_steps": None}, "answer") == ["5000000000" if cx.me == 2 else "0"]
        cx.done()

    @always
    @staticmethod
    def prevents_batches(peers):
        return True
"""
    assert run(write(source, "[at('1s', clock(2, offset = '5s'))]"))["outcome"] == "completed"


def test_a_saved_failure_passes_after_a_fix_of_its_experiment_but_not_without_its_check():
    check = "    @always_each\n    def boots_rarely(self):\n        return self.life <= self.most\n"
    source = TICKER.replace("cx.persist(", "self.most = cx.config['most']; cx.persist(") + check
    experiment = Path(write(source, RESTART))
    experiment.write_text(experiment.read_text().replace("count('peers', 3)", "count('peers', 3), count('most', 1)"))
    with pytest.raises(AssertionError):
        explore(experiment)
    saved = next(Path("failures").glob("*.star"))
    experiment.write_text(experiment.read_text().replace("'most', 1", "'most', 2"))
    assert run(saved)["verification"]["status"] == "fixed"

    # An old file has no rate of its neighbours.
    case = json.loads(saved.with_suffix(".json").read_text())
    saved.with_suffix(".json").write_text(json.dumps({**case, "neighbours": None}))
    assert run(saved)["verification"]["status"] == "cannot_tell"

    Path("p.py").write_text(Path("p.py").read_text().replace("@always_each", ""))
    with pytest.raises(AssertionError, match="cannot tell: boots_rarely was not checked"):
        run(saved)
