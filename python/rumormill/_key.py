"""Computes the keys by which an exhaustive check tells states apart."""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import blake2b
from types import BuiltinFunctionType, FunctionType, ModuleType
from typing import Any

SCALARS = frozenset({type(None), bool, int, float, str, bytes})

# `copy.deepcopy` shares these among all copies.
SHARED = (type, FunctionType, BuiltinFunctionType, ModuleType)


def key_of(value: object, shared: Iterable[object]) -> str:
    """Returns a hash of all that `copy.deepcopy` would copy, including which mutable parts are the same object."""
    seen: dict[int, object] = {id(it): "shared" for it in shared}
    # Keeps temporary objects alive, so that no id is used twice.
    alive: list[object] = []

    def items(values: Iterable[Any]) -> list[object]:
        return [it if type(it) in SCALARS else visit(it) for it in values]

    def visit(value: Any) -> object:
        kind = type(value)
        if kind is tuple:
            return (0, items(value))
        if id(value) in seen:
            return (1, seen[id(value)])
        if isinstance(value, SHARED):
            return (
                2,
                getattr(value, "__module__", ""),
                getattr(value, "__qualname__", ""),
                id(getattr(value, "__code__", 0)),
            )
        if kind is not frozenset:
            seen[id(value)] = len(seen)
            alive.append(value)
        if kind is list:
            return items(value)
        if kind is dict:
            return (3, items(value), items(value.values()))
        if kind is set or kind is frozenset:
            return (4, kind.__name__, sorted(map(repr, items(value))))
        reduced = value.__reduce_ex__(4)
        if isinstance(reduced, str):
            return (5, reduced)
        return (6, items(reduced[:3]), [items(it or ()) for it in reduced[3:5]])

    return blake2b(repr(items([value])).encode(errors="surrogatepass"), digest_size=16).hexdigest()
