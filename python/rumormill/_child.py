"""The child's side of the lock-step protocol (crates/search/src/lock_step/README.md)."""

from __future__ import annotations

import copy
import gc
import io
import json
import os
import re
import signal
import socket
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from random import Random
from time import monotonic
from types import MappingProxyType
from typing import Any, NamedTuple

from rumormill import Byzantine, Call, Context, Coverage, Property, Protocol, _Peer, _printable, _Run
from rumormill._checks import Check, Probe, World, declared
from rumormill._codec import TAG_IN_JSON, encode, parse, restore, unpack
from rumormill._debugger import Terminal, refuse_breakpoint
from rumormill._display import state_tree
from rumormill._finishing import calls_done
from rumormill._lint import Refusal, lint, refuse_lazy_result
from rumormill._loader import class_of, load, overrides, roles_of
from rumormill._reason import describe

OK = '{"ok":true}'
NO_EFFECTS = '{"effects":[]}'

# The replies of a batch are sent this often, in seconds, so that the host can work on them meanwhile.
FLUSH_EVERY = 0.001

# Each read allocates this much. From 128 KiB on, the C library would map and unmap memory for every read.
READ_BYTES = 1 << 16

IMPORT_OF_HOSTS = re.compile(rb"^(from|import) rumormill\.asyncio\b", re.MULTILINE)


def parameter(typed: dict[str, Any]) -> Any:
    """Converts a parameter from its form in run.json."""
    ((kind, value),) = typed.items()
    if kind == "span":
        return value["secs"] + value["nanos"] / 1e9
    if kind == "per_peer":
        return dict(enumerate((each for each, count in value for _ in range(count)), 1))
    return value


def parse_call(text: str) -> Call:
    """Parses a client's `#7 {"f":"write","value":3}`, or a user's `write 3`."""
    first, _, rest = text.strip().partition(" ")
    try:
        value = json.loads(rest or "null")
    except ValueError:
        value = rest
    if first[:1] == "#" and first[1:].isdecimal() and isinstance(value, dict) and "f" in value:
        return Call(int(first[1:]), value["f"], value.get("value"))
    return Call(None, first, value)


class Channel:
    """The socket to the host."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection
        self.unread = b""
        self.unsent: list[str] = []

    def flush(self) -> None:
        if self.unsent:
            self.connection.sendall(("\n".join(self.unsent) + "\n").encode())
            self.unsent.clear()

    def receive(self) -> str:
        """Returns all complete lines, at least one. Exits when the host has closed the socket."""
        while b"\n" not in self.unread:
            self.unread += self.connection.recv(READ_BYTES) or sys.exit()
        lines, _, self.unread = self.unread.rpartition(b"\n")
        return lines.decode()

    def prompt(self, text: str | None) -> Any:
        return self.ask({"prompt": text}, "input")

    def fault_point(self, name: str) -> bool:
        return bool(self.ask({"fault_point": name}, "answer"))

    def ask(self, question: object, answer: str) -> Any:
        """Returns the fields of the host's next command of the name `answer`. Commands that precede it stay unread."""
        self.unsent.append(encode(question))
        self.flush()
        lines: list[str] = []
        while not (inputs := [line for line in lines if line.startswith(f'{{"{answer}"')]):
            lines += self.receive().split("\n")
        lines.remove(inputs[0])
        self.unread = "".join(f"{line}\n" for line in lines).encode() + self.unread
        return json.loads(inputs[0])[answer]


class Watch(NamedTuple):
    """The checks and coverage items that a run evaluates after each activation."""

    checks: list[tuple[int, Check, object]]
    probes: list[tuple[int, Probe]]
    handles: set[int]
    world: World


