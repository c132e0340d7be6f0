"""Evaluates a protocol's properties and coverage items."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any
from zlib import crc32

from rumormill import Byzantine, Coverage, Property, Protocol, _Peer
from rumormill._codec import pack
from rumormill._lint import Refusal, function_of, only_asserts, place, refuse_truthy_result
from rumormill._reason import describe, of_assertion, of_result

# The roles whose peers a property or a coverage item sees. It is empty if the protocol has no roles.
Seen = set[type[Protocol]]


def declared(protocol: type[Protocol], roles: Sequence[type[Protocol]], kind: type) -> list[tuple[str, Any, Seen]]:
    """Returns the properties or the coverage items of a protocol and its roles, each with its name and its roles."""
    found: dict[str, tuple[str, Any, Seen]] = {}
    honest = [role for role in roles if not issubclass(role, Byzantine)]
    for owner in (protocol, *roles):
        for name in dir(owner):
            if name.startswith("__") or not isinstance(item := getattr(owner, name), kind):
                continue
            definer = next(it for it in owner.__mro__ if name in vars(it))
            if owner in roles and issubclass(owner, Byzantine) and not issubclass(definer, Byzantine):
                continue
            _, first, seen = found.setdefault(name, (name, item, set()))
            if first != item:
                raise Refusal(f"{place(function_of(item))}{owner.__name__}.{name} has the name of another; rename one")
            seen.update(honest if owner is protocol else [owner])
    return list(found.values())


class World:
    """The peers of a run at one moment. `running` has the states of those that are up, by number."""

    __slots__ = ("peers", "running")

    def __init__(self, peers: Iterable[tuple[_Peer, bool]]) -> None:
        peers = list(peers)
        self.peers = [peer for peer, _ in peers]
        self.running = {peer.number: peer.state for peer, is_up in peers if is_up and peer.state is not None}

    def of(self, roles: Seen) -> World:
        """Returns the part of the world that has these roles."""
        return World((peer, peer.number in self.running) for peer in self.peers if type(peer.state) in roles)


def takes(function: object, count: int) -> bool:
    """Returns whether a function has at least this many parameters."""
    return len(inspect.signature(function_of(function)).parameters) >= count


class Check:
    """A property of the protocol."""

    def __init__(self, name: str, rule: Property, roles: Seen) -> None:
        self.name, self.rule, self.function, self.roles = name, rule, function_of(rule), roles
        self.about = (rule.check.__doc__ or name).strip().split("\n")[0]
        self.scope = "eventually" if rule.at_end else "each" if rule.of_each else "always"
        self.reads_peers = False
        if rule.is_incremental:
            if not takes(rule, 2):
                raise Refusal(f"{place(self.function)}{name} needs the parameters (self, memory)")
            self.scope, self.reads_peers = "incremental", takes(rule, 3)
        self.none_holds: bool | None = None
        self.evaluate: Callable[..., bool | None] = rule.check

    def can_be_watched(self) -> bool:
        """The host repeats a watched check if a peer has crashed meanwhile, which would change a memory twice."""
        return self.scope != "eventually" and not self.reads_peers

    def violation(self, peer: _Peer | None, world: World, memory: object) -> str | None:
        """Returns why the property does not hold after an activation of `peer`, or else at the end."""
        if self.roles:
            if self.rule.of_each and peer and type(peer.state) not in self.roles:
                return None
            world = world.of(self.roles)
        if not self.rule.of_each:
            running = world.running.copy()
            return self.call((running,), running)
        if peer is None:
            reasons = ((number, self.call((state,), world.running)) for number, state in world.running.items())
            return next((f"peer {number}: {why}" for number, why in reasons if why), None)
        if peer.state is None:
            return None
        if self.reads_peers:
            running = world.running.copy()
            return self.call((peer.state, memory, running), running)
        return self.call((peer.state, memory) if self.rule.is_incremental else (peer.state,), {peer.number: peer.state})

    def call(self, arguments: tuple[object, ...], states: Mapping[int, Protocol]) -> str | None:
        try:
            holds = self.evaluate(*arguments)
        except AssertionError as error:
            if why := str(error).strip():
                return why
            reason = of_assertion(error, peer_names(states))
            return self.expectation() + reason if reason else describe(error)
        if holds is True:
            return None
        if holds is None:
            if self.none_holds is None:
                self.none_holds = only_asserts(self.name, self.function)
            return None if self.none_holds else f"{self.name} returned None; return True or False"
        refuse_truthy_result(self.name, self.function, holds)
        if holds:
            return None
        reason = of_result(self.rule.check, arguments, peer_names(states))
        return self.expectation() + (reason or f"{self.name} returned {holds!r}")

    def expectation(self) -> str:
        """Returns the start of a reason, which quotes the property's docstring if it has one."""
        return f'expected "{self.about.removesuffix(".")}", but ' if self.rule.check.__doc__ else ""


def peer_names(states: Mapping[int, Protocol]) -> dict[int, str]:
    """Returns the names of the peers in a reason, by `id`. An empty name omits the dict of all peers."""
    return {id(states): ""} | {id(state): f"peer {number}" for number, state in states.items()}


class Probe:
    """A coverage item of the protocol."""

    def __init__(self, name: str, item: Coverage, roles: Seen) -> None:
        self.name, self.item, self.roles = item.point or name, item, roles
        self.function: Callable[..., Any] = function_of(item.function)
        self.reads_peers = item.kind == "states" and takes(item.function, 2)

    def info(self) -> dict[str, object]:
        kind = "states" if self.item.kind == "pairs" else self.item.kind
        return {"name": self.name, "kind": kind, "after_changes": self.item.is_after_changes}

    def values(self, peer: _Peer, world: World) -> list[int]:
        """Returns the hashes of the abstract states after an activation of `peer`."""
        if self.roles:
            if self.item.kind != "sometimes" and type(peer.state) not in self.roles:
                return []
            world = world.of(self.roles)
        if self.item.kind == "sometimes":
            if (holds := self.function(world.running.copy())) is not False:
                refuse_truthy_result(self.name, self.function, holds)
            return [0] if holds else []
        if self.item.kind == "pairs":
            others = [other.state for other in world.peers if other is not peer and other.state is not None]
            states = [self.function(peer.state, other) for other in others]
        else:
            states = [
                self.function(peer.state, world.running.copy()) if self.reads_peers else self.function(peer.state)
            ]
        # `hash` would not do: its result for None differs between processes.
        return [crc32(pack(state).encode()) for state in states]
