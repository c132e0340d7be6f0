"""Times `ring put` of many small files, and measures a node's memory with large ones.

Usage: cargo xtask bench ring-files
"""

import contextlib
import filecmp
import json
import random
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from measuring import RUMORMILL, Run, measure, scratch


class Node(NamedTuple):
    pid: int
    url: str

    def run(self, *arguments: str) -> Run:
        return measure(RUMORMILL, "ring", *arguments, "--server", self.url)

    def peak_megabytes(self) -> float:
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) * 1024 / 1e6


@contextlib.contextmanager
def ring(size: int) -> Iterator[Node]:
    """Starts a new ring in a scratch folder, and yields its first node."""
    with scratch(), contextlib.ExitStack() as stack:
        nodes: list[Node] = []
        for number in range(size):
            join = [f"--join={first.url.removeprefix('http://')}" for first in nodes[:1]]
            command = [RUMORMILL, "ring", "node", "--json", "--listen=127.0.0.1:0", f"--dir={number}", *join]
            process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
            stack.callback(process.kill)
            assert process.stdout is not None
            nodes.append(Node(process.pid, json.loads(process.stdout.readline())["http"]))
        time.sleep(2)
        yield nodes[0]


def small_files() -> None:
    with ring(3) as node:
        for number in range(10_000):
            path = Path("files", str(number % 100), str(number))
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(random.randbytes(1024))
        print(f"10,000 files of 1 KiB on three nodes: {node.run('put', 'files').wall:.1f} s")


def large_files() -> None:
    with ring(1) as node:
        for name in ["one", "two"]:
            with Path(name).open("wb") as file:
                file.writelines(random.randbytes(1_000_000) for _ in range(1000))
            print(f"a file of 1 GB on one node: {node.run('put', name, '--key', name).wall:.1f} s")
        node.run("get", "one", "-o", "copy")
        assert filecmp.cmp("one", "copy", shallow=False)
        node.run("delete", "one")
        node.run("gc")
        print(f"that node's peak memory, after reading one file and collecting it: {node.peak_megabytes():.0f} MB")


if __name__ == "__main__":
    small_files()
    large_files()
