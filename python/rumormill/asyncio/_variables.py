"""Finds the global variables that a property may read, and tells whether a host's differ from those outside."""

from __future__ import annotations

import builtins
import dis
import gc
import pickle
import re
import struct
import sys
from collections.abc import Iterable, Iterator, Mapping, MutableMapping, MutableSequence, MutableSet
from functools import cache
from hashlib import blake2b
from types import CodeType, FunctionType, MappingProxyType, ModuleType
from typing import Any, NamedTuple

from rumormill._display import opaque
from rumormill.asyncio._imports import is_own, is_standard, package_of
from rumormill.asyncio._states import LIVE, METHODS, PROTOCOL, SCALARS, Copier, imported, is_data

# The fingerprint of a value that has changed, or that cannot be compared.
UNKNOWN = ""

# A value with more objects is not compared. A collection of texts and numbers counts as one.
OBJECTS_MAX = 20_000

CACHED = type(cache(int))

CONSTRUCTORS = ("__new__", "__init__", "__post_init__")

# The methods that run without being named.
OPERATOR = re.compile("__(eq|ne|[lg][te]|hash|bool|len|iter|contains|getitem|getattr|call|str|add|sub|and|or)__")

# Calls are followed this deep into libraries, and half as deep from an operator. Names soon lead to all of their code.
DEPTH_MAX = 4


class Variable(NamedTuple):
    module: str
    # The name of its class, if it has one.
    kind: str
    name: str

    def __str__(self) -> str:
        return ".".join(filter(None, self))

    def value(self) -> Any:
        return getattr(imported(self.module, self.kind), "__dict__", {}).get(self.name, NotImplemented)


@cache
def is_of_program(module: str | None) -> bool:
    return module is not None and not is_standard(package_of(module))


def bases_of(kind: type) -> list[type]:
    return [base for base in kind.__mro__ if is_of_program(base.__module__)]


def parts_of(value: Any, code: list[Any]) -> object:
    """Returns what an object consists of, or raises an exception. Adds the classes and functions to `code`."""
    kind = type(value)
    code.append(value if isinstance(value, (type, FunctionType)) else kind)
    if isinstance(value, (type, ModuleType)):
        return value.__name__
    if kind is FunctionType and is_of_program(value.__module__):
        cells = gc.get_referents(*value.__closure__ or ())
        return value.__qualname__, value.__defaults__, value.__kwdefaults__, vars(value), cells
    # Outside the hosts, the clocks are static methods.
    if kind in (FunctionType, staticmethod) or (kind in METHODS and isinstance(value.__self__, ModuleType)):
        return None
    if kind is CACHED:
        # A result that can change may be a singleton.
        held = [it for it in gc.get_referents(value) if it is not vars(value)]
        held = [it for part in held for it in (part.values() if type(part) is dict else [part])]
        return value.__wrapped__, [it for it in held if type(it) not in (*SCALARS, tuple, object) and is_state(it)]
    if kind is struct.Struct:
        return value.format
    if kind is re.Pattern:
        return value.pattern, value.flags
    if value.__class__.__module__ == "_thread" and hasattr(kind, "acquire"):
        return opaque(value)
    if isinstance(value, LIVE):
        raise TypeError
    if kind in METHODS:
        code.append(getattr(value, "__func__", kind))
    if isinstance(reduced := value.__reduce_ex__(PROTOCOL), str):
        return reduced
    return [*reduced[:3], *(list(it or ()) for it in reduced[3:5])]


def is_state(value: object) -> bool:
    return is_data(value) and type(value).__module__ != "functools"


def is_fixed(value: Any) -> bool:
    if type(value) is FunctionType:
        return not (value.__closure__ or value.__defaults__ or value.__kwdefaults__ or vars(value))
    return value is NotImplemented or type(value) in SCALARS or issubclass(type(value), (type, ModuleType, re.Pattern))


