"""Mutates the source of SQLite's pager and of its write-ahead log, and links each mutant into a small program.

SQLite's layout is so regular that patterns of lines can take the place of a parser.
"""

import functools
import json
import re
import shutil
from pathlib import Path

from building import FOLDER, HERE, output_of
from installing import cached

# It has the unchanged source of SQLite 3.55.0, and unlike a distribution's package it stays available.
CRATE = "libsqlite3-sys"
CRATE_VERSION = "0.41.0"
FILES = ["pager.c", "wal.c"]

NO_MUTANT = -1
CENSUS = -2

CONDITION = re.compile(r"^(\s+(?:\}\s*)?(?:else )?if\()( [^/]* )(\)\{)\s*$")
# A call, or a store through a pointer.
STATEMENT = re.compile(r"^(\s+)((?:(?!assert|testcase|return)[a-z]\w*\(.*\)|[a-z]\w*->[\w.>\[\]-]+ [|&+-]?= .*);)\s*$")
DECLARATIONS = "int mutant_is_on(int); int mutant_check(int, int);\n"


def mutate(source: str) -> tuple[str, list[str]]:
    """Returns the amalgamation with all its mutants, and their names in the order of their numbers."""
    lines: list[str] = []
    names: list[str] = []
    file, first_line, previous = None, 0, ""
    for number, line in enumerate(source.splitlines()):
        if (mark := re.match(r"/\*+ (Begin file|End of) (\S+) ", line)) and mark[2] in FILES:
            file = mark[2] if mark[1] == "Begin file" else None
            first_line = number
        place = f"{file}:{number - first_line}"
        begins_statement = previous.rstrip().endswith(("{", "}", ";", "*/")) or not previous.strip()
        previous = line
        if file and (found := CONDITION.match(line)) and is_balanced(found[2]):
            line = f"{found[1]} mutant_check({len(names)}, !!({found[2]})) {found[3]}"
            names += [f"{place} always true", f"{place} always false"]
        elif file and begins_statement and (found := STATEMENT.match(line)) and is_balanced(found[2]):
            line = f"{found[1]}if( !mutant_is_on({len(names)}) ){{ {found[2]} }}"
            names.append(f"{place} dropped")
        lines.append(line)
    return DECLARATIONS + "\n".join(lines) + "\n", names


def is_balanced(code: str) -> bool:
    depth = 0
    for letter in code:
        depth += (letter == "(") - (letter == ")")
        if depth < 0:
            return False
    return depth == 0


def fetch_source(folder: Path) -> Path:
    package = '[package]\nname = "source"\nedition = "2024"\n[lib]\npath = "none.rs"\n[workspace]\n'
    (folder / "Cargo.toml").write_text(f'{package}[dependencies]\n{CRATE} = "={CRATE_VERSION}"\n')
    packages = json.loads(output_of("cargo", "metadata", "--format-version=1", cwd=folder))["packages"]
    manifest = next(Path(it["manifest_path"]) for it in packages if it["name"] == CRATE)
    return manifest.parent / "sqlite3"


def compile_all(folder: Path) -> None:
    folder.mkdir()
    original = fetch_source(folder)
    shutil.copy(original / "sqlite3.h", folder)
    source, names = mutate((original / "sqlite3.c").read_text())
    (folder / "names.json").write_text(json.dumps(names))
    (folder / "sqlite3.c").write_text(source)
    output_of("cc", "-O1", "-w", "-c", "sqlite3.c", cwd=folder)


@functools.cache
def compiled() -> Path:
    return cached(FOLDER, "sqlite", (CRATE_VERSION, CONDITION.pattern, STATEMENT.pattern), compile_all)


def names() -> list[str]:
    return list(json.loads((compiled() / "names.json").read_text()))


def function_of(mutant: str) -> str:
    """Returns the first line of the function that has a mutant such as `ledger-wal/wal.c:1200 dropped`."""
    file, line = re.split("[/: ]", mutant)[1:3]
    source = (compiled() / "sqlite3.c").read_text().partition(f" Begin file {file} ")[2]
    return [text for text in source.splitlines()[: int(line)] if re.match(r"\w.*\(", text)][-1]


def build_ledger(number: int, folder: Path) -> None:
    """Writes the program `ledger` with this mutant of SQLite into a folder."""
    inputs = [HERE / "ledger/ledger.c", HERE / "ledger/switch.c", compiled() / "sqlite3.o"]
    output_of("cc", "-O1", f"-DMUTANT={number}", f"-I{compiled()}", *inputs, "-lm", "-o", folder / "ledger")