class Child:
    """Executes the host's commands. Each has a method of its name, which returns the reply if there is one."""

    def __init__(self, protocol: type[Protocol], channel: Channel) -> None:
        self.protocol, self.channel, self.terminal = protocol, channel, Terminal(channel.prompt)
        self.roles = roles_of(protocol)
        self.warnings = list(dict.fromkeys(warning for it in (protocol, *self.roles) for warning in lint(it)))
        self.accepts_calls = any(overrides(it, "on_request") for it in (protocol, *self.roles))
        self.checks = [Check(*it) for it in declared(protocol, self.roles, Property)]
        self.probes = [Probe(*it) for it in declared(protocol, self.roles, Coverage)]
        self.runs: dict[int, _Run] = {}
        self.peers: dict[int, _Peer] = {}
        self.memories: dict[int, dict[Any, Any]] = {}
        self.copy_errors: dict[int, BaseException] = {}
        self.printed = io.StringIO()
        # Whether the commands that are being executed may hold values that need `restore`.
        self.has_tags = False
        self.commands: dict[str, Callable[[Any], str | None]] = {}

    def hello(self) -> dict[str, object]:
        """Returns the first line."""
        return {
            "lock_step": 1,
            "properties": [{"name": it.name, "about": it.about, "scope": it.scope} for it in self.checks],
            "watches": [index for index, check in enumerate(self.checks) if check.can_be_watched()],
            "coverage": [probe.info() for probe in self.probes],
            "workload": self.protocol.workload,
            "draws_operations": self.protocol.operation is not Protocol.operation,
            "accepts_calls": self.accepts_calls,
            "finishes": self.finishes(),
            "batches": True,
            "interleaves": True,
            "keys": True,
            "test": 'def test_regression(): rumormill.testing.run("{file}.star")',
            "warnings": [_printable(warning) for warning in self.warnings],
        }

    def finishes(self) -> bool:
        """Returns whether a run must wait for the peers to say that they are done."""
        return calls_done([self.protocol, *self.roles])

    def receive(self) -> str:
        """Returns the next commands."""
        return self.channel.receive()

    def configure(self, fields: list[Any]) -> str:
        config = MappingProxyType({name: parameter(it) for name, it in fields[1].items()})
        self.runs[fields[0]] = _Run(config, self.channel.fault_point)
        return OK

    def new(self, fields: dict[str, Any]) -> None:
        run = self.runs[fields["config"]]
        self.peers[fields["peer"]] = _Peer(None, fields["number"], run.config, run)

    def environment(self, fields: dict[str, Any]) -> None:
        if peer := self.peers.get(fields["peer"]):
            peer.run = self.runs[fields["config"]]
            peer.config, peer.neighbors = peer.run.config, tuple(fields["neighbors"])

    def copy(self, fields: list[int]) -> None:
        source, target = fields
        shared = {id(run.config): run.config for run in self.runs.values()}
        try:
            if source in self.memories:
                self.memories[target] = copy.deepcopy(self.memories[source], shared)
                return
            peer = self.peer(source)
            state = copy.deepcopy(peer.state, shared)
            disk, timers = copy.copy(peer.disk), copy.copy(peer.timers)
            self.peers[target] = _Peer(
                state, peer.number, peer.config, peer.run, peer.neighbors, disk, timers, peer.last_timer, peer.tampers
            )
        except Exception as error:
            self.copy_errors[target] = self.copy_errors.get(source, error)

    def drop(self, handle: int) -> None:
        for table in (self.peers, self.runs, self.memories, self.copy_errors):
            table.pop(handle, None)

    def peer(self, handle: int) -> _Peer:
        try:
            return self.peers[handle]
        except KeyError:
            if isinstance(refusal := self.copy_errors.get(handle), Refusal):
                raise refusal from None
            raise TypeError(f"the state cannot be copied: {self.copy_errors.get(handle)}") from None

    def activate(self, handler: str, fields: list[Any], *arguments: Any) -> str:
        peer = self.peer(fields[0])
        cx = Context(peer, fields[1], fields[2])
        if self.roles and handler == "on_start":
            cx.show_role(type(peer.state).__name__)
        if (result := getattr(peer.state, handler)(cx, *arguments)) is not None:
            refuse_lazy_result(handler, getattr(peer.state, handler), result)
        return self.effects(fields[0], cx)

    def effects(self, handle: int, cx: Context) -> str:
        """Returns the reply to an activation, after the line with the answers to the watch if there is one."""
        if self.printed.tell():
            cx.note(self.take_printed())
        reply = f'{{"effects":[{",".join(cx._effects)}]}}' if cx._effects else NO_EFFECTS
        peer = cx._peer
        if (watch := peer.run.watch) is None:
            return reply
        checks, probes, handles, world = watch
        if handles and handle not in handles:
            return reply
        violated, covered = [], []
        for index, check, memory in checks:
            if why := self.violation(check, peer, world, memory):
                violated.append((index, why))
        for index, probe in probes:
            if not probe.item.is_after_changes or '{"write":' in reply or '{"enter":' in reply:
                try:
                    covered.append((index, probe.values(peer, world)))
                except (Exception, Refusal):
                    # The world may be out of date. The host asks again with the right one, and then gets any error.
                    continue
        if self.printed.tell():
            self.take_printed()
        if violated or covered:
            return f"{encode({'watched': {'violated': violated, 'covered': covered}})}\n{reply}"
        return reply

    def take_printed(self) -> str:
        text = self.printed.getvalue()
        self.printed.seek(0)
        self.printed.truncate()
        return text.rstrip()[:4000]

    def start(self, fields: list[Any]) -> str:
        peer = self.peer(fields[0])
        entries = fields[3]["entries"]
        peer.disk = {key.encode("latin-1").decode(errors="surrogatepass"): value for key, value in entries} or None
        peer.state = class_of(self.protocol, peer)()
        peer.tampers = isinstance(peer.state, Byzantine)
        return self.activate("on_start", fields)

    def message(self, fields: list[Any]) -> str:
        # `activate` and the usual case of `effects`, inlined for the most frequent command.
        handle, nanos, seed, sender, body = fields
        peer: Any = self.peers.get(handle) or self.peer(handle)
        cx = Context(peer, nanos, seed)
        if (result := peer.state.on_message(cx, sender, restore(body) if self.has_tags else body)) is not None:
            refuse_lazy_result("on_message", peer.state.on_message, result)
        if peer.run.watch is None and not self.printed.tell():
            return f'{{"effects":[{",".join(cx._effects)}]}}'
        return self.effects(handle, cx)

    def timer(self, fields: list[Any]) -> str:
        text = (self.peer(fields[0]).timers or {}).pop(fields[3], None)
        if text is not None:
            return self.activate("on_timer", fields, unpack(text))
        return self.ignore(fields, "this timer was cancelled")

    def ignore(self, fields: list[Any], why: str) -> str:
        """Returns the reply to an activation that calls no handler."""
        cx = Context(self.peer(fields[0]), fields[1], fields[2])
        cx.note(why)
        return self.effects(fields[0], cx)

    def request(self, fields: list[Any]) -> str:
        role: Any = type(self.peer(fields[0]).state)
        if self.roles and not overrides(role, "on_request"):
            return self.ignore(fields, f"the role {role.__name__} ignores requests")
        return self.activate("on_request", fields, parse_call(fields[3]))

    def link(self, fields: list[Any]) -> str:
        return self.activate("on_link", fields, fields[3], fields[4])

    def stop(self, fields: list[Any]) -> str:
        return self.activate("on_stop", fields)

    def accepts(self, text: str) -> str:
        return encode({"ok": self.accepts_calls and bool(text.strip())})

    def operation(self, fields: dict[str, Any]) -> str:
        f, value = self.protocol.operation(Random(fields["random"]), fields["id"])
        return encode({"operation": [f"#{fields['id']} {encode({'f': f, 'value': value})}", None]})

    def state(self, handle: int) -> str:
        return encode({"tree": state_tree(self.peer(handle).state)})

    def key(self, handle: int) -> str:
        """Only an exhaustive check asks for keys, so only its child pays for importing their code."""
        from rumormill._exhaustive import Exhaustive

        return Exhaustive(self, self.commands).key(handle)

    def world(self, peers: list[list[Any]]) -> World:
        return World((self.peer(handle), is_up) for handle, is_up in peers)

    def watch(self, fields: dict[str, Any]) -> None:
        self.runs[fields["config"]].watch = Watch(
            [(index, self.checks[index], self.memory(memory)) for index, memory in fields["checks"]],
            [(index, self.probes[index]) for index in fields["coverage"]],
            {handle for handle, _ in fields["world"]},
            self.world([it for it in fields["world"] if it[0] in self.peers]),
        )

    def memory(self, handle: int) -> dict[Any, Any]:
        return self.memories.setdefault(handle, {})

    def check(self, fields: dict[str, Any]) -> str:
        check, peer = self.checks[fields["property"]], None if fields["peer"] is None else self.peer(fields["peer"])
        why = self.violation(check, peer, self.world(fields["world"]), self.memory(fields["memory"]))
        self.take_printed()
        return encode({"error": why}) if why else OK

    def violation(self, check: Check, peer: _Peer | None, world: World, memory: object) -> str | None:
        try:
            why = check.violation(peer, world, memory)
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            return self.failure(error)
        return why and _printable(why)

    def cover(self, fields: dict[str, Any]) -> str:
        probe = self.probes[fields["property"]]
        try:
            values = probe.values(self.peer(fields["peer"]), self.world(fields["world"]))
        except Exception as error:
            raise Refusal(f"the coverage item {probe.name} failed:\n{describe(error)}") from None
        self.take_printed()
        return encode({"state": values})

    def failure(self, error: BaseException) -> str:
        """Returns the text of the error that an exception causes."""
        printed = self.take_printed()
        refusal = error if isinstance(error, Refusal) else self.terminal.refusal_for(error)
        if refusal:
            return _printable(f"invalid program: {refusal}")
        return describe(error) + (printed and f"\nIt printed: {_printable(printed)}")


