"""Performs the calls of operations.py on one connection. A subclass adds a server's driver and dialect."""

import json
import random
import time
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any, TextIO

from schema import LEVELS, item

Rows = list[tuple[Any, ...]]

# What `audit` reads, and a condition that all rows meet and that an index can serve.
Path = tuple[str, str]


class Error(Exception):
    """A statement failed, or its answer did not arrive."""


class Aborted(Error):
    """The transaction has certainly not committed."""


class Damage(Error):
    """The data is damaged, or the server has failed internally."""


class Session(ABC):
    # The level at which all reads of a transaction share a snapshot.
    snapshot = "repeatable_read"
    concatenation = "{table}.elements || ' {element}'"
    upserts: Sequence[str] = ("insert into {table} values {row} on conflict (id) do update set elements = {longer}",)
    insert_flag = "insert into flags values ({key}) on conflict do nothing"
    read_locks: Sequence[str] = ()
    # `pace` replaces these.
    pauses: Sequence[float] = (0.01, 0.03, 0.15)
    row_lengths: Sequence[int] = (20, 1500)
    batch_sizes: Sequence[int] = (1, 10, 100)
    paths: Sequence[Path] = (("id", "id > -9999"), ("tag", "tag >= 0"), ("id, tag", "tag >= 0"), ("id", "owner >= 0"))

    def __init__(self) -> None:
        self.connection: Any = None
        self.random = random.Random()
        self.id = 0
        self.may_have_committed = False
        self.changed_rows = 0

    @abstractmethod
    def connect(self) -> None: ...

    @abstractmethod
    def run(self, statement: str) -> Rows:
        """Sets `changed_rows`, and turns the driver's exceptions into an `Error`."""

    @abstractmethod
    def begin(self, level: str, read_only: bool) -> None: ...

    @abstractmethod
    def scan(self, columns: str, condition: str | None) -> Rows:
        """Reads `items` without any index, or with a condition through one."""

    @abstractmethod
    def verify(self) -> None:
        """Lets the server check its own structures."""

    def commit(self) -> None:
        self.run("commit")

    def rollback(self) -> None:
        self.run("rollback")

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def serve(self, calls: TextIO, replies: TextIO) -> None:
        """Unlike `rumormill.client.serve`, this puts the text of an error into the history, for `check_intact`."""
        for line in calls:
            if line.endswith("\n"):
                call = json.loads(line)
                outcome, value = self.attempt(call["id"], call["f"], call.get("value"))
                replies.write(json.dumps({"id": call["id"], "type": outcome, "value": value}) + "\n")
                replies.flush()

    def attempt(self, id: int, f: str, value: Any) -> tuple[str, object]:
        # A call chooses the same statements when shrinking has removed others.
        self.random.seed(f"{id} {f} {value}")
        self.id = id
        self.may_have_committed = False
        try:
            if not self.connection:
                self.connect()
            return "ok", self.perform(f, value)
        except Error as error:
            is_unknown = self.may_have_committed and not isinstance(error, Aborted)
            self.clean_up()
            return "info" if is_unknown else "fail", f"damage: {error}" if isinstance(error, Damage) else str(error)

    def clean_up(self) -> None:
        try:
            if self.connection:
                self.rollback()
            else:
                time.sleep(0.1)
        except Error:
            self.close()

    def perform(self, f: str, value: Any) -> object:
        if (level := f.removesuffix(".txn")) in LEVELS:
            return self.lists(level, value)
        method = getattr(self, f.replace(".", "_"))
        return method() if value is None else method(value)

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def pace(self, drawn: dict[str, list[Any]]) -> None:
        self.pauses, self.row_lengths, self.batch_sizes = drawn["pauses"], drawn["row_lengths"], drawn["batch_sizes"]
        # Like any other call, it succeeds only with an answer.
        self.run("select 1")

    def dawdle(self) -> None:
        """Some transactions stay open while many others pass."""
        if self.chance(0.03):
            time.sleep(self.random.choice(self.pauses))

    @contextmanager
    def transaction(self, level: str | None = None, read_only: bool = False, is_single: bool = False) -> Iterator[None]:
        """If just a single statement has an effect, it may also commit by itself."""
        if is_single and self.chance(0.5):
            self.may_have_committed = True
            yield
            return
        self.begin(level or self.random.choice(["read_committed", *LEVELS]), read_only)
        yield
        self.dawdle()
        if not read_only and self.chance(0.05):
            raise Aborted("the client rolls back")
        self.may_have_committed = not read_only
        self.commit()

    @contextmanager
    def step(self) -> Iterator[None]:
        is_nested = self.chance(0.1)
        if is_nested:
            self.run("savepoint step")
        yield
        if is_nested:
            self.run("release savepoint step")
        self.dawdle()

    @contextmanager
    def undone(self) -> Iterator[None]:
        self.run("savepoint undone")
        yield
        self.run("rollback to savepoint undone")

    def lists(self, level: str, steps: list[list[Any]]) -> list[list[Any]]:
        table = f"lists_{level}"
        read_only = all(kind == "r" for kind, _, _ in steps)
        results = []
        with self.transaction("read_committed" if read_only and level == "read_uncommitted" else level, read_only):
            for kind, key, value in steps:
                if not read_only and self.chance(0.03):
                    with self.undone():
                        self.append(table, key, -self.id)
                with self.step():
                    if kind == "r":
                        value = self.read_list(table, key, may_lock=not read_only)
                    else:
                        self.append(table, key, value)
                results.append([kind, key, value])
        return results

    def finding(self, key: int) -> str:
        """A list is found by its primary key, a secondary index or a scan."""
        column = self.random.choice(["id", "id", "alias", "plain"])
        return self.in_any_shape(column, key) if self.chance(0.1) else f"{column} = {key}"

    def in_any_shape(self, column: str, key: int) -> str:
        """These conditions find the same rows. But a scan with an open end takes other paths and locks in an index."""
        bound = self.random.choice(["=", "<=", ">="])
        return f"{column} {bound} {key} and {column} + 0 = {key}"

    def read_list(self, table: str, key: int, may_lock: bool) -> list[int]:
        lock = self.random.choice(self.read_locks) if may_lock and self.read_locks and self.chance(0.1) else ""
        rows = self.run(f"select elements from {table} where {self.finding(key)} {lock}")
        if len(rows) > 1:
            raise Damage(f"{table} has the primary key {key} more than once: {rows}")
        return [int(element) for (elements,) in rows for element in elements.split()]

    def append(self, table: str, key: int, element: int) -> None:
        row = f"({key}, {key}, {key}, '{element}')"
        longer = self.concatenation.format(table=table, element=element)
        if self.chance(0.5):
            self.run(self.random.choice(self.upserts).format(table=table, key=key, row=row, longer=longer))
            return
        self.run(f"update {table} set elements = {longer} where {self.finding(key)}")
        if not self.changed_rows:
            self.run(f"insert into {table} values {row}")

    def dump(self) -> dict[str, list[int]]:
        rows = self.run(" union all ".join(f"select '{level}', id, elements from lists_{level}" for level in LEVELS))
        return {f"{level} {key}": list(map(int, elements.split())) for level, key, elements in rows}

    def flags_txn(self, steps: list[list[Any]]) -> list[list[Any]]:
        results = []
        with self.transaction("serializable"):
            for kind, key, value in steps:
                with self.step():
                    if kind == "read":
                        value = 1 if self.read_flag(key) else None
                    else:
                        self.write_flag(key, bool(value))
                results.append([kind, key, value])
        return results

    def write_flag(self, key: int, is_set: bool) -> bool:
        """Returns whether that has changed it."""
        self.run(self.insert_flag.format(key=key) if is_set else f"delete from flags where id = {key}")
        return self.changed_rows > 0

    def read_flag(self, key: int) -> bool:
        """An application also learns whether a row exists from the number of rows that a write has changed."""
        if self.chance(0.5):
            return bool(self.run(f"select id from flags where id = {key}"))
        guess = self.chance(0.5)
        if not self.write_flag(key, guess):
            return guess
        self.write_flag(key, not guess)
        return not guess

    def change(self, statements: list[str]) -> None:
        with self.transaction():
            for statement in statements:
                with self.undone() if self.chance(0.05) else self.step():
                    self.run(statement)

    def maintain(self, statements: list[str]) -> None:
        self.may_have_committed = True
        for statement in statements:
            self.run(statement)
        # The next maintenance might repair what this one has damaged.
        if "items" in statements[-1]:
            self.verify()

    def reconnect(self) -> None:
        self.close()
        self.connect()

    def rows_add(self, id: int) -> None:
        # Long rows soon fill a page. Nothing then writes it again, which would hide a loss.
        row = item(id, length=self.random.choice(self.row_lengths))
        with self.transaction(is_single=True):
            self.run(f"insert into items values {row}")

    def rows_read(self) -> list[int]:
        return [id for (id,) in self.run("select id from items where id + 0 >= 0")]

    def bank_transfer(self, transfer: dict[str, int]) -> None:
        source, target, amount = transfer["from"], transfer["to"], transfer["amount"]
        with self.transaction():
            self.run(f"update accounts set balance = balance - {amount} where id = {source} and balance >= {amount}")
            if not self.changed_rows:
                raise Aborted("the account lacks the funds")
            self.run(f"update accounts set balance = balance + {amount} where id = {target}")

    def bank_read(self) -> dict[int, int]:
        return {id: balance for id, balance in self.run("select id, balance from accounts")}

    def book(self, slot: int) -> int:
        with self.transaction("serializable"):
            [(count,)] = self.run(f"select count(*) from bookings where {self.in_any_shape('slot', slot)}")
            self.run(f"insert into bookings values ({self.id}, {slot})")
        return int(count)

    def ticket(self) -> int:
        with self.transaction():
            number = self.generated_key(f"insert into tickets (holder) values ({self.id})")
            if self.chance(0.5):
                self.run(f"delete from tickets where id = {number}")
        return number

    def generated_key(self, insert: str) -> int:
        return int(self.run(f"{insert} returning id")[0][0])

    def batch_write(self, version: int) -> None:
        """Replaces a whole table, as a nightly import does."""
        with self.transaction("serializable"):
            self.load(version, size=self.random.choice(self.batch_sizes))

    def load(self, version: int, size: int) -> None:
        self.run("delete from batch")
        rows = ", ".join(f"({id}, {version}, {size}, repeat('x', 500))" for id in range(size))
        self.run(f"insert into batch values {rows}")

    def batch_read(self) -> int | None:
        match self.run("select version, size, count(*) from batch group by version, size"):
            case []:
                return None
            case [(version, size, count)] if size == count:
                return int(version)
            case groups:
                raise Damage(f"a batch is not whole; its version, size and rows are {groups}")

    def audit(self, pause: float = 0) -> list[str]:
        """Its snapshot stays open for `pause` seconds between the scan of the table and those of the indexes."""
        problems = []
        with self.transaction(self.snapshot, read_only=True):
            table = [{"id": id, "tag": tag} for id, tag in self.scan("id, tag", None)]
            if repeated := [id for id, count in Counter(row["id"] for row in table).items() if count > 1]:
                problems.append(f"the primary keys {repeated} repeat")
            if pause:
                time.sleep(pause)
            self.dawdle()
            for columns, condition in self.paths:
                names = columns.split(", ")
                expected = Counter(tuple([row[name] for name in names]) for row in table)
                found = Counter(self.scan(columns, condition))
                if found != expected:
                    lacks, adds = list(expected - found)[:5], list(found - expected)[:5]
                    problems.append(f"an index scan for ({columns}) where {condition} lacks {lacks} and adds {adds}")
        if not problems:
            self.verify()
        return problems

    def contents(self) -> set[tuple[object, ...]]:
        tables = {f"lists_{level}": "id, elements" for level in LEVELS}
        tables |= {"items": "id, owner, tag, hits, length(body)"}
        tables |= dict.fromkeys(["accounts", "bookings", "flags", "tickets"], "*")
        return {
            (table, *row) for table, columns in tables.items() for row in self.run(f"select {columns} from {table}")
        }


def differences(replicas: dict[str, set[tuple[object, ...]]]) -> list[str]:
    common = set.intersection(*replicas.values())
    return [f"{name} also has {sorted(rows - common)[:3]}" for name, rows in replicas.items() if rows != common]
