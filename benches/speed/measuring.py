"""What the scripts of `cargo xtask bench` share: the binary, the cost of a command, servers, and missing peers."""

import contextlib
import functools
import json
import os
import shlex
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from importlib.util import find_spec
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
RUMORMILL = os.environ.get("RUMORMILL_BENCH_PROGRAM", str(TARGET / "release/rumormill"))
WAIT_SECONDS_MAX = 300


class Cost(NamedTuple):
    seconds: float
    # The peak of the largest process, or 0 if that is not measured.
    megabytes: float = 0


class Run(NamedTuple):
    """A command that has ended. Its costs include those of the children that it waited for."""

    code: int
    output: str
    wall: float
    cpu: float
    # The peak of the largest process.
    megabytes: float

    def json(self) -> Any:
        return json.loads(self.output)

    def cpu_cost(self) -> Cost:
        return Cost(self.cpu, self.megabytes)

    def wall_cost(self) -> Cost:
        return Cost(self.wall, self.megabytes)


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
        _, status, usage = os.wait4(child.pid, 0)
        wall = time.monotonic() - began
        child.returncode = os.waitstatus_to_exitcode(status)
        if child.returncode not in codes:
            errors.seek(0)
            sys.exit(f"{shlex.join(words)} ended with code {child.returncode}:\n{output}{errors.read()}")
    cpu = usage.ru_utime + usage.ru_stime
    return Run(child.returncode, output, wall, cpu, usage.ru_maxrss * 1024 / 1e6)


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


@contextlib.contextmanager
def serving(*command: object) -> Iterator[subprocess.Popen[str]]:
    """Runs a server, whose standard output the caller may read."""
    words = [str(word) for word in command]
    pipe = subprocess.PIPE
    with subprocess.Popen(words, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            yield process
        finally:
            process.terminate()


def ready_line(server: subprocess.Popen[str]) -> Any:
    """Returns the JSON that one of our servers prints once it is ready."""
    assert server.stdout
    return json.loads(server.stdout.readline())


def peak_megabytes(pid: int) -> float:
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) * 1024 / 1e6


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError
        time.sleep(0.005)


@functools.cache
def built(kind: str, name: str) -> Path:
    """Builds a `bench` or a `bin` of our workspace, and returns its executable."""
    # With the same packages as the binary's build, the libraries have the same features and are not compiled again.
    packages = ["--package=rumormill", "--package=rumormill-benches", "--package=gossip"]
    command = ["cargo", "build", "--release", "--locked", *packages, f"--{kind}={name}", "--message-format=json"]
    messages = [json.loads(line) for line in measure(*command, cwd=ROOT).output.splitlines()]
    return Path(next(message["executable"] for message in messages if message.get("executable")))


def skip(why: str) -> None:
    """Says what is not measured, in the form that `cargo xtask bench` counts."""
    print(f"skipped: {why}")


def is_installed(*programs: str) -> bool:
    """Whether all these programs exist. Reports each missing one as skipped."""
    missing = [program for program in programs if not shutil.which(program)]
    for program in missing:
        skip(f"{program} is not on PATH")
    return not missing


def can_import(*modules: str) -> bool:
    """Whether this Python has all these modules. Reports each missing one as skipped."""
    missing = [module for module in modules if find_spec(module) is None]
    for module in missing:
        skip(f"{sys.executable} lacks the module {module}")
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
