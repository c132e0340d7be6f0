"""Builds the programs that search mutants, with the engine of the working tree or of the baseline."""

import difflib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from measuring import ROOT, TARGET

# Our protocols are taken from this commit too, so that no later change renames or repairs a mutant.
BASELINE = "977f1a26"
FOLDER = TARGET / "mutants"


@dataclass(frozen=True)
class Source:
    """The files of a protocol that are mutated. The others have its configuration, its encoding and its checks."""

    folder: str
    files: str


LIBRARIES = {"noraft": "0.7.1", "omnipaxos": "0.2.4", "raft": "0.7.0"}
SOURCES = {
    "raft": Source(
        "systems/raft/protocol/src",
        "lib append_entries install_snapshot leader_state leadership_transfer log membership persistent_state progress"
        " read_index replication request_vote replicated_log/mod replicated_log/state_machine",
    ),
    "paxos": Source("examples/src", "paxos"),
    "abd": Source("examples/src", "abd"),
    "2pc": Source("examples/src", "two_phase_commit"),
    "chord": Source("examples/src", "chord"),
    **{name: Source("benches/deep/src/tuning", name) for name in ["chain", "lock", "rifl"]},
    **{name: Source("benches/deep/src/held_out", name) for name in ["migration", "sinfonia", "zab"]},
    "noraft": Source("libraries/noraft/src", "node log quorum"),
    "omnipaxos": Source(
        "libraries/omnipaxos/src",
        "ballot_leader_election util sequence_paxos/mod sequence_paxos/leader sequence_paxos/follower"
        " storage/internal_storage",
    ),
    "raft-rs": Source(
        "libraries/raft/src",
        "raft raft_log log_unstable raw_node read_only tracker tracker/progress quorum/majority",
    ),
}
# The mutants whose statements have been rewritten since the baseline, by their names in the working tree.
REWRITTEN = {"raft/membership.rs:+170:17 dropped": "raft/membership.rs:165:13 dropped"}
MUTATED_CRATES = ["systems/raft/protocol", "examples", "benches/deep", *(f"libraries/{name}" for name in LIBRARIES)]
SEARCH = "benches/mutants/search"

# What the wrappers of benches/real-bugs need. It continues the last table of the search's manifest.
WRAPPER_DEPENDENCIES = """
noraft = { path = "../../../libraries/noraft" }
omnipaxos = { path = "../../../libraries/omnipaxos", default-features = false }
raft = { path = "../../../libraries/raft", default-features = false, features = ["protobuf-codec"] }
postcard.workspace = true
protobuf = "2"
serde.workspace = true
slog = "2"
"""


@dataclass(frozen=True)
class Engine:
    """A version of the search."""

    name: str
    protocol_search: Path
    # The numbers of all mutants of protocols, by their names.
    candidates: dict[str, int]


def output_of(*command: object, cwd: Path = ROOT, stdin: bytes | None = None) -> bytes:
    words = [str(word) for word in command]
    # In one target directory, Cargo would take the crates of one tree for those of the other.
    variables = {**os.environ, "CARGO_TARGET_DIR": str((FOLDER if cwd == ROOT else cwd) / "target")}
    result = subprocess.run(words, cwd=cwd, env=variables, input=stdin, capture_output=True, check=False)
    if result.returncode:
        sys.exit(f"{' '.join(words)} has failed in {cwd}:\n{result.stderr.decode(errors='replace')}")
    return result.stdout


def extract_baseline(tree: Path) -> None:
    if subprocess.run(["git", "cat-file", "-e", BASELINE], cwd=ROOT, check=False).returncode:
        sys.exit(f"this checkout lacks the commit {BASELINE}; run git fetch --unshallow")
    tree.mkdir(parents=True, exist_ok=True)
    output_of("tar", "-x", cwd=tree, stdin=output_of("git", "archive", BASELINE))


def copy_working_tree(tree: Path, *paths: str) -> None:
    for name in output_of("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", *paths).split(b"\0"):
        if (file := ROOT / name.decode()).is_file():
            (tree / name.decode()).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, tree / name.decode())


def copy_libraries(tree: Path) -> None:
    metadata = json.loads(
        output_of("cargo", "metadata", "--format-version=1", "--locked", cwd=tree / "benches/real-bugs")
    )
    for package in metadata["packages"]:
        if LIBRARIES.get(package["name"]) == package["version"]:
            shutil.copytree(Path(package["manifest_path"]).parent, tree / "libraries" / package["name"])


