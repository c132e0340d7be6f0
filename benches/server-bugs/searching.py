"""Searches one version of a server with `rumormill explore --keep-going`, and counts the failing runs by cause."""

import contextlib
import itertools
import json
import re
import shutil
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from entries import Bug, property_of
from measuring import RUMORMILL
from metered import Metered

LAST_SEED = 2**64 - 1
# How `explore` announces the first failure of a cause.
ANNOUNCEMENT = re.compile(r"; until then it is saved as (.*)\n")
# The CPU seconds for a replay, and for an interrupted search to end its run and write its report.
GRACE = 300
# A report lists at most this many seeds of a cause.
LISTED_SEEDS = 10
OUTCOME = "outcome.json"
# Begins the result of a replay that has no verdict.
CANNOT_RUN = "cannot run"


@dataclass
class Cause:
    """Failing runs that the search takes for one finding. The first of them stands for all."""

    seed: int
    violation: str
    # The saved experiment of that run.
    file: str
    # The CPU seconds of the search until then.
    cpu: float
    hits: int = 1

    def shows(self, bug: Bug) -> bool:
        return bug.matches(self.violation, Path(self.file).read_text())


@dataclass
class Outcome:
    cpu: float = 0
    causes: list[Cause] = field(default_factory=list)
    # Why the search has ended early. It then has no rate.
    error: str | None = None
    # Why its runs would be no pass, even without a failure.
    gap: str | None = None

    def causes_of(self, bug: Bug) -> list[Cause]:
        return [it for it in self.causes if it.shows(bug)]

    def hits(self, bug: Bug) -> int:
        return sum(it.hits for it in self.causes_of(bug))

    def rate(self, bug: Bug) -> float:
        """Returns the hits for each CPU minute. No hit counts as half a hit, so that a geometric mean exists."""
        return 60 * (self.hits(bug) or 0.5) / self.cpu

    def save(self, folder: Path) -> None:
        (folder / OUTCOME).write_text(json.dumps(asdict(self)))

    @staticmethod
    def saved_in(folder: Path) -> "Outcome | None":
        if not (folder / OUTCOME).exists():
            return None
        fields = json.loads((folder / OUTCOME).read_text())
        return Outcome(fields["cpu"], [Cause(**it) for it in fields["causes"]], fields["error"], fields.get("gap"))


def announced(file: Path, cpu: float) -> Cause:
    """The announcement has only the first line of a crash report. The saved experiment begins with all of it."""
    comments = itertools.takewhile(lambda line: not line.startswith("# Found by"), file.read_text().splitlines())
    text = "\n".join(line[2:] for line in comments if line.startswith("#"))
    seed, _, violation = text.partition(" with seed ")[2].partition(" ")
    # The search removes its own file when it ends.
    copy = shutil.copy(file, file.with_name(f"first-{file.name}"))
    return Cause(int(seed), violation.strip(), str(copy), cpu)


def count_hits(cause: Cause, reported: Sequence[dict[str, Any]]) -> None:
    """A seed and its branches count once, as far as the report lists the seeds."""
    for it in reported:
        if it["seeds"][0] == cause.seed and it["cause"] == property_of(cause.violation):
            cause.hits = len(it["seeds"]) if len(it["seeds"]) < LISTED_SEEDS else it["count"]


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
        return contextlib.closing(Metered([RUMORMILL, *arguments, "--threads=1", "--json"], self.variables, output))

    def search(self, first_seed: int, budget: float, is_enough: Callable[[Outcome], bool]) -> Outcome:
        """Searches until the budget is used or the outcome is enough. It shrinks nothing."""
        outcome = Outcome()
        output = self.folder / "report.json"
        options = [f"--seeds={first_seed}..{LAST_SEED}", f"--failures={self.folder}", "--keep-going", *self.arguments]
        with self.start(output, "explore", str(self.experiment), *options) as command:
            for errors in command.run_for(budget):
                for file in ANNOUNCEMENT.findall(errors)[len(outcome.causes) :]:
                    outcome.causes.append(announced(self.folder / file, command.cpu))
                    print(f"  after {command.cpu:.0f} CPU s: {outcome.causes[-1].violation[:200]}", file=sys.stderr)
                if is_enough(outcome):
                    break
            outcome.cpu = command.cpu
            command.interrupt()
            command.wait(GRACE)
        output.with_suffix(".log").write_text(command.errors)

        report = report_in(output)
        if "summary" not in report:
            outcome.error = str(report.get("error") or command.errors.strip() or "the search left no report")
        elif report["nondeterminism"]:
            outcome.error = report["nondeterminism"]["text"]
        elif report["inconclusive"]:
            outcome.gap = report["inconclusive"]["text"]
        elif not report["held"] and not outcome.causes:
            outcome.gap = "no run ended within the budget"
        for cause in outcome.causes:
            count_hits(cause, report.get("causes", []))
        return outcome

    def replay(self) -> str | None:
        """Returns how the experiment, which is a saved one, fails. Returns None if it passes."""
        output = self.folder / "replay.json"
        with self.start(output, "run", str(self.experiment), "--no-record") as command:
            command.wait(GRACE)
        report = report_in(output)
        if violations := report.get("violations"):
            return f"violates {violations[0]['property']}: {violations[0]['text']}"
        if "outcome" not in report:
            return f"{CANNOT_RUN}: {report.get('error') or command.errors.strip()}"
        return None if report["outcome"] == "completed" else f"outcome: {report['outcome']}"
