"""A power cut empties the nodes.conf of Redis or Valkey, and the node starts again with a new id and no peers.

Usage, as root: python3 redis_empty_nodes_conf.py redis-server|valkey-server [FILE_SYSTEM [MOUNT_OPTIONS]]
The default file system is xfs. The exit code is 1 if the bug appears.

After a change that sets CLUSTER_TODO_SAVE_CONFIG without CLUSTER_TODO_FSYNC_CONFIG, `clusterSaveConfig` renames a file
that it has not synced over nodes.conf. The rename can reach the disk long before the data, and `clusterLoadConfig`
takes an empty file for a first start.

The server runs on a disk image. A copy of the mounted image has what a power cut would leave.
"""

import contextlib
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

HOST = "127.0.0.1"


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True)


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


@contextlib.contextmanager
def mounted(image: Path, options: str) -> Iterator[Path]:
    folder = image.with_suffix("")
    folder.mkdir()
    run("mount", "-o", f"loop,{options}", image, folder)
    try:
        yield folder
    finally:
        run("umount", folder)


@contextlib.contextmanager
def node(program: str, folder: Path) -> Iterator[Callable[[str], str]]:
    port = free_port()
    options = f"--bind {HOST} --port {port} --cluster-port {free_port()} --cluster-enabled yes"
    options += " --cluster-require-full-coverage no --appendonly yes --appendfsync always"

    def ask(command: str) -> str:
        with socket.create_connection((HOST, port)) as connection, connection.makefile("rb") as replies:
            connection.sendall(f"{command}\r\n".encode())
            line = replies.readline().decode()
            if line.startswith("-"):
                raise RuntimeError(line)
            return replies.read(int(line[1:])).decode().strip() if line.startswith("$") else line

    with subprocess.Popen([program, *options.split()], cwd=folder, stdout=subprocess.DEVNULL) as server:
        try:
            time.sleep(2)
            yield ask
        finally:
            server.kill()


def main(program: str, file_system: str = "xfs", options: str = "defaults") -> bool:
    with tempfile.TemporaryDirectory() as scratch:
        disk, copy = Path(scratch, "disk.img"), Path(scratch, "copy.img")
        run("truncate", "--size=300M", disk)
        run(f"mkfs.{file_system}", "-q", disk)
        with mounted(disk, options) as folder, node(program, folder) as ask:
            ask("CLUSTER ADDSLOTSRANGE 1 16383")
            while "cluster_state:ok" not in ask("CLUSTER INFO"):
                time.sleep(0.1)
            ask("CLUSTER SAVECONFIG")
            run("sync", "--file-system", folder)
            ask("CLUSTER ADDSLOTS 0")
            # The sync of the append-only file commits the file system's journal, and with it the rename.
            ask("SET key value")
            before = ask("CLUSTER NODES")
            time.sleep(3)
            run("cp", disk, copy)
        with mounted(copy, options) as folder:
            size = (folder / "nodes.conf").stat().st_size
            with node(program, folder) as ask:
                after = ask("CLUSTER NODES")
    print(f"before: {before}\nthe power cut leaves {size} bytes in nodes.conf\nafter:  {after}")
    has_bug = before.split()[0] != after.split()[0]
    print("BUG: the node has lost its identity" if has_bug else "the node has kept its identity")
    return has_bug


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
