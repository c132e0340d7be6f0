"""A session of PostgreSQL 10 or newer, through psycopg2."""

import select
import sys
from contextlib import suppress
from typing import Any

import psycopg2  # type: ignore[import-not-found, import-untyped, unused-ignore]
from schema import ACCOUNTS
from session import Aborted, Damage, Error, Rows, Session

TIMEOUT = 0.7

# SQLSTATEs, from the manual's appendix "PostgreSQL Error Codes".
ROLLED_BACK = ("40001", "40P01")
DAMAGED = ("XX000", "XX001", "XX002", "58P01")
LOCK_NOT_AVAILABLE = "55P03"

# Concurrent changes of the catalogue can fail with these internal errors, and do no harm.
CATALOGUE_RACES = ("tuple concurrently", "could not open relation with OID", "cache lookup failed")
# A checkpoint that meets a full or failing disk is reported as an internal error too.
HARMLESS = (*CATALOGUE_RACES, "checkpoint request failed")

PLANS = [
    "set local enable_seqscan = off; set local enable_indexscan = on; set local enable_bitmapscan = off",
    "set local enable_seqscan = off; set local enable_indexscan = off; set local enable_bitmapscan = on",
]
WITHOUT_INDEXES = "set local enable_indexscan = off; set local enable_bitmapscan = off; set local enable_seqscan = on"

MERGE = """merge into {table} using (values ({key})) as given (id) on {table}.id = given.id
when matched then update set elements = {longer} when not matched then insert values {row}"""

AMCHECK = """select bt_index_check(indexrelid{options}) from pg_index
join pg_class on pg_class.oid = indexrelid join pg_am on pg_am.oid = relam
where indrelid = 'items'::regclass and amname = 'btree' and indisvalid"""


def wait(connection: Any) -> None:
    """libpq has no timeout for an answer."""
    while (state := connection.poll()) != psycopg2.extensions.POLL_OK:
        readers, writers = ([connection], []) if state == psycopg2.extensions.POLL_READ else ([], [connection])
        if not any(select.select(readers, writers, [], TIMEOUT)):
            raise psycopg2.OperationalError("timed out")


class Postgres(Session):
    read_locks = ("for update", "for no key update", "for share", "for key share")
    paths = (
        ("id", "id > -9999"),
        ("tag", "tag >= 0"),
        ("id, tag", "tag >= 0"),
        ("id", f"owner in {tuple(range(ACCOUNTS))}"),
        ("id", f"array[owner] && array{list(range(ACCOUNTS))}"),
        ("id", f"int4range(owner, owner + 1) && int4range(0, {ACCOUNTS})"),
    )

    def __init__(self, host: str) -> None:
        super().__init__()
        psycopg2.extensions.set_wait_callback(wait)
        self.host = host
        self.suspects_orphans = False

    def connect(self) -> None:
        try:
            self.connection = psycopg2.connect(host=self.host, user="postgres", sslmode="disable", gssencmode="disable")
        except psycopg2.Error as error:
            raise Error(str(error).strip()) from error
        self.connection.autocommit = True
        self.version = self.connection.server_version // 10000
        self.upserts = [*Session.upserts, MERGE] if self.version >= 15 else Session.upserts
        self.suspects_orphans = True

    def run(self, statement: str) -> Rows:
        cursor = self.connection.cursor()
        try:
            cursor.execute(statement)
        except psycopg2.Error as error:
            text = str(error).strip()
            self.suspects_orphans |= error.pgcode == LOCK_NOT_AVAILABLE
            if self.connection.closed or not error.pgcode:
                self.close()
            if error.pgcode in DAMAGED and not any(it in text for it in HARMLESS):
                raise Damage(text) from error
            raise (Aborted if error.pgcode in ROLLED_BACK else Error)(text) from error
        self.changed_rows = cursor.rowcount
        return cursor.fetchall() if cursor.description else []

    def perform(self, f: str, value: Any) -> object:
        if self.suspects_orphans:
            self.finish_prepared()
        return super().perform(f, value)

    def finish_prepared(self) -> None:
        """A prepared transaction keeps its locks when its client is cut off. Its name has the decision."""
        self.suspects_orphans = False
        for (name,) in self.run("select gid from pg_prepared_xacts"):
            self.run(f"{name.split()[0]} prepared '{name}'")

    def begin(self, level: str, read_only: bool) -> None:
        mode = self.random.choice(["", "read only", "read only deferrable"]) if read_only else ""
        self.run(f"begin isolation level {level.replace('_', ' ')} {mode}; {self.random.choice(['', *PLANS])}")

    def commit(self) -> None:
        if not (self.may_have_committed and self.chance(0.15)):
            return super().commit()
        decision = "commit" if self.chance(0.9) else "rollback"
        self.run(f"prepare transaction '{decision} {self.id}'")
        self.dawdle()
        self.run(f"{decision} prepared '{decision} {self.id}'")
        if decision == "rollback":
            raise Aborted("the client rolls back a prepared transaction")

    def rollback(self) -> None:
        if self.connection.get_transaction_status() != psycopg2.extensions.TRANSACTION_STATUS_IDLE:
            super().rollback()

    def load(self, version: int, size: int) -> None:
        self.run("lock batch in exclusive mode")
        self.run(self.random.choice(["delete from batch", "truncate batch"]))
        rows = f"select id, {version}, {size}, repeat('x', 500) from generate_series(1, {size}) as id"
        if self.chance(0.5):
            self.run(f"insert into batch {rows}")
        else:
            self.run(f"copy ({rows}) to '/dev/shm/batch'; copy batch from '/dev/shm/batch'")

    def scan(self, columns: str, condition: str | None) -> Rows:
        if condition is None:
            # A rewritten table looks empty to an older snapshot ("Caveats" of MVCC), so the lock comes first.
            return self.run(f"lock items in access share mode; {WITHOUT_INDEXES}; select {columns} from items")
        return self.run(f"{self.random.choice(PLANS)}; select {columns} from items where {condition}")

    def checkpoint(self) -> None:
        self.run("checkpoint")

    def verify(self) -> None:
        self.run(AMCHECK.format(options=", heapallindexed => true" if self.version >= 11 else ""))


if __name__ == "__main__":
    session = Postgres("db")
    with suppress(Error):
        session.connect()
    session.serve(sys.stdin, sys.stdout)
