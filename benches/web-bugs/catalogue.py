"""Reads the file `bugs.toml` of each application."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import tomllib

HERE = Path(__file__).resolve().parent


@dataclass(frozen=True)
class Version:
    """What is installed, and the shell commands that fill its database and serve it on `$PORT`."""

    folder: Path
    python: str
    packages: list[str]
    prepare: str
    serve: str
    has_database: bool = True
    # The functions of `confirm.py` that reproduce what a search of the newest version has found.
    open_bugs: Sequence[str] = ()

    @property
    def name(self) -> str:
        return self.packages[0].replace("==", "-")


@dataclass(frozen=True)
class Bug:
    """`test` names a function of the application's `tests.py`, and one of its `confirm.py`."""

    number: str
    test: str
    # Text that is in the names of this bug's findings, and in no other.
    finding: str
    affected: Version
    fixed: Version


def read() -> tuple[list[Bug], list[Version]]:
    """Returns the bugs, and the newest version of each application that names one."""
    bugs, newest = [], []
    for file in sorted(HERE.glob("apps/*/bugs.toml")):
        document = tomllib.loads(file.read_text())
        common = document["common"]
        versions = {name: Version(file.parent, **{**common, **keys}) for name, keys in document["versions"].items()}
        for number, bug in document["bugs"].items():
            bugs.append(Bug(number, bug["test"], bug["finding"], versions[bug["affected"]], versions[bug["fixed"]]))
        if "newest" in versions:
            newest.append(versions["newest"])
    return sorted(bugs, key=lambda bug: int(bug.number)), newest
