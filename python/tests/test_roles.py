"""Peers of different classes in one run: two-phase commit, and a broadcast whose sender equivocates."""

from pathlib import Path

import pytest

from rumormill.testing import explore, run

pytestmark = pytest.mark.filterwarnings("error")

COMMIT = """
class Coordinator(Protocol):
    def on_start(self, cx):
        self.votes, self.decision = 0, None
        cx.send_all(cx.neighbors, "prepare")
        cx.set_timer(1)

    def on_message(self, cx, sender, vote):
        self.votes += vote
        if self.votes == cx.config["quorum"]:
            self.decide(cx, True)

    def on_timer(self, cx, timer):
        self.decide(cx, False)

    def on_request(self, cx, call):
        self.decide(cx, False)

    def decide(self, cx, commits):
        if self.decision is None:
            self.decision = commits
            cx.send_all(cx.neighbors, commits)
            cx.done()

class Storage(Protocol):
    def on_start(self, cx):
        self.vote, self.outcome = cx.random.random() < 0.7, None

    def on_message(self, cx, sender, message):
        if message == "prepare":
            cx.send(sender, self.vote)
        else:
            self.outcome = message
            cx.done()

    @always_each
    def veto(self):
        return self.vote or not self.outcome

    @eventually_each
    def decided(self):
        return self.outcome is not None

    @Coverage.pairs
    def votes(self, other):
        return self.vote, other.vote

class Commit(Roles):
    roles = (Coordinator, Storage)

    @staticmethod
    def role(number, config):
        return Coordinator if number == 1 else Storage

    @eventually
    @staticmethod
    def obeyed(peers):
        return all(peers[number].outcome == peers[1].decision for number in (2, 3, 4))
"""

# A member delivers the value of peer 1 once a quorum echoes it or, if the quorum is 0, as soon as it arrives.
BROADCAST = """
class Member(Protocol):
    def on_start(self, cx):
        self.echoes, self.delivered = {}, None
        cx.set_timer(1)
        if cx.me == 1:
            cx.send_all(cx.peers, ["send", 0])

    def on_timer(self, cx, timer):
        cx.done()

    def on_message(self, cx, sender, message):
        kind, value = message
        if kind == "send" and cx.config["quorum"]:
            return cx.send_all(cx.peers, ["echo", value])
        self.echoes.setdefault(sender, value)
        if self.delivered is None and list(self.echoes.values()).count(value) >= cx.config["quorum"]:
            self.delivered = value

    @always
    @staticmethod
    def consistency(peers):
        assert 1 not in peers, "the liar is not left out"
        return len({peer.delivered for peer in peers.values()} - {None}) <= 1

    @Coverage.sometimes
    @staticmethod
    def delivers(peers):
        return any(peer.delivered is not None for peer in peers.values())

class Liar(Byzantine, Member):
    def tamper(self, cx, to, message):
        return [message[0], cx.random.randrange(2)]

class Broadcast(Roles):
    roles = (Member, Liar)

    @staticmethod
    def role(number, config):
        return Liar if number == 1 else Member

    @always_each
    def only_honest(self):
        return type(self) is Member
"""


@pytest.fixture(autouse=True)
def scratch(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(source, faults="[]"):
    Path("p.py").write_text(f"from rumormill import *\n{source}")
    arguments = f"parameters = [count('peers', 4), count('quorum', 3)], topology = full(), faults = {faults}"
    Path("e.star").write_text(f"experiment(title = 'e', protocol = python('p.py'), {arguments})")
    return "e.star"


def test_a_coordinator_must_wait_for_all_storage_nodes(monkeypatch):
    monkeypatch.setenv("RUMORMILL_STEPS", "1")
    assert {"veto", "decided", "obeyed"} <= set(explore(write(COMMIT), range(1, 11))["checked"])
    with pytest.raises(AssertionError, match="veto was violated") as failure:
        explore("e.star", quorum=2)
    states = str(failure.value).split("Final states")[1]
    assert all(shown in states for shown in ("Coordinator", "decision", "Storage", "outcome")), failure.value


def test_a_role_without_on_request_ignores_requests():
    # The coordinator aborts, so its quorum of 1 does no harm.
    run(write(COMMIT, "[at('1ms', request([1, 2], 'abort'))]"), quorum=1, seed=1)


def test_equivocation_breaks_a_broadcast_unless_echo_quorums_share_an_honest_peer(monkeypatch):
    monkeypatch.setenv("RUMORMILL_STEPS", "1")
    seeds = range(1, 21)
    for quorum in 0, 2:
        with pytest.raises(AssertionError, match=r"(?s)^FAILED: (?![^\n]*the liar).*consistency was violated.*Liar"):
            explore(write(BROADCAST), seeds, quorum=quorum)
    found = explore("e.star", seeds, quorum=3)
    assert found["held"] == len(seeds)
    assert dict(found["summary"]["assertions"])["delivers"] > 0


def test_tamper_drops_changes_and_adds_messages_for_one_receiver():
    source = """
class Peer(Protocol):
    def on_start(self, cx):
        self.me, self.got = cx.me, []
        cx.set_timer(1)
        if cx.me == 1:
            cx.send_all([2, 3, 4], [0])

    def on_message(self, cx, sender, message):
        self.got = sorted(self.got + message)

    def on_timer(self, cx, timer):
        assert self.got == {1: [], 2: [], 3: [0, 3], 4: [0, 4, 9]}[self.me]
        cx.done()

class Liar(Byzantine, Peer):
    def tamper(self, cx, to, message):
        message.append(to)
        if to == 4:
            cx.send(4, [9])
        return None if to == 2 else message
"""
    assert run(write(source))["messages"]["delivered"] == 3


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("(Coordinator, Storage)", "Storage", "Commit.roles must list subclasses"),
        ("(Coordinator, Storage)", "(Coordinator,)", "Commit.role returned Storage for peer 2"),
        ("def role(", "def assign(", "Commit needs a static method role"),
        ("def obeyed(", "def veto(", "Storage.veto has the name of another"),
        ("(Roles):", "(Roles):\n    def on_start(self, cx): pass", "Commit.on_start would never be called"),
        ("Storage(Protocol):", "Storage(Protocol):\n    workload = 'register'", "Storage.workload has no effect"),
    ],
)
def test_a_mistake_in_the_roles_is_refused(old, new, error):
    with pytest.raises(RuntimeError, match=error):
        run(write(COMMIT.replace(old, new)))
