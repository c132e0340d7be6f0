"""Notices when a protocol changes what lives outside of its peers, which an exhaustive check does not copy."""

from __future__ import annotations

import copy
import gc
import sys
import warnings
from array import array
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from enum import EnumMeta
from functools import cached_property
from io import IOBase
from random import Random
from types import FunctionType, GeneratorType, MappingProxyType, MemberDescriptorType, ModuleType
from typing import Any

from rumormill._key import SCALARS, contents
from rumormill._loader import is_users_module

# The attributes through which methods, properties, decorators and partial functions hold other objects.
WRAPPED = ("__func__", "__self__", "__wrapped__", "fget", "fset", "func", "args", "keywords")

# Objects of these packages change only what a handler does not read back.
UNWATCHED = ("logging", "typing")


def is_internal(name: str) -> bool:
    """Returns whether Python itself keeps this attribute, as it does `__slotnames__` and an enum's caches."""
    return (name.startswith("_") and name.endswith("_")) or name == "_abc_impl"


def package(module: object) -> str:
    return str(module).partition(".")[0]


def position(iterator: Any) -> object:
    """Returns a value that changes when an iterator advances."""
    if isinstance(iterator, GeneratorType):
        frame = iterator.gi_frame
        return frame and (frame.f_lasti, dict(frame.f_locals))
    with suppress(TypeError), warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return iterator.__reduce__()
    return repr(iterator)


def slots(value: object) -> dict[str, object]:
    members = (it for kind in type(value).__mro__ for it in vars(kind).values() if type(it) is MemberDescriptorType)
    return {it.__name__: getattr(value, it.__name__, None) for it in members}


class Watch:
    """A shallow copy of one object's contents. A namespace has an `owner`, whose attributes they are."""

    __slots__ = ("copy", "name", "owner", "read")

    def __init__(self, name: str, read: Callable[[], Any], owner: object = None) -> None:
        self.name, self.read, self.owner = name, read, owner
        self.refresh()

    def refresh(self) -> None:
        now = self.read()
        self.copy = dict(now) if type(now) is MappingProxyType else copy.copy(now)

    def change(self) -> str | None:
        """Returns the name of what has changed."""
        now = self.read()
        # Identical items count as equal, so only one that was replaced can raise.
        with suppress(Exception):
            if now == self.copy:
                return None
        if self.owner is None:
            return self.name
        for name in sorted({*now, *self.copy}):
            is_cache = isinstance(getattr(type(self.owner), name, None), cached_property)
            is_import = name not in self.copy and isinstance(now[name], ModuleType)
            if now.get(name, self) is not self.copy.get(name, self) and not (
                is_internal(name) or is_cache or is_import
            ):
                return f"{self.name}.{name}"
        self.refresh()
        return None


