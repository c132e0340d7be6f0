"""Runs experiments from pytest or unittest.

These functions call the program `$RUMORMILL`, or else the `rumormill` that this package's wheel installed, or else the
one on `PATH`. It runs the protocol with the interpreter of the tests. Keyword arguments are the experiment's parameters
or the command's options.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import warnings
from collections.abc import Iterable, Mapping
from typing import Any

__all__ = ["explore", "prove", "run"]

# With one of these options, `run` is not asked for the saved run.
_OF_ONE_RUN = {"as", "peers_per_process", "seed", "speed", "steps"}


def explore(experiment: str | os.PathLike[str], seeds: range = range(1, 101), **options: object) -> dict[str, Any]:
    """Searches the seeds for a failure, and returns the JSON summary.

    Raises AssertionError with the shrunk failure, or with the reason why the search is inconclusive.
    """
    __tracebackhide__ = True
    if isinstance(seeds, int):
        raise TypeError(f"seeds must be a range; for seeds 1 to {seeds}, write range(1, {seeds + 1})")
    if not seeds or seeds.step != 1:
        raise ValueError("seeds must be a range with step 1 that is not empty")
    found, passed = _command("explore", experiment, {"seeds": f"{seeds[0]}..{seeds[-1]}", **options})
    if failure := found["failure"]:
        steps = failure["explanation"] if os.environ.get("RUMORMILL_STEPS", "0") not in ("", "0") else []
        lines = [*failure["screen"], *steps, "", f"To keep it as a test: {failure['test']}"]
        raise AssertionError("\n".join(lines))
    if differing := found["nondeterminism"]:
        raise AssertionError(f"seed {differing['seed']}: {differing['text']}")
    if gap := found.get("inconclusive"):
        raise AssertionError(f"inconclusive: {gap['text']}")
    if not passed or not found["checked"]:
        raise AssertionError("nothing was checked")
    return found


def prove(
    experiment: str | os.PathLike[str],
    budgets: Mapping[str, int] | None = None,
    symmetry: Iterable[Iterable[int]] = (),
    **options: object,
) -> dict[str, Any]:
    """Checks every execution within budgets such as `{"timeouts": 2, "crashes": 1}`, and returns the JSON verdict.

    Without budgets it raises them until `time_budget` ends. `symmetry` has groups of interchangeable peers. Raises
    AssertionError with a shortest counterexample, or with the reason why the check is no proof. If the experiment
    allows what was sampled, the verdict lists the properties under "held", and none under "proved".
    """
    __tracebackhide__ = True
    flags = [f"--symmetry={','.join(map(str, group))}" for group in symmetry]
    if budgets is not None:
        flags.append(f"--budgets={','.join(f'{kind}={count}' for kind, count in budgets.items())}")
    verdict, passed = _command("explore", experiment, options, "--exhaustive", *flags)
    if not passed:
        saved = verdict["counterexample"]
        raise AssertionError(verdict["text"] + (f"\nTo keep it as a test: {saved['test']}" if saved else ""))
    return verdict


def run(experiment: str | os.PathLike[str], **options: object) -> dict[str, Any]:
    """Runs one seed, such as a saved failure. Raises AssertionError unless it completes, or returns the JSON report.

    A saved failure is then verified on today's files: runs with other timings must pass too, and so must a new search
    that checks the failed property. The report has that verdict under "verification".
    """
    __tracebackhide__ = True
    report, passed = _command("run", experiment, options, "--no-record")
    if report["is_saved_failure"] and not _OF_ONE_RUN & options.keys():
        verdict = report["verification"] = _command("verify", experiment, options)[0]["failures"][0]
        if verdict["search_passed"]:
            print(f"The saved failure with seed {report['seed']}: {verdict['text']}.")
            return report
        if passed:
            raise AssertionError("\n".join([verdict["text"], *verdict["screen"]]))
    if why := report.get("inconclusive"):
        raise AssertionError(f"seed {report['seed']} is inconclusive: {why['text']}")
    if not passed:
        raise AssertionError(
            f"seed {report['seed']}: {_reason(report['outcome'], report['violations'], report['error'])}"
        )
    return report


def _reason(outcome: str, violations: list[Any], error: str | None) -> str:
    violated = [f"{it['property']} was violated: {it['text']}" for it in violations if it]
    return "\n".join(violated) or error or f"the run ended as {outcome}"


def _binary() -> str:
    """Returns the path of the wheel's binary, which need not be on `PATH`, or else the binary's name."""
    from importlib import metadata  # It is slow to import, and every protocol's process loads this module.

    wheel = next(iter(metadata.distributions(name="rumormill")), None)
    paths = (str(file.locate()) for file in (wheel and wheel.files) or () if file.name == "rumormill")
    return next(filter(os.path.isfile, paths), "rumormill")


def _command(
    name: str, experiment: str | os.PathLike[str], options: dict[str, object], *flags: str
) -> tuple[dict[str, Any], bool]:
    """Returns a command's JSON document, and whether the command succeeded."""
    arguments = [os.environ.get("RUMORMILL") or _binary(), name, os.fspath(experiment), "--json", *flags]
    for option, value in options.items():
        arguments.append(f"--{option.replace('_', '-')}={json.dumps(value) if isinstance(value, bool) else value}")
    environment = {"RUMORMILL_PYTHON": sys.executable, **os.environ, "CLICOLOR_FORCE": "0"}
    try:
        done = subprocess.run(arguments, env=environment, capture_output=True, encoding="utf-8", check=False)
    except FileNotFoundError:
        raise RuntimeError(f"{arguments[0]} was not found; install it, or set RUMORMILL to its path") from None
    if done.returncode not in (0, 1, 3) or not done.stdout:
        raise RuntimeError(done.stderr.strip())
    for line in done.stderr.splitlines():
        if line.startswith("warning: "):
            warnings.warn(line.removeprefix("warning: "), stacklevel=3)
    return json.loads(done.stdout), done.returncode == 0
