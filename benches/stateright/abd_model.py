"""The ABD model of src/servers.rs in Python, with the clients of src/ours.rs. Peers 1 to 3 are the servers."""

from typing import Any

from rumormill import Call, Context, Protocol

SERVERS = 3


class Node(Protocol):
    workload = "register"

    def on_start(self, cx: Context) -> None:
        # A counter, a tie-breaker and the value.
        self.copy = (0, 0, 0)
        # A request's id, its client, the value that it writes or 0, and the value that is being stored.
        self.pending: tuple[int, int, int, int | None] | None = None
        self.replies = 0
        if cx.me > SERVERS:
            cx.begin_operation(cx.me, f'{{"f":"write","value":{cx.me}}}')
            cx.send((cx.me - 1) % SERVERS + 1, ["request", cx.me, cx.me])

    def on_message(self, cx: Context, sender: int, message: Any) -> None:
        kind, tag, content = message
        others = [server for server in range(1, SERVERS + 1) if server != cx.me]
        if kind == "reply":
            self.replies += 1
            cx.complete(Call(tag, ""), content or None)
            if self.replies == 1:
                cx.begin_operation(2 * cx.me, '{"f":"read"}')
                cx.send(cx.me % SERVERS + 1, ["request", 2 * cx.me, 0])
        elif kind == "query":
            cx.send(sender, ["found", tag, self.copy])
        elif kind == "store":
            self.copy = max(self.copy, tuple(content))
            cx.send(sender, ["stored", tag, 0])
        elif self.pending is None:
            if kind == "request":
                self.pending = (tag, sender, content, None)
                cx.send_all(others, ["query", tag, 0])
        elif self.pending[0] == tag:
            _, client, written, storing = self.pending
            if kind == "found" and storing is None:
                newest = max(self.copy, tuple(content))
                self.copy = (newest[0] + 1, cx.me, written) if written else newest
                self.pending = (tag, client, written, self.copy[2])
                cx.send_all(others if written else [sender], ["store", tag, self.copy])
            elif kind == "stored" and storing is not None:
                self.pending = None
                cx.send(client, ["reply", tag, 0 if written else storing])
