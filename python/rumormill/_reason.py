"""Gives a reason to a failure that has none: the condition of an `assert` or a `return`, and the values in it."""

from __future__ import annotations

import ast
import importlib
import linecache
import sys
import traceback
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any

from rumormill import _printable
from rumormill._display import line, shorten, tree

VALUES_MAX = 8
TEXT_MAX = 160

# The beginnings of the file names whose frames a traceback omits.
HIDDEN_FILES = ("<rumormill", "<string", "<frozen importlib", importlib.__file__, ast.__file__)


def describe(error: BaseException) -> str:
    """Formats a traceback without the frames of this package and of the import system."""
    if isinstance(error, AssertionError) and not str(error).strip() and (reason := of_assertion(error, {})):
        error.args = (reason,)
    report = traceback.TracebackException.from_exception(error)
    report.stack[:] = [frame for frame in report.stack if not frame.filename.startswith(HIDDEN_FILES)]
    return _printable("".join(report.format()).rstrip())


def of_assertion(error: AssertionError, names: Mapping[int, str]) -> str | None:
    """Explains an `assert` without a message. `names` are shown in place of the objects with those ids."""
    *_, (frame, number) = traceback.walk_tb(error.__traceback__)
    return explain(frame, number, ast.Assert, names)


def of_result(check: Callable[..., object], arguments: tuple[object, ...], names: Mapping[int, str]) -> str | None:
    """Explains a false result. Calls the check again to see where it returns, so that passing checks cost nothing."""
    returns: list[tuple[FrameType, int]] = []

    def observe(frame: FrameType, event: str, _: object) -> None:
        if event == "return":
            returns[:] = [(frame, frame.f_lineno)]

    previous = sys.getprofile()
    sys.setprofile(observe)
    try:
        result = check(*arguments)
    except Exception:
        return None
    finally:
        sys.setprofile(previous)
    return explain(*returns[0], ast.Return, names) if returns and not result else None


def explain(frame: FrameType, number: int, kind: type, names: Mapping[int, str]) -> str | None:
    file = frame.f_code.co_filename
    if not (found := condition(file, number, kind)):
        return None
    test, truth = found
    # The variables of comprehensions and lambdas are gone, and may have hidden others.
    inner = [it for node in ast.walk(test) if isinstance(node, ast.comprehension) for it in ast.walk(node.target)]
    hidden = {it.id for it in inner if isinstance(it, ast.Name)}
    hidden |= {it.arg for it in ast.walk(test) if isinstance(it, ast.arg)}
    scope = {name: it for name, it in {**frame.f_globals, **frame.f_locals}.items() if name not in hidden}
    shown = {text: shorten(line(tree(it, names)), TEXT_MAX) for text, it in operands(test, scope, names)}
    values = ", ".join([f"{text} = {it}" for text, it in shown.items() if it and text != "self"][:VALUES_MAX])
    source = shorten(ast.unparse(test), TEXT_MAX)
    return f"`{source}` is {truth} at {Path(file).name}:{number}{values and f', where {values}'}"


@cache
def condition(file: str, number: int, kind: type[ast.stmt]) -> tuple[ast.expr, str] | None:
    """Returns the condition that decided the statement on a line, and whether it was "true" or "false"."""
    try:
        nodes = list(ast.walk(ast.parse("".join(linecache.getlines(file)))))
    except (SyntaxError, ValueError):
        return None
    match [it for it in nodes if isinstance(it, kind) and it.lineno <= number <= (it.end_lineno or 0)]:
        case [ast.Assert(test=test) | ast.Return(value=ast.expr() as test) as statement]:
            guards = [it.test for it in nodes if isinstance(it, ast.If) and it.body[0] is statement]
            return (guards[0], "true") if guards and isinstance(test, ast.Constant) else (test, "false")
    return None


def operands(node: ast.AST, scope: Mapping[str, object], names: Mapping[int, str]) -> Iterator[tuple[str, object]]:
    """Yields the variables, attributes and items that an expression reads, without repeating its calls."""
    with suppress(Exception):
        value = look_up(node, scope)
        if not callable(value) and not isinstance(node, ast.Constant):
            if isinstance(node, ast.Attribute) and id(look_up(node.value, scope)) in names:
                yield from operands(node.value, scope, names)
            yield ast.unparse(node), value
            return
    for child in ast.iter_child_nodes(node):
        yield from operands(child, scope, names)


def look_up(node: ast.AST, scope: Mapping[str, object]) -> Any:
    """Evaluates a path such as `peers[1].log`, or raises an exception."""
    match node:
        case ast.Name(id=name) if not isinstance(scope[name], (type, ModuleType)):
            return scope[name]
        case ast.Attribute(value=owner, attr=name):
            return getattr(look_up(owner, scope), name)
        # Other containers, such as a defaultdict, may change when they are read.
        case ast.Subscript(value=owner, slice=index) if type(items := look_up(owner, scope)) in (dict, list, tuple):
            return items[look_up(index, scope)]
        case ast.Constant(value=value):
            return value
    raise LookupError
