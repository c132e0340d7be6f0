"""A flood: each peer forwards a message once, to all its neighbors but the sender."""

from typing import Any

from rumormill import Context, Protocol


class Flood(Protocol):
    has_heard = False

    def on_start(self, cx: Context) -> None:
        if cx.me == 1:
            self.on_message(cx, 0, "flood")

    def on_message(self, cx: Context, sender: int, message: Any) -> None:
        if not self.has_heard:
            self.has_heard = True
            cx.send_all([peer for peer in cx.neighbors if peer != sender], message)
            cx.progress("heard", 1, 1)
            cx.done()
