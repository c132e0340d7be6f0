"""Runs a command for some CPU time, counting its whole process tree. Unlike wall time, that holds on a busy machine."""

import contextlib
import os
import select
import signal
import subprocess
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

SHORTEST_WAIT = 0.2
# The wall time after which a command that uses no CPU time hangs.
IDLE_LIMIT = 300


def cpu_of_tree(root: int) -> float:
    """The seconds of a process and its descendants, including those that they have reaped: see proc_pid_stat(5)."""
    ticks, children = {}, defaultdict(list)
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):
            after_name = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
            children[int(after_name[1])].append(pid)
            ticks[pid] = sum(map(int, after_name[11:15]))
    tree = [root]
    for pid in tree:
        tree.extend(children.pop(pid, []))
    return sum(ticks.get(pid, 0) for pid in tree) / os.sysconf("SC_CLK_TCK")


class Metered:
    """A running command. Its standard output goes to a file, and it runs in that file's folder."""

    def __init__(self, command: Sequence[str], variables: Mapping[str, str], output: Path) -> None:
        # Cargo sets this for `xtask`. Hosts would inherit it, and have other runs than without Cargo.
        inherited = {name: value for name, value in os.environ.items() if name != "LD_LIBRARY_PATH"}
        with output.open("wb") as file:
            self.process = subprocess.Popen(
                command,
                cwd=output.parent,
                env={**inherited, **variables},
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=subprocess.PIPE,
            )
        assert self.process.stderr
        self.pipe = self.process.stderr
        # Its standard error so far.
        self.errors = ""
        # The seconds that it had used when it last printed something, or when `run_for` ended.
        self.cpu = 0.0
        self.has_ended = False

    def run_for(self, seconds: float) -> Iterator[str]:
        """Yields `errors` whenever they grow, until the command has used that much more CPU time, ends or hangs."""
        limit, active_at = self.cpu + seconds, time.monotonic()
        while not self.has_ended and self.cpu < limit and time.monotonic() < active_at + IDLE_LIMIT:
            soonest_end = (limit - self.cpu) / (os.cpu_count() or 1)
            is_readable = select.select([self.pipe], [], [], min(max(soonest_end, SHORTEST_WAIT), IDLE_LIMIT))[0]
            if (cpu := cpu_of_tree(self.process.pid)) > self.cpu:
                self.cpu, active_at = cpu, time.monotonic()
            if is_readable:
                data = os.read(self.pipe.fileno(), 1 << 16)
                self.has_ended = not data
                self.errors += data.decode(errors="replace")
                yield self.errors

    def wait(self, seconds: float) -> None:
        for _ in self.run_for(seconds):
            pass

    def interrupt(self) -> None:
        if not self.has_ended:
            os.kill(self.process.pid, signal.SIGINT)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.pipe.close()