def fingerprint(root: object, code: list[Any]) -> str:
    """Unlike a pickle, this is the same for equal values in all processes."""
    # Keeps each object, so that no other gets its `id`.
    seen: dict[int, tuple[object, str]] = {}

    def text(value: Any) -> str:
        if (kind := type(value)) in SCALARS:
            return repr(value)
        if id(value) not in seen:
            if len(seen) > OBJECTS_MAX:
                raise OverflowError
            seen[id(value)] = value, "cycle"
            if kind in (dict, MappingProxyType):
                whole = f"dict{[*map(text, value), *map(text, value.values())]}"
            elif kind in (list, tuple):
                whole = f"list{[*map(text, value)]}"
            elif kind in (set, frozenset):
                whole = f"set{sorted(map(text, value))}"
            else:
                whole = text(parts_of(value, code))
            seen[id(value)] = value, blake2b(whole.encode(), digest_size=8).hexdigest()
        return seen[id(value)][1]

    try:
        return text([root])
    except Exception:
        return UNKNOWN


@cache
def initial_fingerprint(variable: Variable) -> str:
    return fingerprint(variable.value(), [])


def constant(variable: Variable, expected: str, copy: bytes) -> object:
    """Loads an attribute that is a global object, so that `host.role is LEADER` holds outside too."""
    return variable.value() if initial_fingerprint(variable) == expected else pickle.loads(copy)


@cache
def names_in(function: CodeType) -> tuple[list[str], list[str], list[str]]:
    """Returns the global variables that a function reads, the modules that it imports, and all its names."""
    codes = [function]
    for code in codes:
        codes += [it for it in code.co_consts if isinstance(it, CodeType)]
    steps = [it for code in codes for it in dis.get_instructions(code)]
    read, modules = ({it.argval for it in steps if it.opname == name} for name in ("LOAD_GLOBAL", "IMPORT_NAME"))
    names = {name for code in codes for name in code.co_names}
    if names & {"getattr", "hasattr", "attrgetter", "globals", "vars"}:
        texts = {it for code in codes for it in code.co_consts if isinstance(it, str) and it.isidentifier()}
        names |= texts
        read |= texts if "globals" in names else set()
    return sorted(read), sorted(modules), sorted(names)


def has_mutable_default(value: object) -> bool:
    """Whether a method can keep state in a default argument, as in `def add(self, seen=[])`."""
    if not isinstance(value, FunctionType):
        return False
    defaults = [*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()]
    return any(isinstance(it, (MutableMapping, MutableSequence, MutableSet)) for it in defaults)


def of_class(kind: type, names: Iterable[str]) -> Iterator[Variable]:
    for base in bases_of(kind):
        for name in filter(vars(base).__contains__, names):
            value = vars(base)[name]
            if not name.startswith("__") and (is_data(value) or isinstance(value, type) or has_mutable_default(value)):
                yield Variable(base.__module__, base.__qualname__, name)


def named_by(code: CodeType, scope: Mapping[str, Any]) -> list[Variable]:
    """Returns what a function's names can mean in its module, and in the modules and classes that they lead to."""
    read, modules, names = names_in(code)
    found = [Variable(scope.get("__name__", ""), "", it) for it in read if it in scope or it not in vars(builtins)]
    # An import may be relative.
    package = (scope.get("__package__") or "").split(".")
    paths = (".".join([*package[:depth], it]).strip(".") for it in modules for depth in range(len(package) + 1))
    values: list[Any] = [*(it.value() for it in found), *map(sys.modules.get, paths)]
    for value in values:
        more: list[Variable] = []
        # A host may yet add a variable to one of the user's classes or modules.
        if issubclass(type(value), type):
            more = [*of_class(value, names)]
            if is_of_program(value.__module__) and is_own(value.__module__):
                absent = [it for it in names if not any(it in vars(base) for base in value.__mro__)]
                more += [Variable(value.__module__, value.__qualname__, it) for it in absent]
        elif issubclass(type(value), ModuleType) and is_of_program(value.__name__):
            more = [Variable(value.__name__, "", it) for it in names if it in vars(value) or is_own(value.__name__)]
        found += (new := [it for it in more if it not in found])
        values += [it.value() for it in new]
    return found


