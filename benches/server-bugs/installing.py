"""Installs a version of a server and its client's libraries into a cache, without root."""

import fcntl
import hashlib
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from entries import Version
from measuring import ROOT

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
PROGRAM_FOLDERS = ["bin", "sbin", "usr/bin", "usr/sbin"]
LIBRARY_FOLDERS = ["usr/lib/x86_64-linux-gnu", "lib/x86_64-linux-gnu"]
# The folder of scripts that start programs with the libraries of their own release.
WRAPPERS = "wrappers"


class Unavailable(Exception):
    """A version cannot be installed here."""


def install(version: Version, cache: Path) -> dict[str, str]:
    """Returns the variables with which an experiment finds this version."""
    recipe = (version.conda, version.debian, version.packages, version.path, *map(Path.read_bytes, files_of(version)))
    root = cached(cache, version.name, recipe, lambda folder: install_server(version, folder))
    folders = [root / it for it in (WRAPPERS, *version.path, *PROGRAM_FOLDERS) if (root / it).is_dir()]
    if version.pip:
        libraries = (os.path.realpath(sys.executable), version.pip)
        python = cached(cache, "python", libraries, lambda folder: install_python(version.pip, folder))
        folders.insert(0, python / "bin")
    # A version manager's `python3` is a script, whose start would be simulated too.
    folders.append(Path(sys.executable).parent)
    variables = {name: value.replace("{root}", str(root)) for name, value in version.environment.items()}
    return {"PATH": os.pathsep.join([*map(str, folders), os.environ["PATH"]]), **variables}


def files_of(version: Version) -> list[Path]:
    return sorted(file for pattern in version.sources for file in ROOT.glob(pattern))


