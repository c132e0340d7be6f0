"""Installs a version of an application, and runs it on this machine's loopback, without Rumormill."""

import contextlib
import hashlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from catalogue import HERE, Version

CACHE = HERE.parents[1] / os.environ.get("CARGO_TARGET_DIR", "target") / "web-bugs"
POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
# PostgreSQL refuses to run as root.
DATABASE_USER = "nobody" if os.geteuid() == 0 else None
START_SECONDS = 180


def environment_of(version: Version) -> Path:
    """Returns the folder of the version's Python and packages, which it installs once."""
    recipe = hashlib.sha256(repr((version.python, version.packages)).encode()).hexdigest()[:8]
    folder = CACHE / f"{version.name}-{recipe}"
    if not (folder / ".complete").exists():
        print(f"installing {version.name}", file=sys.stderr)
        shutil.rmtree(folder, ignore_errors=True)
        conda = ["micromamba", "create", "--yes", "--quiet", "--override-channels", "--channel=conda-forge"]
        subprocess.run([*conda, f"--prefix={folder}", f"python={version.python}", "pip"], check=True)
        subprocess.run([folder / "bin/python", "-m", "pip", "install", "--quiet", *version.packages], check=True)
        (folder / ".complete").touch()
    return folder


def variables_of(version: Version, site: Path, state: Path) -> dict[str, str]:
    """Returns the variables of the version's commands, apart from the addresses."""
    return {
        "PATH": f"{environment_of(version)}/bin:/usr/bin:/bin",
        "PYTHONPATH": str(site),
        "PYTHONDONTWRITEBYTECODE": "1",
        "LANG": "C.UTF-8",
        "SITE": str(site),
        "STATE": str(state),
        "HOME": str(state),
        "PGUSER": "postgres",
        "PGDATABASE": "postgres",
    }


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def run_postgres(program: str, data: Path, *arguments: str) -> None:
    command = [str(POSTGRES / program), f"--pgdata={data}", *arguments]
    subprocess.run(command, stdout=subprocess.DEVNULL, cwd="/", env={"TZ": "UTC"}, user=DATABASE_USER, check=True)


@contextlib.contextmanager
def database(data: Path) -> Iterator[dict[str, str]]:
    """Runs PostgreSQL, and gives the variables that lead to it."""
    if DATABASE_USER:
        subprocess.run(["chown", "-R", DATABASE_USER, data], check=True)
    if not any(data.iterdir()):
        run_postgres("initdb", data, "--username=postgres", "--auth=trust", "--no-locale", "-EUTF8", "--wal-segsize=1")
    port = free_port()
    run_postgres("pg_ctl", data, f"--options=-h 127.0.0.1 -p {port} -k '' -F", f"--log={data}/log", "start")
    try:
        yield {"PGHOST": "127.0.0.1", "PGPORT": str(port)}
    finally:
        run_postgres("pg_ctl", data, "stop")


@contextlib.contextmanager
def scratch() -> Iterator[Path]:
    """Gives a temporary folder that PostgreSQL's user can enter."""
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        yield Path(folder)


def prepared(version: Version) -> Path:
    """Returns a folder with `data` and `state` after the command `prepare`. Delete it after a change of the site."""
    folder = Path(f"{environment_of(version)}-prepared")
    if not folder.exists():
        print(f"preparing {version.name}", file=sys.stderr)
        with scratch() as fresh:
            for name in ["data", "state"]:
                (fresh / name).mkdir()
            with database(fresh / "data") as address:
                variables = {**variables_of(version, version.folder, fresh / "state"), **address}
                subprocess.run(["sh", "-ec", version.prepare], cwd=fresh / "state", env=variables, check=True)
            shutil.copytree(fresh, folder, symlinks=True)
    return folder


def await_port(port: int, server: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + START_SECONDS
    while server.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return
        time.sleep(0.2)
    sys.exit("the application has not started")


@contextlib.contextmanager
def served(version: Version) -> Iterator[dict[str, str]]:
    """Runs the application on a copy of its prepared data, and gives the variables for its clients."""
    with scratch() as folder:
        shutil.copytree(prepared(version), folder, symlinks=True, dirs_exist_ok=True)
        with database(folder / "data") as address, open(CACHE / f"{version.name}.log", "wb") as log:
            port = free_port()
            variables = {**variables_of(version, version.folder, folder / "state"), **address}
            variables |= {"HOST": "127.0.0.1", "PORT": str(port)}
            command = ["sh", "-ec", version.serve]
            server = subprocess.Popen(
                command, cwd=folder / "state", env=variables, stdout=log, stderr=log, start_new_session=True
            )
            try:
                await_port(port, server)
                yield {**variables, "URL": f"http://127.0.0.1:{port}", "SERVER_PID": str(server.pid)}
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(server.pid, signal.SIGKILL)
                server.wait()


def passes(version: Version, script: str, *functions: str) -> bool:
    """Whether these functions of `tests.py` or `confirm.py` succeed. Exits if one of `confirm.py` raises."""
    with served(version) as variables:
        command = [sys.executable, "-B", str(version.folder / script), *functions]
        code = subprocess.run(command, env={**variables, "PYTHONPATH": str(HERE / "client")}).returncode
    # A broken script must not count as a version without the bug.
    if script == "confirm.py" and code not in (0, 3):
        sys.exit(f"{script} has failed for {version.name}")
    return code == 0
