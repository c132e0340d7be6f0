"""The lock-step child of hosts that share one process, which is deprecated.

Each run gets a fork, so that it starts from the same state.
"""

from __future__ import annotations

import asyncio
import gc
import inspect
import os
import random
import signal
import sys
from typing import Any

from rumormill import Context, Protocol, _printable
from rumormill._child import Channel, Child, parse_call
from rumormill._codec import encode
from rumormill._lint import Refusal
from rumormill._loader import class_of
from rumormill._reason import describe
from rumormill.asyncio import Host
from rumormill.asyncio._classes import PLACES, announce, perform, takes_calls
from rumormill.asyncio._legacy import _machine, _patches
from rumormill.asyncio._legacy._machine import MACHINES, Machine, outside, running, to_main

CONFIGURE = '{"configure"'

SHARES_GLOBALS = (
    "the hosts share their globals, and a crash does not reset them, so a verdict can be wrong; "
    'write python("FILE", isolate = True) in the experiment, or pass --isolate with a bare file'
)

LEFT_SIMULATION = (
    "invalid program: an extension module was stopped before it used the real network or changed a real file. "
    'To simulate it, write python("FILE", isolate = True) in the experiment'
)

if sys.platform != "linux" or os.uname().machine != "x86_64":
    raise Refusal("rumormill.asyncio needs Linux on x86-64")
_patches.install()


def run_host(host: Host) -> None:
    """The main thread of a host."""
    loop, machine = asyncio.new_event_loop(), running()

    def fail(error: BaseException) -> None:
        machine.fail(outside(describe, error))

    def forward_calls() -> None:
        while True:
            while machine.calls:
                loop.call_soon_threadsafe(loop.create_task, perform(host, machine.calls.popleft(), fail))
            machine.step("parked")

    if type(host).call is not Host.call:
        machine.spawn(forward_calls)
    asyncio.set_event_loop(loop)
    if inspect.isawaitable(main := host.main()):
        loop.run_until_complete(main)
    if host.must_return:
        host.cx.done()
    loop.run_forever()


class HostsChild(Child):
    """Executes the commands for hosts. An activation consists of `resume` commands, and ends with `idle`."""

    def __init__(self, protocol: type[Protocol], channel: Channel) -> None:
        super().__init__(protocol, channel)
        self.accepts_calls = any(map(takes_calls, self.roles or [protocol]))
        self.warnings.append(SHARES_GLOBALS)
        # The machine whose state the `random` module has.
        self.last: Machine | None = None
        # In a fork, the pipe through which it returns the commands of the next run.
        self.to_parent: int | None = None

    def hello(self) -> dict[str, object]:
        return super().hello() | {"batches": False, "interleaves": False, "keys": False, "machines": True}

    def receive(self) -> str:
        lines = super().receive()
        if self.to_parent is None:
            return self.fork(lines)
        # The host drops all objects of a run before it configures the next.
        if (start := lines.find(CONFIGURE)) >= 0 and all(f'{{"drop":{it}}}' in lines[:start] for it in self.runs):
            with open(self.to_parent, "wb") as pipe:
                pipe.write(f"{lines[start:]}\n".encode() + self.channel.unread)
            os._exit(0)
        return lines

    def fork(self, lines: str) -> str:
        """Returns in each fork, with its first commands. The parent only waits."""
        # When the collector runs depends on the checks, and its finalizers would run on the wrong host.
        gc.disable()
        fork = 0
        signal.signal(signal.SIGINT, lambda *_: os.kill(fork, signal.SIGINT))
        while True:
            reader, writer = os.pipe()
            if not (fork := os.fork()):
                signal.signal(signal.SIGINT, signal.default_int_handler)
                self.to_parent = writer
                return lines
            os.close(writer)
            with open(reader, "rb") as pipe:
                self.channel.unread = pipe.read()
            code = os.waitstatus_to_exitcode(os.waitpid(fork, 0)[1])
            if code == -signal.SIGSYS:
                self.channel.unsent[:] = [encode({"error": LEFT_SIMULATION})]
                self.channel.flush()
                sys.exit(LEFT_SIMULATION)
            if not self.channel.unread:
                sys.exit(f"the process of the run ended with {'signal' if code < 0 else 'code'} {abs(code)}")
            lines = super().receive()

    def copy(self, fields: list[int]) -> None:
        if fields[0] in self.peers:
            self.copy_errors[fields[1]] = TypeError("it is a running program")
        else:
            super().copy(fields)

    def start(self, fields: list[Any]) -> str:
        peer = self.peer(fields[0])
        host: Any = class_of(self.protocol, peer)()
        peer.state, cx = host, Context(peer, fields[1], fields[2])
        PLACES[id(host)] = MACHINES[id(host)] = Machine(peer, self.channel, cx, lambda: run_host(host))
        announce(cx, host, self.roles)
        return self.ignore(fields, "")

    def request(self, fields: list[Any]) -> str:
        host: Any = self.peer(fields[0]).state
        if type(host).call is Host.call:
            host.cx.note(f"the role {type(host).__name__} ignores requests")
        else:
            MACHINES[id(host)].calls.append(parse_call(fields[3]))
        return self.ignore(fields, "")

    def ignore(self, fields: list[Any], why: str) -> str:
        """The effects and the checks follow at the end of the activation."""
        return '{"effects":[]}'

    def resume(self, fields: list[Any]) -> str:
        machine = MACHINES[id(self.peer(fields[0]).state)]
        if machine is not self.last:
            if self.last:
                self.last.random_state = random.getstate()
            random.setstate(machine.random_state)
            sys.modules.update(machine.modules)
        self.last = _machine.current = machine
        machine.cx._nanos = fields[1]
        machine.resume(fields)
        try:
            command = to_main.get()
        except KeyboardInterrupt:
            command = {"error": machine.stack()}
        _machine.current = None
        if "error" in command:
            printed = self.take_printed()
            raise Failure(command["error"] + (printed and f"\nIt printed: {printed}"))
        return self.idle(command["idle"])

    def idle(self, fields: list[Any]) -> str:
        machine = MACHINES[id(self.peer(fields[0]).state)]
        cx, machine.cx = machine.cx, Context(machine.peer, fields[1], machine.entropy.getrandbits(64))
        return self.effects(fields[0], cx)

    def failure(self, error: BaseException) -> str:
        return _printable(str(error)) if isinstance(error, Failure) else super().failure(error)


class Failure(Exception):
    """A host has failed, for the reason that this holds."""
