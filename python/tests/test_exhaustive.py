"""What an exhaustive check sees of a Python protocol: all of its state and inputs, or else it refuses by name."""

import textwrap

import pytest

import rumormill.testing

# Peer 1 runs `start`, and then `handle` for each message: 8 and 16 from peer 2, and 24 from peer 3, in any order.
PROTOCOL = """\
import datetime, enum, functools, itertools, logging, random, re, time, uuid
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from rumormill import *
{top}
class P(Protocol):
    {member}
    def on_start(self, cx):
        self.count, self.result = 0, None
        {start}
        for number in {{2: [8, 16], 3: [24]}}.get(cx.me, []):
            cx.send(1, number)
        cx.done()
    def on_message(self, cx, sender, number):
        if cx.me != 1: return
        self.count += 1
{handle}
    @always_each
    def right(self):
        return {holds}
"""


@pytest.fixture
def prove(tmp_path, monkeypatch):
    def prove(handle, start="", top="", member="", holds="self.result != 'wrong'"):
        handle = textwrap.indent(textwrap.dedent(handle), " " * 8)
        source = PROTOCOL.format(top=textwrap.dedent(top), member=member, start=start, handle=handle, holds=holds)
        (tmp_path / "p.py").write_text(source)
        experiment = "experiment(title='t', protocol=python('p.py'), parameters=[count('peers', 3)], topology=full())"
        (tmp_path / "e.star").write_text(experiment)
        return rumormill.testing.prove(tmp_path / "e.star", {})

    monkeypatch.chdir(tmp_path)
    return prove


COUNTER = (
    "def counter():\n    n = 0\n    def step():\n        nonlocal n\n        n += 1\n    return step\nSTEP = counter()"
)


@pytest.mark.parametrize(
    ("name", "parts"),
    [
        ("P.seen", dict(member="seen = set()", handle="self.seen.add(number)")),
        ("P.total", dict(handle="P.total = number")),
        ("p.LAST", dict(top="LAST = 0", handle="global LAST; LAST = number")),
        ("p.TABLE", dict(top="TABLE = {'a': []}", start="self.row = TABLE['a']", handle="self.row.append(1)")),
        ("p.IDS", dict(top="IDS = itertools.count()", handle="next(IDS)")),
        ("p.DICE", dict(top="DICE = random.Random(1)", handle="DICE.random()")),
        ("a default argument of keep", dict(top="def keep(it, all=[]): all.append(it)", handle="keep(number)")),
        ("the variable n that", dict(top=COUNTER, handle="STEP()")),
        ("a cached result of box", dict(top="@functools.cache\ndef box(): return []", handle="box().append(1)")),
        ("p.SEEN", dict(top="SEEN = []", handle="pass", holds="SEEN.append(self.count) is None")),
    ],
)
def test_state_outside_of_the_peers_is_refused_by_name(prove, name, parts):
    with pytest.raises(RuntimeError, match=f"the protocol changes {name}"):
        prove(**parts)


@pytest.mark.parametrize("call", ["random.choice([1, 2])", "time.time()", "datetime.datetime.now()", "uuid.uuid4()"])
def test_inputs_from_outside_the_run_are_refused_as_nondeterministic(prove, call):
    with pytest.raises(RuntimeError, match=r"p\.py:\d+: on_message is nondeterministic"):
        prove(call)


@pytest.mark.parametrize(
    ("code", "parts"),
    [
        ("on_message", dict(handle="self.result = next(iter(self.jobs), 0); self.jobs.add(number)")),
        ("on_message", dict(handle="cx.send(2, list(self.jobs | {1})); self.jobs.add(number)")),
        ("on_message", dict(handle="self.result = list(set(self.jobs)); self.jobs.add(number)")),
        # In a real run the second `pop` returns 2, and in a copy of the set 1.
        ("on_message", dict(start="self.jobs = {1, 2}", handle="self.result = self.jobs.pop(); self.jobs.add(1)")),
        ("on_message", dict(start="self.jobs = {1, 2}", handle="self.result = [*self.jobs]; self.jobs ^= {1}")),
        ("right", dict(handle="self.jobs.add(number)", holds="list(self.jobs)[:2] != [24, 16]")),
    ],
)
def test_the_order_of_a_set_is_refused_by_name(prove, code, parts):
    with pytest.raises(RuntimeError, match=rf"{code} depends on the order of the set in P\.jobs"):
        prove(**{"start": "self.jobs = set()", **parts})


