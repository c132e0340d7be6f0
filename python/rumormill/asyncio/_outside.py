"""Keeps the properties that run outside the hosts from taking the real machine for the simulated one."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Mapping
from functools import partial
from types import FrameType
from typing import Any

from rumormill._lint import Refusal
from rumormill.asyncio._variables import is_of_program

# What the wall clock and the monotonic one show at the start of a run, in nanoseconds.
EPOCH, UPTIME = 1_735_689_600 * 10**9, 86_400 * 10**9

# The built-in functions that would answer for the real machine.
OF_MACHINE = {
    *("datetime.now", "datetime.utcnow", "datetime.today", "date.today", "clock_gettime", "clock_gettime_ns"),
    *("open", "stat", "lstat", "access", "listdir", "scandir", "readlink", "connect", "gethostname", "getpid"),
}


class Clocks:
    """Replaces the clocks of `time` before the user's modules take references to them."""

    def __init__(self) -> None:
        # The nanoseconds since the start of the run, on the wall clock and the monotonic one of the last host that ran.
        self.shown: tuple[int, int] | None = None
        for name, index, start in (("time", 0, EPOCH), ("monotonic", 1, UPTIME), ("perf_counter", 1, UPTIME)):
            self.replace(f"{name}_ns", index, start, int)
            self.replace(name, index, start, lambda nanos: nanos / 1e9)

    def replace(self, name: str, index: int, start: int, convert: Callable[[int], float]) -> None:
        real = getattr(time, name)
        # Like the original, it does not become a method if a class stores it.
        setattr(time, name, staticmethod(lambda: convert(start + self.shown[index]) if self.shown else real()))


def refuse_unseen(changed: Mapping[str, str], frame: FrameType, event: str, function: Any) -> None:
    if event == "call" and changed and is_of_program(frame.f_globals.get("__name__")):
        for name in filter(changed.__contains__, frame.f_code.co_names):
            raise Refusal(
                f"it reads the global variable {changed[name]}.{name}, of which each host has its own; "
                "read it through an attribute of the host"
            )
    if event == "c_call" and function.__qualname__ in OF_MACHINE and "importlib" not in frame.f_code.co_filename:
        raise Refusal(
            f"it calls {function.__qualname__}, but runs outside the hosts, without their files or names; "
            "use time.time() for the time, keep the rest in attributes, or use always_each"
        )


def guarded(name: str, changed: Mapping[str, str], function: Callable[..., Any], *arguments: object) -> Any:
    """Calls the function of a property. `changed` has the owner of each global variable that a host has changed."""
    previous = sys.getprofile()
    sys.setprofile(partial(refuse_unseen, changed))
    try:
        return function(*arguments)
    except Refusal as refusal:
        raise Refusal(f"{name} gets no verdict: {refusal}") from None
    finally:
        sys.setprofile(previous)
