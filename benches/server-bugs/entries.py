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

# The search may be tuned on the first two. The bugs of the last have no witness, and so are gaps of their workloads.
GROUPS = ["tuning", "programs", "held-out", "gaps"]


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
    # Patterns for C files of the repository, and their headers. Each becomes a program of its name.
    sources: Sequence[str] = ()
    # Further folders with programs, relative to the installation.
    path: Sequence[str] = ()
    # `{root}` stands for the installation.
    environment: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Bug:
    name: str
    title: str
    # One of GROUPS.
    group: str
    # Where it is reported or reproduced.
    source: str = ""
    # It has either an experiment and a version, or a service of tokio/.
    experiment: str = ""
    affected: str = ""
    service: str = ""
    fixed: str = ""
    arguments: Sequence[str] = ()
    needs_faults: bool = True
    # The CPU seconds of its search.
    budget: int = 120
    # The properties that it violates. By default, any failure is a hit.
    checks: Sequence[str] | None = None
    # A regular expression, which is looked for in "violates PROPERTY: TEXT". A dot also matches a line break.
    symptom: str = ""
    # Another, for a fault that the saved plan must have. It tells apart two bugs that violate one property.
    fault: str = ""

    def matches(self, violation: str, plan: str) -> bool:
        has_check = self.checks is None or property_of(violation) in self.checks
        return bool(
            violation and has_check and re.search(self.symptom, violation, re.S) and re.search(self.fault, plan)
        )


@dataclass(frozen=True)
class Hunt:
    """A search for unknown bugs."""

    experiment: str
    version: str
    arguments: Sequence[str] = ()


@dataclass
class Catalogue:
    versions: dict[str, Version] = field(default_factory=dict)
    bugs: dict[str, Bug] = field(default_factory=dict)
    hunts: list[Hunt] = field(default_factory=list)

    def add(self, versions: dict[str, Any], pip: Sequence[str] = (), bugs: Any = (), hunts: Any = ()) -> None:
        for name, keys in versions.items():
            if name in self.versions:
                raise ValueError(f"the version {name} is defined twice")
            self.versions[name] = Version(name, **{"pip": pip, **keys})
        for bug in (Bug(**keys) for keys in bugs):
            if bug.name in self.bugs:
                raise ValueError(f"bug {bug.name} is defined twice")
            if bug.group not in GROUPS:
                raise ValueError(f"bug {bug.name} has the group {bug.group}; choose one of {', '.join(GROUPS)}")
            re.compile(bug.symptom)
            if not bug.service:
                self.require(bug.experiment, bug.affected, bug.fixed)
            self.bugs[bug.name] = bug
        for hunt in (Hunt(**keys) for keys in hunts):
            self.require(hunt.experiment, hunt.version)
            self.hunts.append(hunt)

    def require(self, experiment: str, *versions: str) -> None:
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
