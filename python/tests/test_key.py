"""The keys by which an exhaustive check tells states apart."""

import copy
from collections import Counter, defaultdict, deque
from dataclasses import dataclass, field
from enum import Enum
from random import Random

from rumormill._key import Survey


class Colour(Enum):
    RED = 1
    BLUE = 2


@dataclass(slots=True)
class Slotted:
    shown: int
    hidden: int = field(default=0, repr=False, compare=False)


@dataclass(frozen=True)
class Colliding:
    number: int

    def __hash__(self):
        return self.number


def key_of(value):
    return Survey(value).key


def returning(value):
    return lambda: value


def test_different_states_have_different_keys_and_copies_the_same():
    shared, cycle = [], []
    cycle.append(cycle)
    values = [
        *(1, 1.0, True, "1", b"1", None, [1], (1,), {1}, frozenset({1}), {1: 1}, deque([1]), deque([1], 5), [0, [1]]),
        *(Colour.RED, Colour.BLUE, Slotted(1), Slotted(1, 1), Counter([1]), defaultdict(int, {1: 1})),
        *({1: 1, 2: 2}, {2: 2, 1: 1}, [shared, shared], [[], []], cycle, Random(1), Random(2), min, max),
        *(returning(1), returning(2), lambda value=1: value, lambda value=2: value),
    ]
    keys = [key_of(value) for value in values]
    assert len(set(keys)) == len(values)
    assert keys == [key_of(copy.deepcopy(value)) for value in values]


def test_the_order_of_a_set_does_not_count():
    assert key_of({0, 8}) == key_of({8, 0})
    # The two collide, and one of them occurs again.
    one, other = Colliding(0), Colliding(8)
    assert key_of([{one, other}, one]) == key_of([{other, one}, one]) != key_of([{one, other}, other])
