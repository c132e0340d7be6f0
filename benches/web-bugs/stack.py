"""Writes a prepared application as a Compose file with its images."""

import json
import sys
from pathlib import Path

from catalogue import HERE, Version
from native import CACHE, POSTGRES, environment_of, prepared, variables_of

sys.path.insert(0, str(HERE.parents[1] / "examples/compose"))
from base_images import COMMON, PGDATA, UID
from pack import Image

# What no server reads while it runs. Without them, an image unpacks in half the time.
UNUSED = ["include", "conda-meta", "man", "terminfo", "node_modules", "*.a", "*.po", "*.map"]


def write_database(version: Version, archive: Path) -> None:
    image = Image()
    image.programs("sh", "find", "chown", "chmod", "rm", "setpriv", POSTGRES / "postgres", POSTGRES / "pg_isready")
    for path in [f"/usr/share/postgresql/{POSTGRES.parent.name}/timezonesets", "/usr/share/zoneinfo"]:
        image.install(path, skip=["posix", "right"])
    image.install(POSTGRES.parent / "lib/plpgsql.so")
    image.folder("/var/run/postgresql")
    image.user("postgres", UID)
    # The folders 1 and 4 of `base` are the templates.
    image.copy(prepared(version) / "data", PGDATA, owner=UID, skip=["log", "base/1", "base/4"])
    image.write(f"{PGDATA}/postgresql.conf", b"listen_addresses = '0.0.0.0'\nshared_buffers = 16MB\njit = off\n")
    image.copy(COMMON / "postgres/pg_hba.conf", f"{PGDATA}/pg_hba.conf")
    image.copy(COMMON / "postgres/entrypoint.sh", "/entrypoint.sh")
    variables = [f"PATH={POSTGRES}:/usr/bin:/bin", f"PGDATA={PGDATA}"]
    image.save(archive, "db:1", {"Entrypoint": ["/entrypoint.sh"], "Cmd": ["postgres"], "Env": variables})


def write_application(version: Version, archive: Path) -> None:
    environment = environment_of(version)
    image = Image()
    image.programs("sh", "getent")
    image.install(environment, skip=UNUSED)
    for library in ["libc", "libm", "libdl", "libpthread", "librt", "libutil", "libresolv", "libstdc++", "libgcc_s"]:
        for file in Path("/lib/x86_64-linux-gnu").glob(f"{library}.so.[0-9]"):
            image.install(file)
    image.install("/usr/lib/locale/C.utf8")
    image.install("/usr/share/zoneinfo", skip=["posix", "right"])
    image.copy(version.folder, "/site", skip=["tests.py", "confirm.py"])
    image.copy(prepared(version) / "state", "/state")
    variables = variables_of(version, Path("/site"), Path("/state"))
    variables |= {"PGHOST": "db", "PGPORT": "5432", "HOST": "0.0.0.0", "PORT": "8000"}
    config = {"Env": [f"{name}={value}" for name, value in variables.items()], "WorkingDir": "/state"}
    image.save(archive, "app:1", {**config, "Cmd": ["sh", "-ec", version.serve]})


def write_tests(version: Version, archive: Path) -> None:
    image = Image()
    image.python()
    image.copy(HERE / "client", "/tests", skip=["__pycache__"])
    image.copy(version.folder / "tests.py", "/tests/tests.py")
    image.save(archive, "tests:1", {"Env": ["URL=http://app:8000"], "WorkingDir": "/tests"})


def write(version: Version, tests: list[str]) -> Path:
    """Returns the folder of a Compose file whose service `tests` runs these tests, or all without any."""
    folder = CACHE / "stacks" / environment_of(version).name
    is_written = (folder / "compose.yaml").exists()
    services: dict[str, dict[str, object]] = {
        "app": {"image": "app:1", "init": True, "restart": "always"},
        "tests": {"image": "tests:1", "command": ["python3", "tests.py", *tests], "profiles": ["test"]},
    }
    services["tests"]["depends_on"] = ["app"]
    if version.has_database:
        health = {"test": ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "postgres"], "interval": "10s"}
        services["db"] = {"image": "db:1", "restart": "always", "healthcheck": health}
        services["app"]["depends_on"] = {"db": {"condition": "service_healthy"}}
        if not is_written:
            write_database(version, folder / "images/db.tar")
    if not is_written:
        write_application(version, folder / "images/app.tar")
    write_tests(version, folder / "images/tests.tar")
    # JSON is YAML.
    (folder / "compose.yaml").write_text(json.dumps({"name": "web", "services": services}, indent=2))
    return folder
