"""The standard event loop, with tasks that hash deterministically and whose exceptions fail the run."""

from __future__ import annotations

import asyncio
import weakref
from typing import Any

from rumormill._display import opaque
from rumormill._reason import describe
from rumormill.asyncio._classes import NETWORK_ERRORS, is_unretrieved
from rumormill.asyncio._legacy._machine import outside, running


class Future(asyncio.Future[Any]):
    def __init__(self, *, loop: Loop) -> None:
        self.serial = next(loop.machine.serials)
        super().__init__(loop=loop)

    def __hash__(self) -> int:
        return self.serial


class Task(asyncio.Task[Any]):
    def __init__(self, loop: Loop, coroutine: Any, **options: Any) -> None:
        self.serial = next(loop.machine.serials)
        super().__init__(coroutine, loop=loop, **options)
        self.add_done_callback(remember_failure)

    def __hash__(self) -> int:
        return self.serial


def remember_failure(task: asyncio.Task[Any]) -> None:
    if is_unretrieved(task):
        running().failed_tasks.append(weakref.ref(task))


class Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self.machine = running()
        super().__init__()
        factory: Any = Task
        self.set_task_factory(factory)
        self.set_debug(False)

    def create_future(self) -> Future:
        return Future(loop=self)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        error, message = context.get("exception"), opaque(context["message"].partition("(")[0])
        if error is None or isinstance(error, NETWORK_ERRORS):
            self.machine.cx.note(f"{message}: {type(error).__name__}" if error else message)
        else:
            running().fail(f"{message}\n{outside(describe, error)}")

    def add_signal_handler(self, sig: int, callback: Any, *args: Any) -> None:  # type: ignore[override]
        """No signal is ever delivered."""

    def remove_signal_handler(self, sig: int) -> bool:
        return True
