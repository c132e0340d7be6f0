"""The process of a host on the simulated Linux. Its standard library does what it always does."""

from __future__ import annotations

import _thread
import asyncio
import atexit
import gc
import inspect
import io
import logging
import os
import signal
import sys
import threading
import time
from pathlib import Path
from types import MappingProxyType
from typing import Any

from rumormill import Call, Context, Coverage, Property, _Peer, _Run
from rumormill._checks import Check, declared
from rumormill._child import parameter, parse_call
from rumormill._display import opaque
from rumormill._lint import Refusal
from rumormill._loader import class_of, load, read, roles_of
from rumormill._reason import describe
from rumormill.asyncio import Host, _harness, _imports, _locks
from rumormill.asyncio._classes import NETWORK_ERRORS, PLACES, TASK_ADVICE, announce, perform, takes_calls
from rumormill.asyncio._environment import Misses
from rumormill.asyncio._observer import Observer
from rumormill.asyncio._outside import EPOCH
from rumormill.asyncio._tasks import FailedTasks

RETURNED = '"returned"'

RESTART_ADVICE = 'If it relies on being restarted, add to its class: restart_policy = "on-failure"'

# The class of this process's host, once that is known.
own_class: type[Host] = Host


class Reports(list[str]):
    """Sends each effect at once."""

    def append(self, effect: str) -> None:
        _harness.ask(_harness.REPORT, effect)


class HostContext(Context):
    """A context that lasts as long as its host."""

    __slots__ = ()

    def __init__(self, peer: _Peer) -> None:
        super().__init__(peer, 0, int.from_bytes(os.urandom(8), "little"))
        self._effects = Reports()

    @property
    def now(self) -> float:
        return (time.time_ns() - EPOCH) / 1e9


class Process:
    """One life of a host."""

    def __init__(self, peer: _Peer) -> None:
        self.peer, self.cx = peer, HostContext(peer)
        # The loop on which calls run, while the main thread runs it.
        self.loop: asyncio.AbstractEventLoop | None = None
        self.side_loop: asyncio.AbstractEventLoop | None = None
        self.calls: set[asyncio.Task[None]] = set()
        self.failed_tasks = FailedTasks(self.cx)

    def failed_task(self) -> str | None:
        return None if own_class.allow_task_errors else self.failed_tasks.examine()

    def run(self, host: Host, observer: Observer) -> None:
        loop = new_loop()
        asyncio.set_event_loop(loop)
        is_plain = not inspect.iscoroutinefunction(host.main) and type(host).main is not Host.main
        self.loop = None if is_plain else loop
        # `threading` does not know of this thread, so the program neither lists nor awaits it.
        _thread.start_new_thread(self.serve, (host, observer))
        main = host.main()
        self.loop = loop
        if inspect.isawaitable(main):
            task = asyncio.ensure_future(main, loop=loop)
            task.add_done_callback(lambda _: self.finish(host, task, observer))
        else:
            self.finish(host, None, observer)
        loop.run_forever()

    def finish(self, host: Host, main: asyncio.Future[Any] | None, observer: Observer) -> None:
        if main and main.cancelled():
            sys.exit("main was cancelled")
        if main and (error := main.exception()):
            # The loop passes on these two itself.
            if isinstance(error, (SystemExit, KeyboardInterrupt)):
                return
            end_with(error)
        # The run may end with this step, before the host is idle.
        observer.report()
        if host.must_return:
            self.cx.done()
        _harness.ask(_harness.REPORT, RETURNED)

    def serve(self, host: Host, observer: Observer) -> None:
        signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        while True:
            if not (order := _harness.read_line(_harness.ORDER_OR_IDLE)):
                observer.report()
            elif not takes_calls(type(host)):
                self.cx.note(f"the role {type(host).__name__} ignores requests")
            elif not (loop := self.loop_for_calls()).is_closed():
                loop.call_soon_threadsafe(self.start_call, host, parse_call(order))

    def loop_for_calls(self) -> asyncio.AbstractEventLoop:
        """A plain `main` keeps the main thread for as long as it runs."""
        if self.loop:
            return self.loop
        if not self.side_loop:
            self.side_loop = new_loop()
            _thread.start_new_thread(self.side_loop.run_forever, ())
        return self.side_loop

    def start_call(self, host: Host, call: Call) -> None:
        task = asyncio.create_task(perform(host, call, fail_with))
        self.calls.add(task)
        task.add_done_callback(self.calls.discard)


