"""What the scripts of `cargo xtask bench` share: the binary, the cost of a command, tables, and missing peers."""

import contextlib
import json
import os
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Container, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
RUMORMILL = os.environ.get("RUMORMILL_BENCH_PROGRAM", str(TARGET / "release/rumormill"))


class Run(NamedTuple):
    """A command that has ended. Its costs include those of the children that it waited for."""

    code: int
    output: str
    wall: float
    cpu: float
    # The peak of the largest process.
    megabytes: float
    # The user time of its children alone, or 0 where the system does not tell.
    children_user: float

    def json(self) -> Any:
        return json.loads(self.output)


def user_time_of_children(pid: int) -> float:
    """Waits for a process to end without reaping it, and returns its `cutime`: see proc_pid_stat(5)."""
    if sys.platform != "linux":
        return 0
    os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
    after_name = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return int(after_name[13]) / os.sysconf("SC_CLK_TCK")


def measure(
    *command: object, cwd: Path | None = None, env: Mapping[str, str] | None = None, codes: Container[int] = (0,)
) -> Run:
    """Runs a command with `env` added to the environment. An exit code outside `codes` ends the benchmark."""
    words = [str(word) for word in command]
    with tempfile.TemporaryFile("w+", errors="replace") as errors:
        began = time.monotonic()
        child = subprocess.Popen(
            words, cwd=cwd, env={**os.environ, **(env or {})}, stdout=subprocess.PIPE, stderr=errors
        )
        assert child.stdout
        with child.stdout:
            output = child.stdout.read().decode(errors="replace")
        children_user = user_time_of_children(child.pid)
        _, status, usage = os.wait4(child.pid, 0)
        wall = time.monotonic() - began
        child.returncode = os.waitstatus_to_exitcode(status)
        if child.returncode not in codes:
            errors.seek(0)
            sys.exit(f"{shlex.join(words)} ended with code {child.returncode}:\n{output}{errors.read()}")
    cpu = usage.ru_utime + usage.ru_stime
    return Run(child.returncode, output, wall, cpu, usage.ru_maxrss * 1024 / 1e6, children_user)


@contextlib.contextmanager
def scratch() -> Iterator[Path]:
    """Works in a temporary folder, since commands leave runs and failures where they start."""
    previous = Path.cwd()
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        try:
            yield Path(folder)
        finally:
            os.chdir(previous)


def skip(why: str) -> None:
    """Says what is not measured, in the form that `cargo xtask bench` counts."""
    print(f"skipped: {why}")


def is_installed(*programs: str) -> bool:
    """Whether all these programs exist. Reports each missing one as skipped."""
    missing = [program for program in programs if not shutil.which(program)]
    for program in missing:
        skip(f"{program} is not on PATH")
    return not missing


def table(*columns: str) -> None:
    """Starts a Markdown table."""
    print()
    row(*columns)
    print("|-" * len(columns) + "|")


def row(*cells: object) -> None:
    print("| " + " | ".join(map(str, cells)) + " |")


def spread(values: Iterable[float], style: str = ".2f") -> str:
    """Formats the median with the range, as in `1.10 (0.99 to 1.15)`."""
    ordered = sorted(values)
    return f"{statistics.median(ordered):{style}} ({ordered[0]:{style}} to {ordered[-1]:{style}})"
