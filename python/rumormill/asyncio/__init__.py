"""Runs unmodified asyncio programs as peers, each on a simulated Linux host (docs/test/asyncio.md).

Subclass `Host`, and name the file in an experiment: `protocol = python("mine.py")`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from rumormill import Context, Protocol, eventually_each
from rumormill.asyncio._classes import PLACES

__all__ = ["Host"]


class Host(Protocol):
    """A program with its own sockets, files and clocks. Its attributes are the state that properties check.

    Peer number 1 has the name "n1" and the address 10.0.0.1. A restart creates a new object; only the files survive.
    """

    must_return: ClassVar[bool] = False
    """Whether a run lasts until `main` has returned, as for a client that follows a script."""

    call_errors: ClassVar[tuple[type[BaseException], ...]] = ()
    """The exceptions besides `OSError` and timeouts after which a call's outcome is unknown. Others fail the run."""

    restart_policy: ClassVar[str] = "no"
    """With "on-failure", an exception in `main` or an exit with an error starts the program again, and fails no run.
    With "always", any exit does."""

    allow_task_errors: ClassVar[bool] = False
    """Whether an exception that ends only one task, callback or thread is just noted."""

    inherited_variables: ClassVar[Sequence[str]] = ()
    """The environment variables that all hosts inherit, besides those whose names your modules have in quotes."""

    def main(self) -> Any:
        """The program, usually an `async def`. Its tasks go on after it has returned."""

    async def call(self, f: str, value: Any) -> Any:
        """Performs a client's operation in a new task, and returns the result."""
        raise NotImplementedError

    @property
    def me(self) -> int:
        """This peer's number, from 1."""
        return PLACES[id(self)].peer.number

    @property
    def config(self) -> Mapping[str, Any]:
        """The experiment's parameters."""
        return PLACES[id(self)].peer.config

    @property
    def cx(self) -> Context:
        """The context for notes, roles, points and fault points. Do not keep it across an `await`."""
        return PLACES[id(self)].cx

    @eventually_each
    def no_task_has_failed(self) -> bool:
        """No task has ended with an exception that nothing retrieved."""
        if failure := PLACES[id(self)].failed_task():
            raise AssertionError(failure)
        return True
