"""Converts messages, timers and stored values to JSON and back.

A value that JSON lacks becomes an object with one key that names its type, such as `{"py:Ping":{"n":1}}`. Everything
inside such a value keeps its type too. Outside of one, the rules of `json` apply, so a tuple becomes a list.
"""

from __future__ import annotations

import dataclasses
import json
import math
import sys
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from enum import Enum
from functools import cache, reduce
from typing import Any

TAG = "py:"

# JSON without this text has no tagged value.
TAG_IN_JSON = f'"{TAG}'

SCALARS = frozenset({type(None), bool, int, str})

# The types other than classes that have a tag, each with the function that rebuilds it.
BUILDERS: dict[str, Callable[[Any], object]] = {
    "tuple": tuple,
    "set": set,
    "frozenset": frozenset,
    "deque": lambda fields: deque(*fields),
    "dict": dict,
    "bytes": bytes.fromhex,
    "float": float,
}

# The name of the protocol's module, which the loader sets. The tag of a class that is visible there names no module.
home = ""


def encoder(default: Callable[[Any], object] | None) -> Callable[[object], str]:
    """Returns a function that writes compact JSON. It reuses the C encoder, which `json` builds for each value."""
    plain = json.JSONEncoder(separators=(",", ":"), allow_nan=False, check_circular=False, default=default)
    if not (make := getattr(json.encoder, "c_make_encoder", None)):
        return plain.encode
    chunks = make(None, plain.default, json.encoder.encode_basestring_ascii, None, ":", ",", False, False, False)
    return lambda value: "".join(chunks(value, 0))


def tagged(value: Any) -> Any:
    """Returns the JSON form of a value, which keeps all its types."""
    kind: Any = type(value)
    if kind in SCALARS:
        return value
    if kind is list:
        return [item if type(item) in SCALARS else tagged(item) for item in value]
    content: object
    if (names := field_names(kind)) is not None:
        fields = {name: getattr(value, name) for name in names}
        # `__post_init__` may have added attributes, and the receiver does not call it again.
        if len(own := getattr(value, "__dict__", fields)) > len(names):
            fields |= {name: item for name, item in own.items() if not name.startswith("__")}
        content = {name: item if type(item) in SCALARS else tagged(item) for name, item in fields.items()}
    elif isinstance(value, Enum):
        content = value.name if value.name in kind.__members__ else value.value
    elif kind is dict:
        if all(type(key) is str and not key.startswith(TAG) for key in value):
            return {key: tagged(item) for key, item in value.items()}
        content = [[tagged(key), tagged(item)] for key, item in value.items()]
    elif kind is tuple:
        content = tagged(list(value))
    elif kind is set or kind is frozenset:
        # Equal sets must give the same text, whatever their order of iteration.
        content = sorted(map(tagged, value), key=lambda item: (0, item) if type(item) is int else (1, encode(item)))
    elif kind is deque:
        content = [tagged(list(value)), value.maxlen]
    elif kind is bytes:
        content = value.hex()
    elif kind is float:
        if math.isfinite(value):
            return value
        content = repr(value)
    elif plain := getattr(kind, "_stands_for", None):
        # An exhaustive check has replaced a set.
        return tagged(plain(value))
    else:
        advice = "use JSON values, dataclasses, enums, tuples, sets, deques or bytes"
        raise TypeError(f"a value of type {kind.__name__} cannot be sent or stored; {advice}")
    return {tag_of(kind): content}


encode = encoder(None)
"""Writes a JSON value."""

encode_with_tags = encoder(tagged)

parse = json.JSONDecoder().raw_decode


def pack(value: object) -> str:
    """Writes a message, a timer or a stored value."""
    try:
        text = encode_with_tags(value)
    except ValueError:
        # JSON has neither infinity nor NaN.
        return encode_with_tags(escaped(value))
    if TAG_IN_JSON in text and isinstance(value, (dict, list, tuple)):
        return encode_with_tags(escaped(value))
    return text


def escaped(value: object) -> object:
    """Tags the floats that JSON lacks, and each of the user's dicts that `restore` would take for a tagged value."""
    if isinstance(value, float):
        return tagged(float(value))
    if isinstance(value, (list, tuple)):
        return [escaped(item) for item in value]
    if not isinstance(value, dict):
        return value
    fields = {json.dumps(key) if isinstance(key, float) else key: escaped(item) for key, item in value.items()}
    looks_tagged = len(fields) == 1 and str(*fields).startswith(TAG)
    return {f"{TAG}dict": list(fields.items())} if looks_tagged else fields


def unpack(text: str) -> Any:
    """Reads what `pack` wrote."""
    value = parse(text)[0]
    return restore(value) if TAG_IN_JSON in text else value


def restore(value: Any) -> Any:
    """Rebuilds the tagged values in parsed JSON."""
    if type(value) is list:
        return [item if type(item) in SCALARS else restore(item) for item in value]
    if type(value) is not dict:
        return value
    if len(value) == 1:
        ((tag, content),) = value.items()
        if tag.startswith(TAG):
            return builder(tag)(restore(content))
    return {key: item if type(item) in SCALARS else restore(item) for key, item in value.items()}


@cache
def field_names(kind: Any) -> tuple[str, ...] | None:
    """Returns the fields of a dataclass or a named tuple, and None for any other type."""
    if issubclass(kind, Enum):
        return None
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind))
    return getattr(kind, "_fields", None) if issubclass(kind, tuple) else None


def find_class(name: str) -> Any:
    """Returns the class `Name` or `module:Name`, or None. The name may come from the network, so it imports nothing."""
    module, _, path = name.rpartition(":")
    with suppress(KeyError, AttributeError):
        found = reduce(getattr, path.split("."), sys.modules[module or home])
        if isinstance(found, type):
            return found
    return None


@cache
def tag_of(kind: Any) -> str:
    if kind.__name__ in BUILDERS and kind.__module__ in ("builtins", "collections"):
        return f"{TAG}{kind.__name__}"
    for name in (kind.__qualname__, f"{kind.__module__}:{kind.__qualname__}"):
        if name not in BUILDERS and find_class(name) is kind:
            return f"{TAG}{name}"
    raise TypeError(f"a receiver cannot find the class {kind.__qualname__}; define it at the top level of a module")


@cache
def builder(tag: str) -> Callable[[Any], object]:
    """Returns the function that rebuilds a value from the content of this tag."""
    name = tag.removeprefix(TAG)
    if name in BUILDERS:
        return BUILDERS[name]
    kind = find_class(name)
    if kind and issubclass(kind, Enum):
        return lambda content: kind[content] if isinstance(content, str) else kind(content)
    if not kind or field_names(kind) is None:
        raise TypeError(f"{name} is not a dataclass, a named tuple or an enum that the protocol has imported")
    if issubclass(kind, tuple):
        return lambda fields: tuple.__new__(kind, fields.values())

    def build(fields: dict[str, object]) -> object:
        value = object.__new__(kind)
        for field, item in fields.items():
            object.__setattr__(value, field, item)
        return value

    return build
