"""What a history reveals of etcd's store. Every answer names its revision, so no order has to be searched for."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple, TypeVar

from rumormill.checks import Call, Lease, Read, Write

History = Sequence[Call]
T = TypeVar("T")


class Row(NamedTuple):
    key: str
    value: str | None
    modified: int
    created: int
    version: int
    lease: int

    def entry(self) -> tuple[tuple[int, str], tuple[str, str | None]]:
        """Its position and value in the log of all changes. A transaction changes its keys in alphabetical order."""
        return (self.modified, self.key), (self.key, self.value)


class State(NamedTuple):
    """All rows that some keys had at a revision."""

    call: Call
    revision: int
    keys: str
    rows: dict[str, Row]


class Response(NamedTuple):
    """A watch's events, each a row and perhaps its predecessor, or the revision of a progress notification."""

    call: Call
    watch: str
    keys: str
    first: int
    events: Sequence[Any] = ()
    progress: int = 0


def shared(derive: Callable[[History], Iterable[T]]) -> Callable[[History], list[T]]:
    """Keeps the last result, since one check after another asks about the same history."""
    last: tuple[History, list[T]] = ([], [])

    def remembering(history: History) -> list[T]:
        nonlocal last
        if history is not last[0]:
            last = history, last[1] if history == last[0] else list(derive(history))
        return last[1]

    return remembering


def having(history: History, field: str) -> list[Call]:
    return [it for it in history if it.ok and field in it.result]


def by_key(rows: list[list[Any]]) -> dict[str, Row]:
    return {it[0]: Row(*it) for it in rows}


def attempted(call: Call) -> dict[str, str | None]:
    """The values that a call tries to write, with None for a deletion."""
    if call.f in ("put", "attach", "delete"):
        return dict.fromkeys(call.value["keys"], call.value.get("value"))
    return dict(call.value.get("writes", {}))


def changed(call: Call) -> dict[str, str | None]:
    """The values that a call is known to have written. Deleting an absent key is no change."""
    if not (call.ok and "rows" in call.result and call.result.get("succeeded", True)):
        return {}
    present = {it[0] for it in call.result["rows"]}
    return {key: value for key, value in attempted(call).items() if value or key in present}


@shared
def writes(history: History) -> Iterator[Write]:
    for call in history:
        if call.ok:
            yield from (Write(call, it, (call.result["revision"], it[0])) for it in changed(call).items())
        else:
            yield from (Write(call, it) for it in attempted(call).items())


@shared
def states(history: History) -> Iterator[State]:
    for call in having(history, "rows"):
        revision = call.result.get("of", call.result["revision"])
        before = revision - 1 if changed(call) else revision
        yield State(call, before, call.value["keys"], by_key(call.result["rows"]))
        if "after" in call.result:
            yield State(call, revision, call.value["keys"], by_key(call.result["after"]))


@shared
def responses(history: History) -> list[Response]:
    polls = sorted(having(history, "responses"), key=lambda it: it.end)
    return [Response(call, **it) for call in polls for it in call.result["responses"]]


@shared
def sightings(history: History) -> list[tuple[Call, Row]]:
    """Each different row that a read or a watch has returned, with the first such call."""
    rows = [(it.call, row) for it in states(history) for row in it.rows.values()]
    rows += [(it.call, Row(*row)) for it in responses(history) for event in it.events for row in event]
    firsts: dict[Row, Call] = {}
    for call, row in rows:
        firsts.setdefault(row, call)
    return [(call, row) for row, call in firsts.items()]


def single_reads(history: History) -> list[Read]:
    return [Read(call, [row.entry()], last=row.entry()[0]) for call, row in sightings(history)]


@shared
def watch_reads(history: History) -> Iterator[tuple[Response, Read]]:
    """Each response, as a read of the whole revisions since that of its watch's previous event."""
    next_revisions: dict[str, int] = {}
    for response in responses(history):
        rows = [Row(*event[0]) for event in response.events]
        first = next_revisions.get(response.watch, response.first)
        last = rows[-1].modified if rows else response.progress
        if rows:
            next_revisions[response.watch] = last + 1
        yield response, read_of(response, rows, first, last)


def read_of(response: Response, rows: list[Row], first: int, last: int) -> Read:
    entries = [it.entry() for it in rows]
    return Read(response.call, entries, (first,), (last + 1,), lambda change: change[0] in response.keys)


def is_current(call: Call) -> bool:
    return not call.value.get("serializable") and call.value.get("back") is None


def leases(history: History) -> Iterator[Lease]:
    """Only calls that ask a quorum count as evidence that a lease exists or not. A renewal asks just the leader."""
    uses = defaultdict(list)
    for call in having(history, "lease"):
        uses[call.result["lease"]].append(call)
    has_keys = defaultdict(list)
    for state in (it for it in states(history) if is_current(it.call)):
        for row in state.rows.values():
            has_keys[row.lease].append(state.call)
    lists = having(history, "leases")
    unknown_releases = [it for it in history if it.f == "revoke" and it.type == "info"]
    for grant in (it for it in history if it.f == "grant" and it.ok):
        id = grant.value["lease"]
        found = [it for it in uses[id] if it.result["found"]]
        missed = [it for it in uses[id] if not it.result["found"] and it.f != "renew"]
        last_use = max(it.start for it in uses[id])
        yield Lease(
            f"lease {id}",
            grant.value["ttl"],
            renewals=[it for it in found if it.f in ("grant", "renew")],
            releases=[it for it in found if it.f == "revoke"] + [it for it in unknown_releases if it.start >= last_use],
            present=has_keys[id] + [it for it in lists if id in it.result["leases"]],
            absent=missed + [it for it in lists if id not in it.result["leases"]],
        )
