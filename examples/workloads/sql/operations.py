"""Draws the calls that all SQL servers get. session.py performs them, on the tables of schema.py."""

import random
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from schema import ACCOUNTS, BALANCE, SCRATCH_ROWS, TAGS, item

from rumormill.checks import one_of, some_of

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
CHORES = {"rows": [0.05], "maintain": [0.01, 0.04, 0.15], "audit": [0.01], "reconnect": [0, 0, 0.03]}

MODELS = {
    "rows": "set",
    "bank": f"bank accounts={ACCOUNTS} total={ACCOUNTS * BALANCE}",
    "batch": "register",
    "flags": "multi-register",
}

FINAL_CALLS = [(f, None) for f in ["ticket", "dump", "rows.read", "bank.read", "batch.read", "audit"]]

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
    most_steps: int
    busy_rows: int
    think_time: float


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
        keys=random.choice([2, 3, 8]),
        calls_per_key=random.choice([3, 10, 50]),
        most_steps=random.choice([2, 4, 6]),
        busy_rows=random.choice([4, 30, SCRATCH_ROWS]),
        think_time=random.choice([0.001, 0.004, 0.015]),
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
            templates = [one_of(mix.changes) for _ in range(random.randint(1, mix.most_steps))]
            return kind, fill("; ".join(templates), id, mix)
        case "maintain":
            return kind, fill(one_of(mix.maintenance), id, mix)
        case "rows":
            return "rows.add", id
        case "book":
            return kind, key(id, mix)
        case "bank" | "batch":
            return kind
        case _:
            return kind, None


def key(id: int, mix: Mix) -> int:
    """A few keys are busy at a time, and new ones keep coming."""
    return id // mix.calls_per_key + random.randrange(mix.keys)


def list_steps(id: int, mix: Mix) -> list[list[Any]]:
    kinds = random.choices(["append", "r"], k=random.randint(1, mix.most_steps))
    if mix.level == "read_uncommitted":
        # This level only orders writes. A dirty read cannot show that order, so reads are apart, and committed.
        kinds = kinds[:1] * len(kinds)
    return [[kind, key(id, mix), None if kind == "r" else id * 10 + step] for step, kind in enumerate(kinds)]


def flag_steps(mix: Mix) -> list[list[Any]]:
    """A flag is 1 while its row exists. Unlike a list, it is also deleted."""
    steps = random.choices(
        [("read", None), ("write", 1), ("write", None)], [2, 1, 1], k=random.randint(1, mix.most_steps)
    )
    return [[kind, random.randrange(mix.keys), value] for kind, value in steps]


def fill(template: str, id: int, mix: Mix) -> list[str]:
    scratch = -random.randint(1, mix.busy_rows)
    shared = {
        "table": random.choice(mix.tables),
        "scratch": scratch,
        "item": item(scratch),
        "items": ", ".join(item(scratch - offset) for offset in range(random.choice([1, 8]))),
    }
    return [
        statement.format(
            rows=some_rows(id, mix),
            tag=random.randrange(TAGS),
            owner=random.randrange(ACCOUNTS),
            length=random.choice([1, 30, 300, 5000]),
            **shared,
        )
        for statement in template.split("; ")
    ]


def some_rows(id: int, mix: Mix) -> str:
    first = random.choice([0, 0, 0, id]) - random.randint(1, mix.busy_rows)
    return one_of({f"id = {first}": 4, f"id between {first} and {first + 9}": 2, f"tag = {random.randrange(TAGS)}": 1})
