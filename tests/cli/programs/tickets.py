"""Peer 1 hands out numbers, and saves its count only a little later."""

from rumormill import Context, Protocol, always_each

DELAY = 0.0
IS_DURABLE = False


class Tickets(Protocol):
    def on_start(self, cx: Context) -> None:
        self.count = cx.stored("count", 0)
        self.tickets: list[int] = []
        cx.set_timer(DELAY + 0.1, "ask")

    def on_timer(self, cx: Context, timer: str) -> None:
        if timer == "save":
            cx.persist("count", self.count)
        elif cx.now > 4:
            cx.done()
        else:
            cx.set_timer(1, "ask")
            if cx.me == 2:
                cx.send(1, "ask")

    def on_message(self, cx: Context, sender: int, message: object) -> None:
        if isinstance(message, int):
            self.tickets.append(message)
            return
        self.count += 1
        if IS_DURABLE:
            cx.persist("count", self.count)
        cx.set_timer(0.05, "save")
        cx.send(sender, self.count)

    @always_each
    def tickets_are_unique(self) -> None:
        assert len(set(self.tickets)) == len(self.tickets), f"has a ticket twice: {self.tickets}"
