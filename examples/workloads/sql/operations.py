"""Draws the calls that all SQL servers get. session.py performs them, on the tables of schema.py."""

import random
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from schema import ACCOUNTS, BALANCE, SCRATCH_ROWS, TAGS, item

from rumormill.checks import between, one_of, some_of

WEIGHTS = {
    "lists": 8,
    "change": 6,
    "rows": 3,
    "flags": 3,
    "bank": 2,
    "book": 1,
    "batch": 1,
    "ticket": 1,
}

# The table that each of them writes.
TABLES = {
    "lists": "lists_{level}",
    "change": "items",
    "rows": "items",
    "flags": "flags",
    "bank": "accounts",
    "book": "bookings",
    "batch": "batch",
    "ticket": "tickets",
}

# The numbers of other calls for each transaction, of which a seed draws one. Maintenance costs as much as dozens of
# transactions, and too much of it only waits for its own locks. Every seed adds some rows, to show what a crash loses.
CHORES = {"rows": [0.05], "maintain": [0.01, 0.04, 0.15], "audit": [0.01], "reconnect": [0, 0, 0.03], "pace": [0.04]}

MODELS = {
    "rows": "set",
    "bank": f"bank accounts={ACCOUNTS} total={ACCOUNTS * BALANCE}",
    "batch": "register",
    "flags": "multi-register",
}

FINAL_CALLS = [(f, None) for f in ["ticket", "dump", "rows.read", "bank.read", "batch.read", "audit"]]

MOST_STEPS = 30
# A tag has up to two digits, and MariaDB's `text` up to 65,535 bytes.
MOST_REPEATS = 30_000

# Rows with a negative id come and go. The others belong to the set `rows`, so nothing deletes them.
CHANGES = [
    "update items set hits = hits + 1 where {rows}",
    "update items set tag = {tag} where {rows}",
    "update items set owner = {owner} where {rows}",
    "update items set body = repeat('{tag}', {length}) where {rows}",
    "delete from items where id < 0 and {rows}",
    "delete from items where id = {scratch}; insert into items values {item}",
    "select sum(hits) from items where {rows}",
]


class Mix(NamedTuple):
    """What one seed does. Statements are templates for `fill`, and "; " separates those of a sequence."""

    weights: dict[str, float]
    changes: dict[str, float]
    maintenance: dict[str, float]
    level: str
    # Maintenance is for the tables that are in use.
    tables: list[str]
    keys: int
    calls_per_key: int
    busy_rows: int
    think_time: float
    # Within a transaction, apart from outliers. PostgreSQL ends one that is idle for 1 s.
    longest_pause: float = 0.3


def draw_mix(
    levels: Sequence[str],
    changes: Sequence[str],
    maintenance: Sequence[str],
    weights: Mapping[str, float] = WEIGHTS,
    chores: Mapping[str, Sequence[float]] = CHORES,
) -> Mix:
    transactions = some_of(weights)
    total = sum(transactions.values())
    level = random.choice(levels)
    tables = [TABLES[one_of(transactions)].format(level=level) for _ in range(10)]
    maintenance = [it for it in maintenance if "items" in tables or "items" not in it]
    return Mix(
        weights={name: total * random.choice(rates) for name, rates in chores.items()} | transactions,
        changes=some_of(dict.fromkeys([*CHANGES, *changes], 1)),
        maintenance=dict.fromkeys(random.sample(maintenance, random.randint(1, len(maintenance) // 2)), 1),
        level=level,
        tables=tables,
        keys=between("keys", 2, 10),
        calls_per_key=between("calls per key", 2, 60),
        busy_rows=between("busy rows", 3, SCRATCH_ROWS),
        think_time=between("think time", 0.0007, 0.025),
    )


def think_time(mix: Mix) -> float:
    return mix.think_time


def operation(id: int, mix: Mix) -> str | tuple[str, Any]:
    match kind := one_of(mix.weights):
        case "lists":
            return f"{mix.level}.txn", list_steps(id, mix)
        case "flags":
            return "flags.txn", flag_steps(mix)
        case "change":
            templates = [one_of(mix.changes) for _ in range(step_count())]
            return kind, fill("; ".join(templates), id, mix)
        case "maintain":
            return kind, fill(one_of(mix.maintenance), id, mix)
        case "rows":
            return "rows.add", id
        case "book":
            return kind, key(id, mix)
        case "audit":
            return kind, between("snapshot", 0.002, 0.3, rarely=0.8)
        case "pace":
            return kind, pace(mix)
        case "bank" | "batch":
            return kind
        case _:
            return kind, None


def pace(mix: Mix) -> dict[str, list[float]]:
    """The calls of a built-in model have no room for sizes and times, so a session gets some to choose from."""
    longest = mix.longest_pause
    return {
        "pauses": [between("pause", longest / 100, longest, rarely=longest * 2.5) for _ in range(3)],
        "row_lengths": [20, between("new row", 200, 5000, rarely=MOST_REPEATS)],
        "batch_sizes": [between("batch", 1, 150, rarely=1000) for _ in range(3)],
    }


def step_count() -> int:
    """Most anomalies need two transactions of several steps, so no seed has only single steps."""
    return 1 if random.random() < 0.1 else between("steps", 2, 6, rarely=MOST_STEPS)


def key(id: int, mix: Mix) -> int:
    """A few keys are busy at a time, and new ones keep coming."""
    return id // mix.calls_per_key + random.randrange(mix.keys)


def list_steps(id: int, mix: Mix) -> list[list[Any]]:
    kinds = random.choices(["append", "r"], k=step_count())
    if mix.level == "read_uncommitted":
        # This level only orders writes. A dirty read cannot show that order, so reads are apart, and committed.
        kinds = kinds[:1] * len(kinds)
    return [[kind, key(id, mix), None if kind == "r" else id * 100 + step] for step, kind in enumerate(kinds)]


def flag_steps(mix: Mix) -> list[list[Any]]:
    """A flag is 1 while its row exists. Unlike a list, it is also deleted."""
    steps = random.choices([("read", None), ("write", 1), ("write", None)], [2, 1, 1], k=step_count())
    return [[kind, random.randrange(mix.keys), value] for kind, value in steps]


def fill(template: str, id: int, mix: Mix) -> list[str]:
    scratch = -random.randint(1, mix.busy_rows)
    shared = {
        "table": random.choice(mix.tables),
        "scratch": scratch,
        "item": item(scratch),
        "items": ", ".join(item(scratch - offset) for offset in range(between("items", 1, 12, rarely=100))),
    }
    return [
        statement.format(
            rows=some_rows(id, mix),
            tag=random.randrange(TAGS),
            owner=random.randrange(ACCOUNTS),
            length=between("body", 1, 10_000, rarely=MOST_REPEATS),
            **shared,
        )
        for statement in template.split("; ")
    ]


def some_rows(id: int, mix: Mix) -> str:
    first = random.choice([0, 0, 0, id]) - random.randint(1, mix.busy_rows)
    last = first + between("range", 1, 30, rarely=300)
    return one_of({f"id = {first}": 4, f"id between {first} and {last}": 2, f"tag = {random.randrange(TAGS)}": 1})
