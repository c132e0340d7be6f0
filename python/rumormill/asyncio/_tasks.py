"""Finds the failed tasks and futures that asyncio does not report: those still referred to, and those of executors.

The program may yet await one. So the run goes on until it has, or until `GRACE_SECONDS` have passed. A crash leaves
that open, so a search is inconclusive unless some run awaits a failure of the same origin.

If the program cancels a failed task, an exception that was raised on purpose is discarded, but not a failed `assert`
or a mistake such as a missing key. An executor's job is not examined if it fails after it was cancelled, or if
`Executor.map` has raised another job's exception.
"""

from __future__ import annotations

import _thread
import asyncio
import dis
import errno
import gc
import inspect
import os
import sys
import time
import traceback
from concurrent import futures
from typing import Any, NamedTuple
from weakref import WeakSet, WeakValueDictionary, ref

from rumormill import Context
from rumormill._reason import describe
from rumormill.asyncio import _harness
from rumormill.asyncio._classes import NETWORK_ERRORS, TASK_ADVICE, has_failed
from rumormill.asyncio._imports import is_standard, package_of

GRACE_SECONDS = 30

# While this target is not met, the run does not complete.
TARGET = "failed tasks awaited"

# What the interpreter raises at a mistake in a program.
SLIPS = (AttributeError, IndexError, KeyError, NameError, TypeError, UnboundLocalError, ZeroDivisionError)

UNREACHABLE = (errno.EHOSTUNREACH, errno.ENETUNREACH, errno.ENOTCONN)


class Failure(NamedTuple):
    future: ref[Any]
    noticed: float
    origin: str

    def is_overdue(self) -> bool:
        return time.monotonic() - self.noticed >= GRACE_SECONDS


def is_slip(error: BaseException) -> bool:
    """Whether an exception shows a mistake, and is not one that the program raises on purpose."""
    innermost = error.__traceback__
    while innermost and innermost.tb_next:
        innermost = innermost.tb_next
    if not innermost:
        return False
    is_raised = dis.opname[innermost.tb_frame.f_code.co_code[innermost.tb_lasti]] == "RAISE_VARARGS"
    return type(error) is AssertionError or (type(error) in SLIPS and not is_raised)


def is_expected(error: BaseException | None) -> bool:
    """Whether a future may keep this. A stream keeps what ended its connection, and a `gather` its cancellation."""
    if isinstance(error, OSError) and (error.errno in UNREACHABLE or type(error).__module__ == "ssl"):
        return True
    return not isinstance(error, Exception) or isinstance(error, (*NETWORK_ERRORS, futures.TimeoutError))


def is_task(future: object) -> bool:
    return hasattr(future, "get_coro")


def is_handed_over(future: Any) -> bool:
    """Whether a loop is about to move the exception of an executor's future to one of its own."""
    chains = (it for it in future._done_callbacks if getattr(it, "__module__", "") == "asyncio.futures")
    loops = (inspect.getclosurevars(it).nonlocals.get("dest_loop") for it in chains)
    return any(loop and loop.is_running() for loop in loops)


def origin_of(future: Any) -> str:
    """Names what has failed, how and where, in the same words in every run."""
    what = "a future" if asyncio.isfuture(future) else "a concurrent future"
    if is_task(future):
        what = f"the task {getattr(future.get_coro(), '__qualname__', 'of a coroutine')}"
    place = ""
    for frame, line in traceback.walk_tb(future._exception.__traceback__):
        if not is_standard(package_of(frame.f_globals.get("__name__", ""))):
            place = f" at {os.path.basename(frame.f_code.co_filename)}:{line}"
    return f"{what} that has ended with {type(future._exception).__name__}{place}"


