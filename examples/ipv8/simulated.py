"""Runs the community on simulated hosts. Each knows the next one, and the walker finds the others."""

import asyncio
import socket
from ipaddress import IPv4Address
from typing import cast

from flood_community import FloodCommunity
from ipv8.configuration import ConfigBuilder, Strategy, WalkerDefinition
from ipv8_service import IPv8

from rumormill import eventually_each
from rumormill.asyncio import Host

PORT = 8090


class Peer(Host):
    def __init__(self) -> None:
        self.texts: set[str] = set()

    async def main(self) -> None:
        builder = ConfigBuilder().clear_keys().clear_overlays().set_port(PORT)
        walkers = [WalkerDefinition(Strategy.RandomWalk, 20, {"timeout": 3.0})]
        builder.add_ephemeral_key("key").add_overlay("FloodCommunity", "key", walkers, [], {}, [])
        ipv8 = IPv8(builder.finalize(), extra_communities={"FloodCommunity": FloodCommunity})
        await ipv8.start()
        community = cast(FloodCommunity, ipv8.overlays[0])
        self.texts = community.texts
        self.texts.add(f"text of peer {self.me}")
        known = socket.gethostbyname(f"n{self.me % len(self.cx.peers) + 1}")
        while True:
            community.walk_to((known, PORT))
            # The last byte of a host's address is its number.
            self.cx.relate("peers", {IPv4Address(peer.address[0]).packed[-1] for peer in community.get_peers()})
            self.cx.progress("texts", len(self.texts), len(self.cx.peers))
            await asyncio.sleep(1)

    @eventually_each
    def all_have_all(self) -> bool:
        """Each peer has the text of every peer."""
        return len(self.texts) == len(self.cx.peers)