def append(file: Path, text: str) -> None:
    file.write_text(file.read_text() + text)


def lines_at_baseline(tree: Path, path: str) -> dict[int, int]:
    """Returns the number that each line of a file had at the baseline, unless the line is new."""
    old = output_of("git", "show", f"{BASELINE}:{path}").decode().splitlines()
    matcher = difflib.SequenceMatcher(None, old, (tree / path).read_text().splitlines(), autojunk=False)
    numbers = {}
    for _, old_start, old_end, start, end in matcher.get_opcodes():
        if old_end - old_start == end - start:
            numbers.update({line + 1: line + 1 - start + old_start for line in range(start, end)})
    return numbers


def name_at_baseline(name: str, lines: dict[str, dict[int, int]]) -> str:
    """Returns a mutant's name with the line of the baseline, so that edits of a protocol do not rename its mutants."""
    file, line, rest = name.split(":", 2)
    if file not in lines:
        return name
    name = f"{file}:{lines[file].get(int(line), f'+{line}')}:{rest}"
    return REWRITTEN.get(name, name)


def mutate(tree: Path) -> dict[str, int]:
    """Writes the mutants into the tree's protocols, and makes its workspace build them."""
    output_of("cargo", "build", "--quiet", "--locked", "--package=rumormill-mutate")
    lines = {}
    for name, source in SOURCES.items():
        for file in source.files.split():
            if not source.folder.startswith("libraries/"):
                lines[f"{name}/{file}.rs"] = lines_at_baseline(tree, f"{source.folder}/{file}.rs")
    with tempfile.TemporaryDirectory() as links:
        # A mutant's name begins with its protocol.
        for name, source in SOURCES.items():
            Path(links, name).symlink_to(tree / source.folder)
        files = [f"{name}/{file}.rs" for name, source in SOURCES.items() for file in source.files.split()]
        names = output_of(FOLDER / "target/debug/mutate", *files, cwd=Path(links)).decode().splitlines()

    for crate in MUTATED_CRATES:
        switch = os.path.relpath("benches/mutants/switch", crate)
        append(tree / crate / "Cargo.toml", f'\n[dependencies.rumormill-switch]\npath = "{switch}"\n')
    append(tree / SEARCH / "Cargo.toml", WRAPPER_DEPENDENCIES)
    workspace = re.sub(r"(?m)^((default-)?members) = .*", rf'\1 = ["{SEARCH}"]', (tree / "Cargo.toml").read_text())
    (tree / "Cargo.toml").write_text(workspace.replace("\nexclude = [", '\nexclude = ["libraries", ', 1))

    return {name_at_baseline(name, lines): number for number, name in enumerate(names)}


def update(tree: Path, fresh: Path) -> None:
    """Writes only the files that differ, so that Cargo builds no more than those."""
    for file in filter(Path.is_file, fresh.rglob("*")):
        kept = tree / file.relative_to(fresh)
        if not kept.is_file() or kept.read_bytes() != file.read_bytes():
            kept.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, kept)


def build(is_baseline: bool) -> Engine:
    name = BASELINE if is_baseline else "current"
    print(f"building the mutants with the engine {name}; the first time takes minutes", file=sys.stderr)
    tree, search = FOLDER / name / "tree", FOLDER / name / "mutant-search"
    with tempfile.TemporaryDirectory() as temporary:
        fresh = Path(temporary)
        if is_baseline:
            extract_baseline(fresh)
            copy_working_tree(fresh, "benches/mutants")
        else:
            copy_working_tree(fresh)
        copy_libraries(fresh)
        candidates = mutate(fresh)
        update(tree, fresh)

    package = "rumormill-mutant-search"
    hot_crates = [package, "rumormill-examples", "rumormill-deep-bugs", *LIBRARIES]
    levels = [f"--config=profile.release.package.{crate}.opt-level=3" for crate in hot_crates]
    options = ["--quiet", "--release", f"--package={package}", "--features=libraries", *levels]
    output_of("cargo", "build", *options, "--example=mutant-search", cwd=tree)
    shutil.copy(tree / "target/release/examples/mutant-search", search)
    return Engine(name, search, candidates)
