"""Copies a state for an exhaustive check, with its closures and what is known of the history of its sets."""

from __future__ import annotations

import sys
from copy import deepcopy
from types import CellType, FunctionType
from typing import Any

from rumormill._inputs import SetCall
from rumormill._key import Survey, contents
from rumormill._lint import Refusal
from rumormill._orders import History, Orders, has_known_order, stand_in

# Later versions of `deepcopy` return a function without looking for its copy in the memo.
COPIES_CLOSURES = deepcopy(deepcopy, {id(deepcopy): None}) is None


class Tracked:
    """The state of a peer, or the memory of a property."""

    __slots__ = ("before", "cached", "histories", "reordered", "shared", "source", "unordered", "value")

    def __init__(self, value: Any, shared: dict[int, object]) -> None:
        self.value, self.shared = value, shared
        # By the id of a set. One that is missing has only grown.
        self.histories: dict[int, History] = {}
        # For a copy that has not changed yet: what it was copied from, and each set with its items.
        self.source: Tracked | None = None
        self.before: list[tuple[set[object], frozenset[object]]] = []
        # What has been computed from the value since it last changed.
        self.cached: Survey | None = None
        self.unordered: dict[bool, list[Any]] = {}
        self.reordered: Any = None

    def survey(self) -> Survey:
        if self.cached is None:
            try:
                self.cached = Survey(self.value, self.shared, self.histories)
            except TypeError as error:
                name = self.name_of(lambda part: not self.is_comparable(part))
                raise Refusal(f"an exhaustive check cannot copy and compare {name}: {error}") from None
        return self.cached

    def is_comparable(self, part: object) -> bool:
        try:
            Survey(part, {*self.shared, id(self.value)})
        except TypeError:
            return False
        return True

    def name_of(self, is_wanted: Any) -> str:
        """Returns the name of the first attribute for whose value `is_wanted` is true."""
        if isinstance(self.value, dict):
            return next(
                (f"memory[{name!r}]" for name, it in self.value.items() if is_wanted(it)), "a property's memory"
            )
        kind = type(self.value).__name__
        return next((f"{kind}.{name}" for name, it in vars(self.value).items() if is_wanted(it)), kind)

    def name_of_set(self, items: object) -> str:
        return self.name_of(lambda part: id(items) in Survey(part, {*self.shared, id(self.value)}).sets)

    def unordered_sets(self, is_refilling: bool = False) -> list[Any]:
        """Returns the sets whose order in a real run is unknown, also to code that `is_refilling` one of them."""
        if is_refilling not in self.unordered:
            self.unordered[is_refilling] = [
                items
                for key, items in self.survey().sets.items()
                if not has_known_order(items, self.histories.get(key, History.GROWN).after("add", is_refilling))
            ]
        return self.unordered[is_refilling]

    def has_changed(self, calls: list[SetCall]) -> bool:
        """Call this after code that may have changed the value. Returns whether that code has refilled a set."""
        old, changed = self.histories.copy(), {id(it.items) for it in calls if it.growth}
        # An operator such as `-=` is no call.
        for items, before in self.before:
            if id(items) not in changed:
                calls = [*calls, SetCall(items, "", -len(before - items)), SetCall(items, "", len(items - before))]
        for items, method, growth in calls:
            self.histories[id(items)] = self.histories.get(id(items), History.GROWN).after(method, growth)
        is_refilled = any(History.GROWN < it < self.histories[key] == History.REFILLED for key, it in old.items())
        self.source, self.before, self.cached, self.unordered, self.reordered = None, [], None, {}, None
        return is_refilled

    def copy(self) -> Tracked:
        memo: dict[int, Any] = dict(self.shared)
        result = Tracked(self.copy_value(memo, [], None), self.shared)
        # A set that an object's `__deepcopy__` has replaced is not in the memo.
        sets = {key: memo[key] for key, it in self.survey().sets.items() if type(it) is set and key in memo}
        result.histories = {id(it): self.histories[key] for key, it in sets.items() if key in self.histories}
        result.source, result.before = self, [(it, frozenset(it)) for it in sets.values()]
        return result

    def reorder(self, unordered: list[Any], orders: Orders) -> Any:
        """Returns a copy of the value, with stand-ins for these sets."""
        return self.copy_value(dict(self.shared), unordered, orders)

    def copy_value(self, memo: dict[int, Any], unordered: list[Any], orders: Orders | None) -> Any:
        # Closures and sets are filled last, because they may refer to what holds them.
        closures = self.survey().closures.values()
        if not COPIES_CLOSURES and any(it.__closure__ or it.__defaults__ or it.__kwdefaults__ for it in closures):
            name = self.name_of(lambda part: Survey(part, {*self.shared, id(self.value)}).closures)
            version = f"Python {sys.version_info[0]}.{sys.version_info[1]}"
            raise Refusal(f"{version} cannot copy the closure in {name}; keep its values in a dataclass instead")
        cells = {id(cell): cell for it in closures for cell in it.__closure__ or () if id(cell) not in memo}
        memo.update((key, CellType()) for key in cells)
        for function in closures:
            own_cells = function.__closure__ and tuple(memo[id(cell)] for cell in function.__closure__)
            memo[id(function)] = FunctionType(function.__code__, function.__globals__, None, None, own_cells)
        unfilled = self.add_stand_ins(memo, unordered, orders) if orders else []
        value = deepcopy(self.value, memo)
        for items in unfilled:
            memo[id(items)].update(deepcopy([*items][::-1], memo))
        for key, cell in cells.items():
            for captured in contents(cell):
                memo[key].cell_contents = deepcopy(captured, memo)
        for function in closures:
            for name in ("__defaults__", "__kwdefaults__", "__dict__", "__name__", "__qualname__"):
                setattr(memo[id(function)], name, deepcopy(getattr(function, name), memo))
        return value

    def add_stand_ins(self, memo: dict[int, Any], unordered: list[Any], orders: Orders) -> list[Any]:
        """Returns the sets whose stand-ins are still empty. All get their items in reverse, which changes the order of
        the plain sets that code builds from them."""
        mutable = [it for it in unordered if type(it) is set]
        memo.update((id(it), stand_in((), False, it, orders)) for it in mutable)
        for items in unordered:
            if type(items) is frozenset:
                memo[id(items)] = stand_in(deepcopy([*items][::-1], memo), True, items, orders)
        return mutable