def wrapped_by(member: Any) -> list[Any]:
    """Returns the functions behind a method, a getter or a decorator."""
    if isinstance(member, FunctionType):
        inner = gc.get_referents(*member.__closure__ or ())
    else:
        inner = [getattr(member, it, None) for it in ("fget", "func", "wrapped", "__wrapped__")]
    return [it for it in (member, *inner) if type(it) is FunctionType]


class Variables:
    """The variables of a host that properties may read. Calls are followed by their names, so some are never read."""

    def __init__(self) -> None:
        # The classes and functions, each with its distance from the user's code.
        self.depths: dict[Any, int] = {}
        self.module_count = 0
        self.fingerprints: dict[Variable, str] = {}
        # The first value of each, and the code that it leads to.
        self.watched: dict[Variable, tuple[Any, list[Any]]] = {}
        self.constants: dict[int, object] = {}

    def follow(self, code: Iterable[tuple[Any, int]]) -> bool:
        """Adds what these classes and functions lead to, and returns whether any of that may be new."""
        has_grown, self.module_count = self.module_count != len(sys.modules), len(sys.modules)
        for it, depth in code:
            if isinstance(it, (type, FunctionType)) and depth < self.depths.get(it, DEPTH_MAX + 1):
                self.depths[it], has_grown = 0 if is_own(it.__module__) else depth, True
        if has_grown:
            self.follow(list(self.successors()))
        return has_grown

    def successors(self) -> Iterator[tuple[Any, int]]:
        names: dict[str, int] = {}
        for each, depth in sorted(self.depths.items(), key=lambda it: -it[1]):
            if isinstance(each, FunctionType):
                yield from ((it, depth) for it in wrapped_by(each))
                if is_of_program(each.__globals__.get("__name__")):
                    names |= dict.fromkeys(names_in(each.__code__)[2], depth + 1)
                    for variable in named_by(each.__code__, each.__globals__):
                        yield from ((it, depth + 1) for it in self.watch(variable))
        for kind, depth in (
            (base, n) for it, n in self.depths.items() if isinstance(it, type) for base in bases_of(it)
        ):
            for variable in of_class(kind, sorted(names.keys() & vars(kind).keys())):
                yield from ((it, names[variable.name]) for it in self.watch(variable))
            for name, member in vars(kind).items():
                distance = depth + DEPTH_MAX // 2 + 1 if OPERATOR.match(name) else names.get(name)
                if distance and name not in CONSTRUCTORS and hasattr(type(member), "__get__"):
                    yield from ((it, max(depth, distance)) for it in wrapped_by(member))

    def watch(self, variable: Variable) -> list[Any]:
        """Returns the classes and functions that the variable leads to."""
        if variable not in self.watched:
            value, code = self.watched[variable] = variable.value(), list[Any]()
            mark = self.fingerprints[variable] = fingerprint(value, code)
            if issubclass(type(value), type):
                code += [getattr(base, name, None) for base in bases_of(value) for name in CONSTRUCTORS]
            elif mark != UNKNOWN and is_data(value) and bases_of(type(value)):
                self.constants[id(value)] = constant, (variable, mark, Copier(lambda _: True, self, {}).copy(value))
        return self.watched[variable][1]

    def compare(self) -> None:
        """Notes the variables that have changed."""
        for variable, mark in [it for it in self.fingerprints.items() if it[1] != UNKNOWN]:
            value, first = variable.value(), self.watched[variable][0]
            if value is not first or not (is_fixed(value) or fingerprint(value, []) == mark):
                self.fingerprints[variable] = UNKNOWN
                self.constants.pop(id(first), None)
