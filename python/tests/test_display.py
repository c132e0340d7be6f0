"""How the values in a peer's state are shown."""

import enum
from collections import OrderedDict, defaultdict, deque, namedtuple
from dataclasses import dataclass
from fractions import Fraction

import pytest

from rumormill._display import line, state_tree, tree


@dataclass(frozen=True, slots=True)
class Ballot:
    round: int


@dataclass(frozen=True, slots=True)
class Vote(Ballot):
    value: object


class Node:
    def __str__(self):
        raise ValueError


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (deque([None, True, "é\n", b"a", 0.1 + 0.2, 1 << 64]), f"[None, True, \"é\\n\", b'a', 0.3, {1 << 64}]"),
        ({(10, "a"), (9, "b")}, '[(9, "b"), (10, "a")]'),
        ({Ballot(2), None, Ballot(1)}, "[Ballot{round: 1}, Ballot{round: 2}, None]"),
        (defaultdict(set, {10: {1}, 9: set()}), "{9: [], 10: [1]}"),
        (OrderedDict(b=1, a=2), "{b: 1, a: 2}"),
        ({(1, 2): Vote(3, None)}, "{(1, 2): Vote{round: 3, value: None}}"),
        (namedtuple("Lease", "owner")(2), "Lease{owner: 2}"),
        (enum.IntEnum("Role", "LEADER").LEADER, "LEADER"),
        ([object(), line, Node(), Fraction(1, 3)], "[<object>, <function line>, <Node>, 1/3]"),
        ([0] * 103, f"[{'0, ' * 100}… 3 more]"),
    ],
)
def test_value_is_readable(value, text):
    assert line(tree(value, {})) == text


def test_cycles_are_cut():
    peer, part = Node(), Node()
    peer.part, part.owner, part.next = part, peer, part
    assert line(state_tree(peer)) == "{part: Node{owner: self, next: …}}"
