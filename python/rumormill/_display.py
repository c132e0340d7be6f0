"""Shows Python values in explanations and in the inspector. The result is bounded, and the same in every process."""

from __future__ import annotations

import enum
import json
import re
import sys
from collections import OrderedDict, deque
from collections.abc import Collection, Mapping
from itertools import count, islice
from types import MemberDescriptorType, MethodType, ModuleType
from typing import Any

from rumormill import Context, _printable

DEPTH_MAX = 12
ITEMS_MAX = 100
NODES_MAX = 4000
TEXT_MAX = 500

# A longer tuple is shown as a sequence, not as a record.
TUPLE_MAX = 8

# The JSON form of `rumormill_sim::tree::Tree`.
Tree = dict[str, Any]


def state_tree(state: object) -> Tree:
    """Returns a peer's attributes as a map, which is empty before the peer starts."""
    return tree(OrderedDict(attributes(state)), {id(state): "self"} if state is not None else {})


def tree(root: object, names: Mapping[int, str]) -> Tree:
    """Converts a value. An object whose `id` is in `names` is shown as that name."""
    nodes = count()

    def convert(value: Any, parents: tuple[int, ...]) -> Tree:
        if id(value) in names:
            return leaf(names[id(value)])
        if next(nodes) > NODES_MAX or len(parents) > DEPTH_MAX or id(value) in parents:
            return leaf("…")
        if (text := scalar(value)) is not None:
            return leaf(text)
        parents = (*parents, id(value))
        if isinstance(value, Mapping):
            keys = islice(value if isinstance(value, OrderedDict) else ordered(value, parents), ITEMS_MAX)
            entries = [(label(key, parents), convert(value[key], parents)) for key in list(keys)]
            return {"type": "map", "entries": entries, "more": len(value) - len(entries)}
        fields: Mapping[Any, object]
        if isinstance(value, tuple) and hasattr(value, "_asdict"):
            name, fields = type(value).__name__, value._asdict()
        elif isinstance(value, tuple) and 0 < len(value) <= TUPLE_MAX:
            name, fields = "", dict(enumerate(value))
        elif isinstance(value, (list, tuple, deque, set, frozenset)):
            items = islice(ordered(value, parents) if isinstance(value, (set, frozenset)) else value, ITEMS_MAX)
            shown = [convert(item, parents) for item in items]
            return {"type": "list", "items": shown, "more": len(value) - len(shown)}
        elif fields := attributes(value):
            name = type(value).__name__
        else:
            return leaf(opaque(value))
        named = [(label(key, parents), convert(item, parents)) for key, item in islice(fields.items(), ITEMS_MAX)]
        return {"type": "struct", "name": name, "fields": named}

    def label(key: object, parents: tuple[int, ...]) -> str:
        if type(key) in (str, int):
            return _printable(opaque(key)[:TEXT_MAX])
        return line(convert(key, parents))

    def ordered(items: Collection[Any], parents: tuple[int, ...]) -> list[Any]:
        try:
            return sorted(items)
        except Exception:
            return sorted(items, key=lambda item: label(item, parents) if len(items) <= ITEMS_MAX else opaque(item))

    return convert(root, ())


def leaf(text: str) -> Tree:
    return {"type": "leaf", "text": _printable(shorten(text, TEXT_MAX))}


def shorten(text: str, length: int) -> str:
    return text if len(text) <= length else f"{text[:length]}…"


def scalar(value: object) -> str | None:
    """Returns the text of a value whose parts are of no interest."""
    if isinstance(value, enum.Enum):
        return value.name or str(value)
    if isinstance(value, str):
        return json.dumps(value[:TEXT_MAX], ensure_ascii=False)
    if isinstance(value, float):
        return repr(float(f"{value:.15g}"))
    if isinstance(value, MethodType):
        return f"<method {value.__name__}>"
    kind: Any = type(value)
    is_standard = kind.__module__ in sys.stdlib_module_names and kind.__str__ is not object.__str__
    if value is None or is_standard or callable(value) or isinstance(value, (int, Context, ModuleType)):
        return opaque(value)
    return None


def opaque(value: object) -> str:
    """Returns `str(value)` without memory addresses."""
    try:
        return value if isinstance(value, str) else re.sub(r"( object)? at 0x[0-9a-f]+", "", str(value))
    except Exception:
        return f"<{type(value).__name__}>"


def attributes(value: object) -> dict[str, object]:
    """Returns an object's slots, including inherited ones, and its `__dict__`."""
    members = (it for kind in reversed(type(value).__mro__) if "__slots__" in vars(kind) for it in vars(kind).items())
    slots = [name for name, it in members if isinstance(it, MemberDescriptorType) and hasattr(value, name)]
    return {name: getattr(value, name) for name in slots} | dict(getattr(value, "__dict__", {}))


def line(node: Tree) -> str:
    """Formats a tree on one line, as the host does."""
    more = [f"… {node['more']} more"] if node.get("more") else []
    match node:
        case {"text": str(text)}:
            return text
        case {"items": items}:
            return f"[{', '.join([*map(line, items), *more])}]"
        case {"name": "", "fields": fields}:
            return f"({', '.join(line(item) for _, item in fields)})"
    pairs = [f"{key}: {line(item)}" for key, item in node.get("fields") or node["entries"]]
    return f"{node.get('name', '')}{{{', '.join(pairs + more)}}}"
