"""Decides which imports all hosts can share, and makes them.

A host is a fork of a process that has imported the libraries, as under gunicorn's `preload_app`. The user's own modules
run again at each start, since they may read the host's files, name or clock. So does a library that draws random
numbers or reads the host's name while it is imported.
"""

from __future__ import annotations

import builtins
import os
import random
import site
import socket
import sys
import sysconfig
from collections import defaultdict
from collections.abc import Callable, Container, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec, SourceFileLoader
from importlib.util import spec_from_file_location
from pathlib import Path
from types import CodeType, FrameType
from typing import Any, NamedTuple

# The calls whose results differ between hosts. `secrets` has its own reference to `os.urandom`.
OF_ONE_HOST = ((os, "urandom"), (random, "_urandom"), (socket, "gethostname"))

# This one draws the keys of its context variables, which never leave the process. FastAPI has some.
HARMLESS_DRAWS = {"opentelemetry"}


class Import(NamedTuple):
    """An import statement."""

    importer: str
    name: str
    names: Sequence[str]
    # The variables that the program has set before it, and where it finds modules.
    variables: dict[str, str]
    path: list[str]


@cache
def library_folders() -> tuple[str, ...]:
    folders = [sysconfig.get_path("stdlib"), *site.getsitepackages(), site.getusersitepackages()]
    return tuple(os.path.join(folder, "") for folder in folders)


def is_installed(path: str) -> bool:
    return os.path.join(path, "").startswith(library_folders())


def package_of(name: str) -> str:
    return name.partition(".")[0]


def is_standard(package: str) -> bool:
    return (package in sys.stdlib_module_names and not is_own(package)) or package == "rumormill"


def is_own(name: str) -> bool:
    """Whether a module that has been imported is the user's."""
    found = getattr(sys.modules.get(name), "__dict__", {})
    places = [found["__file__"]] if found.get("__file__") else found.get("__path__", [])
    return not all(map(is_installed, places))


def own_files() -> list[str]:
    files = (vars(module).get("__file__") for name, module in list(sys.modules.items()) if is_own(name))
    return sorted({file for file in files if file and file.endswith(".py")})


def importing_package(ignored: Container[str] = ()) -> str:
    """Returns the innermost package whose top level is running, unless it is a standard one or has called `ignored`."""
    frame: FrameType | None = sys._getframe()
    while frame and (package := package_of(frame.f_globals.get("__name__", ""))) not in ignored:
        if frame.f_code.co_name == "<module>":
            return "" if is_standard(package) else package
        frame = frame.f_back
    return ""


class Recorder:
    """Watches the imports of the user's file, in the process that is no host."""

    def __init__(self) -> None:
        self.variables = dict(os.environ)
        self.imports: list[Import] = []
        self.dependencies: defaultdict[str, set[str]] = defaultdict(set)
        # The packages that have used something that differs between hosts.
        self.individual: set[str] = set()

    @contextmanager
    def recording(self) -> Iterator[None]:
        draws = [name for name in random.__all__ if getattr(getattr(random, name), "__self__", None)]
        watched = [*OF_ONE_HOST, *((random, name) for name in draws)]
        originals = [(owner, name, getattr(owner, name)) for owner, name in [*watched, (builtins, "__import__")]]
        for owner, name, original in originals:
            setattr(owner, name, (self.watch_import if owner is builtins else self.watch_call)(original))
        try:
            yield
        finally:
            for owner, name, original in originals:
                setattr(owner, name, original)

    def watch_call(self, function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: Any, **options: Any) -> Any:
            self.individual.add(importing_package(HARMLESS_DRAWS))
            return function(*arguments, **options)

        # A class may store it, where a plain function would become a method.
        return staticmethod(call)

    def watch_import(self, function: Callable[..., Any]) -> Callable[..., Any]:
        def call(name: str, globals: Any = None, locals: Any = None, fromlist: Any = (), level: int = 0) -> Any:
            importer = importing_package()
            if level or not importer or importer == package_of(name):
                return function(name, globals, locals, fromlist, level)
            changed = {key: value for key, value in os.environ.items() if self.variables.get(key) != value}
            statement = Import(importer, name, list(fromlist or ()), changed, list(sys.path))
            module = function(name, globals, locals, fromlist, level)
            self.imports.append(statement)
            self.dependencies[importer].add(package_of(name))
            return module

        return call

    def warnings(self) -> list[str]:
        names = sorted(it for it in self.individual if it and not is_own(it))
        why = "draws random numbers or reads the host's name while it is imported"
        return [f"each start of a host imports {name} again, because it {why}" for name in names]

    def shared_imports(self) -> list[Import]:
        """Returns the imports of shared packages that the others make."""
        unshared = self.individual | {package_of(name) for name in list(sys.modules) if is_own(name)}
        while more := {it for it, used in self.dependencies.items() if used & unshared} - unshared:
            unshared |= more
        return [it for it in self.imports if it.importer in unshared and package_of(it.name) not in unshared]


def preload(imports: Sequence[Import]) -> None:
    """Repeats these imports, each with the variables and the path that it had."""
    variables, path = dict(os.environ), list(sys.path)
    for statement in imports:
        os.environ.update(statement.variables)
        sys.path[:] = statement.path
        __import__(statement.name, fromlist=statement.names)
        for name in statement.variables:
            if name in variables:
                os.environ[name] = variables[name]
            else:
                os.environ.pop(name, None)
    sys.path[:] = path


@cache
def compiled(file: str) -> CodeType:
    return compile(Path(file).read_bytes(), file, "exec", dont_inherit=True)


class OwnLoader(SourceFileLoader):
    def get_code(self, fullname: str) -> CodeType:
        return compiled(self.path)


class OwnFinder:
    """Finds the modules in one of the user's folders.

    Python's own finder lists the folder and reads cached bytecode. A run would then depend on whether a search has
    saved a failure there, and on what pytest has cached.
    """

    def __init__(self, folder: str) -> None:
        if is_installed(folder) or not os.path.isdir(folder):
            raise ImportError
        self.folder = folder

    def find_spec(self, name: str, target: object = None) -> ModuleSpec | None:
        stem = os.path.join(self.folder, name.rpartition(".")[2])
        for file in (f"{stem}/__init__.py", *(stem + suffix for suffix in EXTENSION_SUFFIXES), f"{stem}.py"):
            if os.path.isfile(file):
                return spec_from_file_location(
                    name, file, loader=OwnLoader(name, file) if file.endswith(".py") else None
                )
        if not os.path.isdir(stem):
            return None
        namespace = ModuleSpec(name, None)
        namespace.submodule_search_locations = [stem]
        return namespace


def prepare_own(files: Sequence[str]) -> None:
    """Compiles the user's modules, so that a start only runs them."""
    # The finder needs these, and the first call imports a module.
    library_folders()
    sys.path_hooks.insert(0, OwnFinder)
    for file in files:
        with suppress(OSError, SyntaxError):
            compiled(file)
