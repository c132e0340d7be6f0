"""Times our side of a job and its peer's in turn, and makes the table of all comparisons."""

import time
from collections.abc import Callable, Sequence
from statistics import median
from typing import NamedTuple

from measuring import Cost, row, table

# A comparison repeats its pair of runs for this long, or this often.
SECONDS_OF_ROUNDS = 5
ROUNDS_MAX = 9

# Time and memory may grow this much faster than the input, which allows for noise and for the processor's caches.
GROWTH_MAX = 1.5


class Job(NamedTuple):
    # What is done, with `{}` for the size of the input.
    work: str
    interface: str
    # A peer does the same job. A text that starts with "baseline" names the least that the job could cost.
    peer: str


class Result(NamedTuple):
    """The medians of one size."""

    size: int
    ours: Cost
    # Our speed divided by the peer's.
    ratio: float


class Row(NamedTuple):
    job: Job
    results: list[Result]

    def worst_ratio(self) -> float:
        return min(result.ratio for result in self.results)

    def work(self) -> str:
        return self.job.work.format(" / ".join(f"{result.size:,}" for result in self.results))

    def cells(self) -> list[str]:
        ratios = " / ".join(rounded(result.ratio) for result in self.results)
        seconds = " / ".join(rounded(result.ours.seconds) for result in self.results)
        megabytes = " / ".join(f"{result.ours.megabytes:,.0f}" for result in self.results if result.ours.megabytes)
        return [self.work(), self.job.interface, self.job.peer, ratios, seconds, megabytes]

    def outgrown(self) -> list[str]:
        """Returns what grows faster than the input."""
        small, large = self.results[0], self.results[-1]
        allowed = GROWTH_MAX * large.size / small.size
        growths = zip(["time", "memory"], small.ours, large.ours, strict=True)
        return [f"{name} {after / before:.0f}-fold" for name, before, after in growths if after > before * allowed]


def rounded(number: float) -> str:
    """Keeps two significant digits, without an exponent."""
    return f"{float(f'{number:.2g}'):,.10f}".rstrip("0").rstrip(".")


def tenfold(usual: int) -> list[int]:
    return [usual, 10 * usual]


def results_of(size: int, ours: list[Sequence[Cost]], theirs: list[Sequence[Cost]]) -> list[Result]:
    """Returns the medians of each job, given the costs of all jobs in each round."""
    results = []
    for our_costs, their_costs in zip(zip(*ours, strict=True), zip(*theirs, strict=True), strict=True):
        # The ratio of each pair cancels out the drift of a shared machine.
        ratios = [their.seconds / our.seconds for our, their in zip(our_costs, their_costs, strict=True)]
        cost = Cost(median(cost.seconds for cost in our_costs), median(cost.megabytes for cost in our_costs))
        results.append(Result(size, cost, median(ratios)))
    return results


class Comparisons:
    def __init__(self, words: Sequence[str] = ()) -> None:
        """Measures only the jobs whose texts have all of these words."""
        self.words = words
        self.rows: list[Row] = []

    def add(self, job: Job, sizes: Sequence[int], ours: Callable[[int], Cost], theirs: Callable[[int], Cost]) -> None:
        self.add_all([job], sizes, lambda size: [ours(size)], lambda size: [theirs(size)])

    def add_all(
        self,
        jobs: Sequence[Job],
        sizes: Sequence[int],
        ours: Callable[[int], Sequence[Cost]],
        theirs: Callable[[int], Sequence[Cost]],
    ) -> None:
        """Compares jobs that are measured together. Each side returns a cost for each job."""
        if not any(all(word in " ".join(job) for word in self.words) for job in jobs):
            return
        rows = [Row(job, []) for job in jobs]
        for size in sizes:
            our_rounds: list[Sequence[Cost]] = []
            their_rounds: list[Sequence[Cost]] = []
            deadline = time.monotonic() + SECONDS_OF_ROUNDS
            while len(our_rounds) < ROUNDS_MAX and time.monotonic() < deadline:
                our_rounds.append(ours(size))
                their_rounds.append(theirs(size))
            for each, result in zip(rows, results_of(size, our_rounds, their_rounds), strict=True):
                each.results.append(result)
        for each in rows:
            print("measured:", "; ".join(each.cells()))
        self.rows += rows

    def print(self) -> None:
        table("Work", "Through", "Beside", "Ratio", "Seconds", "MB")
        for each in sorted(self.rows, key=Row.worst_ratio):
            row(*each.cells())
        print()
        for each in self.rows:
            if outgrown := each.outgrown():
                print(f"Grows faster than its input: {each.work()} ({', '.join(outgrown)})")
