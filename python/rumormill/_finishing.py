"""Finds out whether the peers of a protocol are meant to finish, which decides when a default experiment ends."""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from types import ModuleType

from rumormill import Protocol
from rumormill._loader import is_users_module

# The usual names of a handler's context.
CONTEXT_NAMES = {"cx", "ctx", "context"}


def calls_done(protocols: Sequence[type[Protocol]]) -> bool:
    """Returns whether the user's code that these classes can run calls `Context.done`."""
    bases = {base for protocol in protocols for base in protocol.__mro__}
    homes = {base.__module__ for base in bases} - {"rumormill"}
    nodes: list[ast.AST] = []
    for name, module in list(sys.modules.items()):
        file = getattr(module, "__dict__", {}).get("__file__") or ""
        if (name in homes or is_users_module(name, module)) and file.endswith(".py") and Path(file).is_file():
            for statement in ast.parse(Path(file).read_bytes()).body:
                for part in used_parts(statement, module, protocols):
                    nodes.extend(ast.walk(part))
    has_own_done = any(isinstance(node, ast.FunctionDef) and node.name == "done" for node in nodes)
    for node in nodes:
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr == "done":
            receiver = ast.unparse(node.func.value).rpartition(".")[2]
            if receiver in CONTEXT_NAMES or not has_own_done:
                return True
    return False


def used_parts(statement: ast.stmt, module: ModuleType, protocols: Sequence[type[Protocol]]) -> Iterator[ast.stmt]:
    """Yields a statement of a module, but of a protocol's class only the members that `protocols` can call."""
    defined = getattr(module, statement.name, None) if isinstance(statement, ast.ClassDef) else None
    if not (isinstance(statement, ast.ClassDef) and isinstance(defined, type) and issubclass(defined, Protocol)):
        yield statement
        return
    heirs = [protocol for protocol in protocols if issubclass(protocol, defined)]
    if not heirs and any(mentions(protocol, statement.name) for protocol in protocols):
        heirs = [defined]
    for member in statement.body:
        if not isinstance(member, ast.FunctionDef) or not all(replaces(it, defined, member.name) for it in heirs):
            yield member


def mentions(protocol: type[Protocol], name: str) -> bool:
    """Returns whether a method of a protocol refers to a name, such as that of another protocol that it wraps."""
    methods = [member for base in protocol.__mro__ for member in vars(base).values() if hasattr(member, "__code__")]
    return any(name in method.__code__.co_names for method in methods)


def replaces(protocol: type[Protocol], base: type[Protocol], name: str) -> bool:
    """Returns whether a protocol overrides a method of its base, and never calls it, as through `super()`."""
    for subclass in protocol.__mro__[: protocol.__mro__.index(base)]:
        code = getattr(vars(subclass).get(name), "__code__", None)
        if code and name not in code.co_names and not code.co_freevars:
            return True
    return False
