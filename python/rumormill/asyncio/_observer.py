"""Tells the simulator a host's state, whenever all threads of its program wait."""

from __future__ import annotations

import base64
import json
import sys
from collections.abc import Sequence

from rumormill import Protocol, _Peer, _printable
from rumormill._checks import Check, World
from rumormill._display import attributes
from rumormill._lint import Refusal
from rumormill._reason import describe
from rumormill.asyncio import _harness, _states
from rumormill.asyncio._variables import Variable, reachable_from


def is_local(check: Check) -> bool:
    """Whether a property reads one host alone. It is then checked in that host, and sees all of its objects."""
    return check.rule.of_each and not check.rule.is_incremental


class Observer:
    def __init__(self, peer: _Peer, checks: Sequence[Check], has_coverage: bool) -> None:
        self.peer = peer
        self.local = [check for check in checks if is_local(check)]
        self.others = [check for check in checks if not is_local(check)]
        self.copies_all = has_coverage or bool(self.others)
        # For each property that runs outside, the variables that it may read, with their initial values.
        self.globals = {
            check.name: [(it, self.dump(it)) for it in reachable_from(check.function)] for check in self.others
        }
        self.last = ""

    def is_copied(self, kind: type) -> bool:
        return self.copies_all or kind.__module__ in _states.PLAIN_MODULES or bool(_states.own_bases(kind))

    def dump(self, variable: Variable) -> bytes:
        return _states.dump(variable.scope.get(variable.name), self.is_copied)

    def violation(self, check: Check) -> str | None:
        try:
            return check.violation(self.peer, World([(self.peer, True)]), None)
        except Refusal as refusal:
            return f"invalid program: {refusal}"
        except Exception as error:
            return describe(error)

    def changed_globals(self) -> dict[str, dict[str, str]]:
        """Returns the name and the owner of each variable that has changed, by the property that may read it."""
        return {
            check: {it.name: it.owner for it, initial in variables if self.dump(it) != initial}
            for check, variables in self.globals.items()
        }

    def report(self) -> None:
        try:
            self.send_changes()
        except Exception as error:
            _harness.ask(_harness.REFUSE, f"a state whose copy for the properties fails with {error!r}")

    def send_changes(self) -> None:
        host: Protocol | None = self.peer.state
        reasons = [(check.name, self.violation(check)) for check in self.local]
        # A long chain of objects is no reason to fail.
        limit = sys.getrecursionlimit()
        sys.setrecursionlimit(max(limit, 10_000))
        try:
            inherited = _states.class_data(type(host)) if self.copies_all else {}
            state = _states.dump(inherited | attributes(host), self.is_copied, host)
        finally:
            sys.setrecursionlimit(limit)
        verdicts = {name: _printable(why) for name, why in reasons if why}
        line = json.dumps({"state": [base64.b64encode(state).decode(), verdicts, self.changed_globals()]})
        if line != self.last:
            _harness.ask(_harness.REPORT, line)
            self.last = line
