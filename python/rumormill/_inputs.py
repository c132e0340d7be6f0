"""Observes the random numbers, clocks and sets that a protocol uses during an exhaustive check."""

from __future__ import annotations

import random
import sys
from collections.abc import Callable
from random import Random
from types import FrameType
from typing import Any, NamedTuple, TypeVar

from rumormill._lint import Refusal

T = TypeVar("T")

# A draw with more alternatives is reported as unknown.
ALTERNATIVES_MAX = 1 << 32

CLOCKS = {f"{name}{unit}" for name in ("time", "monotonic", "perf_counter", "process_time") for unit in ("", "_ns")}
DATES = {"now", "utcnow", "today"}
ENTROPY = {"urandom", "getrandom"}
DRAWS = {"random", "getrandbits"}
SUSPECTS = frozenset({*CLOCKS, *DATES, *ENTROPY, *DRAWS, "seed"})

# The generator behind the functions of the module `random`.
MODULE_RANDOM: object = getattr(random.random, "__self__", None)


class RecordingRandom(Random):
    """Draws what `Random` does, and records the number of alternatives and the chosen one while they are known."""

    def __init__(self, seed: int = 0) -> None:
        super().__init__(seed)
        self.draws: list[tuple[int, int]] | None = []

    def record(self, alternatives: int, chosen: int) -> int:
        if alternatives > ALTERNATIVES_MAX:
            self.draws = None
        elif self.draws is not None:
            self.draws.append((alternatives, chosen))
        return chosen

    def _randbelow(self, count: int) -> int:
        """Serves `choice`, `randrange`, `sample` and `shuffle`. The numbers that it rejects are no draws."""
        draws, self.draws = self.draws, None
        chosen = super()._randbelow(count)  # type: ignore[misc]
        self.draws = draws
        return self.record(count, chosen)

    def getrandbits(self, bits: int, /) -> int:
        return self.record(1 << bits, super().getrandbits(bits))

    def random(self) -> float:
        self.draws = None
        return super().random()

    def getstate(self) -> tuple[Any, ...]:
        # A generator that is kept in the state also decides later draws.
        self.draws = None
        return super().getstate()


def outside_input(function: Any, frame: FrameType) -> str | None:
    """Returns what a built-in function reads that does not follow from the run, and what to use instead."""
    name = function.__name__
    if (name in CLOCKS and function.__module__ == "time") or (name in DATES and function.__qualname__[:4] == "date"):
        return f"reads the real clock with {name}(); use cx.now"
    if name in DRAWS and function.__self__ is MODULE_RANDOM:
        return "draws from the module random; use cx.random"
    is_unseeded = name == "seed" and frame.f_globals is vars(random) and frame.f_locals.get("a", 0) is None
    if is_unseeded or (name in ENTROPY and function.__module__ == "posix"):
        return "draws random numbers from the operating system; use cx.random"
    return None


def caller(frame: FrameType | None, modules: set[str]) -> str | None:
    """Returns the innermost line of these modules, unless the call only serves a log record or an import."""
    while frame and (module := frame.f_globals.get("__name__", "")).partition(".")[0] not in ("logging", "importlib"):
        if module in modules:
            return f"{frame.f_code.co_filename}:{frame.f_lineno}: {frame.f_code.co_name}"
        frame = frame.f_back
    return None


class SetCall(NamedTuple):
    """A call of a set's method, and by how much it has changed the number of items."""

    items: set[object]
    method: str
    growth: int


def observed(run: Callable[[], T], modules: set[str], set_calls: list[SetCall]) -> T:
    """Calls a function, and refuses it if code in these modules takes time or randomness from outside the run."""
    refusals: list[str] = []
    sizes: list[int] = []

    def observe(frame: FrameType, event: str, function: Any) -> None:
        if event[:2] != "c_":
            return
        if type(items := function.__self__) is set:
            if event == "c_call":
                sizes.append(len(items))
            else:
                set_calls.append(SetCall(items, function.__name__, len(items) - sizes.pop()))
        elif event == "c_call" and function.__name__ in SUSPECTS:
            what = outside_input(function, frame)
            if place := what and caller(frame, modules):
                refusals.append(f"{place} is nondeterministic, because it {what}")

    sys.setprofile(observe)
    try:
        return run()
    finally:
        sys.setprofile(None)
        if refusals:
            raise Refusal(refusals[0])
