"""What a `Host` means, wherever it runs."""

from __future__ import annotations

import asyncio
import inspect
import typing
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from rumormill import Call, Context, Protocol, _Peer
from rumormill._lint import HANDLERS, Refusal
from rumormill._loader import overrides, roles_of

# What faults cause in correct programs. A task that ends with one of these is only noted.
NETWORK_ERRORS = (ConnectionError, TimeoutError, asyncio.TimeoutError, asyncio.IncompleteReadError)

RESTART_POLICIES = ("no", "on-failure", "always")

TASK_ADVICE = "If it is meant to survive that, add to its class: allow_task_errors = True"


class Place(typing.Protocol):
    """Where a host runs."""

    @property
    def peer(self) -> _Peer: ...

    @property
    def cx(self) -> Context: ...

    def failed_task(self) -> str | None:
        """Describes a failed task that asyncio has not reported, because something still refers to it."""


# The place of each host, by its `id`.
PLACES: dict[int, Place] = {}


def is_unretrieved(task: object) -> bool:
    """asyncio has no public way to ask this, and `exception()` would change the answer."""
    return getattr(task, "_log_traceback", False)


def has_failed(task: Any) -> bool:
    return is_unretrieved(task) and not isinstance(task._exception, NETWORK_ERRORS)


def takes_calls(kind: Any) -> bool:
    from rumormill.asyncio import Host

    return kind.call is not Host.call


def has_hosts(protocol: type[Protocol]) -> bool:
    """Returns whether the peers are hosts, after checking them."""
    from rumormill.asyncio import Host

    classes = roles_of(protocol) or [protocol]
    hosts = [it for it in classes if issubclass(it, Host)]
    for it in classes if hosts else ():
        if not issubclass(it, Host):
            raise Refusal(f"{it.__name__} must be a subclass of Host, as the other roles are")
        if handler := next((name for name in HANDLERS if overrides(it, name)), None):
            raise Refusal(f"{it.__name__}.{handler} would never be called; a host has main and call")
        if it.main is Host.main and not takes_calls(it):
            raise Refusal(f"{it.__name__} has no program; define async def main(self)")
        if it.restart_policy not in RESTART_POLICIES:
            raise Refusal(f"{it.__name__}.restart_policy must be one of {', '.join(map(repr, RESTART_POLICIES))}")
        names = it.inherited_variables
        if isinstance(names, str) or not isinstance(names, Iterable) or not all(isinstance(n, str) for n in names):
            raise Refusal(f'{it.__name__}.inherited_variables must list names, as in ["PORT"]')
        if not inspect.iscoroutinefunction(it.call):
            raise Refusal(f"{it.__name__}.call must be an async def")
    return bool(hosts)


def announce(cx: Context, host: Any, roles: Sequence[type[Protocol]]) -> None:
    """Tells the simulator what a host is, at its start."""
    kind = type(host)
    if roles:
        cx.show_role(kind.__name__)
    # If some role takes no calls, it is the service, and the roles that take them are its clients.
    if takes_calls(kind) and not all(map(takes_calls, roles)):
        cx._publish("client", 0, f"n{cx.me}")
    if not host.must_return:
        cx.done()


async def perform(host: Any, call: Call, fail: Callable[[BaseException], None]) -> None:
    """Performs a client's operation."""
    expected: tuple[type[BaseException], ...] = (OSError, *NETWORK_ERRORS, *host.call_errors)
    try:
        result = await host.call(call.f, call.value)
    except expected as error:
        host.cx._publish("gave up", call.id or 0, f"the outcome of #{call.id} is unknown: {type(error).__name__}")
    except Exception as error:
        fail(error)
    else:
        host.cx.complete(call, result)
