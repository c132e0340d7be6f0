"""Deterministic distributed protocols for Rumormill.

Subclass `Protocol`, and name the file in an experiment: `protocol = python("mine.py")`.
A handler must take its time, randomness and storage from the `Context`, and keep its state in `self`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, is_dataclass, replace
from enum import Enum
from itertools import chain, groupby
from json.encoder import encode_basestring_ascii as _quote
from random import Random
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from rumormill._codec import encode as _encode
from rumormill._codec import pack as _pack
from rumormill._codec import unpack as _unpack

if TYPE_CHECKING:
    from rumormill._visual import VisualCommunity as VisualCommunity
    from rumormill._visual import VisualDispersy as VisualDispersy
    from rumormill._visual import vz_init_server_connection as vz_init_server_connection
    from rumormill._visual import vz_report_target as vz_report_target
    from rumormill._visual import vz_wait_for_experiment_end as vz_wait_for_experiment_end
else:

    def __getattr__(name: str) -> Any:
        """Imports VisualDispersy's API on first use, because a simulated protocol needs no sockets or threads."""
        if name.startswith(("vz_", "Visual")):
            from rumormill import _visual

            return getattr(_visual, name)
        raise AttributeError(f"module 'rumormill' has no attribute {name!r}")


__all__ = [
    "Byzantine",
    "Call",
    "Context",
    "Coverage",
    "Property",
    "Protocol",
    "Roles",
    "always",
    "always_each",
    "eventually",
    "eventually_each",
    "incremental",
]

_SHOWN_PEERS = 100
_SHOWN_ENTRIES = 128


@dataclass(frozen=True)
class Call:
    """A client's operation, such as `Call(7, "write", 3)`. A request that a user typed has no id."""

    id: int | None
    f: str
    value: Any = None


class Protocol:
    """The state of one peer, and its handlers. A restart creates a new object; only the disk survives."""

    workload: ClassVar[str | None] = None
    """What clients call and how their history is checked: "register", or a model of `rumormill check`."""

    def on_start(self, cx: Context) -> None:
        """Called first, and after each restart."""

    def on_message(self, cx: Context, sender: int, message: Any) -> None:
        """Called with a copy of a message. Outside of dataclasses and sets, tuples are now lists, and keys strings."""
        raise NotImplementedError("define on_message(self, cx, sender, message)")

    def on_timer(self, cx: Context, timer: Any) -> None:
        """Called when a timer fires that the peer set since it last started, and has not cancelled."""
        raise NotImplementedError("define on_timer(self, cx, timer)")

    def on_request(self, cx: Context, call: Call) -> None:
        """Called with a client's operation. Reply with `cx.complete` or `cx.fail`, now or later."""
        raise NotImplementedError("define on_request(self, cx, call)")

    def on_link(self, cx: Context, peer: int, is_up: bool) -> None:
        """Called when a link goes up or down. The simulator calls it only if the experiment has `sessions()`."""

    def on_stop(self, cx: Context) -> None:
        """Called before a graceful shutdown, never before a crash."""

    @staticmethod
    def operation(random: Random, unique: int) -> tuple[str, Any]:
        """Draws a call's `f` and `value`. Define it to replace the workload's own operations."""
        raise NotImplementedError


class Roles(Protocol):
    """A protocol whose peers are of different classes. It has no handlers, but may have a workload and properties.

    A property or a coverage item sees the peers of the role that declares it. One of this class sees all honest peers.
    Honest roles that inherit from a role count as that role. Names of properties must differ between the classes.
    A role without `on_request` ignores requests.
    """

    roles: ClassVar[Sequence[type[Protocol]]] = ()
    """All classes that `role` can return."""

    @staticmethod
    def role(number: int, config: Mapping[str, Any]) -> type[Protocol]:
        """Returns the class of the peer with this number. `config` has the experiment's parameters."""
        raise NotImplementedError


class Byzantine(Protocol):
    """Makes a role faulty, as in `class Liar(Byzantine, Replica)`. The honest role's properties leave it out."""

    def tamper(self, cx: Context, to: int, message: Any) -> Any:
        """Returns the message to send in place of this copy, or None to drop it. Its own `cx.send` is not tampered."""
        raise NotImplementedError("define tamper(self, cx, to, message)")


@dataclass(slots=True)
class _Run:
    """What the peers of one configuration share."""

    config: Mapping[str, Any]
    fault_point: Callable[[str], bool]
    watch: Any = None
    """The checks and coverage items to evaluate after each handler."""
    new_random: Callable[[int], Random] = Random


