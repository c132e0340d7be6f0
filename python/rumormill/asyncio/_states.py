"""Copies a host's attributes to the process in which properties can see all hosts."""

from __future__ import annotations

import asyncio
import io
import pickle
import socket
import sys
import threading
from collections.abc import Callable
from types import FunctionType, ModuleType
from typing import Any, NoReturn

from rumormill import Context
from rumormill._lint import Refusal

# These stand for the process and its kernel, and lead to all other objects.
LIVE = (asyncio.AbstractEventLoop, asyncio.Future, asyncio.BaseTransport, socket.socket, threading.Thread, Context)

# The modules of the values that an explanation shows, even if no property needs a copy.
PLAIN_MODULES = {"builtins", "collections", "datetime", "decimal", "fractions", "pathlib", "uuid"}

PROTOCOL = 5


class Uncopied:
    """Stands for an object that stays in its host's process. A property that uses it gets no verdict."""

    __slots__ = ("_kind",)

    def __init__(self, kind: str) -> None:
        self._kind = kind

    def __repr__(self) -> str:
        return f"<{self._kind}>"

    def _refuse(self, *_: object) -> NoReturn:
        raise Refusal(
            f"a property of several hosts uses a {self._kind}, which cannot leave its host's process; "
            "keep what the property needs in a plain attribute, or use always_each"
        )

    def __getattr__(self, name: str) -> NoReturn:
        # The display and pickle probe for special attributes.
        if name.startswith("__"):
            raise AttributeError(name)
        self._refuse()

    __call__ = __iter__ = __len__ = __getitem__ = __contains__ = _refuse

    def __bool__(self) -> bool:
        return True


def is_importable(value: Any) -> bool:
    found: Any = sys.modules.get(value.__module__)
    for name in value.__qualname__.split("."):
        found = getattr(found, name, None)
    return found is value


class Copier(pickle.Pickler):
    """Pickles what it can. Lists, dicts, sets, texts and numbers never come to its methods."""

    def __init__(self, file: io.BytesIO, is_copied: Callable[[type], bool], host: object) -> None:
        super().__init__(file, PROTOCOL)
        self.is_copied, self.host = is_copied, host

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if value is self.host:
            return loading_host, ()
        if isinstance(value, (type, FunctionType)):
            return NotImplemented if is_importable(value) else (Uncopied, (value.__name__,))
        if self.is_copied(kind) and not isinstance(value, (*LIVE, ModuleType)):
            try:
                if is_importable(kind):
                    return value.__reduce_ex__(PROTOCOL)
            except Exception:
                pass
        return Uncopied, (kind.__name__,)


def dump(state: object, is_copied: Callable[[type], bool], host: object = None) -> bytes:
    Copier(file := io.BytesIO(), is_copied, host).dump(state)
    return file.getvalue()


# The copy of the host whose attributes are being loaded. They may refer to it.
_loading: list[object] = []


def loading_host() -> object:
    return _loading[0]


def load(state: bytes, host: object) -> None:
    """Gives the copy of a host its new attributes."""
    _loading[:] = [host]
    attributes = pickle.loads(state)
    getattr(host, "__dict__", {}).clear()
    for name, value in attributes.items():
        object.__setattr__(host, name, value)
