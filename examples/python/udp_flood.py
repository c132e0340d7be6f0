"""A flood over the peers' own UDP sockets. It needs only the standard library.

Rumormill starts it once for each peer, with five arguments: the peer's number, the number of peers, its own number of
messages, the total number of messages, and the reporter's port.
"""

import json
import os
import random
import select
import socket
import sys
import time
from pathlib import Path

COMMUNITY = "Flood"
BATCH = 4
ROUND_SECONDS = 0.03


def main(me: int, peers: int, own: int, total: int, reporter_port: int) -> None:
    lab = socket.create_connection(("127.0.0.1", reporter_port))

    def report(kind: str, *fields: object) -> None:
        lab.sendall(f"{kind}{','.join(map(str, fields))};".encode())

    udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp.bind(("127.0.0.1", 0))
    # In place of a tracker, peers publish their ports in the directory that Rumormill creates for the run.
    directory = Path(os.environ["RUMORMILL_SCRATCH"])
    (directory / str(me)).write_text(str(udp.getsockname()[1]))
    print(f"peer {me} of {peers} creates {own} of {total} messages")

    known = {f"{me}.{number}" for number in range(own)}
    report("CON", me, COMMUNITY)
    reported, next_round = -1, 0.0
    while True:
        if len(known) != reported:
            reported = len(known)
            report("CTM", me, "messages", reported, total)
            if reported == total:
                report("END", me)
        ready, _, _ = select.select([udp, lab], [], [], ROUND_SECONDS)
        if lab in ready:
            return  # OK: all peers have ended.
        if udp in ready:
            known.update(json.loads(udp.recv(65536)))
        if known and time.monotonic() >= next_round:
            next_round = time.monotonic() + ROUND_SECONDS
            other = random.randint(1, peers)
            file = directory / str(other)
            if other != me and file.exists() and (port := file.read_text()):
                batch = random.sample(sorted(known), min(BATCH, len(known)))
                udp.sendto(json.dumps(batch).encode(), ("127.0.0.1", int(port)))
                report("COM", me, other, COMMUNITY)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