@dataclass(slots=True)
class _Peer:
    state: Protocol | None
    number: int
    config: Mapping[str, Any]
    run: _Run
    neighbors: tuple[int, ...] = ()
    disk: dict[str, str] | None = None
    timers: dict[int, str] | None = None
    """The pending timers, encoded, by the numbers under which the host knows them."""
    last_timer: int = 0
    tampers: bool = False
    """Whether the messages that the peer sends pass through `Byzantine.tamper`."""
    has_drawn: bool = False
    has_read_clock: bool = False
    """Whether a handler has used `cx.random` or `cx.now` since the peer was created or copied."""


class Context:
    """The inputs and effects of one call of a handler. Do not keep it.

    Effects happen in order. Those of a handler that writes to the disk wait until the write is durable.
    """

    __slots__ = ("_effects", "_nanos", "_peer", "_random", "_seed")

    def __init__(self, peer: _Peer, nanos: int, seed: int) -> None:
        self._peer = peer
        self._nanos = nanos
        self._seed = seed
        self._random: Random | None = None
        self._effects: list[str] = []

    def __deepcopy__(self, memo: object) -> Context:
        raise TypeError("a Context is valid only during its handler; do not store it in self")

    @property
    def me(self) -> int:
        """This peer's number, from 1."""
        return self._peer.number

    @property
    def peers(self) -> range:
        """The numbers of all peers, including this one."""
        return range(1, self._peer.config["peers"] + 1)

    @property
    def neighbors(self) -> tuple[int, ...]:
        """This peer's neighbors in the experiment's topology."""
        return self._peer.neighbors

    @property
    def config(self) -> Mapping[str, Any]:
        """The experiment's parameters. A span is in seconds, and an expression is a dict by peer number."""
        return self._peer.config

    @property
    def now(self) -> float:
        """The seconds on this peer's clock."""
        self._peer.has_read_clock = True
        return self._nanos / 1e9

    @property
    def random(self) -> Random:
        """Random numbers that follow from the run's seed."""
        if self._random is None:
            self._random, self._peer.has_drawn = self._peer.run.new_random(self._seed), True
        return self._random

    def send(self, to: int, message: Any) -> None:
        """Sends a dataclass, a JSON value, an enum, a set or bytes, nested in any way.

        Its kind in the trace is the name of its dataclass, its "type", its first item, or the string itself.
        A plain dict must not have a single key that begins with "py:", because such a key marks an encoded type.
        """
        if not isinstance(to, int):
            raise TypeError(f"expected a peer's number, not {to!r}")
        if to < 0:
            raise ValueError(f"peers are numbered from 1, not {to}")
        if self._peer.tampers and (message := self._tamper(to, message)) is None:
            return
        self._effects.append(f'{{"send":[[{to:d}],"{_kind(message)}",{_pack(message)}]}}')

    def send_all(self, peers: Iterable[int], message: Any) -> None:
        """Sends a copy of the message to each of the peers."""
        if self._peer.tampers:
            for to in peers:
                self.send(to, message)
            return
        numbers = ",".join(map(int.__repr__, peers))
        if "-" in numbers:
            raise ValueError(f"peers are numbered from 1, not {numbers}")
        self._effects.append(f'{{"send":[[{numbers}],"{_kind(message)}",{_pack(message)}]}}')

    def _tamper(self, to: int, message: Any) -> Any:
        assert isinstance(self._peer.state, Byzantine)
        self._peer.tampers = False
        try:
            return self._peer.state.tamper(self, to, _unpack(_pack(message)))
        finally:
            self._peer.tampers = True

    def set_timer(self, seconds: float, timer: Any = None) -> None:
        """Calls `on_timer` once with `timer`, which is a value as for `send`, unless it is cancelled first."""
        if not 0 <= seconds < 1e9:
            raise ValueError(f"a timer needs between 0 and 1e9 seconds, not {seconds!r}")
        peer, text = self._peer, _pack(timer)
        if peer.timers is None:
            peer.timers = {}
        peer.last_timer += 1
        peer.timers[peer.last_timer] = text
        # The trace shows a plain string without its quotes, and any other timer as JSON.
        shown = text if text[0] == '"' and "\\" not in text else _encode(text)
        self._effects.append(f'{{"timer":[{round(seconds * 1e9)},{peer.last_timer},{shown}]}}')

    def cancel_timer(self, timer: Any = None) -> None:
        """Cancels all pending timers that were set with this value, if there are any."""
        if self._peer.timers:
            text = _pack(timer)
            self._peer.timers = {number: it for number, it in self._peer.timers.items() if it != text}

    def persist(self, key: str, value: Any, *, wait: bool = True) -> None:
        """Writes a value to the disk, as for `send`. Without `wait`, other effects may overtake the write."""
        self._write(key, _pack(value), wait)

    def forget(self, key: str) -> None:
        """Removes a key from the disk."""
        self._write(key, None, True)

    def stored(self, key: str, default: Any = None) -> Any:
        """Returns the value that was last written and not lost in a crash."""
        text = (self._peer.disk or {}).get(key)
        return default if text is None else _unpack(text)

    def stored_keys(self) -> list[str]:
        """Returns the keys on the disk in order."""
        return sorted(self._peer.disk or ())

    def _write(self, key: str, text: str | None, wait: bool) -> None:
        octets = _quote(key.encode(errors="surrogatepass").decode("latin-1"))
        value = "null" if text is None else _quote(text)
        self._effects.append(f'{{"write":[{octets},{value},{"true" if wait else "false"}]}}')
        disk = self._peer.disk = self._peer.disk or {}
        if text is None:
            disk.pop(key, None)
        else:
            disk[key] = text

    def complete(self, call: Call, value: Any = None) -> None:
        """Replies that the operation took effect. A read passes its result."""
        self._reply(call, {"type": "ok", "value": value})

    def fail(self, call: Call) -> None:
        """Replies that the operation did not take effect and never will. If in doubt, do not reply."""
        self._reply(call, {"type": "fail"})

    def _reply(self, call: Call, result: dict[str, Any]) -> None:
        if call.id is None:
            self._effect("indicate", f"{call.f}: {_encode(result)}")
        else:
            self._effects.append(f'{{"complete":[{call.id},{_quote(_encode(result))}]}}')

    def progress(self, target: str, current: int, goal: int) -> None:
        """Reports progress towards a target, which is met when `current >= goal`."""
        self._effects.append(f'{{"progress":[{_encode(str(target))},{_natural(current)},{_natural(goal)}]}}')

    def done(self) -> None:
        """Marks this peer as done. It keeps serving; the run completes when all peers are done."""
        self._effects.append('"done"')

    def note(self, text: object) -> None:
        """Adds a note to the trace. So does `print`."""
        self._effect("note", _printable(str(text)))

    def enter(self, role: str) -> None:
        """Records the peer's role, such as "leader", at which a fault can be aimed."""
        self._effect("enter", str(role))

    def exit(self, role: str) -> None:
        """Records that the peer has left a role."""
        self._effect("exit", str(role))

    def reach(self, point: str) -> None:
        """Marks a named point, at which a fault can be aimed."""
        self._effect("reach", str(point))

    def fault_point(self, name: str) -> bool:
        """Returns whether to take a rare but legal path now. Only a nemesis or an aimed fault makes it true."""
        return self._peer.run.fault_point(_printable(str(name)))

    def measure(self, name: str, value: int) -> None:
        """Records the current value of a metric, which the lab plots."""
        self._effect("measure", [str(name), int(_natural(value))])

    def relate(self, name: str, peers: Iterable[int]) -> None:
        """Records all peers to which this one now has a relation, which the lab draws as links."""
        self._effect("relate", [str(name), [int(_natural(peer)) for peer in peers]])

    def show_name(self, name: object) -> None:
        """Names this peer in the lab, in place of its number."""
        self._publish("label", 0, name)

    def show_role(self, role: str, detail: object = "") -> None:
        """Shows a role, which colours the peer, and a detail: `show_role("leader", f"term {term}")`."""
        self._publish("role", 0, role, detail)

    def show_log(self, title: str, entries: Sequence[object], committed: int = 0, first: int = 1) -> None:
        """Shows a log beside those of the other peers. `first` is the index of `entries[0]`."""
        if self.me <= _SHOWN_PEERS:
            last = [str(entry)[:10] for entry in entries[-_SHOWN_ENTRIES:]]
            runs = (f"{len(list(run))} {text}" for text, run in groupby(last))
            self._publish("log", 0, title, _natural(first + len(entries) - len(last)), _natural(committed), *runs)

    def show_cell(self, title: str, column: str, value: object) -> None:
        """Sets one cell of a table that has a row for each peer."""
        if self.me <= _SHOWN_PEERS:
            self._publish("cell", 0, title, column, value)

    def show_matrix(self, title: str, other: int, value: object) -> None:
        """Sets one cell of a peer-by-peer matrix: what this peer holds of `other`, such as "suspect"."""
        if max(self.me, other) <= _SHOWN_PEERS:
            self._publish("matrix", 0, title, _natural(other), value)

    def begin_operation(self, number: int, description: object, position: float | None = None) -> None:
        """Begins an operation, with its key's position on a ring if it has one. Clients' calls need no such call."""
        self._publish("invoked", number, description, *([] if position is None else [position]))

    def end_operation(self, number: int, result: object = "ok") -> None:
        """Ends an operation with its result."""
        self._publish("returned", number, result)

    def fail_operation(self, number: int, why: object) -> None:
        """Ends an operation that failed."""
        self._publish("failed", number, why)

    def show_requests(self, requests: Mapping[str, str]) -> None:
        """Lists the requests that this peer accepts: an example of each, and what it does."""
        if self.me <= _SHOWN_PEERS:
            self._publish("requests", 0, *chain.from_iterable(list(requests.items())[:16]))

    def show_view(self, view: Literal["graph", "spacetime", "states", "metrics", "replicas"]) -> None:
        """Chooses the view in which a run opens."""
        if self.me == 1:
            self._publish("view", 0, view)

    def _publish(self, name: str, value: int, *fields: object) -> None:
        text = _printable("\t".join([str(field)[:200].replace("\t", " ") for field in fields]))
        self._effects.append(f'{{"publish":["{name}",{_natural(value)},{_quote(text)}]}}')

    def _effect(self, name: str, fields: object) -> None:
        self._effects.append(f'{{"{name}":{_encode(fields)}}}')


