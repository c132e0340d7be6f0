"""One side of pyipv8's stream of signed messages.

Without arguments it is the receiver, and prints its port.
With that port and a number of seconds it is the sender, and prints how many messages were acknowledged in that time.
"""

import asyncio
import sys
from typing import cast

from ipv8.community import Community, CommunitySettings
from ipv8.configuration import ConfigBuilder
from ipv8.lazy_community import lazy_wrapper
from ipv8.messaging.lazy_payload import VariablePayloadWID, vp_compile
from ipv8.messaging.payload_headers import GlobalTimeDistributionPayload as GlobalTime
from ipv8.peer import Peer
from ipv8_service import IPv8

WINDOW, BATCH, PAYLOAD = 128, 32, bytes(100)


@vp_compile
class Data(VariablePayloadWID):
    msg_id = 1
    format_list = ["raw"]  # noqa: RUF012
    names = ["data"]  # noqa: RUF012


class Stream(Community):
    community_id = b"a benchmark's stream"

    def __init__(self, settings: CommunitySettings) -> None:
        super().__init__(settings)
        self.received, self.is_sender = 0, False
        self.add_message_handler(Data, self.on_data)

    def send(self, address: tuple[str, int], count: int) -> None:
        for _ in range(count):
            packet = self.ezr_pack(Data.msg_id, GlobalTime(self.claim_global_time()), Data(PAYLOAD))
            self.endpoint.send(address, packet)

    @lazy_wrapper(GlobalTime, Data)
    def on_data(self, peer: Peer, time: GlobalTime, data: Data) -> None:
        self.received += 1
        self.send(peer.address, BATCH if self.is_sender else int(self.received % BATCH == 0))


async def main() -> None:
    builder = ConfigBuilder().clear_keys().clear_overlays().set_address("127.0.0.1").set_port(0)
    builder.add_ephemeral_key("key").add_overlay("Stream", "key", [], [], {}, [])
    ipv8 = IPv8(builder.finalize(), extra_communities={"Stream": Stream})
    await ipv8.start()
    stream = cast(Stream, ipv8.overlays[0])
    if len(sys.argv) == 1:
        print(stream.endpoint.get_address()[1], flush=True)
        await asyncio.to_thread(sys.stdin.read)
    else:
        stream.is_sender = True
        stream.send(("127.0.0.1", int(sys.argv[1])), WINDOW)
        await asyncio.sleep(float(sys.argv[2]))
        print(stream.received * BATCH, flush=True)
    await ipv8.stop()


if __name__ == "__main__":
    asyncio.run(main())
