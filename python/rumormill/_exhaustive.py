"""The child's commands during an exhaustive check. They refuse a protocol that depends on more than its keys show."""

from __future__ import annotations

import json
from collections.abc import Callable
from copy import copy
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple, TypeVar

from rumormill import _Peer
from rumormill._checks import World
from rumormill._child import OK, Child
from rumormill._codec import encode
from rumormill._globals import Globals
from rumormill._inputs import RecordingRandom, SetCall, observed
from rumormill._key import Survey
from rumormill._lint import Refusal
from rumormill._orders import Orders
from rumormill._tracked import Tracked

T = TypeVar("T")
Commands = dict[str, Callable[[Any], str | None]]


def copy_peer(peer: _Peer, state: Any) -> _Peer:
    return replace(
        peer, state=state, disk=copy(peer.disk), timers=copy(peer.timers), has_drawn=False, has_read_clock=False
    )


def visible_effects(reply: str) -> tuple[list[str], list[object]]:
    """Returns the effects that the check uses: those whose order does not matter, and the others."""
    unordered: list[str] = []
    ordered: list[object] = []
    for effect in json.loads(reply)["effects"]:
        match effect:
            case {"send": [receivers, _, message]}:
                unordered += [encode([to, message]) for to in receivers]
            case {"complete": _}:
                unordered.append(encode(effect))
            case {"write": _} | {"publish": ["invoked", *_]}:
                ordered.append(effect)
    return sorted(unordered), ordered


class Activation(NamedTuple):
    """What is needed to run a handler again."""

    name: str
    command: str
    before: _Peer
    fault_points: list[bool]


