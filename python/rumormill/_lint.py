"""Finds code in a protocol that cannot do what its author meant."""

from __future__ import annotations

import ast
import builtins
import inspect
import linecache
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from difflib import SequenceMatcher, get_close_matches
from pathlib import Path
from typing import Any

from rumormill import Byzantine, Coverage, Property, Protocol, Roles

# Each handler, and the words by which other frameworks know it.
HANDLERS = {
    "on_start": ("start", "init", "boot", "begin", "setup"),
    "on_message": ("message", "msg", "receive", "recv", "deliver"),
    "on_timer": ("timer", "timeout", "tick"),
    "on_request": ("request", "call", "client", "invoke", "operation"),
    "on_link": ("link",),
    "on_stop": ("stop", "shutdown"),
}

# The least similarity, from 0 to 1, of a name that is taken for a misspelling.
SIMILARITY_MIN = 0.8

PLAIN = "Write a plain function, without async or yield, and wait by setting a timer"


class Refusal(BaseException):
    """The protocol's source is at fault, not its run. The protocol's own `except Exception` does not catch this."""


def lazy_kind(function: object) -> str | None:
    """Returns what a function is, if calling it does not run its body."""
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        return "a coroutine (async def)"
    return "a generator (it has yield)" if inspect.isgeneratorfunction(function) else None


def function_of(member: object) -> Any:
    """Returns the function behind a property, a coverage item or a static method."""
    check = member.function if isinstance(member, Coverage) else member
    check = check.check if isinstance(check, Property) else check
    return getattr(check, "__func__", check)


def place(function: object) -> str:
    code = getattr(function, "__code__", None)
    return f"{code.co_filename}:{code.co_firstlineno}: " if code else ""


def refuse_lazy_result(name: str, function: Callable[..., object], result: object) -> None:
    """Refuses the result of a handler or a check if it holds code that has yet to run."""
    if isinstance(result, (Iterator, AsyncIterator, Awaitable)):
        advice = "Run that code in the function itself; a check needs all(...) or any(...) around a generator"
        raise Refusal(
            f"{place(function_of(function))}{name} returned a {type(result).__name__}, which never runs. {advice}"
        )


def refuse_truthy_result(name: str, check: Callable[..., object], result: object) -> None:
    """Refuses the result of a check if it is true whatever the state."""
    refuse_lazy_result(name, check, result)
    has_verdict = isinstance(result, (list, tuple)) and bool(result) and isinstance(result[0], bool)
    if has_verdict or inspect.isroutine(result):
        kind = type(result).__name__
        raise Refusal(f"{place(function_of(check))}{name} returned a {kind}, which is always true. Return one bool")


def only_asserts(name: str, function: Any) -> bool:
    """Returns whether a check never returns a value, but can fail. One that cannot fail has lost its `return`."""
    code = getattr(inspect.unwrap(function), "__code__", None)
    source = ast.parse("".join(linecache.getlines(code.co_filename)) if code else "")
    for node in ast.walk(source):
        if not (code and isinstance(node, ast.FunctionDef)):
            continue
        if min([node.lineno, *(decorator.lineno for decorator in node.decorator_list)]) == code.co_firstlineno:
            body = list(statements(node))
            if any(isinstance(it, ast.Return) and it.value and ast.unparse(it.value) != "None" for it in body):
                return False
            if not __debug__:
                raise Refusal(f"{place(function)}{name} needs its assertions, which Python skips; unset PYTHONOPTIMIZE")
            return any(map(can_fail, body))
    return False


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """Yields the nodes of a function, without those of the functions inside it."""
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, (ast.FunctionDef, ast.AsyncFunctionDef)):
            yield child
            yield from statements(child)


def can_fail(statement: ast.AST) -> bool:
    """Returns whether a statement asserts, raises, or calls a helper that may do so."""
    match statement:
        case ast.Expr(ast.Call(ast.Name(name))):
            return not hasattr(builtins, name)
        case ast.Expr(ast.Call(ast.Attribute(attr=name))):
            return not any(hasattr(kind, name) for kind in (str, list, set, dict))
    return isinstance(statement, (ast.Assert, ast.Raise))


