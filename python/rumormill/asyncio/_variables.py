"""Finds the global variables that a property may read. Outside the hosts, it would see only their initial values."""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Iterable, Mapping
from types import CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from rumormill.asyncio._imports import is_own, is_standard, package_of
from rumormill.asyncio._states import class_data, own_bases


class Variable(NamedTuple):
    # The name of its module or class, and that one's variables.
    owner: str
    scope: Mapping[str, object]
    name: str


def names_in(function: FunctionType) -> list[str]:
    codes = [function.__code__]
    for code in codes:
        codes += [it for it in code.co_consts if isinstance(it, CodeType)]
    return sorted({name for code in codes for name in code.co_names})


def is_of_program(module: str | None) -> bool:
    return module is not None and not is_standard(package_of(module))


def own_methods() -> Mapping[str, list[FunctionType]]:
    """Returns the methods and getters of the user's classes, by their names."""
    methods = defaultdict(list)
    modules = [module for name, module in list(sys.modules.items()) if is_of_program(name) and is_own(name)]
    classes = [
        base for module in modules for it in vars(module).values() if isinstance(it, type) for base in own_bases(it)
    ]
    for name, member in (it for kind in classes for it in vars(kind).items()):
        function = member.fget if isinstance(member, property) else getattr(member, "__func__", member)
        if isinstance(function, FunctionType) and is_of_program(function.__module__):
            methods[name].append(function)
    return methods


def named_by(function: FunctionType, names: list[str]) -> Iterable[Variable]:
    """Returns what the names can mean in the function's module, and in the modules and classes that they lead to."""
    scopes: list[Mapping[str, Any]] = [function.__globals__]
    for scope in scopes:
        for name, value in ((name, scope[name]) for name in names if name in scope):
            if isinstance(value, type):
                data = [it for it in names if it in class_data(value)]
                yield from (Variable(base.__name__, vars(base), it) for base in own_bases(value) for it in data)
            elif not isinstance(value, ModuleType):
                yield Variable(scope.get("__name__", ""), scope, name)
            elif is_of_program(value.__name__) and not any(it is vars(value) for it in scopes):
                scopes.append(vars(value))


def reachable_from(function: FunctionType) -> list[Variable]:
    """Follows calls by their names alone, so the function may never read some of these."""
    found: dict[tuple[str, str], Variable] = {}
    methods, functions = own_methods(), [function]
    for each in functions:
        names = names_in(each)
        called = [method for name in names for method in methods.get(name, ())]
        for variable in named_by(each, names):
            value = variable.scope.get(variable.name)
            if isinstance(value, FunctionType) and is_of_program(value.__module__):
                called.append(value)
            elif not callable(value):
                found[variable.owner, variable.name] = variable
        functions += [it for it in dict.fromkeys(called) if it not in functions]
    return list(found.values())
