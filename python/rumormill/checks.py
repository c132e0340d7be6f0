"""Checks of logs, watches, leases and replicas, for a workload's `check_NAME` functions (docs/reference/checks.md).

Each raises an `AssertionError` that names the calls as `#ID`, and holds for any beginning of a valid history.
The simulator brings its own copy of this module, which therefore imports nothing else of the package.
"""

from __future__ import annotations

import math
import random
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Any, NamedTuple, Protocol, overload

__all__ = [
    "Call",
    "Lease",
    "Log",
    "Read",
    "View",
    "Write",
    "assert_agreement",
    "assert_monotonic",
    "between",
    "one_of",
    "some_of",
]

_WEIGHT_FACTORS = (0.25, 1, 1, 4)
# An ordinary draw of `between` is within this factor of its seed's scale.
_SPREAD = 2
_OUTLIER_CHANCE = 0.03
_LONGEST_QUOTE = 200

# The seed of the current run's mix, and whether that is a stress run. _workload.py sets both.
_mix_seed = 0
_is_stress = False


class Call(Protocol):
    """An element of a workload's history. If its `type` is "info", its outcome is unknown and its `end` infinite."""

    @property
    def id(self) -> int: ...
    @property
    def f(self) -> str: ...
    @property
    def value(self) -> Any: ...
    @property
    def type(self) -> str: ...
    @property
    def ok(self) -> bool: ...
    @property
    def result(self) -> Any: ...
    @property
    def start(self) -> float: ...
    @property
    def end(self) -> float: ...
    @property
    def final(self) -> bool: ...


def some_of(weights: Mapping[str, float], always: Iterable[str] = ()) -> dict[str, float]:
    """Draws a seed's operations: those in `always` and some of the others, each with a changed weight.

    A stress run has only one or two of the others, and ignores the weights.
    """
    required = set(always)
    if unknown := required - weights.keys():
        raise ValueError(f"{sorted(unknown)} have no weights")
    # A race needs several calls of one kind at once, so some seeds have few kinds.
    if _is_stress:
        others = [name for name in weights if name not in required and weights[name] > 0]
        chosen = required.union(random.sample(others, min(len(others), random.choice([1, 2]))))
        return {name: max(weights.values()) for name in weights if name in chosen}
    share = random.choice([0.2, 0.5, 0.5])
    names = [name for name in weights if name in required or random.random() < share]
    return {name: weights[name] * random.choice(_WEIGHT_FACTORS) for name in names or [one_of(weights)]}


def one_of(weights: Mapping[str, float]) -> str:
    """Draws a name by its weight."""
    return random.choices(list(weights), list(weights.values()))[0]


@overload
def between(name: str, low: int, high: int, *, rarely: int | None = None) -> int: ...
@overload
def between(name: str, low: float, high: float, *, rarely: float | None = None) -> float: ...
def between(name: str, low: float, high: float, *, rarely: float | None = None) -> float:
    """Draws a size, a count or a waiting time from `low` to `high`. It is an integer if all bounds are.

    Each seed has its own scale for each `name`, which is log-uniform, as in swarm testing (Groce et al., ISSTA 2012).
    A draw is within a factor of 2 of that scale. But 3 % are outliers, log-uniform from `low` to `rarely` or `high`.

    Call it in a workload's `operation`, `mix` or `think_time`. A client does not know the seed, so pass it the number
    in the operation's value. That is recorded, and stays the same while a failure is shrunk.
    """
    limit = high if rarely is None else rarely
    is_whole = all(isinstance(it, int) for it in (low, high, limit))
    if not (0 <= low <= high <= limit < math.inf and (is_whole or low > 0)):
        raise ValueError(f"{name!r} needs finite bounds with 0 < low <= high <= rarely; only integers may begin at 0")
    # An integer stands for the interval up to the next one, and 0 has no logarithm.
    shift = int(low == 0)
    first, last, farthest = low + shift, high + shift + is_whole, limit + shift + is_whole
    # The scale depends on no earlier draw, so it is the same after a snapshot, and in any order of runs.
    scale = _log_uniform(first, last, random.Random(f"{_mix_seed} {name}").random())
    if random.random() < _OUTLIER_CHANCE:
        drawn, most = _log_uniform(first, farthest, random.random()), limit
    else:
        drawn, most = _log_uniform(max(first, scale / _SPREAD), min(last, scale * _SPREAD), random.random()), high
    # Three digits are easy to read, and hide the last bits, in which mathematical libraries differ.
    return min(max(low, int(drawn) - shift if is_whole else float(f"{drawn:.3g}")), most)


