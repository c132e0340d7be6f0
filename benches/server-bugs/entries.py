"""Reads the catalogue, which has one TOML file for each server. The fields of the classes here are its keys.

pip = ["redis"]             # what the clients import
[versions."valkey-8.1"]     # a Version
[[bugs]]                    # a Bug
[[hunts]]                   # a Hunt
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import tomllib
from measuring import ROOT


def property_of(violation: str) -> str:
    return violation.removeprefix("violates ").partition(":")[0]


@dataclass(frozen=True)
class Version:
    name: str
    pip: Sequence[str] = ()
    # Packages of conda-forge, such as "postgresql=14.3".
    conda: Sequence[str] = ()
    # A release, such as "trixie", and its packages. "nats-server=2.10.27-*" demands a version.
    debian: str | None = None
    packages: Sequence[str] = ()
    # Further folders with programs, relative to the installation.
    path: Sequence[str] = ()
    # `{root}` stands for the installation.
    environment: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Bug:
    number: int
    title: str
    source: str
    experiment: str
    affected: str
    # The properties that it violates.
    checks: Sequence[str]
    # A regular expression, which is looked for in "violates PROPERTY: TEXT". A dot also matches a line break.
    symptom: str = ""
    # Another, for a fault that the saved plan must have. It tells apart two bugs that violate one property.
    fault: str = ""
    fixed: str | None = None
    arguments: Sequence[str] = ()
    # These replace `arguments` for the fixed version.
    fixed_arguments: Sequence[str] | None = None
    # Whether it was set aside while the workloads and the search were tuned.
    held_out: bool = False

    def matches(self, violation: str, plan: str) -> bool:
        has_symptom = property_of(violation) in self.checks and re.search(self.symptom, violation, re.DOTALL)
        return bool(has_symptom and re.search(self.fault, plan))


@dataclass(frozen=True)
class Hunt:
    """A search for unknown bugs."""

    experiment: str
    version: str
    arguments: Sequence[str] = ()


@dataclass
class Catalogue:
    versions: dict[str, Version] = field(default_factory=dict)
    bugs: dict[int, Bug] = field(default_factory=dict)
    hunts: list[Hunt] = field(default_factory=list)

    def add(self, versions: dict[str, Any], pip: Sequence[str] = (), bugs: Any = (), hunts: Any = ()) -> None:
        for name, keys in versions.items():
            if name in self.versions:
                raise ValueError(f"the version {name} is defined twice")
            self.versions[name] = Version(name, **{"pip": pip, **keys})
        for bug in (Bug(**keys) for keys in bugs):
            if bug.number in self.bugs:
                raise ValueError(f"bug {bug.number} is defined twice")
            re.compile(bug.symptom)
            self.require(bug.experiment, bug.affected, bug.fixed)
            self.bugs[bug.number] = bug
        for hunt in (Hunt(**keys) for keys in hunts):
            self.require(hunt.experiment, hunt.version)
            self.hunts.append(hunt)

    def require(self, experiment: str, *versions: str | None) -> None:
        if not (ROOT / experiment).is_file():
            raise ValueError(f"{experiment} does not exist")
        for name in versions:
            if name and name not in self.versions:
                raise ValueError(f"the version {name} is not defined")


def load(folder: Path) -> Catalogue:
    """Ends the program at a mistake, which would otherwise show only after hours."""
    catalogue = Catalogue()
    for file in sorted(folder.glob("*.toml")):
        try:
            catalogue.add(**tomllib.loads(file.read_text()))
        except (TypeError, ValueError, re.error) as error:
            raise SystemExit(f"{file}: {error}") from None
    return catalogue