def cached(cache: Path, name: str, recipe: object, fill: Callable[[Path], None]) -> Path:
    """Returns the folder that `fill` has created for this recipe, now or earlier."""
    folder = cache / f"{name}-{hashlib.sha256(repr(recipe).encode()).hexdigest()[:8]}"
    # Installations contain their own paths, so a complete one is marked instead of being renamed into place.
    mark = folder / ".complete"
    cache.mkdir(parents=True, exist_ok=True)
    with open(cache / f".{folder.name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not mark.exists():
            print(f"installing {folder}", file=sys.stderr)
            if folder.exists():
                shutil.rmtree(folder)
            fill(folder)
            mark.touch()
    return folder


def output_of(*command: object, cwd: Path | None = None) -> str:
    words = [str(word) for word in command]
    if not shutil.which(words[0]):
        raise Unavailable(f"{words[0]} is not on PATH")
    ended = subprocess.run(words, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if ended.returncode:
        last_lines = (ended.stderr or ended.stdout).strip().splitlines()[-3:]
        raise Unavailable(f"{words[0]} failed: {' '.join(last_lines)}")
    return ended.stdout


def install_python(packages: Sequence[str], folder: Path) -> None:
    output_of(sys.executable, "-m", "venv", folder)
    output_of(folder / "bin/python3", "-m", "pip", "install", "--disable-pip-version-check", *packages)


def install_server(version: Version, root: Path) -> None:
    if version.conda:
        channel = ["--override-channels", "--channel=conda-forge"]
        output_of("micromamba", "create", "--yes", "--prefix", root, *channel, *version.conda)
    root.mkdir(exist_ok=True)
    for source in filter(lambda file: file.suffix == ".c", files_of(version)):
        (root / "bin").mkdir(exist_ok=True)
        output_of("cc", "-O1", "-pthread", source, "-o", root / "bin" / source.stem)
    if version.debian:
        with tempfile.TemporaryDirectory(dir=root) as state:
            apt = Apt(version.debian, Path(state))
            apt.unpack(version.packages, root)
            programs = [it for folder in (*PROGRAM_FOLDERS, *version.path) for it in (root / folder).glob("*")]
            if foreign := list(filter(lacks_libraries, programs)):
                apt.unpack(apt.libraries_of(version.packages), root / "libraries")
                wrap(foreign, root)


def mirror(release: str) -> str:
    """Where this machine gets Debian's main archive, or for a release like "trixie-security" that of its updates."""
    label = "Debian-Security" if release.endswith("-security") else "Debian"
    targets = output_of("apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)").split()
    labelled = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", f"Label: {label}").split()
    # Labels are known only after `apt-get update`.
    candidates = labelled or [it for it in targets if it.endswith(f"/{label.lower()}/")]
    if not candidates:
        raise Unavailable(f"apt's sources have no mirror of {label}")
    return candidates[0]


class Apt:
    """apt for any release, with the machine's proxies but its own sources, lists and cache."""

    def __init__(self, release: str, state: Path) -> None:
        self.state = state
        for folder in ("lists/partial", "cache/archives/partial", "empty"):
            (state / folder).mkdir(parents=True)
        (state / "status").touch()
        # Security updates and backports depend on the libraries of their base release.
        suites = sorted({release, release.partition("-")[0]})
        sources = [f"deb [signed-by={KEYRING}] {mirror(suite)} {suite} main\n" for suite in suites]
        (state / "sources.list").write_text("".join(sources))
        settings = {
            "Dir::Etc::sourcelist": state / "sources.list",
            "Dir::Etc::sourceparts": state / "empty",
            "Dir::Etc::preferences": os.devnull,
            "Dir::Etc::preferencesparts": state / "empty",
            "Dir::State::lists": state / "lists",
            "Dir::State::status": state / "status",
            "Dir::Cache": state / "cache",
            "Acquire::Languages": "none",
            "Acquire::AllowInsecureRepositories": "false",
            "APT::Get::AllowUnauthenticated": "false",
            "APT::Default-Release": release,
            "APT::Update::Error-Mode": "any",
        }
        # The machine's hooks would work on the machine's own state.
        hooks = [f"#clear APT::Update::{it};\n" for it in ("Pre-Invoke", "Post-Invoke", "Post-Invoke-Success")]
        (state / "apt.conf").write_text("".join(hooks + [f'{key} "{value}";\n' for key, value in settings.items()]))
        self.get("update")

    def get(self, *arguments: str) -> str:
        return output_of("apt-get", "--config-file", self.state / "apt.conf", *arguments, cwd=self.state)

    def unpack(self, packages: Sequence[str], folder: Path) -> None:
        self.get("download", *packages)
        for archive in sorted(self.state.glob("*.deb")):
            output_of("dpkg-deb", "--extract", archive, folder)
            archive.unlink()

    def libraries_of(self, packages: Sequence[str]) -> list[str]:
        plan = self.get("install", "--simulate", "--no-install-recommends", *packages).splitlines()
        return [line.split()[1] for line in plan if line.startswith(("Inst lib", "Inst zlib"))]


def lacks_libraries(program: Path) -> bool:
    ended = subprocess.run(["ldd", program], capture_output=True, text=True, env={**os.environ, "LC_ALL": "C"})
    return "not found" in ended.stdout + ended.stderr


def wrap(programs: Sequence[Path], root: Path) -> None:
    """Another release's libc works only with its own loader, so `LD_LIBRARY_PATH` would not do."""
    folders = [base / it for base in (root, root / "libraries") for it in LIBRARY_FOLDERS if (base / it).is_dir()]
    loader = next((it for folder in folders for it in folder.glob("ld-linux*")), None)
    if loader is None:
        raise Unavailable(f"{programs[0].name} lacks libraries, and its packages have no loader for x86-64")
    (root / WRAPPERS).mkdir()
    (root / "loaders").mkdir()
    for program in programs:
        # A process is named after the file that it executes, and scripts look for it by that name.
        alias = root / "loaders" / program.name
        alias.unlink(missing_ok=True)
        alias.symlink_to(loader)
        command = [str(alias), "--library-path", ":".join(map(str, folders)), str(program)]
        script = root / WRAPPERS / program.name
        script.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        script.chmod(0o755)
