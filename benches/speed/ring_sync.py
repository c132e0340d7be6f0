"""Prints the seconds from a change in one device's folder until another device has it.

Usage: unshare --map-root-user --net python3 ring_sync.py (rumormill | syncthing) (files | megabytes) SIZE

The second device gets a network namespace of its own. Each device of ours runs a ring node and `ring sync`. After a
large file, one byte is inserted into it.
"""

import contextlib
import filecmp
import json
import os
import random
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path

from measuring import RUMORMILL, is_listening, wait_until

ADDRESSES = ["10.9.0.1", "10.9.0.2"]
SYNCTHING_CONFIG = """<configuration version="36">
<folder id="shared" path="{folder}" fsWatcherEnabled="false"><device id="{ids[0]}"/><device id="{ids[1]}"/></folder>
<device id="{ids[0]}"><address>tcp://10.9.0.1:22000</address></device>
<device id="{ids[1]}"><address>tcp://10.9.0.2:22000</address></device>
<gui enabled="true"><address>127.0.0.1:8384</address><apikey>key</apikey></gui>
<options>
<listenAddress>tcp://{address}:22000</listenAddress><reconnectionIntervalS>5</reconnectionIntervalS>
<globalAnnounceEnabled>false</globalAnnounceEnabled><localAnnounceEnabled>false</localAnnounceEnabled>
<relaysEnabled>false</relaysEnabled><natEnabled>false</natEnabled><autoUpgradeIntervalH>0</autoUpgradeIntervalH>
<urAccepted>-1</urAccepted><crashReportingEnabled>false</crashReportingEnabled><startBrowser>false</startBrowser>
<setLowPriority>false</setLowPriority>
</options>
</configuration>"""


class Devices(contextlib.ExitStack):
    """Two folders, and the processes on their devices."""

    def __init__(self, second: list[str]) -> None:
        super().__init__()
        self.prefixes = [[], second]
        self.root = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.folders = [self.root / f"{device}/shared" for device in range(2)]
        for folder in self.folders:
            folder.mkdir(parents=True)

    def start(self, device: int, command: list[str], stdout: int = subprocess.DEVNULL) -> subprocess.Popen[bytes]:
        process = self.enter_context(subprocess.Popen(self.prefixes[device] + command, stdout=stdout))
        self.callback(process.terminate)
        return process


def start_ours(devices: Devices) -> Callable[[], object]:
    join: list[str] = []
    for device, folder in enumerate(devices.folders):
        options = ["--json", "--open", f"--listen={ADDRESSES[device]}:7300", f"--dir={folder.parent}/node", *join]
        node = devices.start(device, [RUMORMILL, "ring", "node", *options], subprocess.PIPE)
        assert node.stdout is not None
        join = [f"--join={json.loads(node.stdout.readline())['contact']}"]
    time.sleep(2)
    for device, folder in enumerate(devices.folders):
        options = ["--name=shared", "--json", "--server=127.0.0.1:7300"]
        devices.start(device, [RUMORMILL, "ring", "sync", str(folder), *options])
    return lambda: None


def start_syncthing(devices: Devices) -> Callable[[], object]:
    """Returns a function that starts a scan, which spares Syncthing the ten seconds that its watcher waits."""
    homes = [f"--home={folder.parent}/syncthing" for folder in devices.folders]
    for home in homes:
        subprocess.run(["syncthing", "generate", home, "--no-default-folder"], check=True, capture_output=True)
    ids = [subprocess.check_output(["syncthing", "serve", home, "--device-id"], text=True).strip() for home in homes]
    for device, folder in enumerate(devices.folders):
        config = SYNCTHING_CONFIG.format(folder=folder, ids=ids, address=ADDRESSES[device])
        (folder.parent / "syncthing/config.xml").write_text(config)
        (folder / ".stfolder").mkdir()
        devices.start(device, ["syncthing", "serve", homes[device], "--no-browser", "--no-restart"])

    def scan() -> None:
        request = urllib.request.Request("http://127.0.0.1:8384/rest/db/scan", b"", {"X-API-Key": "key"})
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()

    wait_until(lambda: is_listening(8384))
    return scan


def transfer(devices: Devices, scan: Callable[[], object], top: str, files: dict[str, bytes]) -> float:
    """Writes files at or below `top` outside of the first folder, moves them into it, and waits for the second."""
    for name, content in files.items():
        (devices.root / name).parent.mkdir(parents=True, exist_ok=True)
        (devices.root / name).write_bytes(content)
    os.sync()
    # The change falls at a random moment between two polls.
    time.sleep(1 + random.random())
    pending = [(devices.folders[1] / name, len(content)) for name, content in files.items()]

    def has_arrived() -> bool:
        while pending and pending[-1][0].exists() and pending[-1][0].stat().st_size == pending[-1][1]:
            pending.pop()
        return not pending

    started = time.monotonic()
    (devices.root / top).rename(devices.folders[0] / top)
    scan()
    wait_until(has_arrived)
    seconds = time.monotonic() - started
    assert all(filecmp.cmp(devices.folders[0] / name, devices.folders[1] / name, shallow=False) for name in files)
    return seconds


def make_changes(second: list[str], tool: str, change: str, size: int) -> None:
    with Devices(second) as devices:
        scan = start_ours(devices) if tool == "rumormill" else start_syncthing(devices)
        transfer(devices, scan, "warm-up", {"warm-up": b"connected"})
        if change == "files":
            files = {f"small/{number % 100}/{number}": random.randbytes(1024) for number in range(size)}
            print(transfer(devices, scan, "small", files))
            return
        large = random.randbytes(size * 1_000_000)
        print(transfer(devices, scan, "large", {"large": large}))
        print(transfer(devices, scan, "large", {"large": large[:1_000_000] + b"!" + large[1_000_000:]}))


def main(tool: str, change: str, size: str) -> None:
    with subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE) as holder:
        wait_until(lambda: os.readlink(f"/proc/{holder.pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        second = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
        subprocess.check_call(f"ip link add first type veth peer name second netns {holder.pid}".split())
        for prefix, link, address in zip([[], second], ["first", "second"], ADDRESSES, strict=True):
            for command_line in [f"addr add {address}/24 dev {link}", f"link set {link} up", "link set lo up"]:
                subprocess.check_call([*prefix, "ip", *command_line.split()])
        make_changes(second, tool, change, int(size))


if __name__ == "__main__":
    main(*sys.argv[1:])
