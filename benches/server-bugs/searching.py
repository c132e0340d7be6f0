"""Searches one version of a server with `rumormill explore`, and replays what it finds."""

import contextlib
import itertools
import json
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from entries import Bug, property_of
from measuring import RUMORMILL
from metered import Metered

LAST_SEED = 2**64 - 1
# How `explore` announces a failure before it shrinks it.
ANNOUNCEMENT = re.compile(r"^shrinking it; until then it is saved as (.*)\n", re.MULTILINE)
# The CPU seconds for a replay, and for an interrupted search to end its run and write its report.
GRACE = 300

# Takes a violation and its saved experiment.
Filter = Callable[[str, str], bool]


@dataclass
class Failure:
    # The CPU seconds of the whole search until it was announced.
    cpu: float
    # As it was announced, before shrinking.
    violation: str
    # The `failure` of `explore --json`.
    shrunk: dict[str, Any]
    shrinking_cpu: float
    # The text of the saved experiment.
    plan: str

    @property
    def is_explained(self) -> bool:
        lines = self.shrunk["explanation"]
        return bool(lines) and not any(line.startswith("The run could not be explained") for line in lines)


@dataclass
class Outcome:
    cpu: float = 0
    # The runs that have ended.
    seeds: int = 0
    branches: int = 0
    find: Failure | None = None
    # The failures with other symptoms.
    others: list[Failure] = field(default_factory=list)
    skipped_checks: list[str] = field(default_factory=list)
    # That of a run which ended just after the budget. It is no find, but it rules out a pass.
    late_violation: str | None = None
    # Why it is neither a find nor a pass.
    error: str | None = None

    @property
    def has_failed(self) -> bool:
        return bool(self.find or self.others or self.late_violation)

    def is_new(self, violation: str) -> bool:
        return all(property_of(it.violation) != property_of(violation) for it in self.others)


def violation_of(failure: dict[str, Any]) -> str:
    if violation := failure["violation"]:
        return f"violates {violation['property']}: {violation['text']}"
    return f"outcome: {failure['outcome']}"


def saved_violation(plan: str) -> str:
    """The announcement has only the first line of a crash report. The saved experiment begins with all of it."""
    comments = itertools.takewhile(lambda line: not line.startswith("# Saved by"), plan.splitlines())
    text = "\n".join(line[2:] for line in comments if line.startswith("#"))
    return re.sub(r"^.*? with seed \d+ ", "", text).strip()


def report_in(file: Path) -> dict[str, Any]:
    """It is empty if the command died before it had written one."""
    with contextlib.suppress(json.JSONDecodeError):
        return dict(json.loads(file.read_text()))
    return {}


@dataclass
class Subject:
    """An experiment with one version of its server."""

    experiment: Path
    arguments: Sequence[str]
    variables: Mapping[str, str]
    # Where reports and failures are kept.
    folder: Path

    def start(self, output: Path, *arguments: str) -> contextlib.closing[Metered]:
        self.folder.mkdir(parents=True, exist_ok=True)
        return contextlib.closing(Metered([RUMORMILL, *arguments, "--threads=1", "--json"], self.variables, output))

    def search(self, bug: Bug | None, first_seed: int, budget: float, shrinking: float) -> Outcome:
        """Goes on past other failures until one has the bug's symptom. Only that one is shrunk.

        Without a bug it uses its whole budget, and shrinks the first failure of each property.
        """
        outcome = Outcome()
        is_wanted: Filter = bug.matches if bug else lambda violation, _: outcome.is_new(violation)
        while outcome.cpu < budget:
            report, failure = self.explore(outcome, is_wanted, first_seed, budget, shrinking)
            if failure is None:
                break
            print(f"  after {failure.cpu:.0f} CPU s: {failure.violation[:200]}", file=sys.stderr)
            if bug and bug.matches(failure.violation, failure.plan):
                outcome.find = failure
                break
            outcome.others.append(failure)
            # An old version has other bugs too, and a user would look past them.
            name = property_of(failure.violation)
            if bug and name not in bug.checks and name in report["checked"]:
                outcome.skipped_checks.append(name)
            # A failure in a branch can belong to a seed before the last one that was tried.
            first_seed = max(failure.shrunk["seed"] + 1, first_seed + report["held"])
        if not outcome.seeds and not outcome.error:
            outcome.error = "no run ended within the budget"
        return outcome

    def explore(
        self, outcome: Outcome, is_wanted: Filter, first_seed: int, budget: float, shrinking: float
    ) -> tuple[dict[str, Any], Failure | None]:
        """Runs one `explore`, and adds its work to `outcome`. Returns its report, and a failure within the budget."""
        output = self.folder / f"from-seed-{first_seed}.json"
        options = [f"--seeds={first_seed}..{LAST_SEED}", f"--failures={self.folder}", *self.arguments]
        options += [f"--skip-check={name}" for name in outcome.skipped_checks]
        with self.start(output, "explore", str(self.experiment), *options) as command:
            announcement = next(filter(None, map(ANNOUNCEMENT.search, command.run_for(budget - outcome.cpu))), None)
            searching_cpu, is_in_time = command.cpu, bool(announcement) or command.has_ended
            violation = None
            if announcement:
                # The file is gone if shrinking is already over.
                with contextlib.suppress(FileNotFoundError):
                    plan = (self.folder / announcement[1]).read_text()
                    violation = saved_violation(plan)
                if violation is None or is_wanted(violation, plan):
                    command.wait(shrinking)
            command.interrupt()
            command.wait(GRACE)
        output.with_suffix(".log").write_text(command.errors)

        outcome.cpu += searching_cpu
        report = report_in(output)
        if "summary" not in report:
            outcome.error = str(report.get("error") or command.errors.strip() or "the search left no report")
            return report, None
        outcome.seeds += report["held"]
        outcome.branches += report["summary"]["branches"]
        if (shrunk := report["failure"]) and is_in_time:
            outcome.seeds += shrunk["branched_at_s"] is None
            plan = (self.folder / shrunk["file"]).read_text()
            shrinking_cpu = command.cpu - searching_cpu
            return report, Failure(outcome.cpu, violation or violation_of(shrunk), shrunk, shrinking_cpu, plan)
        if shrunk:
            outcome.late_violation = violation_of(shrunk)
        elif obstacle := report["nondeterminism"] or report["inconclusive"]:
            outcome.error = obstacle["text"]
        return report, None

    def replays(self, failure: Failure) -> bool:
        """Whether the saved experiment ends with the very violation that the search reported."""
        output = self.folder / "replay.json"
        with self.start(output, "run", failure.shrunk["file"], "--no-record") as command:
            command.wait(GRACE)
        report = report_in(output)
        violations = report.get("violations") or [None]
        replayed = [violation_of({"violation": it, "outcome": report.get("outcome")}) for it in violations]
        return violation_of(failure.shrunk) in replayed
