"""Chooses the benchmark's mutants: those that pass without faults, and that a search has broken."""

import re
import subprocess

from building import Engine
from catalogue import ORIGINAL, hash_of
from trials import Journal, Result, Trial, protocol_command

# No measurement comes to these seeds, so a mutant is not kept for its luck in one.
FIRST_SEED = 10**12

# A mutant of a protocol that so few seeds break without guidance cannot tell two searches apart.
EASY_SEEDS = 30
EASY_BUDGET = 1
# The CPU seconds for one mutant of a protocol in each round, and for all mutants of that protocol.
ROUNDS = [0.5, 5]
ROUND_BUDGET = 250

# The seeds without faults that a mutant must pass, and the CPU seconds within which it must end them.
CALM_SEEDS = 300
CALM_BUDGET = 10

MUTANTS_MAX = 125

Broken = dict[str, Result]


def differing_in_protocol(engine: Engine, protocol: str) -> list[str]:
    command = protocol_command(engine, Trial(protocol + ORIGINAL, "guided", FIRST_SEED, budget=0, seeds=400))
    names = list(engine.candidates)
    return [names[int(number)] for number in subprocess.check_output(command).split()]


def screen(engine: Engine, journal: Journal, protocol: str) -> Broken:
    def passes_without_faults(mutant: str) -> bool:
        return journal.run(engine, Trial(mutant, "calm", FIRST_SEED, CALM_BUDGET, CALM_SEEDS)).has_passed

    def is_hard(mutant: str) -> bool:
        trial = Trial(mutant, "unguided", FIRST_SEED, EASY_BUDGET, EASY_SEEDS)
        return journal.run(engine, trial).has_passed

    hard = sorted(filter(is_hard, differing_in_protocol(engine, protocol)), key=hash_of)
    broken: Broken = {}
    for budget in ROUNDS:
        spent = 0.0
        for mutant in [it for it in hard if it not in broken]:
            if spent > ROUND_BUDGET:
                break
            result = journal.run(engine, Trial(mutant, "guided", FIRST_SEED, budget))
            spent += result.cpu
            if result.failure:
                broken[mutant] = result
    return {mutant: result for mutant, result in broken.items() if passes_without_faults(mutant)}


def line_of(mutant: str) -> str:
    """The mutants of one line of source are mostly one bug, which would then be in both halves."""
    found = re.search(r"\S*\.rs:\d+", mutant)
    return found[0] if found else mutant


def choose(broken: Broken) -> Broken:
    """Keeps one mutant of each line, and of those the ones that took longest."""
    one_each = {line_of(mutant): mutant for mutant in sorted(broken, key=hash_of)}.values()
    slowest = sorted(one_each, key=lambda it: -broken[it].cpu)[:MUTANTS_MAX]
    return {mutant: broken[mutant] for mutant in sorted(slowest)}
