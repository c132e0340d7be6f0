"""Peer 1 hands out numbers, and saves its count only a little later."""

from rumormill import Context, Protocol, always_each

DELAY = 0.0
IS_DURABLE = False


class Tickets(Protocol):
    def on_start(self, cx: Context) -> None:
        self.count = cx.stored("count", 0)
        self.tickets: dict[float, int] = {}
        cx.set_timer(DELAY + 0.1, "ask")

    def on_timer(self, cx: Context, timer: str) -> None:
        if timer == "save":
            cx.persist("count", self.count)
        elif cx.now > 4:
            cx.done()
        else:
            cx.set_timer(1, "ask")
            if cx.me == 2:
                cx.send(1, cx.now)

    def on_message(self, cx: Context, sender: int, message: float | list) -> None:
        # A reply has the time of its request, so that a duplicate is no second ticket.
        if isinstance(message, list):
            asked, ticket = message
            self.tickets[asked] = ticket
            return
        self.count += 1
        if IS_DURABLE:
            cx.persist("count", self.count)
        cx.set_timer(0.05, "save")
        cx.send(sender, [message, self.count])

    @always_each
    def tickets_are_unique(self) -> None:
        tickets = list(self.tickets.values())
        assert len(set(tickets)) == len(tickets), f"has a ticket twice: {tickets}"