def _kind(message: object) -> str:
    """Returns the kind of a message in the trace."""
    kind = message
    if isinstance(message, (list, tuple)) and message:
        kind = message[0]
    elif isinstance(message, dict):
        kind = message.get("type")
    elif not isinstance(message, (str, Enum)):
        return type(message).__name__ if is_dataclass(message) else "message"
    if type(kind) is str and len(kind) <= 40 and kind.isidentifier():
        return kind
    if isinstance(kind, Enum) and not isinstance(kind, (str, int, float)):
        kind = kind.name
    return kind if isinstance(kind, str) and len(kind) <= 40 and kind.replace("-", "_").isidentifier() else "message"


def _natural(number: int) -> str:
    if isinstance(number, int) and 0 <= number < 1 << 64:
        return f"{number:d}"
    raise ValueError(f"expected an integer from 0, not {number!r}")


def _printable(text: str) -> str:
    return text.encode(errors="replace").decode()


@dataclass(frozen=True)
class Property:
    """A condition that must hold in every run. Its check returns a bool, or consists of assertions.

    From a check that can return a value, None is a violation, because it means a forgotten `return`. A check that
    returns False is called once more to explain the violation, so it should not change any state.
    """

    check: Callable[..., bool | None]
    at_end: bool
    of_each: bool
    is_incremental: bool = False


