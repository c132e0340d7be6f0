"""The binary and the package find each other in a virtual environment that is not activated.

The environment has the layout of an installed wheel, with the binary under test. `cargo xtask dist` tries a real wheel.
"""

import importlib.metadata
import os
import shutil
import subprocess
import venv
from pathlib import Path

import pytest

import rumormill

ABD = Path(__file__).parents[2] / "examples/python/abd.star"


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """Runs a program of the environment, with nothing on PATH."""
    folder = tmp_path_factory.mktemp("with wheel")
    venv.create(folder, symlinks=True)
    shutil.copy(os.environ["RUMORMILL"], folder / "bin/rumormill")
    (packages,) = folder.glob("lib/*/site-packages")
    shutil.copytree(Path(rumormill.__file__).parent, packages / "rumormill")
    (packages / "rumormill-0.dist-info").mkdir()
    (packages / "rumormill-0.dist-info/RECORD").write_text("rumormill/__init__.py,,\n../../../bin/rumormill,,\n")

    def run(program, *arguments, **variables):
        command, environment = [folder / "bin" / program, *arguments], {"PATH": "/nowhere", **variables}
        return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)

    yield run
    shutil.rmtree(folder)


def test_the_binary_uses_the_python_of_its_environment(run):
    done = run("rumormill", "run", ABD, "--no-record")
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(("variable", "interpreter"), [("RUMORMILL_PYTHON", "other"), ("VIRTUAL_ENV", "python3")])
def test_a_named_or_activated_python_takes_precedence(run, variable, interpreter):
    done = run("rumormill", "run", ABD, "--no-record", **{variable: "other"})
    assert done.returncode != 0
    assert interpreter in done.stderr


def test_the_package_uses_the_binary_of_its_wheel_unless_another_is_named(run):
    test = f"import rumormill.testing; rumormill.testing.run({str(ABD)!r})"
    done = run("python", "-c", test)
    assert done.returncode == 0, done.stderr
    assert "other was not found" in run("python", "-c", test, RUMORMILL="other").stderr


def test_the_package_and_the_binary_have_the_same_version(run):
    assert run("rumormill", "--version").stdout.split()[1] == importlib.metadata.version("rumormill")