class Exhaustive:
    """Replaces some of a child's commands, from the first `key` until the next `configure`."""

    def __init__(self, child: Child, commands: Commands) -> None:
        self.child, self.commands, self.plain = child, commands, commands.copy()
        self.globals = Globals(child.protocol, [run.config for run in child.runs.values()])
        self.tracked: dict[int, Tracked] = {}
        # The generator that each peer's last handler has used.
        self.generators: dict[int, RecordingRandom] = {}
        self.orders = Orders()
        for name in ("configure", "copy", "drop", "key", "check", "cover"):
            commands[name] = getattr(self, name)
        for name in ("start", "message", "timer", "request"):
            commands[name] = partial(self.activate, name)

    def configure(self, fields: list[Any]) -> str | None:
        self.commands.update(self.plain)
        return self.plain["configure"](fields)

    def track(self, handle: int) -> Tracked:
        value = self.child.memories[handle] if handle in self.child.memories else self.child.peer(handle).state
        if handle not in self.tracked or self.tracked[handle].value is not value:
            self.tracked[handle] = Tracked(value, self.globals.objects)
        return self.tracked[handle]

    def copy(self, fields: list[int]) -> None:
        (source, target), child = fields, self.child
        try:
            tracked = self.tracked[target] = self.track(source).copy()
        except (Exception, Refusal) as error:
            # This command has no reply.
            child.copy_errors[target] = child.copy_errors.get(source, error)
            return
        if source in child.memories:
            child.memories[target] = tracked.value
        else:
            child.peers[target] = copy_peer(child.peer(source), tracked.value)

    def drop(self, handle: int) -> None:
        self.tracked.pop(handle, None)
        self.generators.pop(handle, None)
        self.child.drop(handle)

    def key(self, handle: int) -> str:
        tracked = self.track(handle)
        key = tracked.survey().key
        if handle in self.child.memories:
            # An empty memory has the key of one that the host has not used yet.
            return encode({"state": {"key": key if tracked.value else ""}})
        peer, generator = self.child.peer(handle), self.generators.get(handle)
        state = {
            "key": key + (Survey(sorted(peer.disk.items())).key if peer.disk else ""),
            "random": peer.has_drawn,
            "draws": generator and generator.draws,
            "clock": peer.has_read_clock,
            "timers": [*(peer.timers or ())],
        }
        return encode({"state": state})

    def guarded(self, run: Callable[[], T], set_calls: list[SetCall]) -> T:
        """Runs the protocol's code, which must neither read nor change what lies outside of the peers."""
        try:
            return observed(run, self.globals.modules, set_calls)
        finally:
            if name := self.globals.change():
                raise Refusal(
                    f"the protocol changes {name}, which lives outside of its peers, so an exhaustive check cannot "
                    "copy it. Keep it in an attribute that on_start assigns to self, or in the memory of an "
                    "@incremental property"
                )

    def activate(self, name: str, fields: list[Any]) -> str | None:
        handle, peer = fields[0], self.child.peer(fields[0])
        tracked = self.track(handle)
        source = tracked.source if tracked.source and tracked.source.survey().sets else None
        # The command is encoded now, because the handler may change its message.
        activation = Activation(name, encode(fields), copy_peer(peer, None), []) if source else None

        def new_random(seed: int) -> RecordingRandom:
            self.generators[handle] = RecordingRandom(seed)
            return self.generators[handle]

        def fault_point(point: str) -> bool:
            fires = self.child.channel.fault_point(point)
            if activation:
                activation.fault_points.append(fires)
            return fires

        peer.run.new_random, peer.run.fault_point = new_random, fault_point
        set_calls: list[SetCall] = []
        reply, failure = None, None
        try:
            reply = self.guarded(lambda: self.plain[name](fields), set_calls)
        except Exception as error:
            failure = error
        # A start has replaced the state.
        tracked = self.track(handle)
        is_refilling = tracked.has_changed(set_calls)
        if not failure:
            tracked.survey()
        if source and activation and (unordered := source.unordered_sets(is_refilling)):
            self.repeat_activation(activation, source, unordered, reply and self.result(peer, reply))
        if failure:
            raise failure
        return reply

    def result(self, peer: _Peer, reply: str | None) -> object:
        timers = sorted((peer.timers or {}).values())
        return Survey(peer.state, self.globals.objects).key, timers, visible_effects(reply or "")

    def repeat_activation(
        self, activation: Activation, source: Tracked, unordered: list[Any], expected: object
    ) -> None:
        """Runs a handler again with some sets in other orders. `expected` is None if it has raised an exception."""
        name, command, before, fault_points = activation
        handle, child = json.loads(command)[0], self.child
        actual, printed = child.peers[handle], child.take_printed()
        before.run.new_random = RecordingRandom
        try:
            for _ in self.orders.each():
                peer = child.peers[handle] = copy_peer(before, source.reorder(unordered, self.orders))
                peer.run.fault_point = partial(lambda answers, _: next(answers, False), iter(fault_points))
                try:
                    result = self.result(peer, self.plain[name](json.loads(command)))
                except Exception:
                    result = None
                if result != expected:
                    raise self.order_matters(f"on_{name}", [(source, it) for it in unordered])
        finally:
            child.peers[handle] = actual
            child.take_printed()
            child.printed.write(printed)

    def cover(self, fields: dict[str, Any]) -> str | None:
        return self.guarded(lambda: self.plain["cover"](fields), [])

    def check(self, fields: dict[str, Any]) -> str | None:
        set_calls: list[SetCall] = []
        before = self.track(fields["memory"]).source if fields["memory"] in self.child.memories else None
        reply = self.guarded(lambda: self.plain["check"](fields), set_calls)
        is_refilling = False
        if self.child.checks[fields["property"]].rule.is_incremental:
            is_refilling = self.track(fields["memory"]).has_changed(set_calls)
            self.track(fields["memory"]).survey()
        handles = sorted({handle for handle, _ in fields["world"]} | ({fields["peer"]} - {None}))
        sets = [(state, it) for state in map(self.track, handles) for it in state.unordered_sets()]
        remembered = before.unordered_sets(is_refilling) if before else []
        if not sets and not remembered:
            return reply
        # Evaluates the property again with the sets of the peers and of its memory in other orders.
        check, shared = self.child.checks[fields["property"]], self.globals.objects
        expected = reply == OK and Survey(self.child.memory(fields["memory"]), shared).key
        world = World((self.reordered(handle), is_up) for handle, is_up in fields["world"])
        peer = None if fields["peer"] is None else self.reordered(fields["peer"])
        for _ in self.orders.each():
            memory = before.reorder(remembered, self.orders) if before else {}
            holds = not self.child.violation(check, peer, world, memory)
            self.child.take_printed()
            if (holds and Survey(memory, shared).key) != expected:
                raise self.order_matters(check.name, [*sets, *((before, it) for it in remembered if before)])
        return reply

    def reordered(self, handle: int) -> _Peer:
        """Returns a peer with stand-ins for its sets of unknown order. Properties do not change it, so it is kept."""
        peer, tracked = self.child.peer(handle), self.track(handle)
        if tracked.reordered is None:
            unordered = tracked.unordered_sets()
            tracked.reordered = tracked.reorder(unordered, self.orders) if unordered else peer.state
        return replace(peer, state=tracked.reordered)

    def order_matters(self, code: str, candidates: list[tuple[Tracked, Any]]) -> Refusal:
        """Names the sets, each of which is given with the state that holds it, whose order the code has observed."""
        culprits = [(state, it) for state, it in candidates if id(it) in self.orders.observed] or candidates
        names = " or ".join(dict.fromkeys(state.name_of_set(it) for state, it in culprits))
        return Refusal(
            f"{code} depends on the order of the set in {names}. That order follows from the set's history, which an "
            "exhaustive check does not keep. Use sorted(), min() or max(), or keep the items in a list or a dict"
        )
