"""Start-up, and the first test of a new project."""

import contextlib
import http.client
import shutil
import sys
import time
from pathlib import Path

from comparing import Comparisons, Job
from measuring import ROOT, RUMORMILL, Cost, can_import, free_port, is_listening, measure, scratch, serving, wait_until

ONCE = [1]

TURMOIL_MANIFEST = """
[package]
name = "first"
edition = "2024"
[dev-dependencies]
turmoil = "0.7"
[workspace]
"""
TURMOIL_TEST = """
#[test]
fn a_client_ends() -> turmoil::Result {
    let mut simulation = turmoil::Builder::new().build();
    simulation.client("client", async { Ok(()) });
    simulation.run()
}
"""


def start_command(_: int) -> Cost:
    return measure(RUMORMILL, "list").cpu_cost()


def start_python(_: int) -> Cost:
    return measure(sys.executable, "-c", "import argparse").cpu_cost()


def start_server(*command: object, port: int) -> Cost:
    began = time.monotonic()
    with serving(*command):
        wait_until(lambda: is_listening(port))
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
            connection.request("GET", "/")
            connection.getresponse().read()
        return Cost(time.monotonic() - began)


def start_lab(_: int) -> Cost:
    port = free_port()
    return start_server(RUMORMILL, "lab", "--no-open", f"--listen=127.0.0.1:{port}", port=port)


def start_python_server(_: int) -> Cost:
    port = free_port()
    return start_server(sys.executable, "-m", "http.server", "--bind=127.0.0.1", port, port=port)


def first_python_bug(_: int) -> Cost:
    with scratch() as folder:
        new = measure(RUMORMILL, "new", "gossip", "--python")
        search = measure(RUMORMILL, "explore", "gossip", "--retransmit=no", cwd=folder / "gossip", codes=[1])
        return Cost(new.cpu + search.cpu, search.megabytes)


def first_pytest(_: int) -> Cost:
    with scratch():
        Path("test_first.py").write_text("def test_first():\n    assert 1 == 2\n")
        return measure(sys.executable, "-m", "pytest", codes=[1]).cpu_cost()


def test_and_edit(crate: Path) -> list[Cost]:
    """Returns the costs of a crate's first `cargo test`, and of one after an edit."""
    shutil.copy(ROOT / "Cargo.lock", crate)
    command = ["cargo", "test", "--offline", "--target-dir=target"]
    first = measure(*command, cwd=crate)
    with (crate / "src/lib.rs").open("a") as source:
        source.write("\n/// An edit.\npub fn edited() {}\n")
    return [first.cpu_cost(), measure(*command, cwd=crate).cpu_cost()]


def test_our_crate(_: int) -> list[Cost]:
    with scratch() as folder:
        measure(RUMORMILL, "new", "gossip", "--path", ROOT)
        return test_and_edit(folder / "gossip")


def test_turmoil_crate(_: int) -> list[Cost]:
    with scratch() as folder:
        Path("src").mkdir()
        Path("Cargo.toml").write_text(TURMOIL_MANIFEST)
        Path("src/lib.rs").write_text(TURMOIL_TEST)
        return test_and_edit(folder)


def compare(comparisons: Comparisons) -> None:
    comparisons.add(Job("`list`", "command", "baseline: starting Python"), ONCE, start_command, start_python)
    comparisons.add(Job("start the lab", "command", "Python's `http.server`"), ONCE, start_lab, start_python_server)
    if can_import("pytest"):
        job = Job("`new --python`, and its bug", "command", "baseline: pytest with one assertion")
        comparisons.add(job, ONCE, first_python_bug, first_pytest)
    works = ["`new`, and a first `cargo test`", "`cargo test` after an edit"]
    jobs = [Job(work, "Rust", "an empty test on turmoil") for work in works]
    comparisons.add_all(jobs, ONCE, test_our_crate, test_turmoil_crate)
