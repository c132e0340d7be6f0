"""Imports the protocol's file, as a script or as a module of its package."""

from __future__ import annotations

import ast
import importlib
import os
import sys
from collections.abc import Sequence
from functools import cache
from itertools import product, takewhile
from pathlib import Path
from types import CodeType, ModuleType

from rumormill import Byzantine, Protocol, Roles, _codec, _Peer
from rumormill._display import opaque
from rumormill._lint import HANDLERS, Refusal
from rumormill._reason import describe

STANDARD_LIBRARY = Path(os.__file__).parent

OTHER_PROGRAMS = (
    "To launch a program with its own sockets, give it a top-level main(peerid, totalpeers, mymessagecount, "
    "totalmessagecount, visualserverport), or name it with program(...) in an experiment file"
)


def load(target: str) -> type[Protocol]:
    """Imports `file.py` or `file.py:Class`."""
    file, _, name = target.partition(":")
    path = Path(file).resolve()
    if not path.is_file():
        raise Refusal(f"{path} does not exist; the path is relative to the experiment file")
    # Cached bytecode would hide an edit within the same second.
    sys.dont_write_bytecode = True
    try:
        module = execute(path)
    except Exception as error:
        raise Refusal(describe(error)) from None
    classes = {key: it for key, it in vars(module).items() if isinstance(it, type) and issubclass(it, Protocol)}
    classes = {key: it for key, it in classes.items() if it.__module__ not in ("rumormill", "rumormill.asyncio")}
    if name:
        found = {it for key, it in classes.items() if key == name}
    else:
        candidates = set(classes.values())
        candidates = {it for it in candidates if issubclass(it, Roles)} or candidates
        found = {it for it in candidates if not any(other in candidates for other in it.__subclasses__())}
        # A subclass in another module, such as one that the package imports, does not hide its base.
        found = {it for it in found if not it.__subclasses__()} or found
    names = ", ".join(classes) or f"none. {OTHER_PROGRAMS}"
    if name and not found:
        raise Refusal(f"{file} has no subclass of rumormill.Protocol named {name}; it has: {names}")
    if len(found) != 1:
        raise Refusal(
            f'{file} needs one subclass of rumormill.Protocol, or "{file}:Class" to name one; it has: {names}'
        )
    return found.pop()


def roles_of(protocol: type[Protocol]) -> Sequence[type[Protocol]]:
    """Returns the roles of a subclass of `Roles`, after checking them. Any other protocol has none."""
    if not issubclass(protocol, Roles):
        return ()
    name, roles = protocol.__name__, protocol.roles
    are_classes = isinstance(roles, Sequence) and all(isinstance(it, type) and issubclass(it, Protocol) for it in roles)
    if not roles or not are_classes:
        raise Refusal(f"{name}.roles must list subclasses of rumormill.Protocol, as in roles = (Client, Server)")
    if all(issubclass(it, Byzantine) for it in roles):
        raise Refusal(f"{name}.roles needs a role that is not Byzantine")
    if protocol.role is Roles.role:
        raise Refusal(f"{name} needs a static method role(number, config) that returns the class of each peer")
    for handler in HANDLERS:
        if overrides(protocol, handler):
            raise Refusal(f"{name}.{handler} would never be called; move it into a role")
    for role, member in product(roles, ("workload", "operation")):
        if overrides(role, member) and not overrides(protocol, member):
            raise Refusal(f"{role.__name__}.{member} has no effect in a role; define it in {name}")
    return roles


def class_of(protocol: type[Protocol], peer: _Peer) -> type[Protocol]:
    if not issubclass(protocol, Roles):
        return protocol
    if (role := protocol.role(peer.number, peer.config)) not in protocol.roles:
        name, shown = protocol.__name__, role.__name__ if isinstance(role, type) else opaque(role)
        raise Refusal(f"{name}.role returned {shown} for peer {peer.number}; return a class from {name}.roles")
    return role


def is_users_module(name: str, module: object) -> bool:
    """Returns whether a loaded module comes from a file that is neither installed nor part of Python or of this SDK."""
    file = getattr(module, "__dict__", {}).get("__file__")
    if not file or name.partition(".")[0] == "rumormill" or {"site-packages", "dist-packages"} & {*Path(file).parts}:
        return False
    return not Path(file).is_relative_to(STANDARD_LIBRARY)


def overrides(protocol: type[Protocol], member: str) -> bool:
    return getattr(protocol, member) is not getattr(Protocol, member)


@cache
def read(path: Path) -> tuple[CodeType, list[Path]]:
    """Returns a file's code, and its `package_folders`."""
    source = ast.parse(path.read_bytes(), path)
    return compile(source, path, "exec", dont_inherit=True), package_folders(path, source)


def execute(path: Path) -> ModuleType:
    """Returns the module of a file, after running it."""
    code, folders = read(path)
    if folders:
        # The modules next to the file must not hide those of the standard library.
        sys.path[:] = [str(folders[0].parent), *sys.path, str(path.parent)]
        package = ".".join(folder.name for folder in folders)
        name = _codec.home = package if path.stem == "__init__" else f"{package}.{path.stem}"
        if any("." in folder.name for folder in folders) or folders[0].name in sys.modules:
            raise Refusal(f"{path.name} imports from its package, but {package} cannot name one; rename the folder")
        return importlib.import_module(name)
    sys.path.insert(0, str(path.parent))
    name = _codec.home = path.stem if path.stem not in sys.modules else f"_{path.stem}_protocol"
    module = sys.modules[name] = ModuleType(name)
    module.__file__ = str(path)
    exec(code, vars(module))
    return module


def package_folders(path: Path, source: ast.Module) -> list[Path]:
    """Returns the folders of a file's package, outermost first, or none if the file imports nothing from it."""
    folders = list(takewhile(lambda folder: (folder / "__init__.py").is_file(), path.parents))
    depth, imported = 0, set()
    for node in ast.walk(source):
        if isinstance(node, ast.Import):
            imported |= {alias.name.split(".")[0] for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            depth = max(depth, node.level)
            imported.add((node.module or "").split(".")[0])
    if not depth and not (folders and folders[-1].name in imported):
        return []
    # A namespace package has no `__init__.py`, so only the dots of its imports tell how deep it is.
    return list(reversed(path.parents[: max(depth, len(folders))]))
