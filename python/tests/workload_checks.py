"""Loads a workload of examples/workloads, and writes histories for its checks."""

import math
import runpy
import sys
from pathlib import Path
from unittest.mock import patch

from rumormill._workload import Operation


def load(server):
    """Returns the workload's names, and its checks without their prefix."""
    folder = Path(__file__).parents[2] / "examples/workloads" / server
    with patch.object(sys, "path", [str(folder), *sys.path]), patch.dict(sys.modules):
        workload = runpy.run_path(str(folder / "workload.py"))
    return workload, {name.removeprefix("check_"): it for name, it in workload.items() if name.startswith("check_")}


def history(calls):
    """One call follows another. A result of "info" or "fail" is the call's type."""
    return [
        Operation(id, f, value, result, None, id, math.inf if result == "info" else id + 0.5)
        if result in ("info", "fail")
        else Operation(id, f, value, "ok", result, id, id + 0.5)
        for id, (f, value, result) in enumerate(calls)
    ]
