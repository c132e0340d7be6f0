"""The child's side of the lock-step protocol (docs/lock-step.md)."""

from __future__ import annotations

import copy
import gc
import io
import json
import os
import signal
import socket
import sys
import traceback
from collections.abc import Callable, Mapping
from pathlib import Path
from random import Random
from time import monotonic
from types import MappingProxyType, ModuleType
from typing import Any

from rumormill import Call, Context, Property, Protocol, _encode, _Peer, _printable
from rumormill._display import state_tree
from rumormill._lint import Refusal, lint, refuse_lazy_result, refuse_truthy_result
from rumormill._reason import of_assertion, of_result

OK = '{"ok":true}'
NO_EFFECTS = '{"effects":[]}'

# The replies of a batch are sent this often, in seconds, so that the host can work on them meanwhile.
FLUSH_EVERY = 0.0002


def load(target: str) -> type[Protocol]:
    """Imports `file.py` or `file.py:Class`."""
    file, _, name = target.partition(":")
    path = Path(file).resolve()
    if not path.is_file():
        sys.exit(f"{path} does not exist; the path is relative to the experiment file")
    sys.path.insert(0, str(path.parent))
    # Cached bytecode would hide an edit within the same second.
    sys.dont_write_bytecode = True
    module_name = path.stem if path.stem not in sys.modules else f"_{path.stem}_protocol"
    module = sys.modules[module_name] = ModuleType(module_name)
    module.__file__ = str(path)
    try:
        exec(compile(path.read_bytes(), path, "exec", dont_inherit=True), vars(module))
    except Exception as error:
        sys.exit(describe(error))
    classes = {key: it for key, it in vars(module).items() if isinstance(it, type) and issubclass(it, Protocol)}
    if name:
        found = {it for key, it in classes.items() if key == name}
    else:
        found = {it for it in classes.values() if not it.__subclasses__() and it is not Protocol}
    if len(found) != 1:
        names = ", ".join(key for key, it in classes.items() if it is not Protocol) or "none"
        sys.exit(f'{file} needs one subclass of rumormill.Protocol, or "{file}:Class" to name one; it has: {names}')
    return found.pop()


def describe(error: BaseException) -> str:
    """Formats a traceback without the frames of this package."""
    if isinstance(error, AssertionError) and not str(error).strip() and (reason := of_assertion(error, {})):
        error.args = (reason,)
    report = traceback.TracebackException.from_exception(error)
    report.stack[:] = [frame for frame in report.stack if not frame.filename.startswith(("<rumormill", "<string"))]
    return _printable("".join(report.format()).rstrip())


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