def _log_uniform(low: float, high: float, fraction: float) -> float:
    return low * math.pow(high / low, fraction)


class Write(NamedTuple):
    """An attempt to append `value` to a log, with the `position` that its acknowledgement named, if any."""

    call: Call
    value: Any
    position: Any = None


class Read(NamedTuple):
    """The pairs of a position and a value that a reader or a watch received, in their order.

    It should have every entry from the position `first` to `last`, by default those of its own first and last entry.
    Without `last`, a final read should also have the entries that were acknowledged before the final reads began.
    With a filter, it should have just those whose value `selects` accepts.
    """

    call: Call
    entries: Sequence[Sequence[Any]]
    first: Any = None
    last: Any = None
    selects: Callable[[Any], bool] | None = None


class _Entry(NamedTuple):
    call: Call
    position: Any
    value: Any


class Log:
    """What is known of one log. Positions are numbers or tuples, and need not be consecutive. Values are hashable.

    A write with an unknown outcome may be absent. Once anyone has read it, it counts like an acknowledged one.
    """

    def __init__(self, writes: Iterable[Write], reads: Iterable[Read]) -> None:
        self._writes = list(writes)
        self._reads = list(reads)
        acknowledged = [it for it in self._writes if it.call.ok and it.position is not None]
        self._entries = [_Entry(it.call, it.position, it.value) for it in acknowledged]
        self._entries += [_Entry(it.call, position, value) for it in self._reads for position, value in it.entries]

    def assert_agreement(self) -> None:
        """A position has the same value for its writer and for all readers."""
        assert_agreement(View(it.call, f"position {it.position}", it.value) for it in self._entries)

    def assert_ordered(self) -> None:
        """Each reader's positions rise, so it gets no entry twice, and none before its `first`."""
        for read in self._reads:
            positions = [position for position, _ in read.entries]
            if positions and read.first is not None:
                assert positions[0] >= read.first, (
                    f"{_name(read.call)} got position {positions[0]}, although it reads from {read.first}"
                )
            for earlier, later in pairwise(positions):
                assert earlier != later, f"{_name(read.call)} got position {later} twice"
                assert earlier < later, f"{_name(read.call)} got position {later} after {earlier}"

    def assert_no_gaps(self) -> None:
        """No reader skips an entry that was acknowledged, or that another has read. No final read lacks the tail."""
        known = {it.position: it for it in reversed(self._entries)}
        positions = sorted(known)
        self._assert_no_lost_tail()
        for read in self._reads:
            received = {position for position, _ in read.entries}
            first = min(received, default=None) if read.first is None else read.first
            last = max(received, default=None) if read.last is None else read.last
            if first is None or last is None:
                continue
            for position in positions[bisect_left(positions, first) : bisect_right(positions, last)]:
                entry = known[position]
                if position not in received and (read.selects is None or read.selects(entry.value)):
                    raise AssertionError(
                        f"{_name(read.call)} misses {_quote(entry.value)} at position {position}, "
                        f"which {_name(entry.call)} has"
                    )

    def _assert_no_lost_tail(self) -> None:
        finals = [it for it in self._reads if it.call.final and it.call.ok and it.last is None]
        began = min((it.call.start for it in finals), default=-math.inf)
        acknowledged = [it for it in self._writes if it.call.ok and it.position is not None and not it.call.final]
        acknowledged = [it for it in acknowledged if it.call.end < began]
        for read in finals:
            # An empty read with an unknown start may be that of a consumer which has had all entries.
            sources = [read] if read.entries or read.first is not None else self._reads
            reached = max((position for it in sources for position, _ in it.entries), default=None)
            for write in acknowledged:
                is_beyond = reached is None or write.position > reached
                is_asked = read.first is None or write.position >= read.first
                assert not (is_beyond and is_asked and (read.selects is None or read.selects(write.value))), (
                    f"the final read {_name(read.call)} ends before {_quote(write.value)} at position "
                    f"{write.position}, which {_name(write.call)} has. If it need not reach the end, give it a `last`"
                )

    def assert_only_written(self) -> None:
        """Each value that was read comes from a write that had begun, and did not fail."""
        begun: dict[Hashable, float] = {}
        for write in self._writes:
            if write.call.type != "fail":
                begun[write.value] = min(write.call.start, begun.get(write.value, math.inf))
        for entry in self._entries:
            assert entry.value in begun and begun[entry.value] <= entry.call.end, (
                f"{_name(entry.call)} has {_quote(entry.value)} at position {entry.position}, which nobody had written"
            )

    def assert_no_duplicates(self) -> None:
        """No value has two positions. This needs unique values, and no retries unless the server detects them."""
        firsts: dict[Hashable, _Entry] = {}
        for entry in self._entries:
            first = firsts.setdefault(entry.value, entry)
            assert first.position == entry.position, (
                f"{_quote(entry.value)} is duplicated: {_name(first.call)} has it at position {first.position}, "
                f"and {_name(entry.call)} at {entry.position}"
            )


