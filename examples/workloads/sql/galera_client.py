"""A session with one member of a Galera cluster. Usage: galera_client.py NUMBER MEMBER.."""

import sys
from contextlib import ExitStack, closing, suppress
from typing import Any

from mariadb_client import Mariadb
from session import Aborted, Error, differences


class Galera(Mariadb):
    def __init__(self, host: str, members: list[str]) -> None:
        super().__init__(host)
        self.members = members

    def kind_of(self, code: int) -> type[Error]:
        """A member that is cut off during a commit reports a deadlock, though the others may commit."""
        kind = super().kind_of(code)
        return Error if kind is Aborted else kind

    def perform(self, f: str, value: Any) -> object:
        if f in ("dump", "rows.read"):
            # These decide what is lost, so they wait for replication whatever the server's setting is.
            self.run("set statement wsrep_sync_wait = 1 for select count(*) from accounts")
        return super().perform(f, value)

    def position(self) -> str:
        return str(self.run("show status like 'wsrep_last_committed'")[0][1])

    def compare(self) -> list[str]:
        with ExitStack() as stack:
            sessions = [stack.enter_context(closing(Galera(member, []))) for member in self.members]
            for session in sessions:
                session.connect()
                session.run("set wsrep_sync_wait = 15")
            positions = {session.position() for session in sessions}
            contents = {session.host: session.contents() for session in sessions}
            positions |= {session.position() for session in sessions}
        if len(positions) > 1:
            raise Error(f"the members are not at rest, but at {sorted(positions)}")
        return differences(contents)


if __name__ == "__main__":
    number, *members = sys.argv[1:]
    session = Galera(members[int(number) % len(members)], members)
    with suppress(Error):
        session.connect()
    session.serve(sys.stdin, sys.stdout)
