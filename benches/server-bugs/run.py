"""Measures how often a search of a server hits a known bug: its failing runs for each CPU minute.

It installs each affected version, and searches it with its workload. All times are CPU seconds of the whole process
tree. It needs Python 3.11, a C compiler, and micromamba or apt for the versions that catalogue/ takes from them.
"""

import argparse
import shlex
import signal
import statistics
import sys
import time
from collections.abc import Sequence
from pathlib import Path

import services
from entries import GROUPS, Bug, Catalogue, Hunt, load, property_of
from installing import Unavailable, install
from measuring import ROOT, RUMORMILL, TARGET, is_installed, row, skip, table
from searching import CANNOT_RUN, Outcome, Subject

HUNT_BUDGET = 1800
CELL_LENGTH = 160


def parser() -> argparse.ArgumentParser:
    it = argparse.ArgumentParser(prog="cargo xtask bench server-bugs", description=__doc__)
    chosen = f"a bug's name, or one of {', '.join(GROUPS)}; with --hunt, a version (default: tuning, and all hunts)"
    it.add_argument("chosen", nargs="*", metavar="BUG", help=chosen)
    it.add_argument("--hunt", action="store_true", help="search the catalogue's hunts for any failure instead")
    it.add_argument("--list", action="store_true", help="only list the bugs or hunts")
    it.add_argument("--install", action="store_true", help="only install, and print each version's variables")
    it.add_argument("--until-found", action="store_true", help="end each search when it has hit its bugs")
    it.add_argument("--witness", action="store_true", help="replay each first hit, also on the fixed version")
    it.add_argument("--check", action="store_true", help="fail unless each bug is hit, or each hunt passes")
    budget = f"CPU seconds of a search (default: that of the catalogue, and {HUNT_BUDGET} for a hunt)"
    it.add_argument("--budget", type=positive, metavar="N", help=budget)
    it.add_argument("--first-seed", type=positive, default=1, metavar="N", help="where a search begins (default: 1)")
    it.add_argument("--baseline", type=Path, metavar="DIR", help="compare with the --results of another build")
    for name, folder, about in [
        ("cache", TARGET / "server-bugs/cache", "the installed versions"),
        ("results", TARGET / time.strftime("server-bugs/results/%Y%m%d-%H%M%S"), "reports and saved failures"),
        ("catalogue", Path(__file__).with_name("catalogue"), "the catalogue"),
    ]:
        it.add_argument(f"--{name}", type=Path, default=folder, metavar="DIR", help=f"{about} (default: %(default)s)")
    return it


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def cell(text: str) -> str:
    line = " ".join(text.split())
    return (line if len(line) <= CELL_LENGTH else line[:CELL_LENGTH] + "…").replace("|", "\\|")


def remarks(outcome: Outcome, bugs: Sequence[Bug]) -> str:
    """Names the failures that none of these bugs explains."""
    others = [it for it in outcome.causes if not any(map(it.shows, bugs))]
    words = [f"{it.hits} of `{property_of(it.violation)}`" for it in others]
    if why := outcome.error or outcome.gap:
        words.append(f"undecided: {cell(why)}")
    return "; ".join(words)


def rate_of(bug: Bug, outcome: Outcome | None) -> str:
    return f"{outcome.rate(bug):.2f}" if outcome and not outcome.error else "not measured"


