"""Finds the failed tasks that asyncio does not report, because something still refers to them.

The program may yet await such a task. So the run goes on until it has, or until `GRACE_SECONDS` have passed.
"""

from __future__ import annotations

import _thread
import asyncio
import dis
import gc
import sys
import time
from collections.abc import Iterable
from typing import Any, NamedTuple
from weakref import ref

from rumormill import Context
from rumormill.asyncio import _harness
from rumormill.asyncio._classes import failure_of, has_failed

GRACE_SECONDS = 30

# While this target is not met, the run does not complete.
TARGET = "failed tasks awaited"

# What the interpreter raises at a mistake in a program.
SLIPS = (AttributeError, IndexError, KeyError, NameError, TypeError, UnboundLocalError, ZeroDivisionError)


class Failure(NamedTuple):
    noticed: float
    # The task's function, and the class of its exception.
    kind: tuple[str, str]


def all_tasks() -> Iterable[Any]:
    """Returns the tasks of all loops, also those that have ended. Python 3.14 has no list of them."""
    module = vars(asyncio.tasks)
    if sys.version_info >= (3, 14):
        return [it for it in gc.get_objects() if isinstance(it, asyncio.Task)]
    return list(module.get("_scheduled_tasks", module.get("_all_tasks", ())))


def is_slip(error: BaseException) -> bool:
    """Whether an exception shows a mistake, and is not one that the program raises on purpose."""
    innermost = error.__traceback__
    while innermost and innermost.tb_next:
        innermost = innermost.tb_next
    is_raised = innermost and dis.opname[innermost.tb_frame.f_code.co_code[innermost.tb_lasti]] == "RAISE_VARARGS"
    return type(error) is AssertionError or (type(error) in SLIPS and not is_raised)


class FailedTasks:
    def __init__(self, cx: Context) -> None:
        self.cx = cx
        self.failures: dict[ref[Any], Failure] = {}
        # The program has shown that it awaits these. If they recur all the time, the run must still end.
        self.handled_kinds: set[tuple[str, str]] = set()
        self.holds_run = False

    def examine(self) -> str | None:
        """Describes a task that fails the run if the run ends now. Called whenever the host is idle."""
        tasks = [task for task in all_tasks() if has_failed(task)]
        earlier = self.failures
        self.failures = {ref(task): earlier.get(ref(task)) or self.notice(task) for task in tasks}
        self.handled_kinds.update(failure.kind for task, failure in earlier.items() if task not in self.failures)
        overdue = (it for it in tasks if time.monotonic() - self.failures[ref(it)].noticed >= GRACE_SECONDS)
        if why := failure_of(overdue):
            _harness.fail(f"has a failed task that nothing has awaited for {GRACE_SECONDS} s:\n{why}")
        suspects = [it for it in tasks if self.failures[ref(it)].kind not in self.handled_kinds]
        if self.holds_run != bool(suspects):
            self.holds_run = bool(suspects)
            self.cx.progress(TARGET, 0 if suspects else 1, 1)
        return failure_of(suspects)

    def notice(self, task: Any) -> Failure:
        function, error = getattr(task.get_coro(), "__qualname__", "a coroutine"), type(task._exception).__name__
        if is_slip(task._exception):
            # `cancel` would only discard the exception, which is right for expected ones alone.
            task.cancel = lambda msg=None: False
        if (function, error) not in self.handled_kinds:
            self.cx.note(f"the task {function} has ended with {error}, and is not awaited yet")
            # Wakes a host that has nothing else to do.
            _thread.start_new_thread(time.sleep, (GRACE_SECONDS,))
        return Failure(time.monotonic(), (function, error))
