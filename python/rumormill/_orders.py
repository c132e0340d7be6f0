"""Sets that iterate in a chosen order, with which an exhaustive check finds code that depends on that order.

The order of a set depends on its history, which neither a key nor a copy has.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from enum import IntEnum
from typing import Any

# No two of these collide in a set's table, so they iterate in ascending order.
SMALL_INTEGERS = range(8)

DERIVING = ["copy", "union", "intersection", "difference", "symmetric_difference"]
DERIVING += [f"__{side}{name}__" for name in ("or", "and", "sub", "xor") for side in ("", "r")]


class History(IntEnum):
    """What has happened to a set. Its table keeps traces of removed items and of `pop`, which misplace later items."""

    GROWN = 0
    SHRUNK = 1
    POPPED = 2
    REFILLED = 3

    def after(self, method: str, growth: int) -> History:
        """Returns the history after a call that has changed the number of items by `growth`."""
        if method == "clear" and self <= History.SHRUNK:
            return History.GROWN
        if growth < 0:
            return max(self, History.POPPED if method == "pop" else History.SHRUNK)
        return History.REFILLED if growth > 0 and self > History.GROWN else self


def has_known_order(items: Any, history: History) -> bool:
    """Returns whether a set iterates as its copy does."""
    is_plain = len(items) < 2 or all(type(it) is int and it in SMALL_INTEGERS for it in items)
    return is_plain and history < History.REFILLED


class Orders:
    """The order in which stand-ins iterate, and which of them have done so."""

    def __init__(self) -> None:
        self.index = 0
        # The originals of those stand-ins, and the most items that one had.
        self.observed: dict[int, object] = {}
        self.longest = 0

    def each(self) -> Iterator[None]:
        """Selects one order, and if code observes it, every rotation forwards and backwards."""
        self.index, self.observed, self.longest = 0, {}, 0
        yield
        while self.index + 1 < (2 * self.longest if self.longest > 2 else self.longest):
            self.index += 1
            yield

    def arrange(self, items: Iterable[object], original: object) -> list[object]:
        arranged = sorted(items, key=hash, reverse=self.index % 2 == 1)
        if len(arranged) < 2:
            return arranged
        self.observed[id(original)] = original
        self.longest = max(self.longest, len(arranged))
        first = self.index // 2 % len(arranged)
        return arranged[first:] + arranged[:first]


class StandIn:
    """A copy of a set whose order `orders` decides, as it does for the sets that are derived from it."""

    _stands_for: Any
    orders: Orders
    original: object

    def __iter__(self) -> Iterator[object]:
        return iter(self.orders.arrange(self._stands_for.__iter__(self), self.original))

    def __repr__(self) -> str:
        return repr(self._stands_for(list(self)))

    def __reduce_ex__(self, protocol: object) -> Any:
        return self._stands_for, (list(self),)


class SetStandIn(StandIn, set[object]):
    _stands_for = set

    def pop(self) -> object:
        for item in self:
            self.remove(item)
            return item
        return super().pop()


class FrozenStandIn(StandIn, frozenset[object]):
    _stands_for = frozenset


def stand_in(items: Iterable[object], is_frozen: bool, original: object, orders: Orders) -> Any:
    result = FrozenStandIn(items) if is_frozen else SetStandIn(items)
    result.orders, result.original = orders, original
    return result


def deriving(name: str) -> Callable[..., object]:
    def method(self: StandIn, *others: object) -> object:
        result = getattr(self._stands_for, name)(self, *others)
        if result is NotImplemented:
            return result
        return stand_in(result, isinstance(result, frozenset), self.original, self.orders)

    return method


for name in DERIVING:
    setattr(StandIn, name, deriving(name))