def fail_with(error: BaseException) -> None:
    _harness.fail(f"raised an exception:\n{describe(error)}")


def end_with(error: BaseException) -> None:
    """Handles an exception that ends the program."""
    if own_class.restart_policy == "no":
        _harness.fail(f"raised an exception:\n{describe(error)}\n{RESTART_ADVICE}")
    _harness.ask(_harness.NOTE, f"main raised {type(error).__name__}: {error}")
    sys.exit(1)


def judge(message: str, error: BaseException | None) -> None:
    """Handles an exception that the program has not."""
    message = opaque(message.partition("\n")[0].partition("(")[0])
    if error is None or own_class.allow_task_errors or isinstance(error, (*NETWORK_ERRORS, asyncio.CancelledError)):
        _harness.ask(_harness.NOTE, f"{message}: {type(error).__name__}" if error else message)
    elif not sys.is_finalizing():
        _harness.fail(f"has not handled an exception. {message}\n{describe(error)}\n{TASK_ADVICE}")


def judge_record(record: logging.LogRecord) -> bool:
    """The default exception handler of every kind of loop logs to the logger "asyncio"."""
    if record.levelno < logging.ERROR or not record.exc_info:
        return True
    judge(record.getMessage(), record.exc_info[1])
    return False


def new_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    # The program may turn off logging.
    loop.set_exception_handler(lambda _, context: judge(context["message"], context.get("exception")))
    return loop


def judge_thread(failure: threading.ExceptHookArgs) -> None:
    if not failure.exc_value or isinstance(failure.exc_value, SystemExit):
        return
    if not own_class.allow_task_errors:
        _harness.fail(f"raised an exception:\n{describe(failure.exc_value)}\n{TASK_ADVICE}")
    _harness.ask(_harness.NOTE, f"a thread raised {type(failure.exc_value).__name__}")


def start_template(target: str) -> None:
    """Does what all hosts have in common, and returns in each of them."""
    shared = _harness.read_json()
    sys.path[:] = shared["path"]
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)
    threading.excepthook = judge_thread
    logging.getLogger("asyncio").addFilter(judge_record)
    _imports.prepare_own(shared["files"])
    _imports.preload([_imports.Import(*it) for it in shared["imports"]])
    read(Path(target.partition(":")[0]))
    # The collector would write to the pages of these objects, which each host then has to copy.
    gc.freeze()
    if _harness.ask(_harness.PREPARED) == 1:
        os.fork()


def main(target: str) -> None:
    global own_class
    misses = Misses()
    start_template(target)
    number, neighbors, parameters, switches_at_locks = _harness.read_json()
    misses.enter_host()
    if switches_at_locks:
        _locks.install()
    config = MappingProxyType({name: parameter(it) for name, it in parameters.items()})
    peer = _Peer(None, number, config, _Run(config, _harness.fault_point), tuple(neighbors))
    sys.argv[:] = [target.partition(":")[0]]
    process = Process(peer)
    try:
        protocol = load(target)
        roles, kind = roles_of(protocol), class_of(protocol, peer)
        checks = [Check(*it) for it in declared(protocol, roles, Property)]
        has_coverage = any(item.kind != "reachable" for _, item, _ in declared(protocol, roles, Coverage))
        host: Any = kind.__new__(kind)
        PLACES[id(host)], own_class = process, type(host)
        if host.restart_policy != "no":
            _harness.ask(_harness.RESTART, host.restart_policy)
        host.__init__()
        peer.state = host
        announce(process.cx, host, roles)
        observer = Observer(peer, checks, has_coverage)
        atexit.register(observer.report)
        process.run(host, observer)
    except Refusal as refusal:
        _harness.fail(f"cannot import its program:\n{refusal}")
    except Exception as error:
        end_with(error)
