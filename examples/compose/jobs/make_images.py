#!/usr/bin/env python3
"""Builds the images of compose.yaml from Debian's postgresql, redis-server and python3-psycopg2."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from pack import Image

HERE = Path(__file__).resolve().parent
PSYCOPG = Path("/usr/lib/python3/dist-packages/psycopg2")
PGDATA = "/var/lib/postgresql/data"
UID = 999


def create_database(programs: Path, data: str) -> None:
    """Runs initdb now, which saves each run from doing so. It refuses to run as root."""
    user = "nobody" if os.geteuid() == 0 else None
    if user:
        shutil.chown(data, user)

    def run(program: str, *arguments: str, script: bytes = b"") -> None:
        command = [str(programs / program), *arguments]
        variables = {"PGDATA": data, "TZ": "UTC"}
        subprocess.run(command, input=script, stdout=subprocess.DEVNULL, cwd="/", env=variables, user=user, check=True)

    run("initdb", "--username=postgres", "--auth=trust", "--no-locale", "--no-sync", "--wal-segsize=1")
    options = ["--exit_on_error=on", "--log_checkpoints=off", "--wal_recycle=off"]
    run("postgres", "--single", "-F", *options, "postgres", script=(HERE / "postgres/setup.sql").read_bytes())


def postgres(images: Path, programs: Path) -> None:
    image = Image()
    image.programs("sh", "find", "chown", "chmod", "rm", "setpriv", programs / "postgres", programs / "pg_isready")
    image.install(f"/usr/share/postgresql/{programs.parent.name}/timezonesets")
    image.folder(programs.parent / "lib")
    image.folder("/usr/share/zoneinfo")
    image.folder("/var/run/postgresql")
    image.user("postgres", UID)
    # A new named volume starts with what the image has in its place.
    with tempfile.TemporaryDirectory() as data:
        create_database(programs, data)
        image.copy(data, PGDATA, owner=UID)
    for name in ["postgresql.conf", "pg_hba.conf"]:
        image.copy(HERE / "postgres" / name, f"{PGDATA}/{name}")
    image.copy(HERE / "postgres/entrypoint.sh", "/entrypoint.sh")
    variables = [f"PATH={programs}:/usr/bin:/bin", f"PGDATA={PGDATA}"]
    config = {"Entrypoint": ["/entrypoint.sh"], "Cmd": ["postgres"], "Env": variables}
    image.save(images / "postgres.tar", "jobs-postgres:1", config)


def redis(images: Path) -> None:
    image = Image()
    image.programs("sh", "redis-server", "redis-cli", "redis-check-aof")
    image.copy(HERE / "redis.sh", "/entrypoint.sh")
    image.user("redis", UID)
    image.folder("/data", owner=UID)
    config = {"Entrypoint": ["/entrypoint.sh"], "Cmd": ["redis-server"], "User": "redis", "WorkingDir": "/data"}
    image.save(images / "redis.tar", "jobs-redis:1", config)


def app(images: Path) -> None:
    image = Image()
    image.programs("bash")
    image.python()
    image.install(PSYCOPG)
    image.libraries(*PSYCOPG.glob("*.so"))
    image.user("app", UID)
    image.copy(HERE / "app", "/app", skip=["__pycache__"])
    variables = ["PYTHONUNBUFFERED=1", "PYTHONDONTWRITEBYTECODE=1"]
    image.save(images / "app.tar", "jobs-app:1", {"Env": variables, "User": "app", "WorkingDir": "/app"})


def tester(images: Path) -> None:
    image = Image()
    image.programs("sh", "sleep")
    image.python()
    image.copy(HERE / "tester.sh", "/tester.sh")
    image.copy(HERE / "tests", "/opt/antithesis/test/v1/payments", skip=["__pycache__"])
    image.save(images / "tester.tar", "jobs-tester:1", {"Cmd": ["/tester.sh"], "Env": ["PYTHONDONTWRITEBYTECODE=1"]})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", nargs="?", type=Path, default=HERE / "images", help="default: images/ beside it")
    images = parser.parse_args().folder
    initdb = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    if not (initdb and PSYCOPG.exists() and shutil.which("redis-server")):
        sys.exit("a package is missing; run: apt-get install postgresql redis-server python3-psycopg2")
    postgres(images, initdb.parent)
    redis(images)
    app(images)
    tester(images)


if __name__ == "__main__":
    main()
