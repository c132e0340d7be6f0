"""The unmodified raftos on simulated hosts. The leader appends a new value every 50 to 400 ms.

The library never calls `fsync`, so a host must not crash.
"""

import asyncio
import random
from itertools import count
from typing import Any

import raftos  # type: ignore[import-not-found]

from rumormill import incremental
from rumormill.asyncio import Host

# raftos was written for Python 3.5, which had these two.
vars(asyncio.futures)["InvalidStateError"] = asyncio.InvalidStateError
vars(asyncio)["Queue"] = lambda loop=None, queue=asyncio.Queue: queue()


class Replica(Host):
    def __init__(self) -> None:
        self.log: Any = None

    async def main(self) -> None:
        raftos.configure({"log_path": "/raftos", "serializer": raftos.serializers.JSONSerializer})
        # The library's handlers raise exceptions for some stale replies. In production they are only logged.
        asyncio.get_running_loop().set_exception_handler(lambda _, it: self.cx.note(repr(it.get("exception"))))
        await raftos.register(me := f"10.0.0.{self.me}:8000", cluster=[f"10.0.0.{it}:8000" for it in self.cx.peers])
        self.log = raftos.server.Node.nodes[0].state.log
        for number in count():
            await asyncio.sleep(random.choice([0.05, 0.4]))
            if raftos.get_leader() == me:
                asyncio.ensure_future(raftos.State.set_value("x", f"{self.me}.{number}"))  # noqa: RUF006

    @incremental
    def committed_entries_stay(self, memory: dict[int, Any]) -> None:
        """A host never erases or replaces an entry that it knows to be committed."""
        known = memory.setdefault(self.me, [])
        entries = self.log.cache if self.log is not None else []
        assert entries[: len(known)] == known, (
            f"it has {entries[len(known) - 1 :]} in place of the committed {known[-1]}"
        )
        known[:] = entries[: self.log.commit_index] if entries and self.log.commit_index > len(known) else known
