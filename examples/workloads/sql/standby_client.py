"""A session of PostgreSQL that also reads from a hot standby."""

import sys
from typing import Any

from postgres_client import Postgres
from session import Error, differences


class Standby(Postgres):
    def finish_prepared(self) -> None:
        """That is up to the primary."""


class Primary(Postgres):
    def __init__(self) -> None:
        super().__init__("db")
        self.standby = Standby("standby")

    def attempt(self, id: int, f: str, value: Any) -> tuple[str, object]:
        # A standby may lag, but shows only whole transactions.
        return self.standby.attempt(id, f, value) if f == "bank.read" else super().attempt(id, f, value)

    def compare(self) -> list[str]:
        contents = self.contents()
        [(position,)] = self.run("select pg_current_wal_flush_lsn()")
        self.standby.reconnect()
        if self.standby.run(f"select pg_last_wal_replay_lsn() < '{position}'") == [(True,)]:
            raise Error(f"the standby has not replayed {position}")
        problems = differences({"db": contents, "standby": self.standby.contents()}) + self.standby.audit()
        if self.contents() != contents:
            raise Error("the primary is not at rest")
        return problems


if __name__ == "__main__":
    Primary().serve(sys.stdin, sys.stdout)
