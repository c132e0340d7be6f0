"""A client of PostgreSQL. A call that fails or times out raises OSError, and may still take effect."""

import os
import select
from typing import Any

import psycopg2  # type: ignore[import-not-found, import-untyped, unused-ignore]

TIMEOUT_SECONDS = 3


class Database:
    """A connection to PostgreSQL that is opened on demand. It is asynchronous, so that every wait has a timeout."""

    def __init__(self) -> None:
        self._connection: Any = None

    def execute(self, statement: str, *values: str) -> list[tuple[Any, ...]]:
        """Runs and commits one statement, and returns its rows."""
        try:
            if self._connection is None:
                self._connection = psycopg2.connect(os.environ["DATABASE_URL"], async_=True)
                self._wait()
            cursor = self._connection.cursor()
            cursor.execute(statement, values)
            self._wait()
            return list(cursor.fetchall()) if cursor.description else []
        except (psycopg2.Error, OSError) as error:
            self.close()
            raise OSError(f"PostgreSQL: {error}") from error

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _wait(self) -> None:
        while (state := self._connection.poll()) != psycopg2.extensions.POLL_OK:
            poller = select.poll()
            event = select.POLLIN if state == psycopg2.extensions.POLL_READ else select.POLLOUT
            poller.register(self._connection, event)
            if not poller.poll(TIMEOUT_SECONDS * 1000):
                raise TimeoutError("no answer")