class Futures:
    """The tasks and futures of this process, from now on."""

    def __init__(self) -> None:
        self.of_loops: WeakValueDictionary[int, Any] = WeakValueDictionary()
        # Each is kept until its exception is retrieved or fails the run.
        self.of_executors: dict[int, Any] = {}
        self.abandoned: WeakSet[Any] = WeakSet()
        gc.callbacks.append(lambda phase, _: self.add_young() if phase == "start" else None)
        self.watch_executors(futures.Future)

    def add_young(self, kind: type = asyncio.Future) -> None:
        """Nothing lists the futures of a loop, but each starts in the collector's youngest generation."""
        for future in [it for it in gc.get_objects(0) if issubclass(type(it), kind)]:
            self.of_loops[id(future)] = future

    def watch_executors(self, kind: Any) -> None:
        """Their futures do not record whether an exception was retrieved."""
        original = dict(vars(kind))

        def set_exception(future: Any, exception: BaseException | None) -> None:
            if not (future.done() or is_expected(exception) or future in self.abandoned):
                self.of_executors[id(future)] = future
            original["set_exception"](future, exception)

        def exception(future: Any, timeout: float | None = None) -> Any:
            error = original["exception"](future, timeout)
            self.of_executors.pop(id(future), None)
            return error

        def result(future: Any, timeout: float | None = None) -> Any:
            try:
                return original["result"](future, timeout)
            finally:
                if future._exception is not None:
                    self.of_executors.pop(id(future), None)
                # The traceback would form a cycle.
                del future

        def cancel(future: Any) -> Any:
            # `Executor.map` raises the first exception, and cancels futures that the program cannot reach.
            is_implicit = is_standard(package_of(sys._getframe(1).f_globals.get("__name__", "")))
            if is_implicit or future._exception is None or not is_slip(future._exception):
                self.abandoned.add(future)
                self.of_executors.pop(id(future), None)
            return original["cancel"](future)

        for method in (set_exception, exception, result, cancel):
            setattr(kind, method.__name__, method)

    def failed(self) -> dict[int, Any]:
        """Returns those with an exception that nothing has retrieved, by their `id`."""
        self.add_young()
        # Until Python 3.14, asyncio lists its tasks, even those that `gc.freeze` hides.
        module = vars(asyncio.tasks)
        known = [*module.get("_scheduled_tasks", module.get("_all_tasks", ()))]
        known += [it() for it in self.of_loops.valuerefs()]
        failed = [it for it in known if getattr(it, "_loop", None) and has_failed(it)]
        # The loop passes on these two itself, which ends the program.
        failed = [it for it in failed if not isinstance(it._exception, (SystemExit, KeyboardInterrupt))]
        failed = [it for it in failed if is_task(it) or not is_expected(it._exception)]
        failed += [it for it in list(self.of_executors.values()) if it.done() and not is_handed_over(it)]
        return {id(it): it for it in failed}


class FailedTasks:
    def __init__(self, cx: Context) -> None:
        self.cx, self.futures = cx, Futures()
        self.failures: dict[int, Failure] = {}
        # The program has shown that it awaits these. If they recur all the time, the run must still end.
        self.handled_origins: set[str] = set()
        self.holds_run = False

    def examine(self) -> str | None:
        """Describes a failure that fails the run if the run ends now. Called whenever the host is idle."""
        if any(it.is_overdue() for it in self.failures.values()):
            # What only a cycle refers to is for the loop's exception handler to judge.
            gc.collect()
        failed, remaining = self.futures.failed(), {}
        for key, failure in self.failures.items():
            if key in failed and failure.future() is failed[key]:
                remaining[key] = failure
            elif failure.origin not in self.handled_origins:
                self.handled_origins.add(failure.origin)
                _harness.require(f"await {failure.origin}", is_met=True)
        self.failures = failures = {key: remaining.get(key) or self.notice(it) for key, it in failed.items()}
        for future in (failed[key] for key, it in failures.items() if it.is_overdue()):
            what, why = "task" if is_task(future) else "future", describe(future._exception)
            _harness.fail(f"has a failed {what} that nothing has awaited for {GRACE_SECONDS} s:\n{why}\n{TASK_ADVICE}")
        suspects = [failed[key] for key, it in failures.items() if it.origin not in self.handled_origins]
        if self.holds_run != bool(suspects):
            self.holds_run = bool(suspects)
            self.cx.progress(TARGET, 0 if suspects else 1, 1)
        return describe(suspects[0]._exception) if suspects else None

    def notice(self, future: Any) -> Failure:
        failure = Failure(ref(future), time.monotonic(), origin_of(future))
        if not isinstance(future, futures.Future) and is_slip(future._exception):
            # `cancel` would only discard the exception, which is right for expected ones alone.
            future.cancel = lambda msg=None: False
        if failure.origin not in self.handled_origins:
            self.cx.note(f"{failure.origin} is not awaited yet")
            _harness.require(f"await {failure.origin}", is_met=False)
            # Wakes a host that has nothing else to do.
            _thread.start_new_thread(time.sleep, (GRACE_SECONDS,))
        return failure
