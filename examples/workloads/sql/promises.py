"""What every SQL server promises, besides the isolation levels and the other built-in models."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from rumormill.checks import Call

History = Sequence[Call]


def successes(history: History, f: str) -> list[Call]:
    return [call for call in history if call.type == "ok" and call.f.endswith(f)]


def steps(history: History, kind: str) -> Iterator[tuple[Call, str, list[int]]]:
    """Yields the name of a list, and the elements that a committed transaction appended to it or read."""
    for call in successes(history, ".txn"):
        for step, key, value in call.result:
            if step == kind:
                yield call, f"{call.f.removesuffix('.txn')} {key}", (value or []) if kind == "r" else [value]


def check_durable(history: History) -> None:
    """A committed append stays in its list."""
    for dump in successes(history, "dump"):
        for call, name, [element] in steps(history, "append"):
            found = dump.result.get(name, [])
            assert call.end >= dump.start or element in found, (
                f"lost append: #{call.id} committed {element} to the list {name}, but #{dump.id} finds {found}"
            )


def check_fresh(history: History) -> None:
    """A transaction sees what was committed before it began."""
    # An element that never appears again is not late but lost.
    kept = {element for dump in successes(history, "dump") for found in dump.result.values() for element in found}
    appends = defaultdict(list)
    for call, name, [element] in steps(history, "append"):
        if element in kept:
            appends[name].append((call, element))
    for reader, name, found in steps(history, "r"):
        for writer, element in appends[name]:
            assert writer.end >= reader.start or element in found, (
                f"stale read: #{writer.id} committed {element} to the list {name}, but then #{reader.id} read {found}"
            )


def assert_distinct(calls: History, problem: str) -> None:
    firsts: dict[object, Call] = {}
    for call in calls:
        first = firsts.setdefault((call.value, call.result), call)
        assert first is call, f"{problem}: #{first.id} and #{call.id} both got {call.result}"


def check_no_phantoms(history: History) -> None:
    """Serializable transactions that count a slot's bookings and add one all get different counts."""
    assert_distinct(successes(history, "book"), "write skew on a predicate")


def check_tickets(history: History) -> None:
    """No two committed transactions get the same generated key."""
    assert_distinct(successes(history, "ticket"), "a generated key repeats")


def check_indexes(history: History) -> None:
    """Within a snapshot, primary keys are unique and each index has the rows of its table."""
    for audit in successes(history, "audit"):
        assert not audit.result, f"#{audit.id} finds that {'; '.join(audit.result)}"


def check_intact(history: History) -> None:
    """Neither a statement nor the server's own verification reports damaged data or an internal error."""
    for call in history:
        is_damaged = isinstance(call.result, str) and call.result.startswith("damage: ")
        assert not is_damaged, f"#{call.id} {call.f} reports {call.result}"


def check_replicas(history: History) -> None:
    """Replicas that have applied the same transactions have the same rows."""
    for call in successes(history, "compare"):
        assert not call.result, f"replicas disagree: #{call.id} finds that {'; '.join(call.result)}"
