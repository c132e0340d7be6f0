"""Keeps the properties that run outside the hosts from taking the real machine for the simulated one.

Such a property gets `time.time()` from the host that ran last. The search ends with an error if the property reads a
file, `os.environ` or `datetime.now()`, asks about its process, uses an object that was not copied, or reads a global
variable that may differ in a host.

The following can give a wrong value without an error, so check them with `always_each`:

- other state of the standard library or an extension module, such as the level of a logger;
- a variable whose name is computed, or that is added to an installed library from elsewhere;
- `type()` or the text of an object that was not copied;
- the identity of an object across two states, or of one inside a global collection.
"""

from __future__ import annotations

import os
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterable
from types import CodeType, FrameType, FunctionType, ModuleType
from typing import Any

from rumormill._lint import Refusal
from rumormill.asyncio import _variables
from rumormill.asyncio._imports import is_own
from rumormill.asyncio._states import Uncopied, imported
from rumormill.asyncio._variables import UNKNOWN, Variable

# What the wall clock and the monotonic one show at the start of a run, in nanoseconds.
EPOCH, UPTIME = 1_735_689_600 * 10**9, 86_400 * 10**9

# The built-in functions that would answer for the real machine.
OF_MACHINE = {
    *("datetime.now", "datetime.utcnow", "datetime.today", "date.today", "clock_gettime", "clock_gettime_ns"),
    *("open", "stat", "lstat", "access", "listdir", "scandir", "readlink", "connect", "gethostname", "getpid"),
    *("getcwd", "getcwdb", "getppid", "getuid", "geteuid", "getgid", "uname", "fstat", "statvfs", "getxattr", "times"),
    *("getaddrinfo", "gethostbyname", "gethostbyname_ex", "gethostbyaddr", "getnameinfo", "if_nameindex"),
    *("process_time", "process_time_ns", "thread_time", "thread_time_ns", "getrusage", "getrlimit", "getsignal"),
}

# The functions in Python that would answer for this process, with what they read. `os.getenv` and all methods of
# `os.environ` and `os.environb` lead to the first four.
OF_PROCESS: dict[CodeType, str] = {
    **{vars(type(os.environ))[f"__{it}__"].__code__: "os.environ" for it in ("getitem", "iter", "len", "repr")},
    **{it.__code__: "the list of threads" for it in (threading.enumerate, threading.active_count)},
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


def is_in_copies(variable: Variable) -> bool:
    """Whether the copy of an object has this variable of its class."""
    kind = imported(variable.module, variable.kind)
    if type(variable.value()) is FunctionType:
        return False
    return is_own(variable.module) and "__slots__" not in vars(kind) and not hasattr(kind, "__setstate__")


def is_importing(frame: FrameType) -> bool:
    return any("importlib" in it.f_code.co_filename for it, _ in traceback.walk_stack(frame))


class Guard:
    """Lets a property read only the global variables that are known to be the same here as in all hosts."""

    def __init__(self) -> None:
        self.fingerprints: dict[Variable, str] = {}
        self.has_reports = False
        # The functions that have passed, each with its module and the class of its first argument.
        self.cleared: set[tuple[CodeType, str | None, type]] = set()

    def learn(self, fingerprints: Iterable[tuple[list[str], str]]) -> None:
        self.has_reports = True
        for fields, mark in fingerprints:
            if (known := self.fingerprints.get(variable := Variable(*fields))) not in (mark, UNKNOWN):
                self.fingerprints[variable] = mark if known is None else UNKNOWN
                self.cleared.clear()

    def objection(self, variable: Variable) -> str | None:
        if (mark := self.fingerprints.get(variable)) is None:
            value = variable.value()
            is_code = callable(value) or isinstance(value, ModuleType) or value is NotImplemented
            return None if is_code else "whose value in the hosts is not known"
        is_same = mark != UNKNOWN and mark == _variables.initial_fingerprint(variable)
        return None if is_same else "of which each host has its own"

    def check_variables(self, frame: FrameType) -> None:
        code, module = frame.f_code, frame.f_globals.get("__name__")
        first = frame.f_locals.get(code.co_varnames[0]) if code.co_argcount else None
        kind: Any = first if issubclass(type(first), type) else type(first)
        if (code, module, kind) in self.cleared:
            return
        if _variables.is_of_program(module):
            if is_importing(frame):
                return
            names = _variables.names_in(code)[2]
            has_class = kind is first or "type" in names or "__class__" in names
            inherited = [*_variables.of_class(kind, names), *(it for it in self.fingerprints if it.name in names)]
            inherited = [it for it in inherited if it.kind and imported(it.module, it.kind) is not None]
            inherited = [it for it in inherited if has_class or not is_in_copies(it)]
            for variable in _variables.named_by(code, frame.f_globals) + inherited:
                if why := self.objection(variable):
                    advice = "keep it in an attribute of the host, or use always_each"
                    raise Refusal(f"it reads the global variable {variable}, {why}; {advice}")
        self.cleared.add((code, module, kind))

    def refuse_unseen(self, frame: FrameType, event: str, function: Any) -> None:
        if event == "call" and (what := OF_PROCESS.get(frame.f_code)) and not is_importing(frame):
            raise Refusal(
                f"it reads {what}, of which each host has its own; keep the value in an attribute of the host, "
                "or use always_each"
            )
        if event == "call" and self.has_reports:
            self.check_variables(frame)
        if event == "c_call" and function.__qualname__ in OF_MACHINE and "importlib" not in frame.f_code.co_filename:
            raise Refusal(
                f"it calls {function.__qualname__}, but runs outside the hosts, without their files or names; "
                "use time.time() for the time, keep the rest in attributes, or use always_each"
            )

    def call(self, name: str, function: Callable[..., Any], *arguments: object) -> Any:
        """Calls the function of a property."""
        previous, Uncopied.is_strict = sys.getprofile(), True
        sys.setprofile(self.refuse_unseen)
        try:
            result = function(*arguments)
            return bool(result) if type(result) is Uncopied else result
        except Refusal as refusal:
            raise Refusal(f"{name} gets no verdict: {refusal}") from None
        finally:
            sys.setprofile(previous)
            Uncopied.is_strict = False