class Child:
    """Executes the host's commands. Each has a method of its name, which returns the reply if there is one."""

    def __init__(self, protocol: type[Protocol]) -> None:
        self.protocol = protocol
        attributes = {name: getattr(protocol, name) for name in dir(protocol) if not name.startswith("__")}
        self.properties = [(name, it) for name, it in attributes.items() if isinstance(it, Property)]
        self.configs: dict[int, Mapping[str, Any]] = {}
        self.peers: dict[int, _Peer] = {}
        self.copy_errors: dict[int, Exception] = {}
        self.printed = io.StringIO()

    def hello(self) -> str:
        """Returns the first line, or exits if the protocol is refused."""
        try:
            warnings = lint(self.protocol)
        except Refusal as refusal:
            sys.exit(str(refusal))
        properties = []
        for name, it in self.properties:
            scope = "eventually" if it.at_end else "each" if it.of_each else "always"
            properties.append({"name": name, "about": about(name, it), "scope": scope})
        hello = {
            "lock_step": 1,
            "properties": properties,
            "workload": self.protocol.workload,
            "draws_operations": self.protocol.operation is not Protocol.operation,
            "batches": True,
            "test": 'def test_regression(): rumormill.testing.run("{file}.star")',
            "warnings": [_printable(warning) for warning in warnings],
        }
        return _encode(hello)

    def configure(self, fields: list[Any]) -> str:
        self.configs[fields[0]] = MappingProxyType({name: parameter(it) for name, it in fields[1].items()})
        return OK

    def new(self, fields: dict[str, Any]) -> None:
        self.peers[fields["peer"]] = _Peer(None, fields["number"], self.configs[fields["config"]])

    def environment(self, fields: dict[str, Any]) -> None:
        if peer := self.peers.get(fields["peer"]):
            peer.config, peer.neighbors = self.configs[fields["config"]], tuple(fields["neighbors"])

    def copy(self, fields: list[int]) -> None:
        source, target = fields
        try:
            peer = self.peer(source)
            state = copy.deepcopy(peer.state, {id(config): config for config in self.configs.values()})
            self.peers[target] = _Peer(state, peer.number, peer.config, peer.neighbors, copy.copy(peer.disk))
        except Exception as error:
            self.copy_errors[target] = self.copy_errors.get(source, error)

    def drop(self, handle: int) -> None:
        for table in (self.peers, self.configs, self.copy_errors):
            table.pop(handle, None)

    def peer(self, handle: int) -> _Peer:
        try:
            return self.peers[handle]
        except KeyError:
            raise TypeError(f"the state cannot be copied: {self.copy_errors[handle]}") from None

    def activate(self, handler: str, fields: list[Any], *arguments: Any) -> str:
        peer = self.peer(fields[0])
        cx = Context(peer, fields[1], fields[2])
        if (result := getattr(peer.state, handler)(cx, *arguments)) is not None:
            refuse_lazy_result(handler, getattr(peer.state, handler), result)
        return self.effects(cx)

    def effects(self, cx: Context) -> str:
        if self.printed.tell():
            cx.note(self.take_printed())
        return f'{{"effects":[{",".join(cx._effects)}]}}' if cx._effects else NO_EFFECTS

    def take_printed(self) -> str:
        text = self.printed.getvalue()
        self.printed.seek(0)
        self.printed.truncate()
        return text.rstrip()[:4000]

    def start(self, fields: list[Any]) -> str:
        peer = self.peer(fields[0])
        peer.disk = {key.encode("latin-1").decode(): value for key, value in fields[3]["entries"]} or None
        peer.state = self.protocol()
        return self.activate("on_start", fields)

    def message(self, fields: list[Any]) -> str:
        # `activate`, inlined for the most frequent command.
        handle, nanos, seed, sender, body = fields
        peer: Any = self.peers.get(handle) or self.peer(handle)
        cx = Context(peer, nanos, seed)
        if (result := peer.state.on_message(cx, sender, body)) is not None:
            refuse_lazy_result("on_message", peer.state.on_message, result)
        return self.effects(cx) if cx._effects or self.printed.tell() else NO_EFFECTS

    def timer(self, fields: list[Any]) -> str:
        return self.activate("on_timer", fields, fields[3])

    def request(self, fields: list[Any]) -> str:
        return self.activate("on_request", fields, parse_call(fields[3]))

    def link(self, fields: list[Any]) -> str:
        return self.activate("on_link", fields, fields[3], fields[4])

    def stop(self, fields: list[Any]) -> str:
        return self.activate("on_stop", fields)

    def accepts(self, text: str) -> str:
        return _encode({"ok": self.protocol.on_request is not Protocol.on_request and bool(text.strip())})

    def operation(self, fields: dict[str, Any]) -> str:
        f, value = self.protocol.operation(Random(fields["random"]), fields["id"])
        return _encode({"operation": [f"#{fields['id']} {_encode({'f': f, 'value': value})}", None]})

    def state(self, handle: int) -> str:
        return _encode({"tree": state_tree(self.peer(handle).state)})

    def check(self, fields: dict[str, Any]) -> str:
        name, rule = self.properties[fields["property"]]
        handles = [handle for handle, is_up in fields["world"] if is_up] if fields["peer"] is None else [fields["peer"]]
        states = {peer.number: peer.state for peer in map(self.peer, handles) if peer.state is not None}
        cases: Mapping[int, object] = states if rule.of_each else {0: states}
        for number, case in cases.items():
            try:
                holds = rule.check(case)
                if holds is not True:
                    refuse_truthy_result(name, rule.check, holds)
                if holds:
                    continue
                if holds is None:
                    why = f"{name} returned None; return True or False"
                else:
                    reason = of_result(rule.check, case, peer_names(states))
                    why = expectation(name, rule) + (reason or f"{name} returned {holds!r}")
            except AssertionError as error:
                if not (why := str(error).strip()):
                    reason = of_assertion(error, peer_names(states))
                    why = expectation(name, rule) + reason if reason else describe(error)
            self.take_printed()
            return _encode({"error": _printable(f"peer {number}: {why}" if rule.at_end and number else why)})
        self.take_printed()
        return OK


def about(name: str, rule: Property) -> str:
    """Returns the first line of a property's docstring."""
    return (rule.check.__doc__ or name).strip().split("\n")[0]


def expectation(name: str, rule: Property) -> str:
    """Returns the start of a reason, which quotes the property's docstring if it has one."""
    return f'expected "{about(name, rule).removesuffix(".")}", but ' if rule.check.__doc__ else ""


def peer_names(states: Mapping[int, Protocol]) -> dict[int, str]:
    """Returns the names of the peers in a reason, by `id`. An empty name omits the dict of all peers."""
    return {id(states): ""} | {id(state): f"peer {number}" for number, state in states.items()}


def main(target: str) -> None:
    """Serves the protocol until the host closes the socket that is the standard input."""
    channel = socket.socket(fileno=os.dup(0))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    child = Child(load(target))
    sys.stdout = child.printed
    # Full collections would walk the states of all peers again and again.
    gc.set_threshold(50_000, 20, 100)
    channel.sendall(f"{child.hello()}\n".encode())
    methods: dict[str, Callable[[Any], str | None]] = {name: getattr(child, name) for name in vars(Child)}
    replies: list[str] = []

    def flush() -> float:
        if replies:
            channel.sendall(("\n".join(replies) + "\n").encode())
            replies.clear()
        return monotonic() + FLUSH_EVERY

    decode = json.JSONDecoder().raw_decode
    partial = b""
    while chunk := channel.recv(1 << 17):
        lines, _, partial = (partial + chunk).rpartition(b"\n")
        due = monotonic() + FLUSH_EVERY
        for command in decode("[" + lines.decode().replace("\n", ",") + "]")[0]:
            name, fields = command.popitem()
            try:
                if reply := methods[name](fields):
                    replies.append(reply)
            except Refusal as refusal:
                replies.append(_encode({"error": _printable(f"invalid program: {refusal}")}))
            except BaseException as error:
                printed = child.take_printed()
                replies.append(_encode({"error": describe(error) + (printed and f"\nIt printed: {printed}")}))
            if monotonic() > due:
                due = flush()
        flush()