class Globals:
    """All that the user's own modules refer to: their variables, class attributes, default arguments and closures."""

    def __init__(self, protocol: type, configs: Iterable[Mapping[str, Any]]) -> None:
        # By id. The copies of a state share these objects, as the peers of a run do.
        self.objects: dict[int, object] = {}
        self.watches: list[Watch] = []
        self.packages = {package(it.__module__) for it in protocol.__mro__} - {"rumormill", *sys.stdlib_module_names}
        self.modules: set[str] = set()
        self.module_count = 0
        # The functions with `functools.cache`, each with the number of its misses so far.
        self.caches: dict[Any, int] = {}
        self.add([(protocol.__name__, protocol), *self.new_modules(), *(("cx.config", it) for it in configs)])

    def change(self) -> str | None:
        """Returns the name of something that has changed since this object was created."""
        for watch in self.watches:
            if name := watch.change():
                return name
        if len(sys.modules) != self.module_count:
            self.add(self.new_modules())
        for function, misses in list(self.caches.items()):
            if function.cache_info().misses != misses:
                self.add(self.cached_results(function))
        return None

    def new_modules(self) -> list[tuple[str, object]]:
        self.module_count = len(sys.modules)
        new = {name: it for name, it in sys.modules.items() if name not in self.modules and self.is_own(name, it)}
        self.modules |= new.keys()
        return list(new.items())

    def is_own(self, name: str, module: object) -> bool:
        return package(name) in self.packages or is_users_module(name, module)

    def cached_results(self, function: Any) -> list[tuple[str, object]]:
        self.caches[function] = function.cache_info().misses
        held = [it for part in gc.get_referents(function) for it in (part.values() if type(part) is dict else [part])]
        return [(f"a cached result of {function.__name__}", it) for it in held]

    def add(self, roots: Iterable[tuple[str, object]]) -> None:
        """Watches all that these named objects refer to, each under its shortest name."""
        queue = deque(roots)
        while queue:
            name, value = queue.popleft()
            if isinstance(value, tuple):
                queue.extend((name, it) for it in value)
            elif type(value) not in SCALARS and id(value) not in self.objects:
                self.objects[id(value)] = value
                queue.extend(self.items(name, value))
                queue.extend(self.attributes(name, value))

    def items(self, name: str, value: Any) -> Iterator[tuple[str, object]]:
        """Watches the contents of a container, and yields them."""
        if isinstance(value, (dict, MappingProxyType)):
            self.watches.append(Watch(name, lambda: value))
            yield from ((name, it) for it in (*value, *value.values()))
        elif isinstance(value, (list, set, frozenset, deque, bytearray, array)):
            self.watches.append(Watch(name, lambda: value))
            yield from ((name, it) for it in value)
        elif isinstance(value, Random):
            # A `SystemRandom` has no state.
            with suppress(NotImplementedError):
                self.watches.append(Watch(name, value.getstate))
        elif (
            isinstance(value, Iterator) and not isinstance(value, IOBase) and type(value).__module__ not in self.modules
        ):
            self.watches.append(Watch(name, lambda: position(value)))

    def attributes(self, name: str, value: Any) -> Iterator[tuple[str, object]]:
        """Watches the attributes of an object, and yields them. A library's private attributes may be caches."""
        kind = type(value)
        if isinstance(value, ModuleType):
            if value.__name__ in self.modules:
                yield from self.namespace(value.__name__, value, lambda: vars(value))
        elif isinstance(value, type):
            if value.__module__ in self.modules:
                yield from self.namespace(value.__name__, value, lambda: vars(value))
                yield name, value.__bases__
                yield name, tuple(value.__members__.values()) if isinstance(value, EnumMeta) else ()
        elif isinstance(value, FunctionType):
            yield from self.function(value)
        elif kind.__module__ in self.modules:
            yield name, kind
            yield from self.namespace(name, value, lambda: getattr(value, "__dict__", {}))
            if slots(value):
                yield from self.namespace(name, value, lambda: slots(value))
        elif package(kind.__module__) not in UNWATCHED and not isinstance(value, IOBase):
            yield name, tuple(getattr(value, it, None) for it in WRAPPED)
            if hasattr(kind, "cache_info"):
                yield from self.cached_results(value)
            elif hasattr(value, "__dict__") and package(kind.__module__) != "rumormill":
                yield from self.namespace(name, value, lambda: {k: v for k, v in vars(value).items() if k[:1] != "_"})
            else:
                yield name, tuple(getattr(value, "__dict__", {}).values())

    def function(self, function: FunctionType) -> Iterator[tuple[str, object]]:
        name = function.__qualname__
        yield name, getattr(function, "__wrapped__", None)
        if function.__globals__.get("__name__") not in self.modules:
            return
        yield from self.namespace(name, function, lambda: vars(function))
        yield f"a default argument of {name}", (function.__defaults__, function.__kwdefaults__)
        for variable, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            self.objects[id(cell)] = cell
            label = f"the variable {variable} that {name} captures"
            self.watches.append(Watch(label, lambda cell=cell: contents(cell)))  # type: ignore[misc]
            yield label, tuple(contents(cell))

    def namespace(self, name: str, owner: object, read: Callable[[], Any]) -> Iterator[tuple[str, object]]:
        self.watches.append(Watch(name, read, owner))
        for attribute, value in read().items():
            if not is_internal(attribute) or isinstance(value, FunctionType):
                yield f"{name}.{attribute}", value
