"""What a host's process can ask of the simulator. crates/supervisor/src/machine/harness.rs describes the requests."""

from __future__ import annotations

import json
import os
from typing import Any, NoReturn

REPORT, NOTE, FAULT_POINT, FAIL, REFUSE, PREPARED, ORDER, ORDER_OR_IDLE = range(0x7FFF_0000, 0x7FFF_0008)
RESTART, ASSERTION = range(0x7FFF_0008, 0x7FFF_000A)

READ_BYTES = 1 << 14


def ask(request: int, text: str = "") -> int:
    return os.write(request, text.encode(errors="replace"))


def fail(why: str) -> NoReturn:
    """Ends the run. Unlike an exception, the program cannot catch this."""
    ask(FAIL, why)
    raise SystemExit


def require(goal: str, is_met: bool) -> None:
    """Makes a search inconclusive unless one of its runs meets the goal."""
    assertion = {"message": goal, "assert_type": "always", "must_hit": True, "hit": is_met, "condition": is_met}
    ask(ASSERTION, json.dumps({"antithesis_assert": assertion}))


def fault_point(name: str) -> bool:
    return ask(FAULT_POINT, name) == 1


def read_line(request: int) -> str:
    """Returns the next order, or nothing if the host has become idle."""
    line = os.read(request, READ_BYTES)
    while line and not line.endswith(b"\n"):
        line += os.read(ORDER, READ_BYTES)
    return line.decode()


def read_json() -> Any:
    return json.loads(read_line(ORDER))
