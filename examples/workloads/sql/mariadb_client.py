"""A session of MariaDB 10.6 or newer, through PyMySQL."""

import sys
from contextlib import suppress

import pymysql  # type: ignore[import-not-found, import-untyped, unused-ignore]
from session import Aborted, Damage, Error, Rows, Session

TIMEOUT = 1.5

# From the manual's "MariaDB Error Code Reference".
DEADLOCK = 1213
DAMAGED = {
    1032: "ER_KEY_NOT_FOUND",
    1033: "ER_NOT_FORM_FILE",
    1034: "ER_NOT_KEYFILE",
    1146: "ER_NO_SUCH_TABLE",
    1194: "ER_CRASHED_ON_USAGE",
    1712: "ER_INDEX_CORRUPT",
    1877: "ER_TABLE_CORRUPT",
    1932: "ER_NO_SUCH_TABLE_IN_ENGINE",
}

INDEXES = {"id": "primary", "tag": "items_tag", "owner": "owner"}


class Mariadb(Session):
    concatenation = "concat(elements, ' {element}')"
    upserts = ("insert into {table} values {row} on duplicate key update elements = {longer}",)
    insert_flag = "insert ignore into flags values ({key})"
    read_locks = ("for update", "lock in share mode")

    def __init__(self, host: str) -> None:
        super().__init__()
        self.host = host

    def connect(self) -> None:
        try:
            self.connection = pymysql.connect(
                host=self.host,
                user="test",
                database="test",
                autocommit=True,
                ssl_disabled=True,
                connect_timeout=TIMEOUT,
                read_timeout=TIMEOUT,
                write_timeout=TIMEOUT,
            )
        except pymysql.Error as error:
            raise Error(str(error)) from error

    def run(self, statement: str) -> Rows:
        cursor = self.connection.cursor()
        try:
            self.changed_rows = cursor.execute(statement)
        except pymysql.Error as error:
            if not self.connection.open:
                self.connection = None
            raise self.kind_of(error.args[0])(str(error)) from error
        return list(cursor.fetchall())

    def kind_of(self, code: int) -> type[Error]:
        if code in DAMAGED:
            return Damage
        return Aborted if code == DEADLOCK else Error

    def begin(self, level: str, read_only: bool) -> None:
        modes = ["", "with consistent snapshot", "read only" if read_only else ""]
        if level != "repeatable_read":
            self.run(f"set transaction isolation level {level.replace('_', ' ')}")
        self.run(f"start transaction {self.random.choice(modes)}")

    def scan(self, columns: str, condition: str | None) -> Rows:
        if condition is None:
            return self.run(f"select {columns} from items use index ()")
        return self.run(f"select {columns} from items force index ({INDEXES[condition.split()[0]]}) where {condition}")

    def verify(self) -> None:
        report = [text for *_, text in self.run("check table items")]
        if any("corrupt" in text.lower() for text in report):
            raise Damage(f"check table: {report}")


if __name__ == "__main__":
    session = Mariadb("db")
    with suppress(Error):
        session.connect()
    session.serve(sys.stdin, sys.stdout)
