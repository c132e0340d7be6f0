"""Tells the simulator a host's state, whenever all threads of its program wait."""

from __future__ import annotations

import base64
import json
import sys
from collections.abc import Sequence
from types import FunctionType, ModuleType

from rumormill import Protocol, _Peer, _printable
from rumormill._checks import Check, World
from rumormill._display import attributes
from rumormill._lint import Refusal, function_of
from rumormill._reason import describe
from rumormill.asyncio import _harness, _states
from rumormill.asyncio._imports import is_own


def is_local(check: Check) -> bool:
    """Whether a property reads one host alone. It is then checked in that host, and sees all of its objects."""
    return check.rule.of_each and not check.rule.is_incremental


def globals_of(function: object) -> dict[str, object]:
    """Returns the variables that a function names, also in the user's modules and functions that it names."""
    found: dict[str, object] = {}
    functions = [function_of(function)]
    for each in functions:
        codes = [each.__code__]
        for code in codes:
            codes += [it for it in code.co_consts if hasattr(it, "co_names")]
        names = sorted({name for code in codes for name in code.co_names})
        modules = [each.__globals__[name] for name in names if isinstance(each.__globals__.get(name), ModuleType)]
        for scope in [each.__globals__, *(vars(it) for it in modules if is_own(it.__name__))]:
            for name, value in ((name, scope[name]) for name in names if name in scope):
                if isinstance(value, FunctionType) and is_own(value.__module__) and value not in functions:
                    functions.append(value)
                elif isinstance(value, type):
                    data = _states.class_data(value)
                    found |= {f"{value.__name__}.{it}": data[it] for it in names if it in data}
                elif not callable(value) and not isinstance(value, ModuleType):
                    found[f"{scope['__name__']}.{name}"] = value
    return found


class Observer:
    def __init__(self, peer: _Peer, checks: Sequence[Check], has_coverage: bool) -> None:
        self.peer = peer
        self.local = [check for check in checks if is_local(check)]
        self.others = [check for check in checks if not is_local(check)]
        self.copies_all = has_coverage or bool(self.others)
        self.globals = {check.name: self.dump_globals(check) for check in self.others}
        self.last = ""

    def is_copied(self, kind: type) -> bool:
        return self.copies_all or kind.__module__ in _states.PLAIN_MODULES or bool(_states.own_bases(kind))

    def dump_globals(self, check: Check) -> dict[str, bytes]:
        return {name: _states.dump(it, self.is_copied) for name, it in globals_of(check.function).items()}

    def violation(self, check: Check) -> str | None:
        try:
            return check.violation(self.peer, World([(self.peer, True)]), None)
        except Refusal as refusal:
            return f"invalid program: {refusal}"
        except Exception as error:
            return describe(error)

    def changed_global(self, check: Check) -> str | None:
        """The process that checks several hosts has none of their globals, so a verdict from its own would be wrong."""
        before = self.globals[check.name]
        now = self.dump_globals(check) if before else before
        name = next((name for name in before if now.get(name) != before[name]), None)
        return name and (
            f"invalid program: {check.name} reads the global variable {name}, of which each host has its own; "
            "read it through an attribute of the host"
        )

    def report(self) -> None:
        try:
            self.send_changes()
        except Exception as error:
            _harness.ask(_harness.REFUSE, f"a state whose copy for the properties fails with {error!r}")

    def send_changes(self) -> None:
        host: Protocol | None = self.peer.state
        reasons = [(check.name, self.violation(check)) for check in self.local]
        reasons += [(check.name, self.changed_global(check)) for check in self.others]
        # A long chain of objects is no reason to fail.
        limit = sys.getrecursionlimit()
        sys.setrecursionlimit(max(limit, 10_000))
        try:
            inherited = _states.class_data(type(host)) if self.copies_all else {}
            state = _states.dump(inherited | attributes(host), self.is_copied, host)
        finally:
            sys.setrecursionlimit(limit)
        verdicts = {name: _printable(why) for name, why in reasons if why}
        if (line := json.dumps({"state": [base64.b64encode(state).decode(), verdicts]})) != self.last:
            _harness.ask(_harness.REPORT, line)
            self.last = line
