"""Copies a host's attributes to the process in which properties can see all hosts.

Tasks, sockets, locks, lambdas and Cython objects are not copied. Neither is an object that is rebuilt from one, such
as a `SortedKeyList` whose key is a lambda; a named function avoids that.
"""

from __future__ import annotations

import asyncio
import copyreg
import io
import pickle
import socket
import sys
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache, reduce
from importlib import import_module
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any, ClassVar, NamedTuple, NoReturn, TypeVar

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

SCALARS = {type(None), bool, int, float, complex, str, bytes}

ARITHMETIC = ("add", "sub", "mul", "truediv", "floordiv", "mod", "pow", "and", "or", "xor", "lshift", "rshift")

T = TypeVar("T")


class Traits(NamedTuple):
    """What is known of an object without a copy."""

    hash: int = 0
    is_always_true: bool = False
    equals_only_itself: bool = False
    # The module and the name of its class.
    kind: tuple[str, str] = ("", "")


class Uncopied:
    """Stands for an object that stays in its host's process. A property gets that object's answer, or no verdict."""

    __slots__ = ("_host", "_kind", "_traits")

    # Whether a property is running. Pickle and the display also compare and print objects, and need no true answer.
    is_strict: ClassVar[bool] = False

    def __init__(self, kind: str, *traits: Any) -> None:
        self._kind, self._traits, self._host = kind, Traits(*traits), loading_host()

    def _refuse(self, *_: object) -> NoReturn:
        raise Refusal(
            f"it uses a {self._kind}, which cannot leave its host's process; "
            "keep what the property needs in a plain attribute, or use always_each"
        )

    def _answer(self, value: T, is_right: bool) -> T:
        return value if is_right or not Uncopied.is_strict else self._refuse()

    def __getattr__(self, name: str) -> NoReturn:
        # The display and pickle probe for special attributes.
        if name.startswith("__") and not Uncopied.is_strict:
            raise AttributeError(name)
        self._refuse()

    __call__ = __iter__ = __len__ = __getitem__ = __contains__ = __index__ = __enter__ = __exit__ = _refuse
    __next__ = __neg__ = __abs__ = __round__ = __fspath__ = _refuse

    def __repr__(self) -> str:
        return self._answer(f"<{self._kind}>", self._traits.equals_only_itself)

    def __format__(self, _: str) -> str:
        return repr(self)

    def __bool__(self) -> bool:
        return self._answer(True, self._traits.is_always_true)

    def __hash__(self) -> int:
        return self._traits.hash

    def __eq__(self, other: object) -> bool:
        if other is self or other is None:
            return other is self
        differs = type(other) in SCALARS
        if type(other) is Uncopied:
            # Two states of a host may have the same object, or two with the same address.
            differs = other._traits.equals_only_itself and (other._host is not self._host or hash(other) != hash(self))
        return self._answer(False, differs and self._traits.equals_only_itself)

    def __deepcopy__(self, _: object) -> Uncopied:
        return self

    @property  # type: ignore[misc]
    def __class__(self) -> Any:
        """`isinstance` asks for this."""
        return (imported(*self._traits.kind) or self._refuse()) if Uncopied.is_strict else Uncopied


for _operator in ("lt", "le", "gt", "ge", *ARITHMETIC, *(f"r{it}" for it in ARITHMETIC)):
    setattr(Uncopied, f"__{_operator}__", lambda self, _: self._answer(NotImplemented, False))


def traits_of(value: Any) -> Traits:
    kind: Any = type(value)
    # Each process has its own object for the same code.
    is_code, number = issubclass(kind, (type, FunctionType, ModuleType)), 0
    with suppress(Exception):
        number = hash(value.__name__ if is_code else value)
    is_true = not (hasattr(kind, "__bool__") or hasattr(kind, "__len__"))
    return Traits(number, is_true, kind.__eq__ is object.__eq__ and not is_code, (kind.__module__, kind.__qualname__))


def imported(module: str, path: str) -> Any:
    """Returns what has this dotted name in a module, or None."""
    found: Any = sys.modules.get(module)
    for name in filter(None, path.split(".")):
        found = getattr(found, name, None)
    return found


def is_importable(value: Any) -> bool:
    return imported(value.__module__, value.__qualname__) is value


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
        missing = [it._kind for it in arguments if type(it) is Uncopied]
        return Uncopied(f"{kind} with a {missing[0]}" if missing else kind)


class Copier(pickle.Pickler):
    """Pickles what it can. Lists, dicts, sets, texts and numbers never come to its methods."""

    def __init__(self, is_copied: Callable[[type], bool], host: object, constants: Mapping[int, object]) -> None:
        """`constants` has what `__reduce__` should return for some objects, by their `id`."""
        self.file = io.BytesIO()
        super().__init__(self.file, PROTOCOL)
        self.is_copied, self.host, self.constants = is_copied, host, constants
        # The classes and functions that the copy leads to.
        self.code: list[Any] = []

    def copy(self, state: object) -> bytes:
        self.dump(state)
        return self.file.getvalue()

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if value is self.host:
            return loading_host, ()
        if isinstance(value, (type, FunctionType)):
            if not is_importable(value):
                return Uncopied, (value.__name__, *traits_of(value))
            self.code.append(value)
            return NotImplemented
        if not self.is_copied(kind):
            return Uncopied, (kind.__name__,)
        if isinstance(value, MethodType) and isinstance(value.__func__, FunctionType):
            self.code.append(value.__func__)
        if not isinstance(value, (*LIVE, ModuleType)):
            with suppress(Exception):
                return self.constants.get(id(value)) or self.reduced(value)
        return Uncopied, (kind.__name__, *traits_of(value))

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
