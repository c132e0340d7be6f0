"""Runs pdb for `breakpoint()`. The host relays its prompts to the terminal."""

from __future__ import annotations

import io
import os
import sys
from collections.abc import Callable
from pathlib import Path
from types import FrameType
from typing import Any

from rumormill import Context
from rumormill._lint import Refusal

ADVICE = "Remove it, or run one simulation in a terminal to get a prompt: `rumormill run FILE`"
QUIT = "the debugger has ended the run"


class Terminal(io.StringIO):
    """The input and output of pdb. `ask` sends the host a prompt, and returns its input."""

    def __init__(self, ask: Callable[[str | None], Any]) -> None:
        super().__init__()
        self.ask = ask
        self.debugger: Any = None

    def readline(self, _: int = -1, /) -> str:  # type: ignore[override]
        prompt = self.getvalue()
        self.seek(0)
        self.truncate()
        return str(self.ask(prompt.encode(errors="replace").decode())["line"])

    def breakpoint(self, *_: object, **__: object) -> None:
        """Stops in the caller, if this is the run that the user is watching."""
        frame = sys._getframe(1)
        if self.has_quit():
            raise Refusal(QUIT)
        if os.environ.get("PYTHONBREAKPOINT") == "0" or (answer := self.ask(None)) == "skip":
            return
        if answer == "unavailable":
            raise Refusal(f"{place(frame)}: breakpoint() has no terminal here. {ADVICE}")
        import pdb  # It is slow to import.

        self.debugger = self.debugger or pdb.Pdb(
            stdin=self, stdout=self, skip=["rumormill", "rumormill.*", "json.*", "copy"], nosigint=True
        )
        self.write(f"\nbreakpoint{moment(frame)}\n")
        self.debugger.set_trace(frame)

    def has_quit(self) -> bool:
        return bool(self.debugger and self.debugger.quitting)

    def refusal_for(self, error: BaseException) -> Refusal | None:
        """Returns a refusal if an exception is the exit of a debugger, which is not a bug of the protocol."""
        if type(error).__name__ != "BdbQuit":
            return None
        return Refusal(QUIT if self.has_quit() else "pdb.set_trace() cannot read the terminal; call breakpoint()")


def refuse_breakpoint(*_: object, **__: object) -> None:
    """Stands in for `breakpoint()` while the file is imported, when the host does not relay prompts yet."""
    if os.environ.get("PYTHONBREAKPOINT") != "0":
        raise Refusal(f"{place(sys._getframe(1))}: breakpoint() works only in handlers and checks; move it into one")


def place(frame: FrameType) -> str:
    return f"{Path(frame.f_code.co_filename).name}:{frame.f_lineno}"


def moment(frame: FrameType | None) -> str:
    """Names the peer and the time of the handler that is running, if any."""
    while frame:
        if isinstance(cx := frame.f_locals.get("cx"), Context):
            return f" at peer {cx.me}, {cx.now:.6f} s"
        frame = frame.f_back
    return ""
