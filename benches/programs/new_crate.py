"""Measures `cargo test` in a crate from `rumormill new`. Usage: cargo xtask bench new-crate"""

import shutil
from pathlib import Path

from measuring import ROOT, RUMORMILL, measure, row, scratch, table


def test(crate: Path) -> float:
    return measure("cargo", "test", "--offline", "--target-dir=target", cwd=crate).cpu


def main(crate: Path) -> None:
    measure(RUMORMILL, "new", crate.name, "--path", ROOT)
    shutil.copy(ROOT / "Cargo.lock", crate)
    table("Command", "CPU seconds")
    row("first `cargo test`", f"{test(crate):.0f}")

    source = crate / "src/lib.rs"
    before, timer, after = source.read_text().partition("from_millis(200)")
    assert timer, "the template's timer has changed"
    source.write_text(f"{before}from_millis(210){after}")
    row("`cargo test` after editing a handler, including 100 seeds", f"{test(crate):.1f}")
    print(f"\nThe binary has {Path(RUMORMILL).stat().st_size / 1e6:.0f} MB.")


if __name__ == "__main__":
    with scratch() as folder:
        main(folder / "gossip")
