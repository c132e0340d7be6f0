"""The unmodified pysyncobj, replicating registers. Its clock, its random numbers and its transport are replaced.

The library keeps its term and its vote only in memory, so a peer must not restart.
"""

from functools import partial
from random import Random
from types import SimpleNamespace
from typing import Any

from pysyncobj import node, syncobj, transport  # type: ignore[import-not-found, unused-ignore]

from rumormill import Call, Context, Protocol, always_each, incremental

ROLES = ("follower", "candidate", "leader")

# A command, its index and its term. The first index is 1, and no run is long enough for the log to be compacted.
Entry = tuple[bytes, int, int]


class Registers(syncobj.SyncObj):  # type: ignore[misc]
    """The replicated object. A read goes through the log too, because the local copy may be stale."""

    def __init__(self, *arguments: object, transport: object) -> None:
        super().__init__(*arguments, transport=transport)
        self.values: dict[int, object] = {}

    @syncobj.replicated  # type: ignore[untyped-decorator]
    def read(self, key: int) -> object:
        return self.values.get(key)

    @syncobj.replicated  # type: ignore[untyped-decorator]
    def write(self, key: int, value: object) -> object:
        self.values[key] = value
        return value


class Replica(Protocol):
    """One peer. The library ticks after each message and periodically, as it does on its own thread."""

    workload = "register"

    @staticmethod
    def operation(random: Random, unique: int) -> tuple[str, Any]:
        """Uses several keys. With one, an outage leaves more writes of unknown outcome than the checker can order."""
        key = random.randrange(8)
        return random.choice([("read", [key, None]), ("write", [key, unique])])

    def on_start(self, cx: Context) -> None:
        self.me, self.role, self.shown = cx.me, "", (0, 0, 0)
        self.transport = transport.Transport(None, None, None)
        self.bind(cx)
        others = [node.Node(str(peer)) for peer in cx.peers if peer != cx.me]
        conf = syncobj.SyncObjConf(autoTick=False, appendEntriesBatchSizeBytes=cx.config["batch_bytes"])
        self.raft = Registers(node.Node(str(cx.me)), others, conf, transport=self.transport)
        self.committed = self.committed_before = self.raft.raftCommitIndex
        self.on_timer(cx, "tick")
        cx.done()

    def on_timer(self, cx: Context, timer: Any) -> None:
        self.bind(cx)
        self.tick(cx)
        cx.set_timer(self.raft.conf.autoTickPeriod, timer)

    def on_message(self, cx: Context, sender: int, message: Any) -> None:
        self.bind(cx)
        self.transport._onMessageReceived(node.Node(str(sender)), message)
        self.tick(cx)

    def on_link(self, cx: Context, peer: int, is_up: bool) -> None:
        notify = self.transport._onNodeConnected if is_up else self.transport._onNodeDisconnected
        notify(node.Node(str(peer)))

    def on_request(self, cx: Context, call: Call) -> None:
        key, value = call.value

        def reply(result: object, error: int) -> None:
            # This runs in a later handler. After an error the outcome is unknown, so the client gets no reply.
            if error == syncobj.FAIL_REASON.SUCCESS:
                self.complete(call, [key, result])

        if call.f == "write":
            self.raft.write(key, value, callback=reply)
        else:
            self.raft.read(key, callback=reply)

    def bind(self, cx: Context) -> None:
        """Connects the library to this handler's context. Its clock and `random` are globals that all peers share."""
        syncobj.monotonicTime = lambda: cx.now
        syncobj.random = SimpleNamespace(random=lambda: cx.random.random())
        self.transport.send, self.complete = partial(self.send, cx), cx.complete

    def send(self, cx: Context, to: Any, body: dict[str, Any]) -> bool:
        cx.send(int(to.id), body)
        return True

    def tick(self, cx: Context) -> None:
        """Lets the library work, and publishes its role and its log if they have changed."""
        applied = self.raft.raftLastApplied
        self.raft.doTick()
        if (role := ROLES[self.raft._SyncObj__raftState]) != self.role:
            if self.role:
                cx.exit(self.role)
            self.role = role
            cx.enter(role)
            cx.show_role(role)
        log, committed = self.log(), self.raft.raftCommitIndex
        self.committed_before, self.committed = self.committed, committed
        self.just_applied = log[applied : self.raft.raftLastApplied]
        if (shown := (len(log), log[-1][2], committed)) != self.shown:
            self.shown = shown
            cx.show_log("log", [term for _, _, term in log], committed)

    def log(self) -> list[Entry]:
        entries: list[Entry] = self.raft._SyncObj__raftLog[:]
        return entries

    @always_each
    def commits_own_term(self) -> None:
        """a leader commits an entry of an older term only together with one of its own (Raft, section 5.4.2)"""
        if self.role == "leader" and self.committed > self.committed_before:
            (_, index, term), now = self.log()[self.committed - 1], self.raft.raftCurrentTerm
            assert term == now, f"peer {self.me} leads in term {now}, and committed up to entry {index} of term {term}"

    @incremental
    def state_machine_safety(self, applied: dict[int, tuple[int, Entry]]) -> None:
        """no two peers apply different entries at the same index"""
        for entry in self.just_applied:
            peer, expected = applied.setdefault(entry[1], (self.me, entry))
            assert entry == expected, (
                f"peer {self.me} applied entry {entry[1]} of term {entry[2]}, "
                f"but peer {peer} applied one of term {expected[2]}"
            )

    @incremental
    def leader_completeness(self, newest: dict[int, Entry]) -> None:
        """a leader has every entry that was committed in an earlier term"""
        # `newest` has the last entry that the leader of each term knew to be committed.
        log, now = self.log(), self.raft.raftCurrentTerm
        if self.role == "leader":
            for term, entry in newest.items():
                assert term >= now or log[entry[1] - 1 : entry[1]] == [entry], (
                    f"peer {self.me} leads in term {now} without entry {entry[1]} of term {entry[2]}, "
                    f"which was committed in term {term}"
                )
            newest[now] = log[self.raft.raftCommitIndex - 1]
