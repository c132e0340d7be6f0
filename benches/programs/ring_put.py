"""Times `ring put` of 10,000 files of 1 KiB on a new ring of three nodes. Usage: ring_put.py RUMORMILL..."""

import contextlib
import json
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path


def measure(program: str, files: Path) -> float:
    with contextlib.ExitStack() as stack:
        folder, servers = stack.enter_context(tempfile.TemporaryDirectory()), list[str]()
        for number in range(3):
            join = [f"--join={server.removeprefix('http://')}" for server in servers[:1]]
            command = [program, "ring", "node", "--json", "--listen=127.0.0.1:0", f"--dir={folder}/{number}", *join]
            node = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
            stack.callback(node.kill)
            assert node.stdout is not None
            servers.append(json.loads(node.stdout.readline())["http"])
        time.sleep(2)
        started = time.monotonic()
        subprocess.run([program, "ring", "put", str(files), "--server", servers[0]], check=True, capture_output=True)
        return time.monotonic() - started


def main() -> None:
    with tempfile.TemporaryDirectory() as files:
        for number in range(10_000):
            path = Path(files, str(number % 100), str(number))
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(random.randbytes(1024))
        for program in sys.argv[1:]:
            print(f"{program}: {measure(program, Path(files)):.1f} s", flush=True)


if __name__ == "__main__":
    main()
