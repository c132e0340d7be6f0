"""A multi-writer atomic register on majority quorums (Attiya, Bar-Noy, Dolev, JACM 1995).

Every operation first queries a majority for the newest version, and then stores a version at a majority: a read the
one that it found, and a write a newer one. With `--write-back no` a read skips the second phase, which is a bug.
"""

from dataclasses import dataclass, field
from typing import Any

from rumormill import Call, Context, Protocol

# A counter, the id of the write as a tie-breaker, and the value.
EMPTY = [0, 0, None]


@dataclass
class Pending:
    call: Call
    newest: list[Any]
    awaited: str = "found"
    replied: set[int] = field(default_factory=set)


class Abd(Protocol):
    """A replica, which also coordinates the operations that clients send to it."""

    workload = "register"

    def on_start(self, cx: Context) -> None:
        self.copy = cx.stored("copy", EMPTY)
        self.pending: dict[int, Pending] = {}
        cx.show_role("", f"value {self.copy[2]}")
        cx.show_requests({"write 5": "Write a value", "read": "Read the register"})
        cx.done()

    def on_request(self, cx: Context, call: Call) -> None:
        tag = call.id or cx.random.getrandbits(32)
        self.pending[tag] = Pending(call, EMPTY)
        cx.send_all(cx.peers, ["query", tag, EMPTY])

    def on_message(self, cx: Context, sender: int, message: Any) -> None:
        kind, tag, version = message
        if kind == "query":
            cx.send(sender, ["found", tag, self.copy])
        elif kind == "store":
            if version[:2] > self.copy[:2]:
                self.copy = version
                cx.persist("copy", version)
                cx.show_role("", f"value {version[2]}")
            cx.send(sender, ["stored", tag, EMPTY])
        elif (pending := self.pending.get(tag)) and pending.awaited == kind:
            pending.replied.add(sender)
            if version[:2] > pending.newest[:2]:
                pending.newest = version
            if len(pending.replied) > len(cx.peers) // 2:
                self.on_quorum(cx, tag, pending)

    def on_quorum(self, cx: Context, tag: int, pending: Pending) -> None:
        counter, _, value = pending.newest
        is_read = pending.call.f == "read"
        if pending.awaited == "stored" or (is_read and not cx.config["write_back"]):
            cx.complete(pending.call, value)
            del self.pending[tag]
            return
        if not is_read:
            pending.newest = [counter + 1, tag, pending.call.value]
        pending.awaited, pending.replied = "stored", set()
        cx.send_all(cx.peers, ["store", tag, pending.newest])
