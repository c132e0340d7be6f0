"""Decides which of the user's variables the hosts inherit, and notices when a host misses one of the others.

Any variable would move a host's objects, and so change its run. So a host gets only those that the program names. It
reports the names that it looks for in vain, which are the same on every machine, and the simulator ends the search if
the user has set one of them.
"""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from types import FrameType
from typing import Any

from rumormill.asyncio import _harness
from rumormill.asyncio._imports import is_standard, package_of

# The variables that the simulated machine sets itself.
OF_MACHINE = {"HOME", "LANG", "PATH", "PWD", "PYTHONPATH", "TMPDIR", "TZ"}

# These describe the user's terminal, tools and network. Libraries look for them, and a host rightly has none.
OF_SESSION = re.compile(
    "USER(NAME)?|LOGNAME|HOSTNAME|SHELL|SHLVL|OLDPWD|_|MAIL|DISPLAY|EDITOR|PAGER|BROWSER|TE?MP|LANGUAGE|COLUMNS|LINES|"
    "(COLOR)?TERM(_.*)?|(NO|FORCE)_COLOR|CLICOLOR.*|CI|GITHUB_ACTIONS|VIRTUAL_ENV|(?i:.*_proxy)|.*_CA_BUNDLE|"
    "PYTHON.*|RUMORMILL.*|(LC|LD|XDG|SSH|SSL_CERT|PYTEST|CONDA|COVERAGE|SETUPTOOLS)_.*"
)

QUOTED_WORD = re.compile(r"""["'](\w+)["']""")

# What a library for settings makes the names of variables from: a prefix such as "APP_", and the fields of a class.
PREFIX = re.compile(r"""["'](\w{2,}_)["'{%]""")
FIELD = re.compile(r"^[ \t]+(\w+): ", re.MULTILINE)

# Stands for the name of a variable when a program goes through all of them.
LISTING = ""

# The modules through which a program reads `os.environ`.
MEDIATORS = ("os", "collections.abc", "_collections_abc", __name__)


def divide(
    variables: Mapping[str, str], files: Sequence[str], declared: Iterable[str]
) -> tuple[dict[str, str], dict[str, str]]:
    """Returns the variables that hosts inherit, and for the names of others why no host may miss them."""
    source = "\n".join(Path(file).read_text(errors="replace") for file in files)
    wanted = {*QUOTED_WORD.findall(source), *declared, "LD_LIBRARY_PATH"} - OF_MACHINE
    others = sorted(it for it in variables.keys() - wanted - OF_MACHINE if not OF_SESSION.fullmatch(it))
    withheld = {name: f"reads the variable {name}, {advice(name)}" for name in others}
    prefixes, fields = tuple(PREFIX.findall(source.upper())), set(FIELD.findall(source.upper()))
    if meant := [name for name in others if name.upper().startswith(prefixes) or name.upper() in fields]:
        withheld[LISTING] = f"searches its variables, maybe for {', '.join(meant)}, {advice(*meant)}"
    return {name: value for name, value in variables.items() if name in wanted}, withheld


def advice(*names: str) -> str:
    return (
        "which you have set but hosts do not inherit. Unset it, or add to the host's class: "
        f"inherited_variables = {json.dumps(names)}"
    )


def is_asked_by_program() -> bool:
    frame: FrameType | None = sys._getframe()
    while frame and frame.f_globals.get("__name__") in MEDIATORS:
        frame = frame.f_back
    return frame is not None and not is_standard(package_of(frame.f_globals.get("__name__", "")))


class Misses:
    """The variables that this process has looked for in vain, from now on."""

    def __init__(self) -> None:
        self.names: set[str] = set()
        # The process from which hosts are forked has nobody to report to.
        self.is_host = False
        kind: Any = type(os.environ)
        get, iterate = kind.__getitem__, kind.__iter__

        def get_or_note(variables: object, name: str | bytes) -> Any:
            try:
                return get(variables, name)
            except KeyError:
                if name:
                    self.note(os.fsdecode(name))
                raise

        def note_and_iterate(variables: object) -> Iterator[Any]:
            self.note(LISTING)
            names: Iterator[Any] = iterate(variables)
            return names

        kind.__getitem__, kind.__iter__ = get_or_note, note_and_iterate

    def note(self, name: str) -> None:
        if name not in self.names and is_asked_by_program():
            self.names.add(name)
            if self.is_host:
                self.report([name])

    def enter_host(self) -> None:
        self.is_host = True
        if self.names:
            self.report(sorted(self.names))

    @staticmethod
    def report(names: list[str]) -> None:
        _harness.ask(_harness.REPORT, json.dumps({"missed": [it.encode(errors="replace").decode() for it in names]}))
