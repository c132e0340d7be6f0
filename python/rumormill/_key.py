"""Computes the keys by which an exhaustive check tells states apart."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from hashlib import blake2b
from types import BuiltinFunctionType, CellType, FunctionType, ModuleType
from typing import Any

from rumormill import Context

SCALARS = frozenset({type(None), bool, int, float, str, bytes})


def contents(cell: CellType) -> list[object]:
    """Returns the value of a closure's variable, or nothing if it is unbound."""
    try:
        return [cell.cell_contents]
    except ValueError:
        return []


class Survey:
    """A hash of all that a value holds, including which mutable parts are the same object, and the parts that
    `copy.deepcopy` does not copy faithfully. Raises TypeError for a part that cannot be compared.

    `shared` has the ids of objects that count only by their identity, and `histories` what else tells sets apart.
    """

    __slots__ = ("alive", "closures", "histories", "key", "seen", "sets", "shared")

    def __init__(self, value: object, shared: Container[int] = (), histories: Mapping[int, int] | None = None) -> None:
        self.shared, self.histories = shared, histories or {}
        # By id. A set comes after the sets in it.
        self.sets: dict[int, Any] = {}
        self.closures: dict[int, FunctionType] = {}
        self.seen: dict[int, int] = {}
        # Keeps temporary objects alive, so that no id is used twice.
        self.alive: list[object] = []
        text = repr(self.items([value]))
        self.key = blake2b(text.encode(errors="surrogatepass"), digest_size=16).hexdigest()
        del self.seen, self.alive

    def items(self, values: Iterable[Any]) -> list[object]:
        return [it if type(it) in SCALARS else self.visit(it) for it in values]

    def visit(self, value: Any) -> object:
        kind, identity = type(value), id(value)
        if kind is tuple:
            return (0, self.items(value))
        if identity in self.seen:
            return (1, self.seen[identity])
        if identity in self.shared or kind is ModuleType:
            return (2, identity)
        if isinstance(value, type):
            if "<locals>" in value.__qualname__:
                raise TypeError(f"a handler has defined the class {value.__name__}; define it at the top level")
            return (2, identity)
        if kind is BuiltinFunctionType:
            return self.builtin(value)
        # A set in another order stands for the set.
        kind = getattr(kind, "_stands_for", kind)
        if kind is not frozenset:
            self.seen[identity] = len(self.seen)
            self.alive.append(value)
        if kind is list:
            return self.items(value)
        if kind is dict:
            return (3, self.items(value), self.items(value.values()))
        if kind is set or kind is frozenset:
            members = self.items(sorted(kind.__iter__(value), key=self.preview))
            self.sets[identity] = value
            return (4, kind.__name__, members, int(self.histories.get(identity, 0)))
        if kind is FunctionType:
            self.closures[identity] = value
            parts = (value.__closure__, value.__defaults__, value.__kwdefaults__, vars(value))
            return (5, id(value.__code__), self.items(parts))
        if kind is CellType:
            return (6, self.items(contents(value)))
        return self.instance(value)

    def preview(self, value: object) -> str:
        """Returns a text by which to sort the items of a set, since the order of visits shows in the key."""
        if type(value) in SCALARS:
            return repr(value)
        count = len(self.seen)
        text = repr(self.visit(value))
        while len(self.seen) > count:
            self.seen.popitem()
        return text

    def builtin(self, function: Any) -> object:
        owner = function.__self__
        if not (type(owner) in SCALARS or isinstance(owner, (type, ModuleType)) or id(owner) in self.shared):
            raise TypeError(f"a copy of the method {function.__qualname__} would change the original; use a lambda")
        return (7, function.__qualname__, self.items([owner]))

    def instance(self, value: Any) -> object:
        if isinstance(value, Context):
            raise TypeError("a Context is valid only during its handler; do not store or capture it")
        reduced = value.__reduce_ex__(4)
        if isinstance(reduced, str):
            return (8, reduced)
        kept = reduced[2] if len(reduced) > 2 else None
        if isinstance(kept, dict) and (omitted := sorted(getattr(value, "__dict__", {}).keys() - kept.keys())):
            raise TypeError(f"{type(value).__name__}.__getstate__ omits {omitted[0]}; return all attributes from it")
        # The constructor is a function or a class of some module, and no part of the state.
        constructor = getattr(reduced[0], "__module__", ""), getattr(reduced[0], "__qualname__", "")
        return (
            9,
            id(type(value)),
            constructor,
            self.items(reduced[1:3]),
            [self.items(it or ()) for it in reduced[3:5]],
        )
