"""Runs unmodified tokio libraries in the simulator: checks that their digests repeat, and searches for their real bugs.

Usage: python3 benches/tokio/libraries.py [digests | LIBRARY VERSION [SECONDS]]

Without arguments it does both, for the versions in BUGS. The exit code is then 1 if a digest differs, a version with a
bug passes, or a fixed version fails.
"""

import os
import resource
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COPY = ROOT / "target" / "benches-tokio" / "source"

# The program of each cluster.
PROGRAMS = {
    "reqwest": "servers",
    "mini-redis": "servers",
    "tonic": "servers",
    "chitchat": "chitchat",
    "openraft": "openraft",
}

# The library, a version with a bug, and the version that fixes it.
BUGS = [("chitchat", "0.10.0", "0.10.1"), ("openraft", "0.9.24", "0.9.25")]

# A library's requirement in the manifest, and the newer series that needs the feature `latest`.
LATEST = {"chitchat": ('chitchat = { version = "0.10"', "0.13."), "openraft": ('openraft = { version = "0.9"', "0.10.")}


def build(name: str, version: str | None = None) -> list[str]:
    """Builds a copy of the workspace, with another version of one library. Returns the start of the command."""
    shutil.copytree(ROOT / "benches" / "tokio", COPY, dirs_exist_ok=True, ignore=shutil.ignore_patterns("target"))
    manifest = COPY / "Cargo.toml"
    manifest.write_text(manifest.read_text().replace('"../../crates', '"../../../crates'))
    is_latest = bool(version and LATEST.get(name) and version.startswith(LATEST[name][1]))
    if is_latest:
        manifest = COPY / "libraries" / "Cargo.toml"
        manifest.write_text(manifest.read_text().replace(LATEST[name][0], f'{name} = {{ version = "={version}"'))
        manifest.write_text(manifest.read_text().replace(', "storage-v2"', "", name == "openraft"))
    elif version:
        subprocess.run(["cargo", "update", "--quiet", name, f"--precise={version}"], cwd=COPY, check=True)
    program = f"on_{PROGRAMS[name]}"
    command = ["cargo", "build", "--quiet", "--profile=search", f"--bin={program}", f"--target-dir={COPY.parent}"]
    subprocess.run(command + ["--features=libraries/latest"] * is_latest, cwd=COPY, check=True)
    return [str(COPY.parent / "search" / program), name]


def repeats(name: str) -> bool:
    """Runs 100 seeds in two processes at once, so that each is under the other's load."""
    command = [*build(name), "digests"]
    children = [subprocess.Popen(command, stdout=subprocess.PIPE, text=True) for _ in range(2)]
    one, other = (child.communicate()[0] for child in children)
    is_same = one == other and len(set(one.split())) == 100 and not any(child.returncode for child in children)
    print(f"{name}: {'100 seeds repeat their digests' if is_same else f'the digests differ: {one}{other}'}", flush=True)
    return is_same


def passes(name: str, version: str, seconds: str = "120") -> bool:
    command = [*build(name, version), "search"]
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    code = subprocess.run(command, env=os.environ | {"SECONDS": seconds}).returncode
    cpu = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before
    print(f"{name} {version}: {'FAILS' if code else 'passes'} after {cpu:.0f} CPU seconds\n", flush=True)
    return code == 0


def main(arguments: list[str]) -> bool:
    if len(arguments) in (2, 3) and arguments[0] in PROGRAMS:
        return passes(*arguments)
    if arguments not in ([], ["digests"]):
        sys.exit(__doc__)
    results = [repeats(name) for name in PROGRAMS]
    for name, buggy, fixed in [] if arguments else BUGS:
        results += [not passes(name, buggy), passes(name, fixed, "20")]
    return all(results)


if __name__ == "__main__":
    sys.exit(not main(sys.argv[1:]))