def assert_monotonic(
    seen: Iterable[tuple[Call, Any]], what: str = "position", advances: Callable[[Call], bool] = lambda call: False
) -> None:
    """No call has a lower number than one that ended before it began. If it `advances`, it has a higher one."""
    by_start = sorted(seen, key=lambda it: it[0].start)
    unfinished = sorted(by_start, key=lambda it: it[0].end, reverse=True)
    highest: tuple[Call, Any] | None = None
    for call, number in by_start:
        while unfinished and unfinished[-1][0].end < call.start:
            ended = unfinished.pop()
            if highest is None or ended[1] > highest[1]:
                highest = ended
        if highest is not None:
            earlier, floor = highest
            is_late_enough = number > floor if advances(call) else number >= floor
            assert is_late_enough, f"{_name(call)} has {what} {number}, although {_name(earlier)} already had {floor}"


class View(NamedTuple):
    """The `state` that a call found at a `version`, such as "revision 7". `replica` only appears in messages."""

    call: Call
    version: Hashable
    state: Any
    replica: str | None = None


def assert_agreement(views: Iterable[View]) -> None:
    """All views of one version have the same state. Of two dicts, the message shows only what differs."""
    firsts: dict[Hashable, View] = {}
    for view in views:
        first = firsts.setdefault(view.version, view)
        assert first.state == view.state, (
            f"disagreement about {view.version}: {_contrast(first, view)}, but {_contrast(view, first)}"
        )


class Lease(NamedTuple):
    """The calls that concern one lease, session or expiring key, whose name is never used again.

    `renewals` include the grant. They and `releases` may have any outcome.
    `present` and `absent` are the calls whose answers show, without being stale, that it did or did not exist.
    """

    name: str
    ttl: float
    renewals: Sequence[Call]
    releases: Sequence[Call] = ()
    present: Sequence[Call] = ()
    absent: Sequence[Call] = ()

    def assert_lasts(self, clock_rate: float = 1.25) -> None:
        """Unless released, it exists for `ttl` seconds from each renewal, on a clock at most `clock_rate` as fast."""
        released = min((it.start for it in self.releases if it.type != "fail"), default=math.inf)
        for absence in (it for it in self.absent if it.end < released):
            for renewal in (it for it in self.renewals if it.ok and it.end < absence.start):
                assert (absence.end - renewal.start) * clock_rate >= self.ttl, (
                    f"{self.name} expired early: {_name(absence)} misses it {absence.end - renewal.start:.3f} s "
                    f"after {_name(renewal)} got it for {self.ttl} s"
                )

    def assert_stays_ended(self) -> None:
        """Once it has been released or has expired, nobody finds or renews it."""
        signs_of_life = [*self.present, *(it for it in self.renewals if it.ok)]
        granted = min((it.end for it in signs_of_life), default=math.inf)
        endings = [it for it in (*self.absent, *(it for it in self.releases if it.ok)) if it.start > granted]
        if endings:
            ending = min(endings, key=lambda it: it.end)
            for sign in signs_of_life:
                assert sign.start <= ending.end, f"{self.name} had ended for {_name(ending)}, but {_name(sign)} has it"

    def assert_expires(self, grace: float, since: float = 0) -> None:
        """It is gone `ttl + grace` seconds after its last renewal, or after `since`, such as the last election."""
        for presence in self.present:
            renewals = [it.end for it in self.renewals if it.type != "fail" and it.start <= presence.end]
            age = presence.start - max([since, *renewals])
            assert age <= self.ttl + grace, (
                f"{self.name} of {self.ttl} s does not expire: {_name(presence)} still has it after {age:.3f} s"
            )


def _name(call: Call) -> str:
    return f"#{call.id} {call.f}"


def _quote(value: object) -> str:
    text = repr(value)
    return text if len(text) <= _LONGEST_QUOTE else f"{text[:_LONGEST_QUOTE]}…"


def _contrast(view: View, other: View) -> str:
    state = view.state
    if isinstance(state, dict) and isinstance(other.state, dict):
        state = {key: value for key, value in state.items() if (key, value) not in other.state.items()}
    place = "" if view.replica is None else f" at {view.replica}"
    return f"{_name(view.call)}{place} has {_quote(state)}"