def lint(protocol: type[Protocol]) -> list[str]:
    """Raises `Refusal` for code that never runs although it must, and returns warnings about code that seems unused."""
    members = {name: getattr(protocol, name) for name in dir(protocol) if not name.startswith("__")}
    for name, member in members.items():
        is_entry = name in HANDLERS or name == "operation" or isinstance(member, (Property, Coverage))
        if is_entry and (kind := lazy_kind(function_of(member))):
            raise Refusal(f"{place(function_of(member))}{name} is {kind}, so its body would never run. {PLAIN}")
    classes = [it for it in protocol.__mro__ if it not in (Protocol, Roles, Byzantine, object)]
    modules = [sys.modules[name] for name in dict.fromkeys(it.__module__ for it in classes) if name in sys.modules]
    files = [file for module in modules if (file := getattr(module, "__file__", "") or "").endswith(".py")]
    used = {"tamper"} if issubclass(protocol, Byzantine) else set()
    for file in filter(lambda file: Path(file).is_file(), files):
        for node in ast.walk(ast.parse(Path(file).read_bytes())):
            if isinstance(node, ast.ClassDef) and any(it.__name__ == node.name for it in classes):
                refuse_discarded_calls(file, node, members)
            elif isinstance(node, (ast.Attribute, ast.Name)) and isinstance(node.ctx, ast.Load):
                used.add(node.attr if isinstance(node, ast.Attribute) else node.id)
    own = {name: it for name, it in members.items() if not hasattr(Protocol, name) and not name.startswith("_")}
    warnings = [misspelling(protocol, name, member, used) for name, member in own.items() if name not in used]
    for module in modules:
        for name, it in vars(module).items():
            if isinstance(it, (Property, Coverage)) and name not in used:
                advice = f"move it into the class {protocol.__name__}"
                warnings.append(f"{place(function_of(it))}{name} is never checked; {advice}")
    return [warning for warning in warnings if warning]


def refuse_discarded_calls(file: str, definition: ast.ClassDef, members: dict[str, Any]) -> None:
    """Refuses a statement `self.name(...)` that only creates a coroutine or a generator."""
    for node in ast.walk(definition):
        match node:
            case ast.Expr(ast.Call(ast.Attribute(ast.Name("self"), name))) if kind := lazy_kind(members.get(name)):
                raise Refusal(f"{file}:{node.lineno}: {name} is {kind}, so this call does not run it. {PLAIN}")


def misspelling(protocol: type[Protocol], name: str, member: object, used: set[str]) -> str | None:
    """Returns a warning if a member that no code refers to looks like one that the class lacks."""
    missing = [it for it in (*HANDLERS, "operation", "workload") if getattr(protocol, it) is getattr(Protocol, it)]
    close = get_close_matches(name.lower(), missing, 1, SIMILARITY_MIN)
    if not inspect.isfunction(member):
        is_workload = close == ["workload"] and isinstance(member, str)
        return f"{protocol.__name__}.{name} has no effect; did you mean workload?" if is_workload else None
    parameters = list(inspect.signature(member).parameters)
    looks_like_handler = name.lower().startswith(("on", "handle")) or parameters[1:2] in (["cx"], ["ctx"], ["context"])
    # A class that dispatches by name may call any method.
    if not close and (not looks_like_handler or used & {"getattr", "vars", "dir"}):
        return None

    def fit(handler: str) -> tuple[bool, bool, float]:
        arity = len(inspect.signature(getattr(Protocol, handler)).parameters)
        is_synonym = any(word in name.lower() or word in parameters[2:] for word in HANDLERS[handler])
        return is_synonym, arity == len(parameters), SequenceMatcher(None, name, handler).ratio()

    fitting = [it for it in missing if it in HANDLERS and (fit(it)[0] or (fit(it)[1] and name.startswith("on")))]
    meant = close[0] if close else max(fitting, key=fit, default=None)
    return meant and f"{place(member)}{name} is not a handler, and nothing calls it; did you mean {meant}?"
