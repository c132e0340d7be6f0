"""A flood community in the form of a VisualDispersy experiment. Copy it into `experiments/`; it needs no other file."""

import json
import os
import random
import socket
import threading
import time
from pathlib import Path

from rumormill import VisualCommunity, VisualDispersy

BATCH = 100
ROUND_SECONDS = 0.2


class FloodCommunity(VisualCommunity):
    def __init__(self, peerid: int, own: int) -> None:
        self.known = frozenset(f"{peerid}.{number}" for number in range(own))
        self.udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.udp.bind(("127.0.0.1", 0))
        self.port: int = self.udp.getsockname()[1]
        # In place of a tracker, peers publish their ports in the directory that Rumormill creates for the run.
        self.ports = Path(os.environ["RUMORMILL_SCRATCH"]) / "ports"
        self.ports.mkdir(exist_ok=True)
        (self.ports / str(self.port)).touch()

    def gossip(self) -> None:
        while True:
            others = [int(file.name) for file in self.ports.iterdir() if int(file.name) != self.port]
            known = sorted(self.known)
            if others and known:
                batch = random.sample(known, min(BATCH, len(known)))
                self.udp.sendto(json.dumps(batch).encode(), ("127.0.0.1", random.choice(others)))
            time.sleep(ROUND_SECONDS)

    def receive(self, total: int) -> None:
        self.vz_report_target("messages", len(self.known), total)
        while len(self.known) < total:
            self.known = self.known.union(json.loads(self.udp.recv(65536)))
            self.vz_report_target("messages", len(self.known), total)
        self.vz_wait_for_experiment_end()
        self.dispersy.stop()


def main(peerid: int, totalpeers: int, mymessagecount: int, totalmessagecount: int, visualserverport: int) -> None:
    VisualDispersy().vz_init_server_connection(visualserverport)
    community = FloodCommunity(peerid, mymessagecount)
    # A peer that is done blocks, so another thread serves those that are not.
    threading.Thread(target=community.gossip, daemon=True).start()
    community.receive(totalmessagecount)
