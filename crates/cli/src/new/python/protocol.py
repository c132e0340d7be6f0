"""Gossip: a rumor starts at peer 1 and reaches every peer."""

from typing import Any

from rumormill import Context, Protocol, eventually_each


class Gossip(Protocol):
    """The state of one peer, and its handlers."""

    def __init__(self) -> None:
        self.hops: int | None = None  # how many hops the rumor took to reach this peer

    def on_start(self, cx: Context) -> None:
        cx.progress("heard", 0, 1)
        if cx.me == 1:
            self.hear(cx, 0)

    def on_message(self, cx: Context, sender: int, message: Any) -> None:
        if self.hops is None:
            self.hear(cx, message["hops"])

    def on_timer(self, cx: Context, timer: Any) -> None:
        cx.send_all(cx.neighbors, {"type": "rumor", "hops": (self.hops or 0) + 1})
        if not cx.config.get("retransmit", True):
            return  # The bug: messages get lost and peers restart, so sending the rumor once is not enough.
        cx.set_timer(0.2, "round")

    def hear(self, cx: Context, hops: int) -> None:
        self.hops = hops
        cx.progress("heard", 1, 1)
        cx.done()
        cx.set_timer(0, "round")

    @eventually_each
    def everyone_hears(self) -> bool:
        """every peer hears the rumor"""
        return self.hops is not None
