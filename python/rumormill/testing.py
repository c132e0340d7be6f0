"""Runs experiments from pytest or unittest.

These functions call the program `$RUMORMILL`, or `rumormill` from `PATH`, which runs the protocol with the interpreter
of the tests. Keyword arguments are the experiment's parameters or the command's options.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from typing import Any

__all__ = ["explore", "run"]


def explore(experiment: str | os.PathLike[str], seeds: range = range(1, 101), **options: object) -> dict[str, Any]:
    """Searches the seeds for a failure. Raises AssertionError with the shrunk one, or returns the JSON summary."""
    __tracebackhide__ = True
    if not seeds or seeds.step != 1:
        raise ValueError("seeds must be a range with step 1 that is not empty")
    found, passed = _command("explore", experiment, {"seeds": f"{seeds[0]}..{seeds[-1]}", **options})
    if failure := found["failure"]:
        why = _reason(failure["outcome"], [failure["violation"]], failure["error"])
        lines = [f"seed {failure['seed']}: {why}", *failure["explanation"], f"To keep it as a test: {failure['test']}"]
        raise AssertionError("\n".join(lines))
    if differing := found["nondeterminism"]:
        raise AssertionError(f"seed {differing['seed']}: {differing['text']}")
    if not passed or not found["checked"]:
        raise AssertionError("nothing was checked")
    return found


def run(experiment: str | os.PathLike[str], **options: object) -> dict[str, Any]:
    """Runs one seed, such as a saved failure. Raises AssertionError unless it completes, or returns the JSON report."""
    __tracebackhide__ = True
    report, passed = _command("run", experiment, options, "--no-record")
    if not passed:
        raise AssertionError(
            f"seed {report['seed']}: {_reason(report['outcome'], report['violations'], report['error'])}"
        )
    return report


def _reason(outcome: str, violations: list[Any], error: str | None) -> str:
    violated = [f"{it['property']} was violated: {it['text']}" for it in violations if it]
    return "\n".join(violated) or error or f"the run ended as {outcome}"


def _command(
    name: str, experiment: str | os.PathLike[str], options: dict[str, object], *flags: str
) -> tuple[dict[str, Any], bool]:
    """Returns a command's JSON document, and whether the command succeeded."""
    arguments = [os.environ.get("RUMORMILL", "rumormill"), name, os.fspath(experiment), "--json", *flags]
    for option, value in options.items():
        arguments.append(f"--{option.replace('_', '-')}={json.dumps(value) if isinstance(value, bool) else value}")
    environment = {"RUMORMILL_PYTHON": sys.executable, **os.environ}
    try:
        done = subprocess.run(arguments, env=environment, capture_output=True, encoding="utf-8", check=False)
    except FileNotFoundError:
        raise RuntimeError(f"{arguments[0]} was not found; install it, or set RUMORMILL to its path") from None
    if done.returncode not in (0, 1) or not done.stdout:
        raise RuntimeError(done.stderr.strip())
    return json.loads(done.stdout), done.returncode == 0