def always_each(check: Callable[[Any], bool | None]) -> Property:
    """Declares a method `(self)` that must be true after each handler."""
    return Property(check, at_end=False, of_each=True)


def eventually_each(check: Callable[[Any], bool | None]) -> Property:
    """Declares a method `(self)` that must be true of every running peer at the end."""
    return Property(check, at_end=True, of_each=True)


def always(check: Callable[[Any], bool | None]) -> Property:
    """Declares a static method `(peers)` that must be true after each handler. It gets running peers by number."""
    return Property(check, at_end=False, of_each=False)


def eventually(check: Callable[[Any], bool | None]) -> Property:
    """Like `always`, at the end of the run."""
    return Property(check, at_end=True, of_each=False)


def incremental(check: Callable[..., bool | None]) -> Property:
    """Declares a method `(self, memory)` or `(self, memory, peers)` that must be true after each handler.

    `memory` is a dict that starts empty in each run. All peers share it, and it survives their crashes.
    """
    return Property(check, at_end=False, of_each=True, is_incremental=True)


@dataclass(frozen=True)
class Coverage:
    """A situation that a search should reach, or an abstract state that guides it. It cannot fail a run."""

    kind: Literal["reachable", "sometimes", "states", "pairs"]
    function: Callable[..., object] | None = None
    point: str | None = None
    is_after_changes: bool = False

    @staticmethod
    def reachable(point: str) -> Coverage:
        """Returns a class attribute which asserts that some run calls `cx.reach(point)`."""
        return Coverage("reachable", point=point)

    @staticmethod
    def sometimes(holds: Callable[[Any], bool]) -> Coverage:
        """Declares a static method `(peers)` that should be true at some moment of some run."""
        return Coverage("sometimes", holds)

    @staticmethod
    def states(state: Callable[..., object]) -> Coverage:
        """Declares a method `(self)` or `(self, peers)` that returns an abstract state, without counters or ids."""
        return Coverage("states", state)

    @staticmethod
    def pairs(relation: Callable[[Any, Any], object]) -> Coverage:
        """Declares a method `(self, other)` that returns an abstract state of two peers, running or not."""
        return Coverage("pairs", relation)

    def after_changes(self) -> Coverage:
        """Evaluates the item only after handlers that wrote to the disk or entered a role, which is faster."""
        return replace(self, is_after_changes=True)
