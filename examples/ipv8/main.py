"""Runs one peer of the community. The five lines marked "lab" are all that Rumormill needs."""

import asyncio
from typing import cast

from flood_community import FloodCommunity
from ipv8.configuration import ConfigBuilder, Strategy, WalkerDefinition
from ipv8_service import IPv8

from rumormill.ipv8 import Arguments, Lab


async def main() -> None:
    arguments = Arguments.parse()  # lab
    lab = await Lab.connect(arguments.port)  # lab
    builder = ConfigBuilder().clear_keys().clear_overlays().set_address("127.0.0.1").set_port(0)
    walkers = [WalkerDefinition(Strategy.RandomWalk, 20, {"timeout": 3.0})]
    builder.add_ephemeral_key("key").add_overlay("FloodCommunity", "key", walkers, [], {}, [])
    ipv8 = IPv8(builder.finalize(), extra_communities={"FloodCommunity": FloodCommunity})
    await ipv8.start()
    community = cast(FloodCommunity, ipv8.overlays[0])
    lab.watch(community)  # lab
    community.texts.update(f"text {number} of peer {arguments.peerid}" for number in range(arguments.messages))
    await lab.reach("messages", lambda: len(community.texts), arguments.total)  # lab
    await lab.end()  # lab
    await ipv8.stop()


if __name__ == "__main__":
    asyncio.run(main())