class HasHosts(BaseException):
    """Ends the import of a program that has hosts, which must be imported in a confined process."""


class HostsDetector:
    """A finder of modules that notices the import of `Host`."""

    def find_spec(self, name: str, *_: object) -> None:
        if name == "rumormill.asyncio":
            raise HasHosts


def load_child(target: str, channel: Channel, scratch: str | None) -> Child:
    """Loads the protocol. Only a program that has hosts pays for importing asyncio."""
    if scratch:
        from rumormill.asyncio import _isolated

        return _isolated.load_child(target, channel, scratch)
    with suppress(OSError):
        # What precedes the import in the file is then confined too.
        if IMPORT_OF_HOSTS.search(Path(target.partition(":")[0]).read_bytes()):
            raise HasHosts
    sys.meta_path.insert(0, detector := HostsDetector())
    protocol = load(target)
    sys.meta_path.remove(detector)
    return Child(protocol, channel)


def main(target: str, scratch: str | None = None) -> None:
    """Serves the protocol until the host closes the socket that is the standard input.

    With an empty folder `scratch`, the peers may be hosts. Without one, a program that has hosts only says so.
    """
    channel = Channel(socket.socket(fileno=os.dup(0)))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    sys.breakpointhook = refuse_breakpoint
    try:
        child = load_child(target, channel, scratch)
    except Refusal as refusal:
        sys.exit(str(refusal))
    except HasHosts:
        channel.unsent.append(encode({"lock_step": 1, "machines": True}))
        channel.flush()
        return
    sys.stdout, sys.breakpointhook = child.printed, child.terminal.breakpoint
    # Full collections would walk the states of all peers again and again.
    gc.set_threshold(50_000, 20, 100)
    methods = child.commands = {name: getattr(child, name) for name in dir(child)}
    replies = channel.unsent
    replies.append(encode(child.hello()))
    while True:
        channel.flush()
        lines = child.receive()
        child.has_tags = TAG_IN_JSON in lines
        due = monotonic() + FLUSH_EVERY
        for command in parse("[" + lines.replace("\n", ",") + "]")[0]:
            name, fields = command.popitem()
            try:
                if reply := methods[name](fields):
                    replies.append(reply)
            except BaseException as error:
                replies.append(encode({"error": child.failure(error)}))
            if monotonic() > due:
                channel.flush()
                due = monotonic() + FLUSH_EVERY