def test_the_memory_of_a_property_is_held_to_the_same_rules(prove):
    def remembering(result):
        body = f"memory.setdefault('all', set()).add(8 * self.count); memory['some'] = {result}; return True"
        return prove("pass", member=f"@incremental\n    def remembers(self, memory): {body}")

    assert remembering("sorted(memory['all'])")["proved"] == ["remembers", "right"]
    with pytest.raises(RuntimeError, match=r"remembers depends on the order of the set in memory\['all'\]"):
        remembering("list(memory['all'])")


@pytest.mark.parametrize(
    ("why", "start"),
    [
        ("a Context is valid only", "self.later = lambda: cx.done()"),
        ("a copy of the method list.append", "self.later = [].append"),
        ("cannot pickle 'generator'", "self.later = (it for it in [1])"),
    ],
)
def test_what_cannot_be_copied_is_refused_by_name(prove, why, start):
    with pytest.raises(RuntimeError, match=f"cannot copy and compare P.later: {why}"):
        prove("pass", start)


@pytest.mark.parametrize("closure", ["lambda: number", "lambda kept=number: kept"])
def test_a_closure_is_part_of_the_state(prove, closure):
    handle = f"if self.count == 3 and self.last() == 8 and number == 16: self.result = 'wrong'\nself.last = {closure}"
    with pytest.raises(AssertionError, match="A shortest path"):
        prove(handle)


def test_a_closure_changes_the_copy_that_holds_it(prove):
    start = "self.numbers = []; self.add = lambda it: self.numbers.append(it)"
    verdict = prove("self.add(number)", start, holds="len(self.numbers) == self.count")
    assert verdict["completed"][0]["states"] == 1 + 3 + 6 + 6


def test_draws_with_few_alternatives_are_enumerated_and_others_are_no_proof(prove):
    assert prove("cx.random.shuffle([1, 2, 3]); cx.random.getrandbits(1)")["proved"] == ["right"]
    with pytest.raises(AssertionError, match="A shortest path"):
        prove("self.result = 'wrong' if cx.random.randrange(8) == cx.random.randint(7, 14) else None")
    for handle in ("cx.random.random()", "cx.random.randrange(1000)", "self.kept = self.count == 3 and cx.random"):
        with pytest.raises(AssertionError, match=r"(?s)^no violation in.*sampled: a handler that draws"):
            prove(handle)


def test_any_use_of_the_clock_is_no_proof(prove):
    with pytest.raises(AssertionError, match=r"(?s)^no violation in.*sampled: a handler reads the clock"):
        prove("self.result = 'wrong' if cx.now == 12.345 else None")


def test_ordinary_code_is_proved(prove):
    top = """\
        log = logging.getLogger(__name__)
        logging.basicConfig(filename="/dev/null", level=logging.DEBUG)
        MISSING, NAMES, DIGITS, EMPTY = object(), {"a", "b", "c"}, re.compile("[0-9]+"), [0, None]
        class Phase(enum.Flag):
            OPEN, FULL = 1, 2
        @dataclass(frozen=True, order=True)
        class Vote:
            number: int
            phase: str = "open"
        @dataclass
        class Limits:
            peers: int = 3
            spare: list = field(default_factory=list)
            @functools.cached_property
            def quorum(self): return self.peers // 2 + 1
        LIMITS = Limits()
        @functools.lru_cache(maxsize=8)
        def double(number): return 2 * number
        """
    start = (
        "self.votes, self.waiting, self.acks, self.best = set(), {8, 16, 24}, set(), MISSING; "
        "self.others = set(cx.peers); self.others.discard(cx.me); "
        "self.tally, self.log, self.first = defaultdict(lambda: Counter()), log, EMPTY"
    )
    handle = """\
        import colorsys
        logging.getLogger("p.handler").info("got %s after %s", number, self.waiting)
        assert (self.best is MISSING) == (self.count == 1) and self.first is EMPTY
        self.votes.add(Vote(double(number)))
        self.best, self.phase = max(self.votes), Phase.OPEN | Phase.FULL
        self.waiting.discard(number)
        if self.count == 2: self.acks.clear()
        self.acks.add(sender)
        self.next = {peer: 0 for peer in [*self.acks, *self.others]}
        self.tally["all"]["count"] += LIMITS.quorum + len(DIGITS.findall(str(number)))
        self.names = [*NAMES], sorted(self.waiting), frozenset(self.waiting)
        cx.note(f"waiting for {self.waiting}")
        for missing in self.waiting:
            cx.send(2, missing)
        if cx.fault_point("tell"):
            cx.send(3, self.votes)
        """
    holds = "all(it.number % 2 == 0 for it in self.votes) and len(self.waiting) + self.count == 3"
    assert prove(handle, start, top, "LIMIT = {'peers': 3}", holds)["proved"] == ["right"]
