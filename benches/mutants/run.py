"""Scores the search on many cheap bugs, which nobody has chosen: mutants of protocols. See README.md."""

import argparse
import math
import os
import statistics
import sys
from collections.abc import Sequence

import scoring
import screening
from building import BASELINE, SOURCES, Engine, build
from catalogue import BUDGET, LIST, ORIGINAL, is_sealed, listed, subject_of
from measuring import row, table
from scoring import Shares
from trials import ALL_SEEDS, Journal, Result, Trial, in_parallel

# The searches of one mutant, from different first seeds.
STARTS = 10
LIMITS = {"1/30": 1 / 30, "1/10": 1 / 10, "1/3": 1 / 3, "1": 1}


def parser() -> argparse.ArgumentParser:
    it = argparse.ArgumentParser(prog="cargo xtask bench mutants", description=__doc__)
    it.add_argument("subjects", nargs="*", metavar="SUBJECT", help=f"some of {', '.join(SOURCES)}")
    it.add_argument("--baseline", action="store_true", help=f"also search with {BASELINE}, in alternation")
    it.add_argument("--jobs", type=int, default=os.cpu_count() or 1, metavar="N", help="searches at a time")
    what = it.add_mutually_exclusive_group()
    what.add_argument("--each", action="store_true", help="also print a row for each mutant")
    what.add_argument("--sealed", action="store_true", help="take the sealed half instead of the tuning half")
    what.add_argument("--screen", action="store_true", help=f"choose the mutants anew, and rewrite {LIST.name}")
    return it


def trials_of(mutant: str) -> list[Trial]:
    return [Trial(mutant, "guided", 1 + start * ALL_SEEDS, BUDGET) for start in range(STARTS)]


class Measurement:
    """The searches of some mutants by some engines."""

    def __init__(self, engines: Sequence[Engine], trials: Sequence[Trial], journal: Journal, jobs: int) -> None:
        self.engines = engines
        searches = [(engine, trial) for trial in trials for engine in engines]
        results = in_parallel(lambda search: journal.run(*search), searches, jobs)
        self.results = {(engine.name, trial): result for (engine, trial), result in zip(searches, results, strict=True)}

    def shares(self, engine: Engine, mutant: str) -> Shares:
        results = [(self.results[engine.name, trial], trial.budget) for trial in trials_of(mutant)]
        return [result.cpu / budget if result.failure else math.inf for result, budget in results]

    def print_score(self, mutants: Sequence[str]) -> None:
        table("Mutants", "Search", *(f"Found in {share} of the budget" for share in LIMITS))
        for engine in self.engines:
            shares = [self.shares(engine, mutant) for mutant in mutants]
            row(len(mutants), engine.name, *(scoring.found(shares, limit).text() for limit in LIMITS.values()))

    def print_comparison(self, mutants: Sequence[str]) -> None:
        table(f"More than {BASELINE}", "More in a third of its time", "Speed-up")
        ours, theirs = ([self.shares(engine, mutant) for mutant in mutants] for engine in self.engines)
        gains = [scoring.gain(ours, limit, theirs).text("+.1f") for limit in [1, 1 / 3]]
        row(*gains, scoring.speed_up(ours, theirs).text(".2f"))

    def print_each(self, mutants: Sequence[str]) -> None:
        def cell(engine: Engine, mutant: str) -> str:
            shares = self.shares(engine, mutant)
            return f"{sum(share <= 1 for share in shares)}, {statistics.median_high(shares) * BUDGET:.2f}"

        table("Mutant", *(f"{engine.name}: finds, median CPU s" for engine in self.engines))
        for mutant in mutants:
            row(mutant, *(cell(engine, mutant) for engine in self.engines))

    def print_doubts(self) -> bool:
        """Returns whether the score is sound. A failure of an original would also count as a find in its mutants."""
        is_sound = True
        for (engine, trial), result in self.results.items():
            if trial.mutant.endswith(ORIGINAL) and (result.failure or result.error):
                print(f"\n{engine}: {trial.mutant} does not pass: {result.failure or result.error}")
                is_sound = False
            elif result.error:
                print(f"\n{engine}: a search in {subject_of(trial.mutant)} counts as a miss: {result.error}")
        print(f"\nThe searches have taken {sum(it.cpu for it in self.results.values()) / 60:.0f} CPU minutes.")
        return is_sound


def measure(engines: Sequence[Engine], mutants: list[str], options: argparse.Namespace) -> bool:
    originals = [trials_of(subject + ORIGINAL)[0] for subject in sorted(set(map(subject_of, mutants)))]
    trials = [*originals, *(trial for mutant in mutants for trial in trials_of(mutant))]
    measurement = Measurement(engines, trials, Journal(), options.jobs)
    if options.each:
        measurement.print_each(mutants)
    measurement.print_score(mutants)
    if options.baseline:
        measurement.print_comparison(mutants)
    return measurement.print_doubts()


def screen(engine: Engine, jobs: int) -> None:
    journal = Journal()
    broken: dict[str, Result] = {}
    for of_subject in in_parallel(lambda it: screening.screen(engine, journal, it), SOURCES, jobs):
        broken |= of_subject
    LIST.write_text("".join(f"{mutant}\t{result.failure}\n" for mutant, result in screening.choose(broken).items()))


def main() -> bool:
    options = parser().parse_intermixed_args()
    if options.jobs < 1:
        parser().error("--jobs must be at least 1")
    if options.screen and (options.subjects or options.baseline):
        parser().error("--screen takes all subjects, and today's search")
    half = [mutant for mutant in listed() if is_sealed(mutant) == options.sealed]
    subjects = sorted(set(map(subject_of, half)))
    if unknown := [it for it in options.subjects if it not in subjects]:
        parser().error(f"this half has no mutant of {', '.join(unknown)}; it has some of {', '.join(subjects)}")
    engines = [build(is_baseline=False), *([build(is_baseline=True)] if options.baseline else [])]
    if options.screen:
        screen(engines[0], options.jobs)
        return True
    return measure(engines, [it for it in half if subject_of(it) in (options.subjects or subjects)], options)


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
