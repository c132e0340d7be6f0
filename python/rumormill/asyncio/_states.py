"""Copies a host's attributes to the process in which properties can see all hosts."""

from __future__ import annotations

import asyncio
import copyreg
import io
import pickle
import socket
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import cache, reduce
from importlib import import_module
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any, NoReturn

from rumormill import Context, Coverage, Property
from rumormill._lint import Refusal
from rumormill.asyncio._imports import is_own

# These stand for the process and its kernel, and lead to all other objects.
LIVE = (asyncio.AbstractEventLoop, asyncio.Future, asyncio.BaseTransport, socket.socket, threading.Thread, Context)

# The modules of the values that an explanation shows, even if no property needs a copy.
PLAIN_MODULES = {"builtins", "collections", "datetime", "decimal", "fractions", "pathlib", "uuid"}

METHODS = (MethodType, BuiltinFunctionType)

# How pickle creates an object whose class has no opinion.
NEW_OBJECT = vars(copyreg)["__newobj__"]

PROTOCOL = 5


class Uncopied:
    """Stands for an object that stays in its host's process. A property that uses it gets no verdict."""

    __slots__ = ("_kind",)

    def __init__(self, kind: str) -> None:
        self._kind = kind

    def __repr__(self) -> str:
        return f"<{self._kind}>"

    def _refuse(self, *_: object) -> NoReturn:
        raise Refusal(
            f"it uses a {self._kind}, which cannot leave its host's process; "
            "keep what the property needs in a plain attribute, or use always_each"
        )

    def __getattr__(self, name: str) -> NoReturn:
        # The display and pickle probe for special attributes.
        if name.startswith("__"):
            raise AttributeError(name)
        self._refuse()

    __call__ = __iter__ = __len__ = __getitem__ = __contains__ = _refuse

    def __bool__(self) -> bool:
        return True


def is_importable(value: Any) -> bool:
    found: Any = sys.modules.get(value.__module__)
    for name in value.__qualname__.split("."):
        found = getattr(found, name, None)
    return found is value


@cache
def own_bases(kind: type) -> list[type]:
    return [base for base in reversed(kind.__mro__) if is_own(base.__module__)]


def class_data(kind: type) -> dict[str, object]:
    """Returns the variables of the user's classes, which a host may have changed for all their instances."""
    own = (it for base in own_bases(kind) for it in vars(base).items())
    return {name: it for name, it in own if not name.startswith(("__", "_abc_")) and is_data(it)}


def is_data(value: object) -> bool:
    return not (callable(value) or hasattr(type(value), "__get__") or isinstance(value, (Property, Coverage)))


def is_marker(value: object) -> bool:
    """Whether an object has nothing but its identity, as `UNSET = object()`."""
    kind = type(value)
    return kind is object or (kind.__base__ is object and getattr(value, "__dict__", None) == {})


@cache
def markers() -> dict[int, tuple[object, str, tuple[str, ...]]]:
    """Returns each marker of a module or of the user's classes, with the names that lead to it, by its `id`."""
    found: dict[int, tuple[object, str, tuple[str, ...]]] = {}
    for module, scope in [(name, getattr(it, "__dict__", {})) for name, it in sys.modules.items()]:
        values: list[tuple[tuple[str, ...], object]] = [((name,), it) for name, it in scope.items()]
        if is_own(module):
            classes = [(path, it) for path, it in values if isinstance(it, type)]
            values += [((*path, name), it) for path, kind in classes for name, it in class_data(kind).items()]
        else:
            values = [(path, it) for path, it in values if type(it) is object]
        found |= {id(it): (it, module, path) for path, it in values if is_data(it) and is_marker(it)}
    return found


def look_up(module: str, path: tuple[str, ...]) -> object:
    return reduce(getattr, path, import_module(module))


def rebuild(kind: str, function: Callable[..., object], arguments: tuple[object, ...]) -> object:
    """An object whose parts are not all there stays behind too. That matters only if a property uses it."""
    try:
        return function(*arguments)
    except (Exception, Refusal):
        return Uncopied(kind)


class Copier(pickle.Pickler):
    """Pickles what it can. Lists, dicts, sets, texts and numbers never come to its methods."""

    def __init__(self, file: io.BytesIO, is_copied: Callable[[type], bool], host: object) -> None:
        super().__init__(file, PROTOCOL)
        self.is_copied, self.host = is_copied, host

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if value is self.host:
            return loading_host, ()
        if isinstance(value, (type, FunctionType)):
            return NotImplemented if is_importable(value) else (Uncopied, (value.__name__,))
        if self.is_copied(kind) and not isinstance(value, (*LIVE, ModuleType)):
            with suppress(Exception):
                return self.reduced(value)
        return Uncopied, (kind.__name__,)

    def reduced(self, value: Any) -> Any:
        """Returns what `__reduce__` would, or raises an exception."""
        kind = type(value)
        if is_marker(value) and (marker := markers().get(id(value))):
            return look_up, marker[1:]
        # Cython sets the fields of such an object without a check, so one with missing parts could crash the process.
        if hasattr(kind, "__setstate_cython__") or not (isinstance(value, METHODS) or is_importable(kind)):
            raise TypeError
        if isinstance(reduced := value.__reduce_ex__(PROTOCOL), str):
            return reduced
        function, arguments, state, *rest = (*reduced, None)[: max(len(reduced), 3)]
        if function is not NEW_OBJECT:
            return (rebuild, (kind.__name__, function, arguments)) if len(reduced) == 2 else reduced
        if hasattr(value, "__dict__") and not hasattr(kind, "__setstate__") and not isinstance(state, tuple):
            state = class_data(kind) | (state or {}) or None
        return function, arguments, state, *rest


def dump(state: object, is_copied: Callable[[type], bool], host: object = None) -> bytes:
    Copier(file := io.BytesIO(), is_copied, host).dump(state)
    return file.getvalue()


# The copy of the host whose attributes are being loaded. They may refer to it.
_loading: list[object] = []


def loading_host() -> object:
    return _loading[0]


def load(state: bytes, host: object) -> None:
    """Gives the copy of a host its new attributes."""
    _loading[:] = [host]
    attributes = pickle.loads(state)
    getattr(host, "__dict__", {}).clear()
    for name, value in attributes.items():
        # A class with slots has no room for the copy of a variable of the class.
        with suppress(AttributeError):
            object.__setattr__(host, name, value)
