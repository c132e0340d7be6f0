"""Installs a version from the catalogue, and links to one of its programs: `link.py etcd-3.5.16 etcd bin/etcd-3.5`."""

import shutil
import sys
from pathlib import Path

from entries import load
from installing import Unavailable, install
from measuring import TARGET


def link(name: str, program: str, path: Path) -> None:
    version = load(Path(__file__).with_name("catalogue")).versions[name]
    cache = TARGET / "server-bugs/cache"
    found = shutil.which(program, path=install(version, cache)["PATH"])
    if found is None or not Path(found).is_relative_to(cache):
        raise Unavailable(f"it has no program {program}")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.symlink_to(found)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    name, program, path = sys.argv[1:]
    try:
        link(name, program, Path(path))
    except Unavailable as error:
        sys.exit(f"cannot install {name}: {error}")
