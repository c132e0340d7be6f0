"""The score of a search: how many mutants it finds within a share of their budgets, and how certain that is."""

import math
import random
import statistics
from collections.abc import Sequence
from typing import NamedTuple

# For one mutant: the share of the budget that each of its searches has needed. A miss is infinite.
Shares = Sequence[float]

RESAMPLES = 2000


class Estimate(NamedTuple):
    """A value with its 95 % confidence interval."""

    value: float
    low: float
    high: float

    def text(self, style: str = ".1f") -> str:
        return f"{self.value:{style}} ({self.low:{style}} to {self.high:{style}})"


def total(of_each_mutant: Sequence[float]) -> Estimate:
    """The interval is a bootstrap over mutants (Efron, 1979), since a result should hold for other bugs too."""
    rng = random.Random(1)
    sums = sorted(sum(rng.choices(of_each_mutant, k=len(of_each_mutant))) for _ in range(RESAMPLES))
    return Estimate(sum(of_each_mutant), sums[RESAMPLES // 40], sums[-1 - RESAMPLES // 40])


def chance(shares: Shares, limit: float) -> float:
    return statistics.mean(share <= limit for share in shares)


def found(mutants: Sequence[Shares], limit: float) -> Estimate:
    """The number that one search of each would find within this share of its budget."""
    return total([chance(shares, limit) for shares in mutants])


def gain(ours: Sequence[Shares], limit: float, baseline: Sequence[Shares]) -> Estimate:
    """How many more we find within this share than the baseline does within the whole budget."""
    return total([chance(new, limit) - chance(old, 1) for new, old in zip(ours, baseline, strict=True)])


def speed_up(ours: Sequence[Shares], baseline: Sequence[Shares]) -> Estimate:
    """The geometric mean of the ratios of CPU time. A miss counts as its budget, which understates a difference."""

    def log_time(shares: Shares) -> float:
        return math.log(statistics.mean(min(share, 1) for share in shares))

    logs = total([log_time(old) - log_time(new) for new, old in zip(ours, baseline, strict=True)])
    return Estimate(*(math.exp(it / len(ours)) for it in logs))
