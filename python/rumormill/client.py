"""Makes a program the client of servers in the simulator (docs/test/servers.md).

The simulator brings its own copy of this module, which therefore imports nothing else of the package.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable

TYPE_CHECKING = False  # Importing `typing` would slow down the start of each run.
if TYPE_CHECKING:
    from typing import Any

__all__ = ["Failed", "serve"]


class Failed(Exception):
    """Raise this if an operation has not taken effect and never will."""


def serve(call: Callable[[str, Any], object], *errors: type[BaseException]) -> None:
    """Performs the simulator's operations one after another, as `call(f, value)`. A read returns its result.

    After an `OSError` or one of `errors`, the outcome is unknown. Any other exception fails the run.
    """
    unknown: tuple[type[BaseException], ...] = (OSError, *errors)
    for line in sys.stdin:
        request = json.loads(line)
        try:
            reply = {"type": "ok", "value": call(request["f"], request.get("value"))}
        except Failed:
            reply = {"type": "fail"}
        except unknown as error:
            print(f"the outcome of #{request['id']} is unknown: {type(error).__name__}: {error}", file=sys.stderr)
            reply = {"type": "info"}
        print(json.dumps({"id": request["id"], **reply}), flush=True)
