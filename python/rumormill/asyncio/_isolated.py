"""The lock-step child of hosts. It runs no host, but says what they are, and checks
the properties that read several of them."""

from __future__ import annotations

import base64
import json
import os
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from rumormill import Context, Protocol, _Peer, _printable
from rumormill._checks import Check, World
from rumormill._child import NO_EFFECTS, Channel, Child
from rumormill._lint import Refusal
from rumormill._loader import class_of, load, roles_of
from rumormill._reason import describe
from rumormill.asyncio import _confine, _environment, _imports, _states
from rumormill.asyncio._classes import PLACES, has_hosts, takes_calls
from rumormill.asyncio._observer import is_local
from rumormill.asyncio._outside import Clocks, Guard

REFUSED = "invalid program: "

IMPORT_ADVICE = (
    "To find its classes, the file is also imported outside the simulation, in an empty folder, without a network, and "
    "with all other files read-only. Name a file by `Path(__file__).parent`, or move this into `main`"
)

# Hosts are done at their start, and late threads let a run with nothing else to wait for last up to this long.
START_NANOS = 50_000_000

ENDED_AT_START = (
    'the run ended when its hosts had only started; give it stop = time_limit("10s"), clients or a nemesis, '
    "or set must_return = True"
)

NO_LANDLOCK = (
    "this Linux has no Landlock, so the top level of your modules can change real files by their absolute paths"
)


@dataclass
class Copy:
    """The last state that a host has reported."""

    peer: _Peer
    host: Any
    # Why the properties that the host checks itself do not hold, by their names.
    verdicts: Mapping[str, str] = field(default_factory=dict)

    @property
    def cx(self) -> Context:
        return Context(self.peer, 0, 0)

    def failed_task(self) -> str | None:
        return None


class IsolatedChild(Child):
    def __init__(
        self, protocol: type[Protocol], channel: Channel, program: Mapping[str, object], clocks: Clocks
    ) -> None:
        super().__init__(protocol, channel)
        self.accepts_calls = any(map(takes_calls, self.roles or [protocol]))
        self.program, self.clocks = program, clocks
        self.guard = Guard()
        for check in self.checks:
            check.evaluate = partial(self.guard.call, check.name, check.evaluate)
        self.is_premature = False
        self.copies: dict[int, Copy] = {}

    def hello(self) -> dict[str, object]:
        abilities = {"batches": False, "interleaves": False, "keys": False, "machines": True}
        return super().hello() | abilities | {"hosted": self.program}

    def finishes(self) -> bool:
        return any(getattr(it, "must_return", False) for it in self.roles or [self.protocol])

    def copy(self, fields: list[int]) -> None:
        if fields[0] in self.peers:
            self.copy_errors[fields[1]] = TypeError("it is a running program")
        else:
            super().copy(fields)

    def drop(self, handle: int) -> None:
        if copy := self.copies.pop(handle, None):
            del PLACES[id(copy.host)]
        super().drop(handle)

    def start(self, fields: list[Any]) -> str:
        peer = self.peer(fields[0])
        copy = self.copies[fields[0]] = Copy(peer, object.__new__(class_of(self.protocol, peer)))
        PLACES[id(copy.host)] = copy
        return NO_EFFECTS

    def request(self, fields: list[Any]) -> str:
        """The host gets the call too."""
        return NO_EFFECTS

    def observed(self, fields: list[Any]) -> str:
        """Ends an activation, in which the host may have reported a new state."""
        handle, nanos, monotonic, report = fields
        self.clocks.shown = (nanos, monotonic)
        copy = self.copies[handle]
        if report:
            state, copy.verdicts, variables = report
            self.guard.learn(variables)
            if refusal := next((why for why in copy.verdicts.values() if why.startswith(REFUSED)), None):
                raise Refusal(refusal.removeprefix(REFUSED))
            try:
                _states.load(base64.b64decode(state), copy.host)
            except Exception as error:
                raise Refusal(f"the attributes of n{copy.peer.number} cannot be copied:\n{describe(error)}") from None
            copy.peer.state = copy.host
        return self.effects(handle, Context(copy.peer, nanos, 0))

    def check(self, fields: dict[str, Any]) -> str:
        if self.checks[fields["property"]].rule.at_end:
            self.clocks.shown = (fields["now"], fields["now"])
            self.is_premature = fields["now"] < START_NANOS
        return super().check(fields)

    def violation(self, check: Check, peer: _Peer | None, world: World, memory: object) -> str | None:
        why = self.reason(check, peer, world, memory)
        if why and check.rule.at_end and self.is_premature and not self.finishes():
            raise Refusal(f"{check.name} gets no verdict: {ENDED_AT_START}")
        return why

    def reason(self, check: Check, peer: _Peer | None, world: World, memory: object) -> str | None:
        if not is_local(check):
            return super().violation(check, peer, world, memory)
        if peer:
            return self.verdict(peer.state, check)
        reasons = ((number, self.verdict(host, check)) for number, host in world.running.items())
        return next((f"peer {number}: {why}" for number, why in reasons if why), None)

    @staticmethod
    def verdict(host: object, check: Check) -> str | None:
        place = PLACES.get(id(host))
        return place.verdicts.get(check.name) if isinstance(place, Copy) else None


def load_child(target: str, channel: Channel, scratch: str) -> Child:
    """Imports the user's file where that can do no harm, and notes what the hosts' processes need to import it."""
    if sys.platform != "linux" or os.uname().machine != "x86_64":
        raise Refusal("rumormill.asyncio needs Linux on x86-64")
    file, separator, name = target.partition(":")
    target = f"{Path(file).resolve()}{separator}{name}"
    path, variables = [os.path.abspath(it) for it in sys.path], dict(os.environ)
    _imports.library_folders()
    sys.path[:] = path
    os.chdir(folder := tempfile.mkdtemp(dir=scratch))
    os.environ["HOME"] = os.environ["TMPDIR"] = tempfile.tempdir = folder
    has_landlock = _confine.confine_process(channel.connection.fileno(), folder)

    recorder, clocks = _imports.Recorder(), Clocks()
    try:
        with recorder.recording():
            protocol = load(target)
    except Refusal as refusal:
        is_about_files = any(it in str(refusal) for it in ("PermissionError", "FileNotFoundError", "unable to open"))
        raise Refusal(f"{refusal}\n{IMPORT_ADVICE}" if is_about_files else str(refusal)) from None
    if not has_hosts(protocol):
        return Child(protocol, channel)

    files = _imports.own_files()
    classes: Any = roles_of(protocol) or [protocol]
    declared = [name for it in classes for name in it.inherited_variables]
    inherited, withheld = _environment.divide(variables, files, declared)
    programs = f"{os.path.dirname(sys.executable)}:/usr/local/bin:/usr/bin:/bin"
    program = {
        "interpreter": sys.executable,
        "target": target,
        "variables": inherited | {"PATH": programs},
        "withheld": {_printable(name): _printable(why) for name, why in withheld.items()},
        "greeting": json.dumps({"path": path, "files": files, "imports": recorder.shared_imports()}),
    }
    child = IsolatedChild(protocol, channel, program, clocks)
    child.warnings += recorder.warnings() + ([] if has_landlock else [NO_LANDLOCK])
    return child
