"""The images that several examples use, made from Debian's packages and the files in common/."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from pack import Image

COMMON = Path(__file__).resolve().parent / "common"
LIBRARIES = Path("/usr/lib/python3/dist-packages")
PGDATA = "/var/lib/postgresql/data"
UID = 999

# A file of each package.
PACKAGES = {
    "nginx": "usr/sbin/nginx",
    "postgresql": "usr/lib/postgresql/*/bin/initdb",
    "python3-flask": "usr/lib/python3/dist-packages/flask",
    "python3-gunicorn": "usr/lib/python3/dist-packages/gunicorn",
    "python3-psycopg2": "usr/lib/python3/dist-packages/psycopg2",
    "python3-redis": "usr/lib/python3/dist-packages/redis",
    "redis-server": "usr/bin/redis-server",
    "busybox": "bin/busybox",
}

APP_CONFIG = {"Env": ["PYTHONUNBUFFERED=1", "PYTHONDONTWRITEBYTECODE=1"], "User": "app", "WorkingDir": "/app"}


def output_folder(example: Path, *packages: str) -> Path:
    """Reads the command line, and exits unless these packages are installed."""
    parser = argparse.ArgumentParser(description=f"Builds the images of compose.yaml from {', '.join(packages)}.")
    parser.add_argument("folder", nargs="?", type=Path, default=example / "images", help="default: images/ beside it")
    folder: Path = parser.parse_args().folder
    if missing := [package for package in packages if not any(Path("/").glob(PACKAGES[package]))]:
        sys.exit(f"a package is missing; run: apt-get install {' '.join(missing)}")
    return folder


def create_database(programs: Path, data: str, schema: Path) -> None:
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
    script = schema.read_bytes() + (COMMON / "postgres/setup.sql").read_bytes()
    run("postgres", "--single", "-F", *options, "postgres", script=script)


def postgres(images: Path, tag: str, schema: Path) -> None:
    """Writes PostgreSQL's image. `schema` has one statement on each line."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
    image = Image()
    image.programs("sh", "find", "chown", "chmod", "rm", "setpriv", programs / "postgres", programs / "pg_isready")
    image.install(f"/usr/share/postgresql/{programs.parent.name}/timezonesets")
    image.folder(programs.parent / "lib")
    image.folder("/usr/share/zoneinfo")
    image.folder("/var/run/postgresql")
    image.user("postgres", UID)
    # A new named volume starts with what the image has in its place.
    with tempfile.TemporaryDirectory() as data:
        create_database(programs, data, schema)
        image.copy(data, PGDATA, owner=UID)
    for name in ["postgresql.conf", "pg_hba.conf"]:
        image.copy(COMMON / "postgres" / name, f"{PGDATA}/{name}")
    image.copy(COMMON / "postgres/entrypoint.sh", "/entrypoint.sh")
    variables = [f"PATH={programs}:/usr/bin:/bin", f"PGDATA={PGDATA}"]
    config = {"Entrypoint": ["/entrypoint.sh"], "Cmd": ["postgres"], "Env": variables}
    image.save(images / "postgres.tar", tag, config)


def redis(images: Path, tag: str) -> None:
    image = Image()
    image.programs("sh", "redis-server", "redis-cli", "redis-check-aof")
    image.copy(COMMON / "redis.sh", "/entrypoint.sh")
    image.user("redis", UID)
    image.folder("/data", owner=UID)
    config = {"Entrypoint": ["/entrypoint.sh"], "Cmd": ["redis-server"], "User": "redis", "WorkingDir": "/data"}
    image.save(images / "redis.tar", tag, config)


def python_app(source: Path, *libraries: str) -> Image:
    """Returns an image for APP_CONFIG, with those of the libraries that this release of Debian has installed."""
    image = Image()
    image.python()
    for library in filter(Path.exists, (LIBRARIES / name for name in libraries)):
        image.install(library)
        image.libraries(*library.glob("*.so"))
    image.user("app", UID)
    image.copy(source, "/app", skip=["__pycache__"])
    for module in COMMON.glob("*.py"):
        image.copy(module, f"/app/{module.name}")
    return image