class Benchmark:
    def __init__(self, catalogue: Catalogue, options: argparse.Namespace) -> None:
        self.catalogue, self.options = catalogue, options
        self.installed: dict[str, dict[str, str]] = {}
        self.has_failed = False
        # The cells of each bug's row, and by how much its rate exceeds the baseline's.
        self.rows: dict[str, list[object]] = {}
        self.gains: dict[str, float] = {}

    def install(self, names: Sequence[str]) -> None:
        for name in dict.fromkeys(filter(None, names)):
            try:
                self.installed[name] = install(self.catalogue.versions[name], self.options.cache.resolve())
            except Unavailable as error:
                skip(f"{name}: {error}")

    def fresh_folder(self, name: str) -> Path:
        folder: Path = self.options.results.resolve() / name
        folder.mkdir(parents=True)
        print(f"searching in {folder}", file=sys.stderr)
        return folder

    def search(self, bugs: Sequence[Bug]) -> Outcome:
        """Makes the one search that these bugs share."""

        def is_enough(outcome: Outcome) -> bool:
            return bool(self.options.until_found) and all(map(outcome.hits, bugs))

        bug, first_seed = bugs[0], self.options.first_seed
        folder, budget = self.fresh_folder(bug.name), self.options.budget or bug.budget
        if bug.service:
            outcome = services.search(bug.service, folder, first_seed, budget, is_enough)
        else:
            subject = Subject(ROOT / bug.experiment, bug.arguments, self.installed[bug.affected], folder)
            outcome = subject.search(first_seed, budget, is_enough)
        outcome.save(folder)
        for other in bugs[1:]:
            outcome.save(self.fresh_folder(other.name))
        return outcome

    def replay(self, version: str, plan: Path) -> str | None:
        return Subject(plan, [], self.installed[version], plan.parent).replay()

    def witness(self, bug: Bug, outcome: Outcome) -> str:
        """Says whether the plan of the first hit fails again, and passes on the fixed version."""
        if bug.service or not outcome.hits(bug):
            return ""
        plan = Path(outcome.causes_of(bug)[0].file)
        repeated = self.replay(bug.affected, plan) or ""
        if repeated.startswith(CANNOT_RUN) or not bug.matches(repeated, plan.read_text()):
            self.has_failed |= self.options.check
            return "**does not repeat**"
        if not bug.fixed:
            return "repeats"
        failure = self.replay(bug.fixed, plan) if bug.fixed in self.installed else "is not installed"
        if failure:
            self.has_failed |= self.options.check
            return f"repeats; **{bug.fixed} {cell(failure)}**"
        return f"repeats; {bug.fixed} passes"

    def measure(self, bugs: Sequence[Bug]) -> None:
        outcome = self.search(bugs)
        self.has_failed |= outcome.error is not None
        for bug in bugs:
            causes = outcome.causes_of(bug)
            self.has_failed |= self.options.check and not causes
            first_hit = f"{causes[0].cpu:.0f}" if causes else "none"
            cells = [f"{outcome.cpu:.0f}", outcome.hits(bug), first_hit, rate_of(bug, outcome)]
            if self.options.baseline:
                earlier = Outcome.saved_in(self.options.baseline / bug.name)
                if earlier and not (earlier.error or outcome.error):
                    self.gains[bug.name] = outcome.rate(bug) / earlier.rate(bug)
                cells.append(rate_of(bug, earlier))
            if self.options.witness:
                cells.append(self.witness(bug, outcome))
            self.rows[bug.name] = [bug.name, cell(bug.title), bug.affected, *cells, remarks(outcome, bugs)]

    def bugs(self, bugs: Sequence[Bug]) -> None:
        searches: dict[tuple[object, ...], list[Bug]] = {}
        for bug in bugs:
            if bug.service or bug.affected in self.installed:
                searches.setdefault((bug.service, bug.experiment, bug.affected, *bug.arguments), []).append(bug)
            else:
                self.has_failed |= self.options.check
        try:
            for shared in searches.values():
                self.measure(shared)
        finally:
            # Hours of results outlast a Ctrl-C.
            self.print_bugs([bug for bug in bugs if bug.name in self.rows])

    def print_bugs(self, bugs: Sequence[Bug]) -> None:
        columns = ["Bug", "Title", "Version", "CPU s", "Hits", "First hit, CPU s", "Hits a CPU minute"]
        columns += ["Baseline"] if self.options.baseline else []
        table(*columns, *(["Witness"] if self.options.witness else []), "Other failures")
        for bug in bugs:
            row(*self.rows[bug.name])
        kinds: dict[str, list[float]] = {}
        for bug in filter(lambda it: it.name in self.gains, bugs):
            for kind in ["all", "with faults" if bug.needs_faults else "without faults"]:
                kinds.setdefault(f"{bug.group}, {kind}", []).append(self.gains[bug.name])
        if kinds:
            table("Cases", "Number", "Geometric mean of the rates, over the baseline's")
            for kind, gains in sorted(kinds.items()):
                row(kind, len(gains), f"{statistics.geometric_mean(gains):.2f}")

    def hunts(self, hunts: Sequence[Hunt]) -> None:
        rows = []
        try:
            for number, hunt in enumerate(hunts, 1):
                if hunt.version not in self.installed:
                    self.has_failed |= self.options.check
                    continue
                folder = self.fresh_folder(f"hunt-{number}-{hunt.version}")
                subject = Subject(ROOT / hunt.experiment, hunt.arguments, self.installed[hunt.version], folder)
                outcome = subject.search(self.options.first_seed, self.options.budget or HUNT_BUDGET, lambda _: False)
                self.has_failed |= self.options.check and bool(outcome.causes or outcome.error or outcome.gap)
                experiment = " ".join([Path(hunt.experiment).name, *hunt.arguments])
                rows.append([experiment, hunt.version, f"{outcome.cpu:.0f}", remarks(outcome, []) or "none"])
        finally:
            table("Experiment", "Version", "CPU s", "Failures")
            for cells in rows:
                row(*cells)


def choose(catalogue: Catalogue, options: argparse.Namespace) -> tuple[list[Bug], list[Hunt]]:
    known = [it.version for it in catalogue.hunts] if options.hunt else [*GROUPS, *catalogue.bugs]
    if unknown := [it for it in options.chosen if it not in known]:
        parser().error(f"the catalogue lacks {', '.join(unknown)}; it has {', '.join(known)}")
    if options.hunt:
        return [], [it for it in catalogue.hunts if it.version in (options.chosen or known)]
    chosen = options.chosen or (GROUPS if options.list else ["tuning"])
    bugs = [it for it in catalogue.bugs.values() if it.name in chosen or it.group in chosen]
    return sorted(bugs, key=lambda it: (it.group, it.name.zfill(2))), []


def main() -> bool:
    options = parser().parse_intermixed_args()
    catalogue = load(options.catalogue)
    bugs, hunts = choose(catalogue, options)
    if options.list:
        for bug in bugs:
            print(f"{bug.group} {bug.name}: {bug.title}")
        for hunt in hunts:
            print(hunt.version, hunt.experiment, *hunt.arguments)
        return True
    if options.results.exists() and not options.install:
        parser().error(f"{options.results} exists; name a new folder with --results")

    benchmark = Benchmark(catalogue, options)
    fixed = [it.fixed for it in bugs if options.witness]
    benchmark.install([*(it.affected for it in bugs), *fixed, *(it.version for it in hunts)])
    if options.install:
        for name, variables in benchmark.installed.items():
            print(f"{name}:", *(f"{key}={shlex.quote(value)}" for key, value in variables.items()))
        return True
    if not is_installed(RUMORMILL):
        return False
    if options.hunt:
        benchmark.hunts(hunts)
    else:
        benchmark.bugs(bugs)
    return not benchmark.has_failed


if __name__ == "__main__":
    # A search has no limit of its own, so it must not be left behind.
    for ending in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(ending, lambda number, _: sys.exit(128 + number))
    sys.exit(0 if main() else 1)
