"""Transactions, two-phase commits, schema changes and maintenance on PostgreSQL."""

import random

from operations import CHORES, FINAL_CALLS, MODELS, Mix, draw_mix, operation, think_time
from promises import check_durable, check_fresh, check_indexes, check_intact, check_no_phantoms, check_tickets

__all__ = [
    "check_durable",
    "check_fresh",
    "check_indexes",
    "check_intact",
    "check_no_phantoms",
    "check_tickets",
    "operation",
    "think_time",
]

# The manual's "Transaction Isolation" describes repeatable read as snapshot isolation.
LEVELS = {
    "read_committed": "list-append read-committed",
    "repeatable_read": "list-append snapshot-isolation",
    "serializable": "list-append serializable",
}

CHANGES = [
    "insert into items values {items} on conflict do nothing",
    "insert into items values {items} on conflict (id) do update set hits = items.hits + 1",
    "select id from items where {rows} for share",
    "select id from items where {rows} for key share",
    "select id from items where {rows} for update skip locked",
]

INDEXES = {
    "btree": "owner",
    "hash": "owner",
    "brin": "owner",
    "gin": "(array[owner])",
    "gist": "int4range(owner, owner + 1)",
    "spgist": "int4range(owner, owner + 1)",
}

# A version that lacks a statement refuses it, and the call fails.
MAINTENANCE = [
    # Version 10 has segments of 16 MB. To fill one with `open_datasync` blocks all commits for seconds.
    "select pg_switch_wal() where current_setting('wal_segment_size') = '1MB'; checkpoint",
    "analyze {table}",
    "vacuum {table}",
    "vacuum freeze {table}",
    "vacuum full {table}",
    "vacuum pg_class",
    "cluster {table} using {table}_pkey",
    "reindex table {table}",
    "reindex table concurrently {table}",
    "alter table items add column extra int default {tag}; alter table items drop column extra",
    "alter table items alter column hits type bigint using hits + 1",
]

# `checkpoint_timeout` cannot be below 30 s, so calls stand in for the timer. Each should find new pages to write.
OWN_CHORES = {"checkpoint": [0.005, 0.02], "rows": [0.1, 0.3]}

models = MODELS | LEVELS
final_calls = FINAL_CALLS


def mix() -> Mix:
    method = random.choice(list(INDEXES))
    builds = [
        f"drop index {how} if exists items_owner; create index {how} items_owner on items using {it} ({INDEXES[it]})"
        for it in ["btree", method]
        for how in ["", "concurrently"]
    ]
    return draw_mix(list(LEVELS), CHANGES, MAINTENANCE + builds, chores=CHORES | OWN_CHORES)
