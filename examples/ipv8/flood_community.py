"""An ordinary IPv8 community, which knows nothing of Rumormill: each peer keeps offering its texts to a random peer."""

import random

from ipv8.community import Community, CommunitySettings
from ipv8.lazy_community import lazy_wrapper
from ipv8.messaging.lazy_payload import VariablePayloadWID
from ipv8.peer import Peer


class Text(VariablePayloadWID):
    msg_id = 1
    format_list = ["varlenHutf8"]  # noqa: RUF012
    names = ["text"]  # noqa: RUF012
    text: str


class FloodCommunity(Community):
    community_id = b"an example community"

    def __init__(self, settings: CommunitySettings) -> None:
        super().__init__(settings)
        self.texts: set[str] = set()
        self.add_message_handler(Text, self.on_text)
        self.register_task("offer", self.offer, interval=0.1)

    def offer(self) -> None:
        if peers := self.get_peers():
            for text in random.sample(sorted(self.texts), min(4, len(self.texts))):
                self.ez_send(random.choice(peers), Text(text))

    @lazy_wrapper(Text)
    def on_text(self, peer: Peer, payload: Text) -> None:
        self.texts.add(payload.text)
